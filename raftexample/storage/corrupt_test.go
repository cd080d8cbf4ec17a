package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftpb"
)

// diskImage is a member's disk, together with the data that a store reads from it before any damage.
type diskImage struct {
	fs    *vfs.MemFS
	state string
}

func (u diskImage) copy() *vfs.MemFS {
	return u.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(0, 0))})
}

// live opens a store and makes many kinds of writes, so that its disk has tables and log files. It
// returns the store, and a description of its contents.
func live(t *testing.T, mem *vfs.MemFS) (s *Store, state string) {
	t.Helper()
	s = mustOpen(t, testOptions(mem))
	for _, o := range fullWorkload() {
		require.NoError(t, o.run(s), o.name)
	}
	require.NoError(t, s.Save(ready(entriesOf(35, 6, 6, 7, 7, 7, 7, 7), 7, 40)))
	for i := uint64(34); i <= 38; i++ {
		require.NoError(t, apply(s, i, i, nil))
		require.NoError(t, s.db.Flush())
	}
	require.NoError(t, s.Save(ready(entriesOf(42, 7), 7, 40)))
	require.NoError(t, apply(s, 39, 39, nil))
	require.NoError(t, s.Save(ready(entriesOf(43, 8), 8, 41)))
	state = must.Do(fingerprint(s))
	return s, state
}

// killed returns the disk of a member whose process was killed. The log is complete, but the
// database lacks the last batch, which was not flushed.
func killed(t *testing.T) diskImage {
	t.Helper()
	mem := vfs.NewCrashableMem()
	live(t, mem)
	return imageOf(t, mem)
}

// imageOf returns a copy of the disk, and the data that a store reads from it.
func imageOf(t *testing.T, mem *vfs.MemFS) diskImage {
	t.Helper()
	u := diskImage{fs: diskImage{fs: mem}.copy()}
	var err error
	u.state, err = readDamaged(t, u.copy())
	require.NoError(t, err)
	return u
}

// stopped returns the disk of a member that was closed properly.
func stopped(t *testing.T) diskImage {
	t.Helper()
	mem := vfs.NewCrashableMem()
	s, state := live(t, mem)
	require.NoError(t, s.Close())
	return diskImage{diskImage{fs: mem}.copy(), state}
}

// files returns the paths of all files below the member's directory.
func files(fs vfs.FS) []string {
	var found []string
	var walk func(dir string)
	walk = func(dir string) {
		for _, name := range must.Do(fs.List(dir)) {
			p := path.Join(dir, name)
			if must.Do(fs.Stat(p)).IsDir() {
				walk(p)
			} else {
				found = append(found, p)
			}
		}
	}
	walk("/data/member")
	return found
}

func readFile(t *testing.T, fs vfs.FS, p string) []byte {
	t.Helper()
	f := must.Do(fs.Open(p))
	data, err := io.ReadAll(f)
	require.NoError(t, errors.Join(err, f.Close()))
	return data
}

func writeFile(t *testing.T, fs vfs.FS, p string, data []byte) {
	t.Helper()
	f := must.Do(fs.Create(p, vfs.WriteCategoryUnspecified))
	_, err := f.Write(data)
	require.NoError(t, errors.Join(err, f.Sync(), f.Close()))
}

func kindOf(p string) string {
	name := path.Base(p)
	switch {
	case strings.HasPrefix(name, "MANIFEST-"), strings.HasPrefix(name, "OPTIONS-"), strings.HasPrefix(name, "marker."):
		return strings.FieldsFunc(name, func(r rune) bool { return r == '-' || r == '.' })[0]
	case path.Ext(name) != "":
		return path.Ext(name)
	default:
		return name
	}
}

// readDamaged opens a damaged disk and reads everything. It returns the state, or the first error.
func readDamaged(t *testing.T, fs vfs.FS) (state string, err error) {
	t.Helper()
	err = within(t, func() error {
		s, err := Open(testOptions(fs))
		if err != nil {
			return err
		}
		state, err = fingerprint(s)
		if err != nil {
			if !errors.Is(err, ErrFailed) {
				return fmt.Errorf("a read found damage, but the store still runs: %w", err)
			}
			return err
		}
		return s.Close()
	})
	return state, err
}

