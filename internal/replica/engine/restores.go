package engine

import (
	"fmt"

	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// A restore replaces the state of all members. The new state passes through the log, in pieces:
//   - The restore takes effect at its last piece, if all its pieces are there, in order, with no other entry
//     between them. So each member decides alike, from its log alone. A change of leaders breaks a restore.
//   - The leader holds commands back meanwhile (restores_sending.go). That only keeps them from breaking it.
//   - Until the last piece, the state is that from before the first one. Snapshots are taken for that index.
//     So no snapshot separates the pieces, and each member has all of them or none.
//   - At the last piece, a member first copies the pieces to a snapshot file. Then its machine restores that,
//     like a snapshot from the leader. So a crash leaves a state that is whole.

// restores is what a member knows of states that pass through the log.
type restores struct {
	last uint64       // see Leadership.Restored
	work *restoreWork // nil for most groups
	// slow counts the first pieces in a row that have not come back in time, without a known reason.
	slow uint8
}

type restoreWork struct {
	run   *run         // the restore whose pieces are being committed, or nil
	hold  *hold        // the restore whose pieces this leader appends, or nil
	calls []*sentPiece // the pieces that callers on this member wait for
	// broken: the task that is being made breaks a restore.
	broken bool
}

// run is an unbroken series of committed pieces.
type run struct {
	id, next uint64
	bytes    int64
	// before describes the state before the first piece.
	before SnapshotInfo
	// When the last piece is committed, file describes the snapshot that the pieces make. writing is set
	// while the host writes it, and written afterwards.
	file             *SnapshotInfo
	writing, written bool
	reserved         bool // see Group.reserve
}

// Assembly is the task to copy the pieces from the index First up to Info.Index into a snapshot file. The
// runner then calls Engine.Assembled.
type Assembly struct {
	Log   *raftlog.Group
	First uint64
	Info  *SnapshotInfo
}

func (r *restores) getWork() *restoreWork {
	if r.work == nil {
		r.work = &restoreWork{}
	}
	return r.work
}

// running returns the restore that has begun in the entries that the machine has got, or nil.
func (r *restores) running() *run {
	if r.work == nil {
		return nil
	}
	return r.work.run
}

// assembling reports whether further entries must wait for the file of a restore.
func (r *restores) assembling() bool {
	run := r.running()
	return run != nil && run.file != nil && !run.written
}

func (r *run) continuesWith(e *raftpb.Entry) bool {
	if !wire.IsPiece(e) {
		return false
	}
	p := wire.ReadPiece(e.Data)
	return p.ID == r.id && p.Number == r.next
}

func isLastPiece(e *raftpb.Entry) bool { return wire.IsPiece(e) && wire.ReadPiece(e.Data).Last }

// mustAssemble reports whether the next entry completes a restore whose file is not written yet.
func (g *Group) mustAssemble(e *raftpb.Entry) bool {
	r := g.restores.running()
	if r == nil || r.written || !isLastPiece(e) || !r.continuesWith(e) {
		return false
	}
	g.logger.Info("restoring a backup", "index", e.Index, "bytes", r.bytes)
	r.file = &SnapshotInfo{Index: e.Index, Term: e.Term, Members: g.members, at: g.retention.total + int64(len(e.Data))}
	g.reserve(r, false)
	g.assemble()
	return true
}

// reserveAfter is the size from which a restore reserves room on the disk.
const reserveAfter = 2 << 20

// reserve makes or deletes the reserve for a restore. If the pieces fill the disk, no snapshot can free their room
// until the entry that cancels the restore is stored. So the host deletes the reserve when the log is full.
func (g *Group) reserve(r *run, wanted bool) {
	if r.reserved != wanted {
		r.reserved = wanted
		g.engine.out.Tasks = append(g.engine.out.Tasks, Task{Group: g, Reserve: &wanted})
	}
}

func (g *Group) assemble() {
	r := g.restores.running()
	r.writing = true
	g.engine.out.Tasks = append(g.engine.out.Tasks, Task{Group: g, Assemble: &Assembly{Log: g.log, First: r.before.Index + 1, Info: r.file}})
}

// Assembled handles the end of an Assembly. After a failure, this member applies nothing until another
// attempt has succeeded, or until it gets a later snapshot.
func (e *Engine) Assembled(g *Group, wanted, file *SnapshotInfo, err error) {
	r := g.restores.running()
	if g.err != nil || r == nil || r.file != wanted {
		return
	}
	e.touch(g)
	r.writing = false
	if g.snapshots.tried(e.now, err); err != nil {
		g.logger.Error("storing a restored state failed, so this member applies nothing until another attempt succeeds", "index", wanted.Index, "bytes", r.bytes, "err", err)
		return
	}
	r.file, r.written = file, true
}

// followRestore is called with each committed entry of a task, if it is a piece or a restore may be running. It
// returns the call that waits for the machine to restore the state, or nil.
func (g *Group) followRestore(e *raftpb.Entry, t *Task) *Call {
	w := g.restores.getWork()
	if r := w.run; r != nil && !r.continuesWith(e) {
		w.run = nil
		w.endPieces(r.id, func(*Call) error { return NoEffect(ErrInterrupted) })
		w.broken = true
		g.reserve(r, false)
	}
	if !wire.IsPiece(e) {
		return nil
	}
	g.log.ReleaseMemory() // pieces would fill its cache
	p := wire.ReadPiece(e.Data)
	if w.run == nil {
		if p.Number != 0 || p.Last {
			return nil
		}
		w.run = &run{id: p.ID, before: SnapshotInfo{Index: e.Index - 1, Term: g.applying.term, Members: g.members, at: g.retention.total}}
	}
	w.run.next, w.run.bytes = w.run.next+1, w.run.bytes+int64(len(p.Data))
	if w.run.bytes > reserveAfter && !p.Last {
		g.reserve(w.run, true)
	}
	if p.Last {
		t.Restore, w.run = w.run.file, nil
		g.restores.last = p.ID
		g.calls.refuseSome(ErrDeposed, func(c *Call) bool { return c.Leads.Term != 0 })
		g.viewChanged()
		g.keepRestored(t.Restore)
	}
	c := w.take(p)
	if c == nil || p.Last {
		return c
	}
	g.restores.slow = 0
	c.Finish(nil) // the machine has nothing to do with this piece, and may have a backlog
	return nil
}

// freeBroken frees the room that a broken restore has taken, if the disk is full.
func (g *Group) freeBroken() {
	if w := g.restores.work; w != nil && w.broken {
		if w.broken = false; g.engine.full != nil {
			g.freeLog()
		}
	}
}

// dropRestore is called when a received snapshot replaces the state. It may include the running restore.
func (g *Group) dropRestore() {
	w := g.restores.work
	if w == nil || w.run == nil {
		return
	}
	w.endPieces(w.run.id, func(c *Call) error {
		if wire.ReadPiece(c.Data).Last {
			return UnknownOutcome(errSnapshot)
		}
		return NoEffect(ErrInterrupted)
	})
	w.run = nil
}

// tickRestores repeats what has failed or may be lost, and ends what has stalled.
func (g *Group) tickRestores() {
	w := g.restores.work
	if w == nil {
		return
	}
	if g.restores.assembling() && !w.run.writing && g.engine.now >= g.snapshots.retryAt {
		g.assemble()
	}
	g.tickPieces()
	g.tickHold()
	if w.run == nil && w.hold == nil && len(w.calls) == 0 {
		g.restores.work = nil
	}
}

// explainRestore says why commands wait, if a restore is the reason.
func (g *Group) explainRestore() string {
	switch r := g.restores.running(); {
	case r == nil:
		return ""
	case g.restores.assembling() && !r.writing:
		return fmt.Sprintf("this member cannot store a restored state of %d bytes: its log names the cause", r.bytes)
	default:
		return fmt.Sprintf("a backup is being restored, of which %d bytes have arrived", r.bytes)
	}
}
