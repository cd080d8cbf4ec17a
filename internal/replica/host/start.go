package host

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/raftlog"
)

// start starts a member of a group from the data of this host. It restores the newest snapshot.
// The log is applied afterwards.
func (h *Host) start(ctx context.Context, group Group, machine AnyMachine, started func(*Member)) (m *Member, err error) {
	id, members := group.ID, h.cfg.trimmedAll(group.Members)
	if members == nil {
		members = h.cfg.Members
	} else if problem := h.cfg.checkMembers(members); problem != "" {
		return nil, fmt.Errorf("%w: Group: %s", engine.ErrConfig, problem)
	}
	how := belonging.Entrance{
		Members: members, Peers: h.cfg.Peers, Drawn: h.cfg.drawsID(), NonVoter: h.cfg.NonVoter,
		Join: h.cfg.Join || group.Join, OfHost: h.many && group.Members == nil,
	}
	release, err := h.placement.Claim(id)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			h.noteFailure(id, err)
			release()
		}
	}()
	if err := errors.Join(h.placement.CheckSettled(id, &h.worker(id).refused), h.placement.CheckKnown(id)); err != nil {
		return nil, err
	}
	if err := h.identity.Get().CheckGroup(id); err != nil {
		return nil, err
	}
	if last, err := h.log.Group(id).LastIndex(); err != nil {
		return nil, engine.ExplainLoss("member", err)
	} else if problem := h.cfg.checkFounders(members, how.Join); last == 0 && problem != "" {
		return nil, fmt.Errorf("%w: group %d: %s", engine.ErrConfig, id, problem)
	}
	if len(members) > 1 || how.Join {
		h.warnOfAddresses(members)
	}
	files, err := snapshot.OpenDir(h.identity.fs, snapshot.Path(h.cfg.Dir, id), id)
	if err != nil {
		return nil, err
	}
	ended := make(chan struct{})
	files.Pace(h.writing, h.sending, ended)
	g, err := OpenGroup(ctx, engine.GroupConfig{
		Self: h.cfg.ID, ID: id, Log: h.log.Group(id), Interval: h.cfg.SnapshotBytes, Many: h.many,
		Random: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())), // a PCG needs little memory, which matters with thousands of groups
		Logger: ofGroup(h.logger, id), CoreLogger: ofGroup(h.cfg.Logger, id),
	}, files, machine)
	if err != nil {
		return nil, explainSnapshots(files.Path(), err)
	}
	w, r := h.worker(id), RunnerOf(g)
	m = &Member{host: h, release: release, group: g, worker: w, view: g.View(), ended: ended, done: make(chan struct{})}
	m.slots, m.managing = NewLimit(MaxCalls), NewLimit(MaxCalls)
	r.Connect(RunnerHooks{Event: func(f func(*engine.Engine)) { w.event(f) }, Report: w.applied})
	if m.runner = r; r.disk != nil {
		r.disk.slots, r.disk.plenty = m.slots, 1<<20
		if h.many {
			r.disk.plenty = engine.MostApplyingOfMany / 2
		}
	}
	m.configured = members
	started(m)
	h.transport.Reach(members, false) // use the configured addresses until the log provides addresses
	if id == 0 {
		how.Former = h.identity.Get().Founders
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closing {
		return nil, closedError(id)
	} else if h.broken != nil {
		return nil, fmt.Errorf("group %d: %w; close the host and open it again", id, h.broken)
	}
	h.groups[id] = m
	// Post the event while the mutex is held, so that it comes before any other event for this
	// group.
	w.event(func(e *engine.Engine) { e.Admit(g, how) })
	return m, nil
}

// OpenGroup restores the state of the state machine, and makes the group that will run it.
func OpenGroup(ctx context.Context, cfg engine.GroupConfig, files *snapshot.Dir, machine AnyMachine) (*engine.Group, error) {
	if err := checkSnapshots(cfg, files); err != nil {
		return nil, err
	}
	usable, err := files.Usable(cfg.Logger, cfg.Log)
	if err != nil {
		return nil, err
	}
	files.SetLogger(cfg.Logger)
	r := newRunner(machine, files)
	if cfg.Snapshots, err = r.begin(ctx, usable, cfg.Log); err != nil {
		return nil, err
	}
	cfg.Runner, cfg.Persistent, cfg.StateAt = r, r.disk != nil, r.diskIndex
	cfg.Digester = machine.Digester() != nil
	return engine.NewGroup(cfg)
}

// checkSnapshots returns an error if there are snapshots without a log. A new log would take them for its own.
func checkSnapshots(cfg engine.GroupConfig, files *snapshot.Dir) error {
	record, err := engine.ReadRecord(cfg.Log)
	if err != nil {
		return err
	}
	last, err := cfg.Log.LastIndex()
	if err != nil || record != nil || last > 0 {
		return err
	}
	names, err := files.List(snapshot.Suffix)
	if len(names) > 0 {
		return fmt.Errorf("%w: Dir: %s holds snapshots, but their log is gone: put it back, or replace this member. To begin a new cluster, move the whole directory aside", engine.ErrConfig, files.Path())
	}
	return err
}

// begin sets up the state from which the state machine continues. That is the machine's own state
// on disk if it can be used, and otherwise the state of the newest snapshot.
//
// The result lists the usable snapshots that are not newer than this state. The entries after the
// last of these snapshots are applied later.
func (r *Runner) begin(ctx context.Context, usable []*engine.SnapshotInfo, log *raftlog.Group) ([]*engine.SnapshotInfo, error) {
	if r.disk != nil {
		var applied uint64
		err := call("Applied", func() (err error) { applied, err = r.disk.Applied(); return err })
		if err != nil {
			return nil, fmt.Errorf("replica: reading the applied index of the machine: %w", err)
		}
		// The machine gets only entries that are durable, so no crash can put it ahead of the log.
		if last, err := log.LastIndex(); err != nil {
			return nil, err
		} else if applied > last {
			return nil, fmt.Errorf("%w: the machine has applied the log up to %d, but the log ends at %d, so they do not belong together: "+
				"move the data of the machine aside if this member is new; if this member has run before, put its directory back, or replace it", engine.ErrConfig, applied, last)
		}
		reached := slices.DeleteFunc(slices.Clone(usable), func(info *engine.SnapshotInfo) bool { return info.Index > applied })
		first, err := log.FirstIndex()
		if err != nil {
			return nil, err
		}
		usable = slices.DeleteFunc(slices.Clone(usable), func(info *engine.SnapshotInfo) bool { return info.Stateless })
		halfRestored := applied == 0 && len(usable) > 0 // a crash may have interrupted Restore
		if len(reached) > 0 || first == 1 && !halfRestored {
			r.diskIndex, r.index = applied, applied
			return reached, nil
		}
		if len(usable) == 0 {
			return nil, fmt.Errorf("%w: the machine has applied the log up to %d, but the log begins at %d: put the data of the machine back, or replace this member", engine.ErrConfig, applied, first)
		}
	}
	if r.disk == nil && len(usable) > 0 && usable[len(usable)-1].Stateless {
		return nil, fmt.Errorf("%w: %s: the machine kept its state on disk before, and this one does not: give it that state, or replace this member", engine.ErrConfig, r.files.Path())
	}
	if len(usable) == 0 {
		return nil, nil
	}
	r.index = usable[len(usable)-1].Index
	return usable, restoreSnapshot(ctx.Err, r.files, usable[len(usable)-1], r.machine)
}
