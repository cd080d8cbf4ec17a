package storage

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/storagetest"
)

// testOptions returns the options of a small store on fs.
func testOptions(fs vfs.FS) Options {
	return Options{
		Dir:           "/data/member",
		ClusterID:     77,
		MemberID:      3,
		FS:            fs,
		MemTableBytes: 64 << 10,
		CacheBytes:    1 << 20,
	}
}

func mustOpen(t testing.TB, o Options) *Store {
	s := must.Do(Open(o))
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// entriesOf returns successive entries, one for each of the terms. The first entry has the given
// index.
func entriesOf(first uint64, terms ...uint64) []*raftpb.Entry {
	var entries []*raftpb.Entry
	for i, term := range terms {
		index := first + uint64(i)
		entries = append(entries, &raftpb.Entry{Index: index, Term: term, Data: fmt.Appendf(nil, "%d/%d", index, term)})
	}
	return entries
}

func requireSameEntries(t require.TestingT, want, got []*raftpb.Entry) {
	require.Len(t, got, len(want))
	for i := range want {
		require.True(t, proto.Equal(want[i], got[i]), "%v is not %v", got[i], want[i])
	}
}

// ready returns a Ready with these entries and a hard state. MustSync is set if there are entries.
func ready(entries []*raftpb.Entry, term, commit uint64) raft.Ready {
	return raft.Ready{
		Entries:   entries,
		HardState: &raftpb.HardState{Term: term, Vote: 1, Commit: commit},
		MustSync:  len(entries) > 0,
	}
}

var threeVoters = &raftpb.ConfState{Voters: []uint64{1, 2, 3}}

// apply applies the entries in [first, last]. Entry i sets "key i" to "value i".
func apply(s *Store, first, last uint64, conf *raftpb.ConfState) error {
	b, err := s.NewStateBatch()
	if err != nil {
		return err
	}
	for i := first; i <= last; i++ {
		if err := b.Set(fmt.Appendf(nil, "key %d", i), fmt.Appendf(nil, "value %d", i)); err != nil {
			return errors.Join(err, b.Close())
		}
	}
	if err := b.Commit(first, last, conf); err != nil {
		return errors.Join(err, b.Close())
	}
	return nil
}

func stage(s *Store, meta *raftpb.SnapshotMetadata, pairs ...string) error {
	g, err := s.Stage(meta)
	if err != nil {
		return err
	}
	for i := 0; i < len(pairs); i += 2 {
		if err := g.Set([]byte(pairs[i]), []byte(pairs[i+1])); err != nil {
			return errors.Join(err, g.Abort())
		}
	}
	return g.Finish()
}

func metadata(index, term uint64) *raftpb.SnapshotMetadata {
	return &raftpb.SnapshotMetadata{Index: index, Term: term, ConfState: threeVoters}
}

func snapshotAt(index, term uint64, entries ...*raftpb.Entry) raft.Ready {
	rd := ready(entries, term, index)
	rd.Snapshot = &raftpb.Snapshot{Metadata: metadata(index, term)}
	return rd
}

// install stages a snapshot with these keys and values, and then installs it with Save.
func install(s *Store, index, term uint64, pairs ...string) error {
	if err := stage(s, metadata(index, term), pairs...); err != nil {
		return err
	}
	return s.Save(snapshotAt(index, term))
}

func readState(s *Store) (state map[string]string, err error) {
	state = make(map[string]string)
	err = s.Scan(nil, nil, func(key, value []byte) (bool, error) {
		state[string(key)] = string(value)
		return true, nil
	})
	return state, err
}

// conforming is a Store with the interface of package storagetest.
type conforming struct {
	*Store
	fs   *endingFS
	tail int64
}

// openConforming opens a store on the given disk. The last argument is Options.TailCacheBytes.
func openConforming(disk *vfs.MemFS, tail int64) (storagetest.Store, error) {
	fs := newEndingFS(disk)
	o := testOptions(fs)
	o.TailCacheBytes = tail
	s, err := Open(o)
	return conforming{s, fs, tail}, err
}

func (c conforming) stage(snap *raftpb.Snapshot) error {
	if snap == nil {
		return nil
	}
	return stage(c.Store, snap.GetMetadata(), "key", "value")
}

func (c conforming) Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	if err := c.stage(snap); err != nil {
		return err
	}
	return c.save(snap, entries, hs)
}

