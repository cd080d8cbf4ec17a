package runner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/raftlog"
)

// open sets up the state, and fills in cfg.Snapshots. If the state is damaged, it also sets cfg.Damage.
func (r *Runner) open(ctx context.Context, cfg *engine.GroupConfig) error {
	damaged, err := r.marks.Read(datadir.MarkCorrupt)
	if err != nil {
		return err
	}
	repairing, err := r.marks.Read(datadir.MarkRepairing)
	if err != nil {
		return err
	}
	if err := errors.Join(r.readUnsynced(), r.openMarks()); err != nil {
		return err
	}
	usable, err := r.files.Usable(cfg.Logger, cfg.Log)
	if err = datadir.ExplainSnapshots(r.files.Path(), err); err != nil && !errors.Is(err, base.ErrSnapshotCorrupt) {
		return err
	}
	if err := r.followRollback(usable); err != nil {
		return err
	}
	if damaged != nil && repairing == nil && r.resumer() != nil {
		if alone, _ := isAlone(cfg, usable); alone { // openCorrupt reports an error
			return r.resumeAlone(ctx, cfg, usable, err, r.newCorruption(damaged))
		}
	}
	if damaged == nil && repairing == nil {
		cfg.Snapshots, err = r.beginDespite(ctx, err, usable, cfg)
		return r.endOpen(cfg, usable, "", err)
	}
	if err := r.askApplied(); err != nil {
		return err
	}
	newest := newestIfWhole(usable)
	if damaged != nil {
		d := r.foundCorruption(damaged, datadir.MarkCorrupt)
		if d.Unrestored, err = r.files.NewestGood(); err != nil {
			return err
		}
		fitsLog := newest != nil && d.Unrestored != nil && d.Unrestored.Index == newest.Index
		if !fitsLog || r.beginRepair(d, newest) != nil {
			return r.openCorrupt(cfg, usable, d)
		}
	} else if newest == nil {
		return r.openCorrupt(cfg, usable, r.foundCorruption(repairing, datadir.MarkRepairing))
	}
	cfg.Snapshots = []*base.SnapshotInfo{newest}
	return r.endOpen(cfg, cfg.Snapshots, datadir.MarkRepairing, r.resumeRepair(ctx, newest))
}

// newestIfWhole returns the newest snapshot if it holds the state, or else nil.
func newestIfWhole(usable []*base.SnapshotInfo) *base.SnapshotInfo {
	if n := len(usable); n > 0 && !usable[n-1].Stateless {
		return usable[n-1]
	}
	return nil
}

// endOpen handles the outcome of setting up the state. mark is the kind of the member's mark, or "".
func (r *Runner) endOpen(cfg *engine.GroupConfig, usable []*base.SnapshotInfo, mark string, err error) error {
	if err == nil {
		cfg.Snapshots, err = r.shedAtStart(cfg.Snapshots)
	}
	failed, inRestore := errors.AsType[*failedRestore](err)
	waits := inRestore && (mark == datadir.MarkRepairing || r.unsynced() != nil) && mayPass(err)
	if !isLoss(err) && !waits || cfg.Log.Err() != nil {
		return err
	}
	d := r.foundCorruption(err, mark)
	if inRestore && (r.disk != nil || mark != "") && !errors.Is(err, base.ErrSnapshotCorrupt) {
		d.Unrestored, d.Rejected, d.Resumable = failed.of, isLoss(err), false
	}
	if d.Rejected && mark == datadir.MarkRepairing && r.files.MarkGood(failed.of) == nil && r.marks.Set(datadir.MarkCorrupt, mark, err) == nil {
		d.Mark = r.marks.Path(datadir.MarkCorrupt) // so that Recover refuses this member
	}
	return r.openCorrupt(cfg, usable, d)
}

// failedRestore is the error of a start that has failed to restore a snapshot.
type failedRestore struct {
	error
	of *base.SnapshotInfo
}

func (e *failedRestore) Unwrap() error { return e.error }

// restoreAtStart restores a snapshot. If that works, it calls finish.
func (r *Runner) restoreAtStart(ctx context.Context, info *base.SnapshotInfo, finish func() error) error {
	r.index.Store(info.Index)
	err := r.restoreFile(ctx.Err, info)
	if err == nil {
		err = finish()
	}
	if err != nil {
		return &failedRestore{error: err, of: info}
	}
	return nil
}

