package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"sync"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftlog"
)

// Placement says which groups run on a host, and which it has removed.
type Placement struct {
	log *raftlog.Log
	fs  raftlog.FS
	dir string // Config.Dir

	mu sync.Mutex
	// claimed are the groups that run here, and those that are being started or removed.
	claimed map[uint64]bool
	removed *removedGroups
	// removing is held while the data of a group are removed. It guards the next field.
	removing notify.Mutex
	removal  *raftlog.Batch // the records of the last removal; nil once they are durable
}

// OpenPlacement reads which groups were removed. It deletes any of their snapshots that a crash has
// left behind.
func OpenPlacement(log *raftlog.Log, fs raftlog.FS, dir string) (*Placement, error) {
	removed, err := readRemoved(log)
	if err != nil {
		return nil, err
	}
	p := &Placement{log: log, fs: fs, dir: dir, claimed: map[uint64]bool{}, removed: removed}
	return p, p.finishRemoving()
}

// Claim reserves a group: until release is called, no other call can start or remove it.
func (p *Placement) Claim(group uint64) (release func(), err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case IsPage(group):
		return nil, fmt.Errorf("%w: Group: %d is not a valid group number: the largest is %d", base.ErrConfig, group, uint64(firstPageID-1))
	case p.claimed[group]:
		return nil, fmt.Errorf("%w: group %d is running on this host; close the group's Member first", base.ErrConfig, group)
	}
	p.claimed[group] = true
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.claimed, group)
	}, nil
}

// IsRemoved reports whether a group was removed, and has not returned. After damage to the log, its former data can reappear.
func (p *Placement) IsRemoved(group uint64) bool {
	t, removed := p.traceOf(group)
	if t.Removals == 0 || !p.log.Has(group) {
		return removed
	}
	r, err := engine.ReadRecord(p.log.Group(group))
	if err != nil || p.log.Group(group).Err() != nil {
		return false
	}
	returned := r != nil && r.Removals >= t.Removals
	return !returned
}

func (p *Placement) traceOf(group uint64) (_ belonging.Trace, removed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.removed.traces[group], p.removed.all.has(group)
}

// Admit returns the trace with which a claimed group starts, or why it must not.
func (p *Placement) Admit(group uint64, join bool) (t belonging.Trace, _ error) {
	if !p.IsRemoved(group) {
		return t, nil
	}
	p.removing.Lock()
	defer p.removing.Unlock()
	t, _ = p.traceOf(group)
	switch {
	case t.Removals == 0:
		return t, fmt.Errorf("group %d cannot run on this host again: its votes are not known, so the host could "+
			"vote twice in one term (the group was removed from the host either by a library version before 0.5 or after "+
			"data corruption): %w", group, base.ErrRemoved)
	case !join:
		return t, fmt.Errorf("group %d was removed from this host; to move it back, start the group here with "+
			"Group.Join set, and then add this host as a member of the group: %w", group, base.ErrRemoved)
	case p.removal != nil || p.log.Has(group):
		return t, fmt.Errorf("the removal of group %d from this host is not complete; call Host.Remove again: %w", group, base.ErrRemoved)
	}
	// No crash may bring a snapshot of the former member back.
	removeErr := p.removeSnapshots(group)
	syncErr := p.fs.SyncDir(filepath.Dir(snapshot.Path(p.dir, group)))
	err := cmp.Or(removeErr, syncErr)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return t, err
}

// nextTrace returns what to keep of a group that is being removed, or nil if its votes are not known.
func (p *Placement) nextTrace(group uint64) *belonging.Trace {
	t, removed := p.traceOf(group)
	hs, _, err := p.log.Group(group).InitialState()
	r, unreadable := engine.ReadRecord(p.log.Group(group))
	damaged := cmp.Or(err, unreadable, p.log.Group(group).Err(), p.removed.lost) != nil
	removedWithoutTrace := removed && t.Removals == 0
	if damaged || removedWithoutTrace {
		return nil
	}
	if p.IsRemoved(group) {
		return &t
	}
	return new(t.After(hs, r))
}

