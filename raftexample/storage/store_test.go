package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftpb"
)

func TestOpenOptions(t *testing.T) {
	for name, change := range map[string]func(*Options){
		"no directory":             func(o *Options) { o.Dir = "" },
		"no cluster":               func(o *Options) { o.ClusterID = 0 },
		"no member":                func(o *Options) { o.MemberID = 0 },
		"a negative cache":         func(o *Options) { o.CacheBytes = -1 },
		"a write buffer too small": func(o *Options) { o.MemTableBytes = 1 << 10 },
		"a write buffer too large": func(o *Options) { o.MemTableBytes = 2 << 30 },
	} {
		t.Run(name, func(t *testing.T) {
			o := testOptions(vfs.NewMem())
			change(&o)
			require.ErrorIs(t, must.Fail(Open(o)), ErrOptions)
		})
	}
}

func TestOpenOnlyOnce(t *testing.T) {
	for name, o := range map[string]Options{
		"in memory": testOptions(vfs.NewMem()),
		"on disk":   {Dir: t.TempDir() + "/a/b", ClusterID: 1, MemberID: 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := mustOpen(t, o)
			_, err := Open(o)
			require.ErrorIs(t, err, ErrLocked)
			require.ErrorContains(t, err, o.Dir)
			require.NoError(t, s.Close())
			require.NoError(t, mustOpen(t, o).Close())
		})
	}
}

func TestOpenOnlyOnceByAnyPath(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("parent", 0o700))
	require.NoError(t, os.Symlink("parent", "link"))
	o := Options{Dir: "parent/member", ClusterID: 1, MemberID: 1}
	s := mustOpen(t, o)
	for _, name := range []string{"./parent/member", "parent/../parent/member/", "link/member"} {
		o.Dir = name
		require.ErrorIs(t, must.Fail(Open(o)), ErrLocked, name)
	}
	require.NoError(t, s.Close())
}

func TestOpenWithoutAccess(t *testing.T) {
	file := t.TempDir() + "/file"
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	_, err := Open(Options{Dir: file + "/member", ClusterID: 1, MemberID: 1})
	require.Error(t, err)
	require.NotErrorIs(t, err, ErrLocked)
	require.NotErrorIs(t, err, ErrCorrupt)
}

func TestOpenDirectoryOfOtherMember(t *testing.T) {
	o := testOptions(vfs.NewMem())
	require.NoError(t, mustOpen(t, o).Close())
	for field, change := range map[string]func(*Options){
		"cluster id": func(o *Options) { o.ClusterID = 78 },
		"member id":  func(o *Options) { o.MemberID = 4 },
	} {
		wrong := o
		change(&wrong)
		_, err := Open(wrong)
		require.ErrorIs(t, err, ErrWrongStore)
		var w *WrongStoreError
		require.ErrorAs(t, err, &w)
		require.Equal(t, field, w.Field)
		require.Equal(t, w.Stored+1, w.Wanted)
	}
	require.NoError(t, mustOpen(t, o).Close(), "the directory still belongs to the first member")
}

func TestIsNewUntilSave(t *testing.T) {
	o := testOptions(vfs.NewMem())
	s := mustOpen(t, o)
	require.True(t, s.IsNew())
	require.NoError(t, s.Save(raft.Ready{}), "nothing to save")
	require.NoError(t, s.Close())
	s = mustOpen(t, o)
	require.True(t, s.IsNew())
	require.NoError(t, s.Save(raft.Ready{HardState: &raftpb.HardState{Term: 1}, MustSync: true}))
	require.False(t, s.IsNew())
	require.NoError(t, s.Close())
	require.False(t, mustOpen(t, o).IsNew())
}

