package realparts

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest"
)

func openOn(t *testing.T, disk raftlog.FS) Log {
	db, err := pebbleOnFS(rafttest.Server{FS: disk, Dir: "log"})
	require.NoError(t, err)
	return Log{db}
}

func writeKeys(t *testing.T, l Log, from, to, size int) {
	for i := from; i < to; i++ {
		require.NoError(t, l.Write(Batch{fmt.Sprint(i): &raftpb.Entry{Data: make([]byte, size)}}, true))
	}
}

// countKeys returns how many of the first n keys exist.
func countKeys(t *testing.T, l Log, n int) (found int) {
	for i := range n {
		var e raftpb.Entry
		require.NoError(t, l.get(fmt.Sprint(i), &e))
		if len(e.Data) > 0 {
			found++
		}
	}
	return found
}

// syncSpy calls a function before each sync of a file.
type syncSpy struct {
	raftlog.FS
	before func(name string)
}

type spiedFile struct {
	raftlog.File
	before func()
}

func (s syncSpy) Open(name string, create bool) (raftlog.File, error) {
	f, err := s.FS.Open(name, create)
	if err != nil {
		return nil, err
	}
	return spiedFile{f, func() { s.before(name) }}, nil
}

func (f spiedFile) Sync() error {
	f.before()
	return f.File.Sync()
}

// afterFailedSync returns a copy of a disk on which the sync of a file has failed.
func afterFailedSync(t *testing.T, disk *memfs.FS, name string) *memfs.FS {
	disk = disk.Clone()
	f, err := disk.Open(name, false)
	if assert.NoError(t, err) {
		disk.Fault = func(memfs.Op) error { return syscall.EIO }
		assert.Error(t, f.Sync())
		disk.Fault = nil
		assert.NoError(t, f.Close())
	}
	return disk
}

// Pebble ends the process if a sync fails, so each failure happens on a copy of the disk.
func TestPebbleKeepsWhatItReturnsAfterFailedSync(t *testing.T) {
	const keys = 10
	var mu sync.Mutex
	failed := map[string]*memfs.FS{}
	disk := memfs.New()
	l := openOn(t, syncSpy{disk, func(name string) {
		mu.Lock()
		defer mu.Unlock()
		failed[fmt.Sprint(len(failed), " ", filepath.Base(name))] = afterFailedSync(t, disk, name)
	}})
	writeKeys(t, l, 0, keys/2, 10)
	require.NoError(t, l.Database.(*pebbleDatabase).Flush())
	writeKeys(t, l, keys/2, keys, 10)
	require.NoError(t, l.Close())

	count := func(disk *memfs.FS) int {
		l := openOn(t, disk)
		defer l.Close()
		return countKeys(t, l, keys)
	}
	losePower := func(disk *memfs.FS) *memfs.FS {
		require.NoError(t, disk.SyncDir("log")) // the deletions of files may become durable at any time
		disk.PowerFailure(nil, 0)
		return disk
	}
	onlyInCache := 0
	for name, disk := range failed {
		durable := count(losePower(disk.Clone()))
		returned := count(disk)
		onlyInCache += returned - durable
		assert.Equal(t, returned, count(losePower(disk)), "failed sync %s", name)
	}
	require.Equal(t, keys, onlyInCache, "the sync of each key fails once")
}

// flipIn flips a bit in the newest file whose name has a part. at takes the size of the file.
func flipIn(t *testing.T, disk *memfs.FS, part string, at func(size int64) int64) {
	names, err := disk.List("log")
	require.NoError(t, err)
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.Contains(name, part) || strings.HasPrefix(name, "marker") })
	name := filepath.Join("log", slices.Max(names))
	f, err := disk.Open(name, false)
	require.NoError(t, err)
	defer f.Close()
	size, err := f.Size()
	require.NoError(t, err)
	disk.Flip(name, at(size), 1)
}

