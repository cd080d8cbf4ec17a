package raftlog_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

// onDisk are options for a log on a real disk.
func onDisk() raftlog.Options {
	return raftlog.Options{ID: 1, FileSize: 64 << 10, Logger: slog.New(slog.DiscardHandler)}
}

// testdata/v1 is a log in the first version of the format. Open must be able to read it.
func TestFormerVersions(t *testing.T) {
	fresh, err := raftlog.Open(dir, options(memfs.New()))
	require.NoError(t, err)
	sample(t, fresh)

	old := t.TempDir()
	require.NoError(t, os.CopyFS(old, os.DirFS(filepath.Join("testdata", "v1"))))
	for range 2 {
		log, err := raftlog.Open(old, onDisk())
		require.NoError(t, err)
		require.Equal(t, fresh.Groups(), log.Groups())
		for _, id := range fresh.Groups() {
			require.Equal(t, view(t, fresh.Group(id)), view(t, log.Group(id)))
		}
		for _, l := range []*raftlog.Log{fresh, log} {
			last, err := l.Group(1).LastIndex()
			require.NoError(t, err)
			require.NoError(t, save(l, 1, entry(int(last)+1, 100)))
		}
		require.NoError(t, log.Close())
	}
}

// testdata/marked is a log whose group 1 has the mark of two histories. That of group 2 was cleared.
// Group 3 has the mark of data loss.
func TestStoredMarks(t *testing.T) {
	stored := t.TempDir()
	require.NoError(t, os.CopyFS(stored, os.DirFS(filepath.Join("testdata", "marked"))))
	log, err := raftlog.Open(stored, onDisk())
	require.NoError(t, err)
	defer log.Close()
	for group, want := range map[uint64]string{
		1: "term:3 vote:2 commit:1 catch-up:9 two-histories",
		2: "term:3 vote:2 commit:1",
		3: "term:3 vote:2 commit:1 data-loss",
	} {
		hs, _, err := log.Group(group).InitialState()
		require.NoError(t, err)
		require.Equal(t, want, raftpb.DescribeHardState(hs))
	}
}

func TestOpenRefuses(t *testing.T) {
	holder := "this process"
	if runtime.GOOS == "windows" {
		holder = "another process" // the lock does not say which
	}
	write := func(name, content string) func(t *testing.T, dir string) {
		return func(t *testing.T, dir string) {
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
		}
	}
	for _, tt := range []struct {
		name    string
		prepare func(t *testing.T, dir string)
		want    error
		text    string
	}{
		{"a directory of something else", write("notes.txt", "text"), raftlog.ErrNotLog, "notes.txt"},
		{"a log that is open", func(t *testing.T, dir string) {
			log, err := raftlog.Open(dir, onDisk())
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, log.Close()) })
		}, raftlog.ErrLocked, "in use by " + holder},
		{"a newer format", write("0000000001.log", newerHeader), raftlog.ErrVersion, "version 2"},
		{"a log without its first file", write("0000000002.log", secondHeader+string(make([]byte, 64<<10))), raftlog.ErrDamaged, "0000000001.log at offset 0: the file is missing"},
		{"a file whose header has another number", write("0000000003.log", secondHeader), raftlog.ErrDamaged, "it is file 2"},
		{"a file that is empty", write("0000000001.log", ""), raftlog.ErrDamaged, "header"},
		{"only a spare file", write("0000000002.spare", ""), raftlog.ErrDamaged, "missing"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			tt.prepare(t, dir)
			_, err := raftlog.Open(dir, onDisk())
			require.ErrorIs(t, err, tt.want)
			require.ErrorContains(t, err, tt.text)
		})
	}
}

// newerHeader is a file header of format 2. secondHeader is the header of a log's second file, and
// says that the first file is needed, too.
const (
	newerHeader  = "raftlog\n\x02\x00\x00\x00\x01\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x9c\x71\x9a\x7e"
	secondHeader = "raftlog\n\x01\x00\x00\x00\x02\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x10\x00\x00\xb2\x25\xc0\x9c"
)

// Many goroutines write, each to its own group. The Writer combines their writes into few syncs.
func TestWriter(t *testing.T) {
	path := t.TempDir()
	log, err := raftlog.Open(path, onDisk())
	require.NoError(t, err)
	writer := raftlog.NewWriter(log)
	var wait sync.WaitGroup
	for id := uint64(1); id <= 20; id++ {
		wait.Go(func() {
			var b raftlog.Batch
			g, done := log.Group(id), make(chan error)
			for i := 1; i <= 20; i++ {
				b.Reset()
				if err := b.Save(g, nil, entry(i, 500), &raftpb.HardState{Term: 1}); err != nil {
					t.Error(err)
				}
				writer.Submit(&b, func(err error) { done <- err })
				if err := <-done; err != nil {
					t.Error(err)
				}
				if entries, err := g.Entries(1, uint64(i)+1, 1<<20); err != nil || len(entries) != i {
					t.Errorf("group %d: %d entries of %d: %v", id, len(entries), i, err)
				}
			}
		})
	}
	wait.Wait()
	writer.Close()
	writer.Submit(&raftlog.Batch{}, func(err error) { require.ErrorIs(t, err, raftlog.ErrClosed) })
	require.NoError(t, log.Close())
	require.NoError(t, log.Close())
	require.ErrorIs(t, save(log, 1, entry(21, 1)), raftlog.ErrClosed)

	log, err = raftlog.Open(path, onDisk())
	require.NoError(t, err)
	for _, id := range log.Groups() {
		entries, err := log.Group(id).Entries(1, 21, 1<<20)
		require.NoError(t, err)
		require.Len(t, entries, 20)
		require.True(t, bytes.Equal(entries[7].Data, make([]byte, 500)))
	}
	require.Len(t, log.Groups(), 20)
	require.NoError(t, log.Close())
}

// The same writes to two equal disks give equal disks. So a simulator can repeat a run.
func TestWritesAreDeterministic(t *testing.T) {
	run := func() *memfs.FS {
		fs := memfs.New()
		w := newWriter(t, 5, openLog(t, fs))
		for range 150 {
			require.NoError(t, w.step())
		}
		return fs
	}
	require.True(t, reflect.DeepEqual(run(), run()))
}