// beginDespite is like begin. lost is the error if no snapshot file is usable. A machine on disk may need none.
func (r *Runner) beginDespite(ctx context.Context, lost error, usable []*base.SnapshotInfo, cfg *engine.GroupConfig) ([]*base.SnapshotInfo, error) {
	if r.lacksRewrite(usable) {
		return nil, errNoRewrite
	}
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
	if err := datadir.CheckDropped(r.files, log, applied); err != nil {
		return nil, err
	}
	// Only a log of version 0.6 needs this file, for Recover. It claims that the machine's state is durable, but the lost
	// file may have been the only durable copy.
	if err := r.syncFiles(); errors.Is(err, raft.ErrDataLoss) {
		return nil, err
	} else if err != nil {
		cfg.Logger.Error("syncing the state machine failed", "err", err)
	} else {
		_, _ = r.files.SaveAtOnce(members, func(io.Writer) error { return nil })
	}
	r.disk.committed = applied
	r.index.Store(applied)
	return []*base.SnapshotInfo{members}, nil
}

// isAlone reports whether the stored members are only this one.
func isAlone(cfg *engine.GroupConfig, usable []*base.SnapshotInfo) (bool, error) {
	usable, err := datadir.OrLoggedMembers(usable, cfg.Log)
	if err != nil {
		return false, err
	}
	members, _, err := datadir.MembershipAfter(usable, cfg.Log)
	return err == nil && len(members.Addresses) == 1 && members.Addresses[cfg.Self] != "", err
}

// resumeAlone checks the mark of a resumer that has no member to ask.
func (r *Runner) resumeAlone(ctx context.Context, cfg *engine.GroupConfig, usable []*base.SnapshotInfo, lost error, d *corruption) (err error) {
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
func (r *Runner) resumeRepair(ctx context.Context, info *base.SnapshotInfo) error {
	r.diskIndex = 0
	return r.restoreAtStart(ctx, info, r.endRepair)
}

// foundCorruption describes damage that each start finds. mark is the kind of its mark, or "".
func (r *Runner) foundCorruption(cause error, mark string) *corruption {
	d := &corruption{Corruption: &engine.Corruption{Cause: cause}, over: make(chan struct{}), stored: true}
	d.Resumable = r.resumer() != nil && mark != datadir.MarkRepairing // otherwise a restore has touched the state
	if mark != "" {
		d.Mark = r.marks.Path(mark)
	}
	return d
}

// openCorrupt prepares a member that has no state yet.
func (r *Runner) openCorrupt(cfg *engine.GroupConfig, usable []*base.SnapshotInfo, d *corruption) (err error) {
	if good := d.Unrestored; good != nil {
		if i := slices.IndexFunc(usable, func(info *base.SnapshotInfo) bool { return info.Index == good.Index }); i >= 0 {
			d.Unrestored = usable[i] // the engine compares pointers
		}
	}
	if r.disk != nil {
		d.leftovers = r.files.Corrupt(usable)
		if usable, err = sortOut(usable, d.Unrestored, cfg.Log); err != nil {
			return err
		}
	}
	if cfg.Snapshots, err = datadir.OrLoggedMembers(usable, cfg.Log); err != nil {
		return fmt.Errorf("%w: %w", d.Corruption, err)
	}
	if alone, err := isAlone(cfg, cfg.Snapshots); err != nil {
		return err
	} else if waits := d.Unrestored != nil && !d.Rejected && mayPass(d.Cause); alone && !waits {
		return d.Alone()
	}
	last, err := cfg.Log.LastIndex()
	if r.diskIndex > last {
		r.diskIndex = 0 // the index is damaged too
	}
	r.index.Store(0)
	r.corruption.Store(d)
	cfg.Corruption = d.Corruption
	return err
}

// sortOut returns the snapshots that the engine of a damaged machine on disk gets to know. good is Damage.Unrestored.
func sortOut(usable []*base.SnapshotInfo, good *base.SnapshotInfo, log *raftlog.Group) (kept []*base.SnapshotInfo, err error) {
	first, err := log.FirstIndex()
	for i, info := range usable {
		anchorsCompactedLog := i == 0 && first > 1
		if anchorsCompactedLog || info.Stateless || info == good {
			kept = append(kept, info)
		}
	}
	return kept, err
}

// OpenGroup restores the state of the state machine, and makes the group that will run it.
func OpenGroup(ctx context.Context, cfg engine.GroupConfig, files *snapshot.Dir, marks datadir.Marks, machine AnyMachine) (_ *engine.Group, err error) {
	if err := checkSnapshots(cfg, files); err != nil {
		return nil, err
	}
	files.SetLogger(cfg.Logger)
	r := New(machine, files)
	r.marks = marks
	defer func() {
		if err != nil {
			r.Discard()
		}
	}()
	if err := r.open(ctx, &cfg); err != nil {
		return nil, err
	}
	r.NoteSnapshots(cfg.Snapshots)
	if cfg.Findings, err = marks.Findings(); err != nil {
		return nil, err
	}
	cfg.Runner = r
	cfg.Persistent = r.disk != nil
	cfg.Unsynced = r.unsynced() != nil
	cfg.StateAt = r.diskIndex
	cfg.Pinner = machine.Pinner() != nil
	if cfg.Pinner && cfg.Corruption == nil {
		files.RemoveUninstalled(cfg.Log)
	}
	cfg.Preview = machine.Previewer()
	cfg.Digester = machine.Digester() != nil
	r.group, err = engine.NewGroup(cfg)
	if err == nil && cfg.Persistent {
		err = datadir.ForgetDropped(files)
	}
	return r.group, err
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
		return fmt.Errorf("%w: Dir: %s holds snapshots, but their log is gone: put the Raft log back, or replace "+
			"this member. If you want to bootstrap a new cluster instead, move the whole data directory aside", base.ErrConfig, files.Path())
	}
	return err
}

