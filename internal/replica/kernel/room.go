package kernel

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/internal/sys/oserr"
	"github.com/raft/raft/raftlog"
)

// While the log is full, every roomTries-th check calls MakeRoom on it.
const roomTries = 10

// CheckRoom tells the engines when the log cannot grow, and when it can grow again. While the log is full, the
// driver must repeat the call after a pause, and count the `pauses`.
func (k *Kernel) CheckRoom(pauses int) (full bool) {
	if pauses > 0 && pauses%roomTries == 0 && k.log.Full() != nil {
		_ = k.log.MakeRoom() // no need to check the error: Full returns it, too
	}
	why := k.whyFull()
	obstructed, missing := engine.IsObstruction(why), engine.IsMissing(why)
	switch {
	case missing && !k.missing:
		k.logger.Error("commands are refused, because files of this member are missing", "err", why)
		k.Event(func(e *engine.Engine) { e.SetFull(why) })
	case why != nil && (!k.full || obstructed != k.obstructed || missing != k.missing):
		text := "commands are refused until disk space is available for the Raft log"
		if obstructed {
			text = "commands are refused until the Raft log can grow again"
		}
		k.logger.Error(text, "err", why)
		k.Event(func(e *engine.Engine) { e.SetFull(why) })
		k.dropParts()
	case why == nil && k.full:
		text := "disk space is available for the Raft log again"
		if k.obstructed {
			text = "the Raft log can grow again"
		}
		k.logger.Info(text)
		k.Event(func(e *engine.Engine) { e.SetFull(nil) })
	}
	k.full = why != nil
	k.obstructed, k.missing = obstructed, missing
	if !k.full || missing {
		k.writeAgain()
	}
	return k.full
}

// dropParts is called when the log has no room. It stops all transfers, and deletes the parts that have
// arrived, also for groups that do not run. They can be fetched again, but the log must go on.
func (k *Kernel) dropParts() {
	k.driver.StopFetches()
	groups, err := k.placement.WithSnapshots()
	for _, id := range groups {
		err = errors.Join(err, snapshot.DirAt(k.identity.FS(), snapshot.Path(k.cfg.Dir, id), id).RemoveParts())
	}
	if err != nil {
		k.logger.Debug("failed to delete partially received snapshots", "err", err) // a transfer that has one open deletes it when it stops
	}
}

// writeAgain submits the refused batches again.
func (k *Kernel) writeAgain() {
	for _, w := range k.workers {
		for _, b := range w.refused.Again() {
			k.batches.Submit(&b.Batch, b.Done)
		}
	}
}

// CheckIdentity writes the identity file again if it is missing or corrupt. If that fails, or the file belongs to
// another directory, the host behaves as if its log were missing.
func (k *Kernel) CheckIdentity() {
	own := k.identity
	stored, err := own.Reread()
	switch {
	case err == nil && stored.Get().DirID != own.Get().DirID:
		err = fmt.Errorf("replica: %s belongs to another directory, and must be moved away", own.Path())
	case err == nil:
	case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, raft.ErrDataLoss):
		return // nothing is known
	case k.log.CheckFiles() != nil:
		return // the whole directory has gone since the last check
	default:
		k.logger.Error("the identity file was deleted or is corrupt, and is being written again: "+
			"find out what changes this member's files", "err", err)
		err = own.Rewrite()
	}
	if err == nil {
		k.identityMissing.Store(nil)
		return
	}
	k.identityMissing.Store(&oserr.Obstruction{Text: err.Error(), Matches: []error{raftlog.ErrMissing, base.ErrFull}})
	notify.Send(k.maybeFull)
}

// whyFull returns why the host must refuse commands, or nil.
func (k *Kernel) whyFull() error {
	why := k.log.Full()
	if lost := k.identityMissing.Load(); lost != nil && !engine.IsMissing(why) {
		why = lost
	}
	if engine.IsMissing(why) {
		return fmt.Errorf("%w; a restart would lose this member's data, so do not stop it, and take a backup now; "+
			"if the files were only moved, move them back", why)
	}
	return why
}
