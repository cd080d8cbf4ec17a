package raftlog_test

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

func TestShrinkDeletesWhatACompactionHasFreed(t *testing.T) {
	files := memfs.New()
	options := raftlog.Options{FS: files, FileSize: 64 << 10, Synchronous: true, Logger: slog.New(slog.DiscardHandler)}
	l, err := raftlog.Open("/log", options)
	require.NoError(t, err)
	for index := uint64(1); index <= 100; index++ {
		var b raftlog.Batch
		require.NoError(t, b.Save(l.Group(1), nil, []*raftpb.Entry{{Index: index, Term: 1, Data: make([]byte, 10<<10)}}, &raftpb.HardState{Term: 1, Commit: index}))
		if index == 1 { // an idle group
			require.NoError(t, b.Save(l.Group(2), nil, nil, &raftpb.HardState{Term: 1}))
		}
		if index == 100 {
			require.NoError(t, b.Compact(l.Group(1), 99))
		}
		require.NoError(t, l.Write(&b))
	}
	require.NoError(t, l.Shrink())
	requireAllFilesCounted(t, l, files)
	names, _ := files.List("/log")
	assert.LessOrEqual(t, len(names), 4, names)

	files.PowerFailure(nil, 0)
	l, err = raftlog.Open("/log", options)
	require.NoError(t, err)
	defer l.Close()
	_, err = l.Group(1).Entries(100, 101, 1<<20)
	assert.NoError(t, err)
}

// measuredFS reports a number of free bytes, and counts the files that the log fills with zeros.
type measuredFS struct {
	*memfs.FS
	free int64
	made int
}

func (m *measuredFS) Space(string) (free, size int64) { return m.free, 1 << 40 }

func (m *measuredFS) Rename(from, to string) error {
	if strings.HasSuffix(to, ".spare") {
		m.made++
	}
	return m.FS.Rename(from, to)
}

func TestLongLogReusesItsFilesWhileThereIsRoom(t *testing.T) {
	const fileSize, interval = 64 << 10, 200 // about 40 files
	for _, event := range []string{"none", "the log shrinks", "the disk fills", "a host trims it", "the room is unknown"} {
		t.Run(event, func(t *testing.T) {
			files := &measuredFS{FS: memfs.New(), free: 1 << 40}
			var disk raftlog.FS = files
			if event == "the room is unknown" {
				disk = files.FS
			}
			l, err := raftlog.Open("/log", raftlog.Options{FS: disk, FileSize: fileSize, Synchronous: true, Logger: slog.New(slog.DiscardHandler)})
			require.NoError(t, err)
			defer l.Close()
			var last uint64
			write := func(entries int) {
				for range entries {
					last++
					var b raftlog.Batch
					require.NoError(t, b.Save(l.Group(1), nil, []*raftpb.Entry{{Index: last, Term: 1, Data: make([]byte, 10<<10)}}, &raftpb.HardState{Term: 1, Commit: last}))
					require.NoError(t, l.Write(&b))
				}
			}
			keep := func(entries uint64) {
				var b raftlog.Batch
				require.NoError(t, b.Compact(l.Group(1), last-entries))
				require.NoError(t, l.Write(&b))
				write(1)
			}
			write(interval)
			for range 3 {
				files.made = 0
				write(interval)
				keep(interval)
			}
			require.LessOrEqual(t, files.made, 1)

			switch event {
			case "the log shrinks":
				keep(1)
			case "the disk fills":
				files.free = 1 << 20
				write(10)
			case "a host trims it":
				l.TrimSpares(hooks.Key{})
			}
			names, err := files.List("/log")
			require.NoError(t, err)
			names = slices.DeleteFunc(names, func(name string) bool { return name[0] != '0' })
			spares := len(names) - int(l.Stats().Size/fileSize)
			assert.Equal(t, event == "none", spares > 6, spares)
			requireAllFilesCounted(t, l, files)

			require.NoError(t, l.Close())
			reopened, err := raftlog.Open("/log", raftlog.Options{FS: disk, FileSize: fileSize, Synchronous: true})
			require.NoError(t, err)
			defer reopened.Close()
			requireAllFilesCounted(t, reopened, files)
		})
	}
}

// requireAllFilesCounted compares the sizes in Stats with the numbered files in /log.
func requireAllFilesCounted(t *testing.T, l *raftlog.Log, files raftlog.FS) {
	t.Helper()
	names, err := files.List("/log")
	require.NoError(t, err)
	var total int64
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return name[0] != '0' }) {
		f, err := files.Open("/log/"+name, false)
		require.NoError(t, err)
		size, err := f.Size()
		require.NoError(t, err)
		require.NoError(t, f.Close())
		total += size
	}
	require.Equal(t, total, l.Stats().Size+l.Stats().SpareSize)
}