// requireNoLie checks that a damaged store returns the right data or an error about the damage.
// It reports whether there was an error.
func requireNoLie(t *testing.T, u diskImage, fs vfs.FS, what string) (refused bool) {
	t.Helper()
	state, err := readDamaged(t, fs)
	if err != nil {
		require.ErrorIs(t, err, ErrCorrupt, what)
		var c *CorruptError
		require.ErrorAs(t, err, &c, what)
		require.NotEmpty(t, c.Where, what)
		require.NotEmpty(t, c.What, what)
		require.NotEmpty(t, c.Remedy, what)
		return true
	}
	require.Equal(t, u.state, state, what)
	return false
}

// If a file is damaged, the store must return the right data or report the damage.
func TestDamageOfFiles(t *testing.T) {
	for _, c := range []struct {
		name string
		disk func(*testing.T) diskImage
	}{
		{"of a member that was killed", killed},
		{"of a member that was stopped", stopped},
		{"of a member of version 1", func(t *testing.T) diskImage { return imageOf(t, version1(t)) }},
		{"of a member of version 2", func(t *testing.T) diskImage { return imageOf(t, version2(t)) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			u := c.disk(t)
			require.False(t, requireNoLie(t, u, u.copy(), "no damage"))
			tried, refused := make(map[string]int), make(map[string]int)
			damage := func(p, how string, change func(fs vfs.FS, data []byte)) {
				fs := u.copy()
				change(fs, readFile(t, fs, p))
				kind := kindOf(p)
				tried[kind]++
				if requireNoLie(t, u, fs, how+" "+p) {
					refused[kind]++
				}
			}
			for _, p := range files(u.fs) {
				damage(p, "remove", func(fs vfs.FS, _ []byte) { require.NoError(t, fs.Remove(p)) })
				size := len(readFile(t, u.fs, p))
				for _, at := range places(size) {
					damage(p, fmt.Sprintf("flip a bit at %d of %d in", at, size), func(fs vfs.FS, data []byte) {
						data[at] ^= 1 << (at % 8)
						writeFile(t, fs, p, data)
					})
					damage(p, fmt.Sprintf("cut at %d of %d", at, size), func(fs vfs.FS, data []byte) {
						writeFile(t, fs, p, data[:at])
					})
					damage(p, fmt.Sprintf("zero from %d of %d", at, size), func(fs vfs.FS, data []byte) {
						clear(data[at:])
						writeFile(t, fs, p, data)
					})
				}
			}
			t.Logf("tried %v, refused %v", tried, refused)
			for _, kind := range []string{"MANIFEST", ".sst", "marker"} {
				require.NotZero(t, refused[kind], kind)
			}
			require.NotZero(t, refused[".log"])
		})
	}
}

// places returns the offsets at which to damage a file: at both ends, and some between.
func places(size int) []int {
	if !tier.Full() && size > 0 {
		return []int{0, size / 2, size - 1}
	}
	const most = 28
	var at []int
	for i := range size {
		if size <= most || i < 6 || i >= size-6 || i%(size/(most-12)) == 0 {
			at = append(at, i)
		}
	}
	return at
}

func TestDamageMissingDirectory(t *testing.T) {
	for _, part := range []string{databaseDir, logDir} {
		u := killed(t)
		fs := u.copy()
		require.NoError(t, fs.RemoveAll("/data/member/"+part))
		require.True(t, requireNoLie(t, u, fs, "no "+part))
		// The store must not create a new directory in place of the missing one.
		require.Error(t, must.Fail(fs.Stat("/data/member/"+part)))
	}
}

// Open must refuse a log and a database that were restored from an old backup. The backup lacks
// later votes and entries, on which other members rely.
func TestDamageOldBackup(t *testing.T) {
	mem := vfs.NewCrashableMem()
	s := mustOpen(t, testOptions(mem))
	require.NoError(t, s.Save(ready(entriesOf(1, 1), 1, 0)))
	backup := diskImage{fs: mem}.copy()
	require.NoError(t, s.Save(raft.Ready{HardState: &raftpb.HardState{Term: 2, Vote: 3}, MustSync: true}))
	require.NoError(t, s.Close())

	for _, part := range []string{databaseDir, logDir} {
		require.NoError(t, mem.RemoveAll("/data/member/"+part))
		require.True(t, must.Do(vfs.Clone(backup, mem, "/data/member/"+part, "/data/member/"+part)))
	}
	_, err := Open(testOptions(mem))
	require.ErrorIs(t, err, ErrCorrupt)
	require.ErrorContains(t, err, "old backup")
	// If the whole directory comes from the backup, the store cannot detect that its data are old.
	require.Contains(t, must.Do(readDamaged(t, backup)), "term 1, vote 1")
}

