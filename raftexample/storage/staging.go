package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// incomingDir is the directory of a snapshot's tables before the database takes them over.
const incomingDir = "incoming"

// stagedTableBytes is the approximate size of the tables in which a snapshot is staged.
const stagedTableBytes = 32 << 20

// maxStaged is the largest number of snapshots that are staged, but not installed. Usually there is
// one. There are more if an earlier one did not reach raft, or if raft refused it.
const maxStaged = 2

type stages struct {
	mu      sync.Mutex
	nextGen uint64
	busy    bool
	ready   []stagedSnapshot
}

type stagedSnapshot struct{ index, term, gen uint64 }

// find returns the generation of a staged snapshot. All keys of the snapshot contain this number.
func (st *stages) find(meta *raftpb.SnapshotMetadata) (gen uint64, found bool) {
	st.mu.Lock()
	defer st.mu.Unlock()
	for _, s := range st.ready {
		if s.index == meta.GetIndex() && s.term == meta.GetTerm() {
			return s.gen, true
		}
	}
	return 0, false
}

// begin starts the staging of a snapshot, and returns a new generation number for its keys. Further
// calls of begin return ErrBusy until stages.end is called.
func (st *stages) begin() (gen uint64, err error) {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.busy {
		return 0, ErrBusy
	}
	st.busy = true
	gen = st.nextGen
	st.nextGen++
	return gen, nil
}

// end is called when a staging is over, and lets the next one begin. s is the finished snapshot,
// which Save can now install, or nil if the staging was not finished. end returns older staged
// snapshots that are no longer needed. The caller must delete them.
func (st *stages) end(s *stagedSnapshot) (drop []stagedSnapshot) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.busy = false
	if s == nil {
		return nil
	}
	st.ready = slices.DeleteFunc(st.ready, func(old stagedSnapshot) bool {
		same := old.index == s.index && old.term == s.term
		if same {
			drop = append(drop, old)
		}
		return same
	})
	st.ready = append(st.ready, *s)
	if len(st.ready) > maxStaged {
		drop = append(drop, st.ready[0])
		st.ready = st.ready[1:]
	}
	return drop
}

// Staging stores the contents of a received snapshot, without changing the state machine. It must
// be used from one goroutine, and ends with Finish or Abort.
type Staging struct {
	store    *Store
	snapshot stagedSnapshot
	writer   *sstable.Writer // the writer of the last table, or nil
	written  int64
	tables   []string
	lastKey  []byte
	ended    bool
}

// Stage returns a Staging for the snapshot with this metadata. The error is ErrBusy if another
// snapshot is being staged, and raft.ErrSnapOutOfDate if this one is not newer than the state
// machine.
func (s *Store) Stage(meta *raftpb.SnapshotMetadata) (*Staging, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.closeMu.RUnlock()
	if done := s.Applied(); meta.GetIndex() <= done {
		return nil, fmt.Errorf("storage: snapshot at index %d is not newer than applied index %d: %w", meta.GetIndex(), done, raft.ErrSnapOutOfDate)
	}
	gen, err := s.staging.begin()
	if err != nil {
		return nil, err
	}
	return &Staging{
		store:    s,
		snapshot: stagedSnapshot{index: meta.GetIndex(), term: meta.GetTerm(), gen: gen},
	}, nil
}

// Set adds a key with its value, and copies both. Keys must be added in ascending order, otherwise
// the error is ErrInvalid. After any other error the member must stop.
func (g *Staging) Set(key, value []byte) error {
	if g.ended {
		return invalidf("the staging of this snapshot was already finished or aborted")
	}
	if len(g.tables) > 0 && bytes.Compare(key, g.lastKey) <= 0 {
		return invalidf("snapshot keys are out of order: a key of %d bytes is not above the previous one", len(key))
	}
	if err := g.store.enter(); err != nil {
		return err
	}
	defer g.store.closeMu.RUnlock()
	g.lastKey = append(g.lastKey[:0], key...)
	err := g.store.failure.run(func() error { return g.add(key, value) })
	if err != nil {
		return g.store.failure.set("stage", err)
	}
	return nil
}