func TestClosedStore(t *testing.T) {
	s := mustOpen(t, testOptions(vfs.NewMem()))
	require.NoError(t, s.Save(ready(entriesOf(1, 1, 1), 1, 2)))
	require.NoError(t, apply(s, 1, 1, threeVoters))
	require.NotZero(t, must.Do(s.DiskUsage()))
	batch := must.Do(s.NewStateBatch())
	view := must.Do(s.View())
	staging := must.Do(s.Stage(metadata(9, 9)))
	require.NoError(t, staging.Set([]byte("a"), nil))
	require.NoError(t, s.Close())
	require.NoError(t, s.Close(), "again")
	scan := func() error { return view.Scan(nil, nil, func(_, _ []byte) (bool, error) { return true, nil }) }
	for _, c := range []struct {
		name string
		call func() error
	}{
		{"Save", func() error { return s.Save(ready(entriesOf(3, 1), 1, 2)) }},
		{"Compact", func() error { return s.Compact(1) }},
		{"Entries", func() error { _, err := s.Entries(1, 2, 0); return err }},
		{"Term", func() error { _, err := s.Term(1); return err }},
		{"FirstIndex", func() error { _, err := s.FirstIndex(); return err }},
		{"LastIndex", func() error { _, err := s.LastIndex(); return err }},
		{"InitialState", func() error { _, _, err := s.InitialState(); return err }},
		{"Snapshot", func() error { _, err := s.Snapshot(); return err }},
		{"Get", func() error { _, err := s.Get([]byte("key 1")); return err }},
		{"DiskUsage", func() error { _, err := s.DiskUsage(); return err }},
		{"View", func() error { _, err := s.View(); return err }},
		{"Scan", scan},
		{"NewStateBatch", func() error { _, err := s.NewStateBatch(); return err }},
		{"Commit", func() error { return batch.Commit(2, 2, nil) }},
		{"Stage", func() error { _, err := s.Stage(metadata(9, 9)); return err }},
		{"Set", func() error { return staging.Set([]byte("b"), nil) }},
		{"Finish", staging.Finish},
		{"WaitApplied", func() error { return s.WaitApplied(t.Context(), 1) }},
	} {
		require.ErrorIs(t, c.call(), ErrClosed, c.name)
	}
	require.NoError(t, view.Close())
	require.NoError(t, batch.Close())
	require.NoError(t, staging.Abort())
	require.NoError(t, s.Err())
}

// Save must refuse data that contradict the stored ones. raft never passes such data.
func TestSaveRefusesContradictions(t *testing.T) {
	hard := func(term, vote, commit uint64) raft.Ready {
		return raft.Ready{HardState: &raftpb.HardState{Term: term, Vote: vote, Commit: commit}}
	}
	for _, c := range []struct {
		name string
		rd   raft.Ready
		err  error
	}{
		{"a gap after the log", ready(entriesOf(7, 2), 2, 3), ErrInvalid},
		{"a gap among the entries", ready(append(entriesOf(6, 2), entriesOf(8, 2)...), 2, 3), ErrInvalid},
		{"an entry that replaces a committed one", ready(entriesOf(3, 2, 2), 2, 3), ErrInvalid},
		{"a term that falls within the entries", ready(entriesOf(6, 2, 1), 2, 3), ErrInvalid},
		{"a term below that of the log", ready(entriesOf(6, 1), 2, 3), ErrInvalid},
		{"entries of a term that the hard state has not reached", ready(entriesOf(6, 3), 2, 3), ErrInvalid},
		{"a term that falls", hard(1, 1, 3), ErrInvalid},
		{"another vote", hard(2, 2, 3), ErrInvalid},
		{"a vote that is removed", hard(2, 0, 3), ErrInvalid},
		{"a commit index that falls", hard(2, 1, 2), ErrInvalid},
		{"a commit index beyond the log", hard(2, 1, 6), ErrInvalid},
		{"a commit index beyond a log that gets shorter", ready(entriesOf(4, 2), 2, 5), ErrInvalid},
		{"a snapshot that was not staged", raft.Ready{Snapshot: &raftpb.Snapshot{Metadata: metadata(9, 2)}}, ErrNotStaged},
		{"a snapshot of another term than the one staged", raft.Ready{Snapshot: &raftpb.Snapshot{Metadata: metadata(8, 3)}}, ErrNotStaged},
		{"a snapshot beyond the commit index", raft.Ready{Snapshot: &raftpb.Snapshot{Metadata: metadata(8, 2)}}, ErrInvalid},
		{"a snapshot of applied entries", raft.Ready{Snapshot: &raftpb.Snapshot{Metadata: metadata(2, 1)}}, raft.ErrSnapOutOfDate},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := testOptions(vfs.NewMem())
			s := mustOpen(t, o)
			require.NoError(t, s.Save(ready(entriesOf(1, 1, 1, 1, 2, 2), 2, 3)))
			require.NoError(t, apply(s, 1, 2, threeVoters))
			require.NoError(t, stage(s, metadata(8, 2), "a", "b"))
			before := must.Do(fingerprint(s))
			require.ErrorIs(t, s.Save(c.rd), c.err)
			require.NoError(t, s.Err(), "the store still runs")
			require.Equal(t, before, must.Do(fingerprint(s)))
			require.NoError(t, s.Close())
			require.Equal(t, before, must.Do(fingerprint(mustOpen(t, o))))
		})
	}
}

