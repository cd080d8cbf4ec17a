package engine

import (
	"fmt"
	"log/slog"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/internal/replica/restore"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// Package restore decides how a state passes through the log. This file drives its Assembler, and
// restores_sending.go its Sender, its Yield and its Hold.

// restores is what a member knows of states that pass through the log.
type restores struct {
	last  uint64       // see Leadership.Restored
	work  *restoreWork // nil for most groups
	yield restore.Yield
}

func (r *restores) busy() bool { return r.work != nil }

type restoreWork struct {
	sender    restore.Sender[*Call]
	hold      restore.Hold
	assembler restore.Assembler[base.SnapshotInfo]
	reserved  int64 // what the host was last told in Task.Reserve
	// broken: the task that is being made breaks a restore.
	broken bool
}

// Assembly is the task to copy the pieces from the index First up to Info.Index into a snapshot file. The
// runner then calls Engine.Assembled.
type Assembly struct {
	Log   *raftlog.Group
	First uint64
	Info  *base.SnapshotInfo
}

// begin is called before a machine of a restore is given work.
func (r *restores) begin() {
	if r.work == nil {
		r.work = &restoreWork{}
	}
}

// running reports whether a restore has begun in the entries that the machine has got.
func (r *restores) running() bool { return r.work != nil && r.work.assembler.Busy() }

// assembling reports whether further entries must wait for the file of a restore.
func (r *restores) assembling() bool { return r.work != nil && r.work.assembler.Blocks() }

// retry ends the pause after a failed assembly.
func (r *restores) retry(now uint64) {
	if r.work != nil && r.work.assembler.Due() != restore.Never {
		r.work.assembler.Failed(now)
	}
}

func (w *restoreWork) busy(v restore.View) bool {
	return w.sender.Busy() || w.hold.Busy(v) || w.assembler.Busy()
}

func (n *node) restoreView() restore.View {
	s := n.rn.BasicStatus()
	leader := n.engine.neighbour[s.Lead]
	return restore.View{
		Now: n.engine.now, Term: s.Term, Leader: s.Lead, Leads: s.RaftState == raft.StateLeader,
		Last: s.LastIndex, Commit: s.Commit, Handed: n.applying.index,
		Sends: leader != nil && leader.Receives, Receives: leader != nil && n.engine.now < leader.sendsUntil,
	}
}

// needsAssembly reports whether the next entry completes a restore whose file is not written yet.
func (r *restores) needsAssembly(e *raftpb.Entry) bool {
	return r.work != nil && r.work.assembler.NeedsFile(e)
}

// beginAssembly is called with the last piece of a restore.
func (r *restores) beginAssembly(n *node, e *raftpb.Entry, logSize int64) {
	n.logger.Info("restoring a backup", "index", e.Index, "bytes", r.work.assembler.Bytes())
	r.assemble(n, &base.SnapshotInfo{Index: e.Index, Term: e.Term, Members: n.members, LogBytes: logSize + int64(len(e.Data))})
}

func (r *restores) assemble(n *node, file *base.SnapshotInfo) {
	a := &r.work.assembler
	a.Write(file)
	r.adjustReserve(n)
	assembly := &Assembly{Log: n.log, First: a.Before().Index + 1, Info: file}
	n.engine.out.Tasks = append(n.engine.out.Tasks, Task{Group: n.group, Assemble: assembly})
}

// adjustReserve lets the host reserve the room that the assembler wants.
func (r *restores) adjustReserve(n *node) {
	w := r.work
	if wanted := w.assembler.Reserve(); w.reserved != wanted {
		w.reserved = wanted
		n.engine.out.Tasks = append(n.engine.out.Tasks, Task{Group: n.group, Reserve: &wanted})
	}
}

// Assembled handles the end of an Assembly. After a failure, this member applies nothing until another
// attempt has succeeded, or until it gets a later snapshot.
func (e *Engine) Assembled(g *Group, wanted, file *base.SnapshotInfo, err error) {
	w := g.restores.work
	if g.in(modeEnded) || w == nil || w.assembler.File() != wanted {
		return
	}
	e.touch(g)
	g.snapshots.failure.tried(health.NoState, e.now, err)
	if err == nil {
		w.assembler.Wrote(file)
		return
	}
	w.assembler.Failed(g.snapshots.failure.retryAt)
	g.logAttempt(uint32(g.snapshots.failure.count), slog.LevelError,
		"failed to write the restored backup to disk; this member applies no commands until a retry succeeds",
		"index", wanted.Index, "bytes", w.assembler.Bytes(), "err", err)
}

// followRestore is called with each committed entry of a task, if it is a piece or a restore may be running. It
// returns the call that waits for the machine to restore the state, or nil.
func (g *Group) followRestore(e *raftpb.Entry, t *Task) *Call {
	g.restores.begin()
	g.wakeAll() // a follower may rest before it gets its last entries, and only a tick repeats a failed assembly
	w := g.restores.work
	if w.assembler.BrokenBy(e) {
		gaveUp := wire.IsPiece(e) && w.sender.GaveUp(w.assembler.ID(), g.engine.now) // the leader has cancelled it for that
		w.endPieces(w.assembler.ID(), func(wire.Piece) error {
			if gaveUp {
				return base.NoEffect(errNoProgress)
			}
			return base.NoEffect(g.restores.interrupt(&g.node))
		})
		w.assembler.End()
		w.broken = true
		g.restores.adjustReserve(&g.node)
	}
	if !wire.IsPiece(e) {
		return nil
	}
	g.log.ReleaseMemory() // pieces would fill its cache
	p := wire.ReadPiece(e.Data)
	counts := w.assembler.Add(p, base.SnapshotInfo{Index: e.Index - 1, Term: g.applying.term, Members: g.members, LogBytes: g.retention.total})
	if !counts {
		return nil
	}
	g.restores.yield.Advanced()
	if p.Number == 0 {
		g.compact() // see Group.isShortOfRoom
	}
	g.restores.adjustReserve(&g.node)
	if p.Last {
		t.Restore = w.assembler.File()
		w.assembler.End()
		g.restores.last, g.restores.yield = p.ID, restore.Yield{}
		g.calls.refuseSome(base.ErrDeposed, isBound)
		g.viewChanged()
		g.keepRestored(t.Restore)
	}
	calls := w.sender.Remove(func(_ *Call, sent wire.Piece) bool { return sent.ID == p.ID && sent.Number == p.Number })
	if len(calls) == 0 {
		return nil
	} else if p.Last {
		return calls[0]
	}
	calls[0].Finish(nil) // the machine has nothing to do with this piece, and may have a backlog
	return nil
}

// freeBroken frees the room that a broken restore has taken, if the disk is full.
func (g *Group) freeBroken() {
	w := g.restores.work
	if w == nil || !w.broken {
		return
	}
	w.broken = false
	if g.engine.full != nil {
		g.freeLog()
	}
}

// drop is called when a received snapshot replaces the state. It may include the running restore.
func (r *restores) drop(n *node) {
	if !r.running() {
		return
	}
	w := r.work
	w.endPieces(w.assembler.ID(), func(p wire.Piece) error {
		if p.Last {
			return base.UnknownOutcome(errSnapshot)
		}
		return base.NoEffect(r.interrupt(n))
	})
	w.assembler.End()
	r.adjustReserve(n)
}

// tick does what is due, and frees the machines when none is busy.
func (r *restores) tick(n *node, anyFull bool, lags func() bool) {
	w := r.work
	if n.engine.now >= w.assembler.Due() {
		r.assemble(n, w.assembler.File())
	}
	for _, c := range r.work.sender.Remove(func(c *Call, _ wire.Piece) bool { return c.state.Load() == callAbandoned }) {
		c.Finish(ErrAbandoned)
	}
	for _, c := range w.sender.Remove(func(_ *Call, p wire.Piece) bool { return p.Number == 0 && r.yield.Fails(n.engine.now) }) {
		c.Finish(base.NoEffect(errNoProgress))
	}
	r.stepSender(n, anyFull, lags)
	r.tickHold(n, anyFull)
	if !w.busy(n.restoreView()) {
		r.work = nil
	}
}

// explain says why commands wait, if a restore is the reason.
func (r *restores) explain() string {
	if !r.running() {
		return ""
	}
	a := &r.work.assembler
	if a.Due() != restore.Never {
		return fmt.Sprintf("this member cannot write the restored backup (%d bytes) to disk: "+
			"see its logging output for the cause", a.Bytes())
	}
	return fmt.Sprintf("a backup is being restored, of which %d bytes have arrived", a.Bytes())
}
