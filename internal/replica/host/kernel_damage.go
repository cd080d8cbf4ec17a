package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/raftlog"
)

// open sets up the state, and fills in cfg.Snapshots. If the state is damaged, it also sets cfg.Damage.
func (r *Runner) open(ctx context.Context, cfg *engine.GroupConfig) error {
	damaged, err := r.marks.read(markDamaged)
	if err != nil {
		return err
	}
	mending, err := r.marks.read(markMending)
	if err != nil {
		return err
	}
	usable, err := r.files.Usable(cfg.Logger, cfg.Log)
	if err = explainSnapshots(r.files.Path(), err); err != nil && !errors.Is(err, engine.ErrSnapshotDamaged) {
		return err
	}
	if damaged != nil && mending == nil && r.resumer() != nil {
		if alone, _ := isAlone(cfg, usable); alone { // openDamaged reports an error
			return r.resumeAlone(ctx, cfg, usable, err, r.newDamage(damaged))
		}
	}
	if damaged == nil && mending == nil {
		cfg.Snapshots, err = r.beginDespite(ctx, err, usable, cfg)
	} else if failed := r.askApplied(); failed != nil {
		return failed
	} else if damaged != nil {
		return r.openDamaged(cfg, usable, damaged, markDamaged)
	} else if n := len(usable); n > 0 && !usable[n-1].Stateless {
		cfg.Snapshots, err = usable[n-1:], r.resumeRepair(ctx, usable[n-1])
	} else if mending != nil {
		return r.openDamaged(cfg, usable, mending, markMending)
	}
	if err == nil {
		cfg.Snapshots, err = r.shedAtStart(cfg.Snapshots)
	}
	if errors.Is(err, raft.ErrDataLoss) && cfg.Log.Err() == nil {
		mark := ""
		if mending != nil { // a restore has touched the state, so the machine must not resume
			mark = markMending
		}
		return r.openDamaged(cfg, usable, err, mark)
	}
	return err
}

// beginDespite is like begin. lost is the error if no snapshot file is usable. A machine on disk may need none.
func (r *Runner) beginDespite(ctx context.Context, lost error, usable []*engine.SnapshotInfo, cfg *engine.GroupConfig) ([]*engine.SnapshotInfo, error) {
	log := cfg.Log
	if lost == nil {
		return r.begin(ctx, usable, log)
	}
	if err := r.askApplied(); err != nil {
		return nil, err
	}
	last, err := log.LastIndex()
	if err != nil {
		return nil, err
	}
	members, applied := engine.LoggedMembers(log), r.diskIndex
	if members == nil || applied < members.Index || applied > last {
		return nil, lost
	}
	if err := checkDropped(r.files, log, applied); err != nil {
		return nil, err
	}
	// Only a log of version 0.6 needs this file, for Recover. It claims that the machine's state is durable, but the lost
	// file may have been the only durable copy.
	if err := call("Sync", r.disk.Sync); errors.Is(err, raft.ErrDataLoss) {
		return nil, err
	} else if err != nil {
		cfg.Logger.Error("syncing the state machine failed", "err", err)
	} else {
		_, _ = r.files.SaveAtOnce(members, func(io.Writer) error { return nil })
	}
	r.disk.committed = applied
	r.index.Store(applied)
	return []*engine.SnapshotInfo{members}, nil
}

// isAlone reports whether the stored members are only this one.
func isAlone(cfg *engine.GroupConfig, usable []*engine.SnapshotInfo) (bool, error) {
	usable, err := orLoggedMembers(usable, cfg.Log)
	if err != nil {
		return false, err
	}
	members, _, err := membershipAfter(usable, cfg.Log)
	return err == nil && len(members.Addresses) == 1 && members.Addresses[cfg.Self] != "", err
}

