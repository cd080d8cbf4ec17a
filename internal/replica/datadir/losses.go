package datadir

import (
	"cmp"
	"maps"
	"slices"

	"github.com/raft/raft/internal/replica/engine"
)

// A supervisor restarts a member within seconds, and the proof of a loss may be gone by then. So a member stores the
// loss in the identity file before it ends, and does not start again. Only Recover lifts that.

// Losses are the fields of the identity file that keep members from starting. The texts are their errors.
type Losses struct {
	// Lost holds the groups that have found their data wrong.
	Lost map[uint64]string `json:",omitempty"`
	// Older is set if the whole directory is an older copy. Then only the groups in Recovered may run: even a group
	// without data may have voted since the copy was made.
	Older     string   `json:",omitempty"`
	Recovered []uint64 `json:",omitempty"`
}

// CheckHost returns an error if no group may run in this directory.
func (l Losses) CheckHost() error {
	if l.Older != "" && len(l.Recovered) == 0 {
		return engine.StoredLoss(l.Older)
	}
	return nil
}

// CheckGroup returns an error if a group must not run, although its host may.
func (l Losses) CheckGroup(group uint64) error {
	switch {
	case l.Lost[group] != "":
		return engine.StoredLoss(l.Lost[group])
	case len(l.Recovered) > 0 && !slices.Contains(l.Recovered, group):
		return engine.StoredLoss(l.Older)
	}
	return nil
}

// Check returns why a group must not run, or nil.
func (l Losses) Check(group uint64) error { return cmp.Or(l.CheckHost(), l.CheckGroup(group)) }

// StoreLoss performs an effect StoreLoss.
func (i *Identity) StoreLoss(e engine.StoreLoss) error {
	return i.update(func(r *IdentityRecord) {
		if e.Group == nil {
			r.Older, r.Recovered = e.Why.Error(), nil
			return
		}
		lost := map[uint64]string{e.Group.ID(): e.Why.Error()}
		maps.Copy(lost, r.Lost)
		r.Lost = lost
	})
}

// forgive lets a recovered group run again. alone says that no other group uses the directory.
func (l *Losses) forgive(group uint64, alone bool) {
	l.Lost = maps.Clone(l.Lost)
	delete(l.Lost, group)
	if alone {
		l.Older, l.Recovered = "", nil
	} else if l.Older != "" && !slices.Contains(l.Recovered, group) {
		l.Recovered = append(slices.Clone(l.Recovered), group)
	}
}

// Forgive lets a recovered group run again. alone says that no other group uses the directory.
func (i *Identity) Forgive(group uint64, alone bool) error {
	return i.update(func(r *IdentityRecord) { r.forgive(group, alone) })
}