func (g *Staging) add(key, value []byte) error {
	if err := g.openTable(); err != nil {
		return err
	}
	g.written += int64(len(key) + len(value))
	if err := g.writer.Set(stateKey(g.snapshot.gen, key), value); err != nil {
		return err
	}
	if g.written >= stagedTableBytes {
		return g.closeTable()
	}
	return nil
}

func (g *Staging) openTable() error {
	if g.writer != nil {
		return nil
	}
	s := g.store
	path := s.opts.path(incomingDir, fmt.Sprintf("%d-%d.sst", g.snapshot.gen, len(g.tables)))
	f, err := s.opts.FS.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	g.tables = append(g.tables, path)
	g.writer = sstable.NewWriter(objstorageprovider.NewFileWritable(f), s.dbOpts.MakeWriterOptions(0, s.db.TableFormat()))
	return nil
}

// closeTable syncs and closes the last table.
func (g *Staging) closeTable() error {
	if g.writer == nil {
		return nil
	}
	w := g.writer
	g.writer, g.written = nil, 0
	return w.Close()
}

// Finish makes the staged contents durable. Save installs them when it gets a snapshot with the
// same index and term. Finish deletes contents that were staged earlier for the same snapshot. If
// too many snapshots are staged, it also deletes the oldest one.
func (g *Staging) Finish() error {
	if g.ended {
		return invalidf("the staging of this snapshot was already finished or aborted")
	}
	s := g.store
	if err := s.enter(); err != nil {
		return errors.Join(err, g.Abort())
	}
	defer s.closeMu.RUnlock()
	g.ended = true
	err := s.failure.guard("stage", func() error {
		if err := g.closeTable(); err != nil {
			return err
		}
		if len(g.tables) == 0 {
			return nil
		}
		if err := s.db.Ingest(context.Background(), g.tables); err != nil {
			return err
		}
		// If the new tables overlap with keys in Pebble's write buffers, Ingest only queues the
		// tables for the next flush. Flush now, so that they are durably part of the database.
		return s.db.Flush()
	})
	if err != nil {
		s.staging.end(nil)
		return err
	}
	return s.deleteGenerations(s.staging.end(&g.snapshot))
}

// Abort deletes the written contents. After Finish, it does nothing.
func (g *Staging) Abort() error {
	if g.ended {
		return nil
	}
	g.ended = true
	s := g.store
	s.staging.end(nil)
	if err := s.enter(); err != nil {
		// The Store is closed or has failed. Do not remove the tables, because another Store may
		// already use the directory. The next Open deletes the tables.
		return s.failure.run(g.closeTable)
	}
	defer s.closeMu.RUnlock()
	return s.failure.guard("abort staging", func() error {
		if err := g.closeTable(); err != nil {
			return err
		}
		for _, path := range g.tables {
			if err := s.opts.FS.Remove(path); err != nil {
				return err
			}
		}
		return nil
	})
}

// dropStaged deletes the staged snapshots that are not newer than the current state machine. One of
// them may be the snapshot that was installed. Its keys are now the state machine, so dropStaged
// only removes that snapshot from the list.
func (s *Store) dropStaged(current applied) error {
	var drop []stagedSnapshot
	s.staging.mu.Lock()
	s.staging.ready = slices.DeleteFunc(s.staging.ready, func(old stagedSnapshot) bool {
		if old.index <= current.index && old.gen != current.gen {
			drop = append(drop, old)
		}
		return old.index <= current.index
	})
	s.staging.mu.Unlock()
	return s.deleteGenerations(drop)
}

func (s *Store) deleteGenerations(drop []stagedSnapshot) error {
	for _, d := range drop {
		err := s.failure.guard("drop snapshot", func() error {
			return s.db.DeleteRange(stateKey(d.gen, nil), stateKey(d.gen+1, nil), pebble.NoSync)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