func TestSaveCommitIndexWithoutSync(t *testing.T) {
	mem := vfs.NewCrashableMem()
	s := mustOpen(t, testOptions(mem))
	require.NoError(t, s.Save(ready(entriesOf(1, 1, 1), 1, 0)))
	synced := s.sequence
	require.NoError(t, s.Save(ready(nil, 1, 2)))
	require.Equal(t, synced, s.sequence)
	hs, _, err := mustOpen(t, testOptions(mem.CrashClone(vfs.CrashCloneCfg{}))).InitialState()
	require.NoError(t, err)
	require.Zero(t, hs.Commit)
	require.NoError(t, s.Save(raft.Ready{HardState: &raftpb.HardState{Term: 2, Vote: 2, Commit: 2}, MustSync: true}))
	hs, _, err = mustOpen(t, testOptions(mem.CrashClone(vfs.CrashCloneCfg{}))).InitialState()
	require.NoError(t, err)
	require.EqualValues(t, 2, hs.Vote)
}

// Save syncs snapshots and entries even if MustSync is not set.
func TestSaveSyncsSnapshotsAndEntries(t *testing.T) {
	mem := vfs.NewCrashableMem()
	s := mustOpen(t, testOptions(mem))
	require.NoError(t, install(s, 9, 1, "a", "1"))
	after := mustOpen(t, testOptions(mem.CrashClone(vfs.CrashCloneCfg{})))
	require.Equal(t, map[string]string{"a": "1"}, must.Do(readState(after)))
	rd := ready(entriesOf(10, 1), 1, 9)
	rd.MustSync = false
	require.NoError(t, s.Save(rd))
	require.EqualValues(t, 10, must.Do(mustOpen(t, testOptions(mem.CrashClone(vfs.CrashCloneCfg{}))).LastIndex()))
}

func TestCompactOnlyApplied(t *testing.T) {
	s := mustOpen(t, testOptions(vfs.NewMem()))
	require.NoError(t, s.Save(ready(entriesOf(1, 1, 1, 1), 1, 3)))
	require.NoError(t, apply(s, 1, 2, threeVoters))
	require.ErrorIs(t, s.Compact(3), raft.ErrUnavailable)
	require.NoError(t, s.Compact(2))
	require.ErrorIs(t, s.Compact(2), raft.ErrCompacted)
}

func TestDiskUsageUnknown(t *testing.T) {
	s := mustOpen(t, testOptions(errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpGetDiskUsage {
			return errDisk
		}
		return nil
	}))))
	for i := uint64(1); i <= 20; i++ {
		require.NoError(t, s.Save(ready(entriesOf(i, 1), 1, i)))
		require.NoError(t, apply(s, i, i, threeVoters))
		require.NoError(t, s.db.Flush())
	}
	require.NoError(t, s.db.Compact(t.Context(), []byte{0}, []byte{prefixEnd}, false))
	require.NoError(t, s.Err())
	require.NoError(t, s.Close())
}

// Open must sync the parent directory even if the member's directory exists. An earlier process may
// have created the member's directory, and been killed before it synced the parent.
func TestOpenSyncsNewDirectory(t *testing.T) {
	for _, existing := range []string{"", "/data", "/data/member"} {
		mem := vfs.NewCrashableMem()
		if existing != "" {
			require.NoError(t, mem.MkdirAll(existing, privateDirectory))
		}
		if existing == "/data/member" {
			// A process that got as far as creating /data/member has already made /data durable, by
			// syncing the root directory.
			require.NoError(t, syncDirectory(mem, "/"))
		}
		require.NoError(t, createDirectories(mem, "/data/member"))
		_, err := mem.CrashClone(vfs.CrashCloneCfg{}).Stat("/data/member")
		require.NoError(t, err, "with %q", existing)
	}
}

func TestCacheSize(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.CacheBytes, o.MemTableBytes = 0, 0
	s := mustOpen(t, o)
	require.NoError(t, s.Save(ready(entriesOf(1, 1), 1, 1)))
	b := must.Do(s.NewStateBatch())
	const keys, size = 24, 1 << 20
	for i := range keys {
		value := make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(value)
		require.NoError(t, b.Set([]byte{byte(i)}, value))
	}
	require.NoError(t, b.Commit(1, 1, threeVoters))
	require.NoError(t, s.db.Flush())
	for range maxMemTables {
		release := s.cache.Reserve(16 << 20) // take memory from the cache, as a write buffer does
		defer release()
	}
	for i := range keys {
		must.Do(s.Get([]byte{byte(i)}))
	}
	require.Greater(t, s.db.Metrics().BlockCache.Size, int64(keys*size))
}