// begin sets up the state from which the state machine continues. That is the machine's own state
// on disk if it can be used, and otherwise the state of the newest snapshot.
//
// The result lists the usable snapshots that are not newer than this state. The entries after the
// last of these snapshots are applied later.
func (r *Runner) begin(ctx context.Context, usable []*base.SnapshotInfo, log *raftlog.Group) ([]*base.SnapshotInfo, error) {
	if r.disk != nil {
		var applied uint64
		err := call("Applied", func() (err error) {
			applied, err = r.disk.Applied()
			return err
		})
		rewrites := r.prepareRewrite(newestIfWhole(usable), err)
		if rewrites && isLoss(err) { // the dropped data have left holes
			applied, err = 0, nil
		}
		if err != nil {
			return nil, fmt.Errorf("replica: reading the applied index of the state machine: %w", err)
		}
		if err := datadir.CheckDropped(r.files, log, applied); err != nil {
			return nil, err
		}
		// The machine gets only entries that are durable, so no crash can put it ahead of the log.
		if last, err := log.LastIndex(); err != nil {
			return nil, err
		} else if applied > last {
			return nil, fmt.Errorf("%w: the state machine has applied the log up to index %d, but the log ends at %d, "+
				"so they do not belong together. If this member is new, move the state machine's data aside. If this member "+
				"has run before, put its original data directory back (if that directory is lost, replace the member)", base.ErrConfig, applied, last)
		}
		reached := slices.DeleteFunc(slices.Clone(usable), func(info *base.SnapshotInfo) bool { return info.Index > applied })
		first, err := log.FirstIndex()
		if err != nil {
			return nil, err
		}
		intact := len(usable)
		usable = slices.DeleteFunc(slices.Clone(usable), func(info *base.SnapshotInfo) bool { return info.Stateless })
		halfRestored := applied == 0 && len(usable) > 0 // a crash may have interrupted Restore
		if !rewrites && (len(reached) > 0 || first == 1 && !halfRestored) {
			r.diskIndex, r.disk.committed = applied, applied
			r.index.Store(applied)
			return reached, nil
		}
		if names, _ := r.files.List(snapshot.Suffix); len(usable) == 0 && len(names) > intact {
			return nil, base.AsDataLoss(fmt.Errorf("%s: %w: the state machine has applied the log up to index %d, "+
				"but the log begins at %d, so the entries in between are missing", r.files.Path(), base.ErrSnapshotCorrupt, applied, first))
		}
		if len(usable) == 0 && r.machine.Pinner() != nil { // it keeps no snapshot to fall back on
			return nil, base.AsDataLoss(fmt.Errorf("%w: the state machine has applied the log up to index %d, but "+
				"the log begins at %d, so the entries in between are missing", base.ErrConfig, applied, first))
		} else if len(usable) == 0 {
			return nil, fmt.Errorf("%w: the state machine has applied the log up to index %d, but the log begins at "+
				"%d, so the entries in between are missing: put the state machine's latest data back, or replace this member", base.ErrConfig, applied, first)
		}
	}
	if r.disk == nil && len(usable) > 0 && usable[len(usable)-1].Stateless {
		return nil, fmt.Errorf("%w: %s: this member previously ran an on-disk state machine, and cannot start with "+
			"an in-memory one: use the previous state machine and its files, or replace this member", base.ErrConfig, r.files.Path())
	}
	if len(usable) == 0 {
		return nil, nil
	}
	return usable, r.restoreAtStart(ctx, usable[len(usable)-1], r.rewritten)
}

// noteApplied writes the appliedFile of a member that has ended. It ignores errors, because checkDropped has the last word.
func (r *Runner) noteApplied() {
	if r.disk == nil || r.disk.committed == 0 {
		return
	}
	if err := r.files.FS().MkdirAll(r.files.Path()); err != nil {
		return
	}
	const create = true
	if f, err := r.files.FS().Open(filepath.Join(r.files.Path(), datadir.AppliedFile), create); err == nil {
		_, _ = f.WriteAt(fmt.Appendf(nil, "%20d\n", r.disk.committed), 0)
		_ = f.Close()
	}
}