// recordDamage changes a record in a way that Pebble does not notice.
type recordDamage struct {
	name string
	do   func(s *Store, b *pebble.Batch) error
	want string // a part of the expected error
}

func putAs(key []byte, e *raftpb.Entry) func(*Store, *pebble.Batch) error {
	return func(_ *Store, b *pebble.Batch) error { return putMessage(b, key, e) }
}

func remove(key []byte) func(*Store, *pebble.Batch) error {
	return func(_ *Store, b *pebble.Batch) error { return b.Delete(key, nil) }
}

func short(key []byte) func(*Store, *pebble.Batch) error {
	return func(_ *Store, b *pebble.Batch) error { return b.Set(key, []byte{1, 2}, nil) }
}

func flip(key []byte) func(*Store, *pebble.Batch) error {
	return func(s *Store, b *pebble.Batch) error {
		return s.look(s.db, key, func(record []byte) error {
			record = bytes.Clone(record)
			record[len(record)-1] ^= 1
			return b.Set(key, record, nil)
		})
	}
}

// Open must also find damaged records that Pebble accepts as valid.
func TestDamageOfRecords(t *testing.T) {
	withApplied := func(a applied) func(*Store, *pebble.Batch) error {
		return func(_ *Store, b *pebble.Batch) error { return putApplied(b, a) }
	}
	cases := []recordDamage{
		{"an applied index behind the end of the log", withApplied(applied{index: 9, term: 2, gen: 1}), "entry 9 is committed"},
		{"an applied index before the log", withApplied(applied{index: 1, term: 1, gen: 1}), "only 1 is applied"},
		{"an applied term that is not the log's", withApplied(applied{index: 3, term: 2, gen: 1}), "applied with term 2"},
		{"a key without a generation", func(_ *Store, b *pebble.Batch) error {
			return b.Set([]byte{prefixState, 1}, nil, nil)
		}, "unexpected key"},
	}
	for name, key := range map[string][]byte{"the identity": keyIdentity, "the applied state": keyApplied} {
		cases = append(cases,
			recordDamage{name + " with another bit", flip(key), "checksum"},
			recordDamage{name + " cut short", short(key), "too short"},
			recordDamage{name + " missing", remove(key), "missing"},
		)
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			mem := vfs.NewMem()
			s := mustOpen(t, testOptions(mem))
			for i, e := range entriesOf(1, 1, 1, 1, 1, 2) {
				require.NoError(t, s.Save(ready([]*raftpb.Entry{e}, 2, uint64(min(i, 4)))))
			}
			require.NoError(t, apply(s, 1, 3, threeVoters))
			require.NoError(t, s.Compact(2))
			b := s.db.NewBatch()
			require.NoError(t, c.do(s, b))
			require.NoError(t, b.Commit(pebble.NoSync))
			require.NoError(t, s.Close())
			_, err := Open(testOptions(mem))
			require.ErrorIs(t, err, ErrCorrupt)
			require.ErrorContains(t, err, c.want)
		})
	}
}

// The checksum of an entry is checked again at every read from disk.
func TestDamageAfterStart(t *testing.T) {
	mem := vfs.NewMem()
	o := testOptions(mem)
	o.TailCacheBytes = -1
	s := mustOpen(t, o)
	require.NoError(t, s.Save(ready(entriesOf(1, 1), 1, 0)))
	require.NoError(t, s.Save(ready(entriesOf(2, 1), 1, 0)))
	require.NoError(t, s.Save(ready(entriesOf(3, 1), 1, 0)))
	const name = "/data/member/log/0000000001.log"
	at := bytes.Index(readFile(t, mem, name), []byte("2/1"))
	f := must.Do(mem.OpenReadWrite(name, vfs.WriteCategoryUnspecified))
	_, err := f.WriteAt([]byte("3"), int64(at))
	require.NoError(t, errors.Join(err, f.Close()))
	must.Do(s.Entries(1, 2, 1000))
	_, err = s.Entries(1, 3, 1000)
	require.ErrorIs(t, err, ErrCorrupt)
	require.ErrorIs(t, err, ErrFailed)
	<-s.Failed()
	require.ErrorIs(t, s.Close(), ErrCorrupt)
	require.ErrorIs(t, must.Fail(Open(o)), ErrCorrupt, "the directory must be unlocked, and the damage is still found")
}