// CheckSettled returns an error if a claimed group cannot be started or removed now. That is so if
// the log has failed, or if writes from the group's last run still wait for room on the disk.
// `refused` holds the batches of the group's worker that wait for room.
func (p *Placement) CheckSettled(group uint64, refused *RefusedBatches) error {
	if err := p.log.Err(); err != nil {
		return fmt.Errorf("group %d: %w; close the host and open it again", group, err)
	}
	// Log.Settled blocks until the current write ends, so skip it if no refused batch is waiting.
	if refused.none() || p.log.Settled(p.log.Group(group)) {
		return nil
	}
	return fmt.Errorf("group %d: %w; the group's last writes are waiting, so try again when the log can grow",
		group, cmp.Or(p.log.Full(), base.ErrFull))
}

// CheckKnown returns an error if this group may have been removed from this host. That is so if the
// list of removed groups is damaged, and the group has no data here.
func (p *Placement) CheckKnown(group uint64) error {
	if p.removed.lost == nil || p.log.Has(group) {
		return nil
	}
	return fmt.Errorf("replica: this host cannot start new groups, because its list of removed groups is corrupt: "+
		"choose another host for group %d: %w", group, p.removed.lost)
}

// Remove deletes the data of a claimed group, and records its trace.
// It also drops the group's writes from the batches that wait for room on the disk. The callback
// `write` must make a batch durable. After an error, call remove again.
func (p *Placement) Remove(group uint64, refused *RefusedBatches, write func(*raftlog.Batch) error) error {
	p.removing.Lock()
	defer p.removing.Unlock()
	if err := p.writeRemoval(write); err != nil {
		return err
	}
	if !p.IsRemoved(group) || p.log.Has(group) || p.CheckSettled(group, refused) != nil {
		err := p.CheckSettled(group, refused)
		if err != nil && (!errors.Is(err, base.ErrFull) || !refused.drop(p.log, p.log.Group(group))) {
			return err
		}
		trace := p.nextTrace(group)
		p.mu.Lock()
		page, note, err := p.removed.add(group, trace)
		p.mu.Unlock()
		if err != nil {
			return err
		}
		b := &raftlog.Batch{}
		if err := b.SetNote(p.log.Group(page), note); err != nil {
			return err
		}
		b.Remove(p.log.Group(group))
		p.removal = b
		if err := p.writeRemoval(write); err != nil {
			return err
		}
	}
	return p.removeSnapshots(group)
}

// writeRemoval writes the last removal, unless it is durable already.
func (p *Placement) writeRemoval(write func(*raftlog.Batch) error) error {
	if p.removal == nil {
		return nil
	}
	err := write(p.removal)
	if err == nil {
		p.removal = nil
	}
	return err
}

func (p *Placement) removeSnapshots(group uint64) error {
	dir := snapshot.Path(p.dir, group)
	names, err := p.fs.List(dir)
	for i := 0; i < len(names) && err == nil; i++ {
		err = p.fs.Remove(filepath.Join(dir, names[i]))
	}
	if err == nil {
		err = p.fs.Remove(dir)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("replica: removing the snapshots of group %d: %w", group, err)
	}
	return nil
}

// WithSnapshots returns the groups that have a directory for snapshots.
func (p *Placement) WithSnapshots() (groups []uint64, err error) {
	names, err := p.fs.List(filepath.Join(p.dir, "snapshots"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("replica: %w", err)
	}
	for _, name := range names {
		if group, err := strconv.ParseUint(name, 10, 64); err == nil {
			groups = append(groups, group)
		}
	}
	return groups, nil
}

// finishRemoving deletes the snapshots of removed groups, in case a crash interrupted a removal.
func (p *Placement) finishRemoving() error {
	groups, err := p.WithSnapshots()
	for _, group := range groups {
		if err == nil && p.IsRemoved(group) {
			err = p.removeSnapshots(group)
		}
	}
	return err
}

// HasHeldGroup reports whether a member has ever taken part in a group on this host. Call it before any group runs.
func (p *Placement) HasHeldGroup() bool {
	if slices.ContainsFunc(p.log.Groups(), func(id uint64) bool { return !IsPage(id) }) {
		return true
	}
	for _, row := range p.removed.all {
		for group := row[0]; group <= row[1]; group++ {
			if t, traced := p.removed.traces[group]; !traced || len(t.Stays) > 0 {
				return true
			}
		}
	}
	return false
}