// resumeAlone checks the mark of a resumer that has no member to ask.
func (r *Runner) resumeAlone(ctx context.Context, cfg *engine.GroupConfig, usable []*engine.SnapshotInfo, lost error, d *damage) (err error) {
	cfg.Snapshots, err = r.beginDespite(ctx, lost, usable, cfg)
	if errors.Is(err, raft.ErrDataLoss) {
		d.Cause = err
		return d.Alone()
	} else if err != nil {
		return err
	}
	if _, err := r.rewind(cfg.Log); err != nil {
		return d.Alone()
	}
	return r.lowerMark(d)
}

// askApplied learns how far a damaged state on disk has got, if the machine can tell.
func (r *Runner) askApplied() error {
	if r.disk == nil {
		return nil
	}
	var applied uint64
	err := call("Applied", func() (err error) {
		applied, err = r.disk.Applied()
		return err
	})
	if err == nil {
		r.diskIndex = applied
	} else if !errors.Is(err, raft.ErrDataLoss) {
		return fmt.Errorf("replica: reading the applied index of the state machine: %w", err)
	}
	return nil
}

// resumeRepair repeats a repair that a crash has interrupted.
func (r *Runner) resumeRepair(ctx context.Context, info *engine.SnapshotInfo) error {
	r.diskIndex = 0
	if err := restoreSnapshot(ctx.Err, r.files, info, r.machine); err != nil {
		return stillDamaged(err)
	}
	r.index.Store(info.Index)
	return r.endRepair()
}

// openDamaged prepares a member that must get its state from another one. mark is the kind of its mark, or "".
func (r *Runner) openDamaged(cfg *engine.GroupConfig, usable []*engine.SnapshotInfo, cause error, mark string) (err error) {
	d := &damage{Damage: &engine.Damage{Cause: cause}, over: make(chan struct{}), stored: true}
	d.Resumable = r.resumer() != nil && mark != markMending
	if mark != "" {
		d.Mark = r.marks.path(mark)
	}
	if r.disk != nil {
		if usable, d.leftovers, err = r.sortOut(usable, cfg.Log); err != nil {
			return err
		}
	}
	if cfg.Snapshots, err = orLoggedMembers(usable, cfg.Log); err != nil {
		return fmt.Errorf("%w: %w", d.Damage, err)
	}
	if alone, err := isAlone(cfg, cfg.Snapshots); err != nil {
		return err
	} else if alone {
		return d.Alone()
	}
	last, err := cfg.Log.LastIndex()
	if r.diskIndex > last {
		r.diskIndex = 0 // the index is damaged too
	}
	r.index.Store(0)
	r.damage.Store(d)
	cfg.Damage = d.Damage
	return err
}

// sortOut returns the snapshots that a damaged machine on disk keeps, and the names of the other files.
func (r *Runner) sortOut(usable []*engine.SnapshotInfo, log *raftlog.Group) (kept []*engine.SnapshotInfo, others []string, err error) {
	first, err := log.FirstIndex()
	if err != nil {
		return nil, nil, err
	}
	others, err = r.files.List(snapshot.Suffix)
	for i, info := range usable {
		anchorsCompactedLog := i == 0 && first > 1
		if anchorsCompactedLog || info.Stateless {
			kept = append(kept, info)
			others = slices.DeleteFunc(others, func(name string) bool { return name == r.files.Name(info.Index, info.Term) })
		}
	}
	return kept, others, err
}

// orLoggedMembers returns snapshots from which the members follow, with the log.
func orLoggedMembers(usable []*engine.SnapshotInfo, log *raftlog.Group) ([]*engine.SnapshotInfo, error) {
	if first, err := log.FirstIndex(); err != nil || first == 1 || len(usable) > 0 {
		return usable, err
	}
	if info := engine.LoggedMembers(log); info != nil {
		return []*engine.SnapshotInfo{info}, nil
	}
	return nil, errors.New("no usable snapshot file was found, and this member's data was written by library " +
		"version 0.5 or older, which stored the membership only in the snapshot files. If those files were moved, " +
		"move them back. Otherwise, replace this member")
}
