package host

import (
	"crypto/sha256"
	"encoding/binary"
	"io"
	"time"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/replica/wire"
)

func (r *Runner) restore(info *engine.SnapshotInfo) error {
	r.change(doingRestore)
	defer r.changed()
	if r.index = info.Index; r.disk != nil {
		r.diskIndex = info.Index
	}
	r.readErr = restoreSnapshot(r.stopped, r.files, info, r.machine)
	return r.readErr
}

// A member warns if Persistent.Sync takes longer than slowSync.
const slowSync = 30 * time.Second

// save takes a snapshot, and writes it in the background while more commands are applied. If the
// machine keeps its state on disk, the snapshot may omit the state. So save first syncs such a
// machine.
func (r *Runner) save(g *engine.Group, info *engine.SnapshotInfo) {
	write := func(io.Writer) error { return nil }
	if !info.Stateless {
		var err error
		if write, err = r.copyState(r.machine.Snapshot); err != nil {
			r.event(func(e *engine.Engine) { e.Saved(g, info, err) })
			return
		}
	}
	r.spawn(func() {
		saved, err, write := info, error(nil), &stateCopy{write: write}
		if r.disk != nil {
			slow := time.AfterFunc(slowSync, func() {
				g.Logger().Warn("Sync of the state machine has not returned: the log grows, and lagging members get no snapshot from this one. "+
					"If that lasts, restart this member", "after", slowSync)
			})
			err = syncMachine(r.disk)
			slow.Stop()
		}
		if err == nil {
			saved, err = r.files.Save(info, write.to)
		}
		if err != nil {
			saved = info
			write.release(err)
		}
		r.event(func(e *engine.Engine) { e.Saved(g, saved, err) })
	})
}

// copyState calls Snapshot or Digest. No state lock is needed: only the calling goroutine changes the state.
func (r *Runner) copyState(snapshot func() (func(io.Writer) error, error)) (func(io.Writer) error, error) {
	r.doing.Store(doingSnapshot)
	defer r.doing.Store(doingNothing)
	r.taking.Lock()
	defer r.taking.Unlock()
	return take(snapshot)
}

// stateCopy is a function that Snapshot has returned. It must be called, because it may hold a transaction.
type stateCopy struct {
	write  func(io.Writer) error
	called bool
}

func (c *stateCopy) to(w io.Writer) error {
	c.called = true
	return c.write(w)
}

// release calls the function with a writer that fails, unless it was called.
func (c *stateCopy) release(why error) {
	if !c.called {
		_ = snapshot.CallWrite(c.to, writerFunc(func([]byte) (int, error) { return 0, why })) // it can only repeat why
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

// digest copies the state, and computes its digest in the background.
func (r *Runner) digest(g *engine.Group, d *engine.Digest) {
	source := r.machine.Digester()
	if source == nil {
		source = r.machine.Snapshot
	}
	write, err := r.copyState(source)
	r.spawn(func() {
		hash, size, counts := sha256.New(), uint64(0), [256]uint64{}
		if err == nil {
			err = snapshot.CallWrite(write, writerFunc(func(b []byte) (int, error) {
				if err := r.stopped(); err != nil {
					return 0, err
				}
				if size += uint64(len(b)); !d.Unordered() {
					return hash.Write(b)
				}
				for _, c := range b {
					counts[c]++
				}
				return len(b), nil
			}))
		}
		_ = binary.Write(hash, binary.LittleEndian, counts) // a hash takes all bytes
		sum := max(1, binary.LittleEndian.Uint64(hash.Sum(nil)))
		r.event(func(e *engine.Engine) { e.Digested(g, d, sum, size, err) })
	})
}

// assemble copies the pieces of a restore from the log to a snapshot file, in the background.
func (r *Runner) assemble(g *engine.Group, a *engine.Assembly) {
	write := func(w io.Writer) error {
		for next := a.First; next <= a.Info.Index; {
			entries, err := a.Log.Entries(next, a.Info.Index+1, pieceSize)
			if err != nil {
				return err
			}
			for _, e := range entries {
				if _, err := w.Write(wire.ReadPiece(e.Data).Data); err != nil {
					return err
				}
			}
			next += uint64(len(entries))
		}
		return nil
	}
	r.spawn(func() {
		file, err := r.files.Save(a.Info, write)
		r.event(func(e *engine.Engine) { e.Assembled(g, a.Info, file, err) })
	})
}