func TestWaitApplied(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(s *Store, cancel func()) error
		want error
	}{
		"the index is applied":          {func(s *Store, _ func()) error { return apply(s, 2, 3, nil) }, nil},
		"a snapshot is beyond":          {func(s *Store, _ func()) error { return install(s, 9, 2) }, nil},
		"the context ends":              {func(_ *Store, cancel func()) error { cancel(); return nil }, context.Canceled},
		"the store is closed":           {func(s *Store, _ func()) error { return s.Close() }, ErrClosed},
		"the store has failed":          {func(s *Store, _ func()) error { s.failure.set("test", errDisk); return nil }, errDisk},
		"only a lower index is applied": {func(s *Store, cancel func()) error { defer cancel(); return apply(s, 2, 2, nil) }, context.Canceled},
	} {
		t.Run(name, func(t *testing.T) {
			s := mustOpen(t, testOptions(vfs.NewMem()))
			require.NoError(t, s.Save(ready(entriesOf(1, 1, 1, 1), 1, 3)))
			require.NoError(t, apply(s, 1, 1, threeVoters))
			require.NoError(t, s.WaitApplied(t.Context(), 1), "index 1 is applied already")
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			done := make(chan error)
			go func() { done <- s.WaitApplied(ctx, 3) }()
			require.NoError(t, c.end(s, cancel))
			require.ErrorIs(t, <-done, c.want)
		})
	}
}

// While saves, batches and compactions run, every view must be consistent.
func TestConcurrentUse(t *testing.T) {
	s := mustOpen(t, testOptions(vfs.NewMem()))
	const last = 400
	applies := make(chan uint64, last)
	var wg sync.WaitGroup
	fail := func(err error) {
		if err != nil {
			t.Error(err)
		}
	}
	wg.Go(func() { // like the raft loop
		defer close(applies)
		for i := uint64(1); i <= last; i++ {
			fail(s.Save(ready(entriesOf(i, 1), 1, i)))
			applies <- i
			if i%50 == 0 {
				fail(s.WaitApplied(t.Context(), i))
				fail(s.Compact(i - 10))
			}
		}
	})
	wg.Go(func() { // like the goroutine that applies entries
		for i := range applies {
			fail(apply(s, i, i, threeVoters))
		}
	})
	done := make(chan struct{})
	var readers sync.WaitGroup
	for range 2 {
		readers.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				fail(readConsistent(s))
			}
		})
	}
	wg.Wait()
	close(done)
	readers.Wait()
	require.EqualValues(t, last, s.Applied())
}

// readConsistent checks that a view shows exactly the entries up to its index.
func readConsistent(s *Store) error {
	v, err := s.View()
	if err != nil {
		return err
	}
	var keys uint64
	err = v.Scan(nil, nil, func(_, _ []byte) (bool, error) {
		keys++
		return true, nil
	})
	if index := v.Metadata().Index; err == nil && index != keys {
		err = fmt.Errorf("a view at %d has %d keys", index, keys)
	}
	if applied := s.Applied(); applied > 0 {
		if _, getErr := s.Get(fmt.Appendf(nil, "key %d", applied)); getErr != nil {
			err = errors.Join(err, fmt.Errorf("key %d: %w", applied, getErr))
		}
	}
	return errors.Join(err, v.Close())
}

func TestRoomForFlushes(t *testing.T) {
	mem := vfs.NewMem()
	s := mustOpen(t, testOptions(mem))
	require.ErrorIs(t, must.Fail(s.Room()), vfs.ErrUnsupported, "the file system in memory has no free space to report")

	const free = 100 << 20
	mem.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: free})
	room := func() uint64 {
		return must.Do(s.Room())
	}
	empty := room()
	require.Less(t, empty, uint64(free))
	require.NoError(t, s.Save(ready(entriesOf(1, 1), 1, 1)))
	b := must.Do(s.NewStateBatch())
	const size = 1 << 20
	value := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	require.NoError(t, b.Set([]byte("key"), value))
	require.NoError(t, b.Commit(1, 1, threeVoters))
	require.LessOrEqual(t, room(), empty-size, "the table in memory must be written to a file")
	require.NoError(t, s.db.Flush())
	require.LessOrEqual(t, room(), empty-size, "the file must be merged")

	mem.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: size})
	require.Zero(t, room())
	require.NoError(t, s.Close())
	require.ErrorIs(t, must.Fail(s.Room()), ErrClosed)
}

func TestFailureIsLoggedWithoutStack(t *testing.T) {
	_, cause := pebble.Open("nowhere", &pebble.Options{FS: vfs.NewMem(), ErrorIfNotExists: true})
	var log bytes.Buffer
	f := newFailure(slog.New(slog.NewTextHandler(&log, nil)))
	require.ErrorIs(t, f.set("open", cause), ErrFailed)
	require.Contains(t, log.String(), "nowhere")
	require.NotContains(t, log.String(), ".go:")
	require.NotContains(t, f.set("later", errDisk).Error(), errDisk.Error(), "the first failure counts")
}