// The manual says when Pebble itself notices. If a new Pebble changes that, change the manual.
func TestPebbleMayMissCorruptionInItsLog(t *testing.T) {
	const keys = 20
	for _, tt := range []struct {
		name     string
		format   pebble.FormatMajorVersion
		size     int
		byPebble bool
	}{
		{"default format", pebble.FormatDefault, 8 << 10, false},
		{"newest format, last block", pebble.FormatNewest, 10, false},
		{"newest format, earlier block", pebble.FormatNewest, 8 << 10, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			disk := memfs.New()
			options := &pebble.Options{FS: pebbleFS{disk}, FormatMajorVersion: tt.format, Logger: quietLogger{pebble.DefaultLogger}}
			db, err := OpenPebble("log", options)
			require.NoError(t, err)
			require.NoError(t, db.Close()) // the first log of a new database has the oldest format
			db, err = OpenPebble("log", options)
			require.NoError(t, err)
			writeKeys(t, Log{db}, 0, keys, tt.size)
			require.NoError(t, db.Close())

			flipIn(t, disk, ".log", func(int64) int64 { return int64(keys * tt.size / 2) })
			for range 2 { // a refusal lasts
				_, err = OpenPebble("log", options)
				require.Equal(t, tt.byPebble, pebble.IsCorruptionError(err), "error: %v", err)
				require.Equal(t, !tt.byPebble, errors.Is(err, raft.ErrDataLoss), "error: %v", err)
			}
		})
	}
}

// The flips of Program spare the last records of a file, and Pebble's MANIFEST has few others there.
func TestPebbleNoticesEachLossAfterAKill(t *testing.T) {
	const keys, places = 12, 40
	disk := memfs.New()
	l := openOn(t, disk)
	for i := 0; i < keys; i += 4 {
		require.NoError(t, l.Database.(*pebbleDatabase).Flush())
		writeKeys(t, l, i, i+4, 10)
	}
	killed := disk.Clone()
	require.NoError(t, l.Close())

	for part, want := range map[string]string{".log": "were synced", "MANIFEST": "lacks earlier ones", markName: "is corrupt"} {
		var refusals []error
		for i := range int64(places) {
			disk := killed.Clone()
			flipIn(t, disk, part, func(size int64) int64 { return size * i / places })
			db, err := pebbleOnFS(rafttest.Server{FS: disk, Dir: "log"})
			if refusals = append(refusals, err); err == nil {
				assert.Equal(t, keys, countKeys(t, Log{db}, keys), "%s, place %d", part, i)
				require.NoError(t, db.Close())
			}
		}
		assert.ErrorContains(t, errors.Join(refusals...), want, part)
	}
}

// The manual warns of this.
func TestPebbleMissesCorruptionRightAfterAPowerFailure(t *testing.T) {
	const keys = 4
	disk := memfs.New()
	l := openOn(t, disk)
	writeKeys(t, l, 0, keys, 100)
	cut := disk.Clone()
	require.NoError(t, l.Close())

	cut.PowerFailure(nil, 0)
	flipIn(t, cut, ".log", func(size int64) int64 { return size / 2 })
	l = openOn(t, cut)
	defer l.Close()
	require.Less(t, countKeys(t, l, keys), keys)
}

// The manual warns of this, too.
func TestBoltMissesCorruptionOfItsNewerMetaPage(t *testing.T) {
	const keys, transactionID = 2, 64 // the offset of a field in a meta page
	var found []int
	for page := range 2 {
		dir := t.TempDir()
		db, err := OpenBolt(dir, nil)
		require.NoError(t, err)
		writeKeys(t, Log{db}, 0, keys, 10)
		require.NoError(t, db.Close())

		name := filepath.Join(dir, "raft.db")
		content, err := os.ReadFile(name)
		require.NoError(t, err)
		content[page*os.Getpagesize()+transactionID] ^= 1
		require.NoError(t, os.WriteFile(name, content, 0o600))

		db, err = OpenBolt(dir, nil)
		require.NoError(t, err)
		found = append(found, countKeys(t, Log{db}, keys))
		require.NoError(t, db.Close())
	}
	require.ElementsMatch(t, []int{keys, keys - 1}, found)
}