// save writes a staged snapshot, entries and a hard state.
func (c conforming) save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	return c.Store.Save(raft.Ready{Snapshot: snap, Entries: entries, HardState: hs, MustSync: true})
}

func (c conforming) CreateSnapshot(i uint64, cs *raftpb.ConfState) error {
	// Package storagetest expects the applied state to survive a crash, so flush the state. A real
	// member needs no flush here: after a crash, it applies the entries again.
	return errors.Join(apply(c.Store, c.Applied()+1, i, cs), c.flushState(i))
}

// Reopen reopens the store, and discards all data that were not synced.
func (c conforming) Reopen() (storagetest.Store, error) {
	synced := c.fs.disk.CrashClone(vfs.CrashCloneCfg{})
	if err := c.Close(); err != nil {
		return nil, err
	}
	return openConforming(synced, c.tail)
}

func TestStorageContract(t *testing.T) {
	tier.LongWithRace(t)
	for name, tail := range map[string]int64{
		"with recent entries in memory": 0, "with few entries in memory": 120, "with none in memory": -1,
	} {
		t.Run(name, func(t *testing.T) {
			if !tier.Full() && tail != 0 {
				t.Skip("only at full size")
			}
			storagetest.Run(t, func(t *testing.T) storagetest.Store {
				return must.Do(openConforming(vfs.NewCrashableMem(), tail))
			})
		})
	}
}

// endingFS simulates the end of a process. Once endingFS.ending is set, the next sync never
// returns, and the data written before that sync stay unsynced.
type endingFS struct {
	vfs.FS
	disk   *vfs.MemFS
	ending atomic.Bool
	once   sync.Once
	ended  chan struct{}

	mu    sync.Mutex
	locks []io.Closer
	gone  bool
}

func newEndingFS(disk *vfs.MemFS) *endingFS {
	f := &endingFS{disk: disk, ended: make(chan struct{})}
	f.FS = errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch op.Kind {
		case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
			if f.ending.Load() {
				f.once.Do(func() { close(f.ended) })
				select {}
			}
		}
		return nil
	}))
	return f
}

func (f *endingFS) Lock(name string) (io.Closer, error) {
	lock, err := f.FS.Lock(name)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.locks = append(f.locks, lock)
	return lock, err
}

// Remove does nothing after unlock. Pebble deletes old files in the background, which a process that has ended cannot do.
func (f *endingFS) Remove(name string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.gone {
		return nil
	}
	return f.FS.Remove(name)
}

// unlock releases the locks, like the end of a process.
func (f *endingFS) unlock() (err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.gone = true
	for _, lock := range f.locks {
		err = errors.Join(err, lock.Close())
	}
	return err
}

// SaveUnsynced starts a write, and simulates the end of the process before the write is synced.
func (c conforming) SaveUnsynced(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	if err := c.stage(snap); err != nil {
		return err
	}
	c.fs.ending.Store(true)
	go func() { _ = c.save(snap, entries, hs) }() // the call never returns
	<-c.fs.ended
	return nil
}

// Restart opens the files again without changing them.
func (c conforming) Restart() (storagetest.Store, error) {
	if err := c.fs.unlock(); err != nil {
		return nil, err
	}
	return openConforming(c.fs.disk, c.tail)
}

// LosePower reopens the store, and discards all data that were not synced.
func (c conforming) LosePower() (storagetest.Store, error) { return c.Reopen() }
