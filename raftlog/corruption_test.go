package raftlog_test

import (
	"bytes"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// filled returns a disk with a log of several files, and a writer that knows the log's content.
func filled(t *testing.T) (*memfs.FS, *writer) {
	fs, log := newLog(t)
	w := newWriter(t, 3, log)
	for range 60 {
		require.NoError(t, w.step())
	}
	return fs, w
}

// offsets returns a sample of positions in a file: each byte of the header, a few bytes in the
// middle, each of the last bytes of the data, and one of the zeros after the data.
func offsets(t *testing.T, fs *memfs.FS, name string) (places []int64) {
	f, err := fs.Open(name, false)
	require.NoError(t, err)
	b := make([]byte, 64<<10)
	_, err = f.ReadAt(b, 0)
	require.NoError(t, err)
	end := int64(len(bytes.TrimRight(b, "\x00")))
	for i := int64(0); i < end; {
		places = append(places, i)
		switch {
		case i < 40 || i > end-50:
			i++
		case i < 4096:
			i += 1000
		default:
			i = max(i+1, min(i+509, end-50))
		}
	}
	return append(places, min(end+100, int64(len(b)-1)))
}

// A flipped bit either does no harm or is reported. There is one exception: if nothing was written
// after the last frame, damage to this frame looks like an interrupted write.
func TestFlippedBits(t *testing.T) {
	race.Skip(t)
	for _, tt := range []struct {
		name      string
		end       func(fs *memfs.FS)
		confirmed bool
	}{
		{"after the end of the process", func(fs *memfs.FS) { fs.Kill() }, true},
		{"after a power failure", func(fs *memfs.FS) { fs.PowerFailure(nil, 0) }, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			fs, w := filled(t)
			before := w.saved
			for len(before) > 0 && before.difference(t, w.log) == "" {
				before = w.saved
				require.NoError(t, w.step())
			}
			tt.end(fs)
			names, err := fs.List(dir)
			require.NoError(t, err)
			noticed, harmless, torn := 0, 0, 0
			for _, name := range names {
				if !strings.HasSuffix(name, ".log") {
					continue
				}
				name = filepath.Join(dir, name)
				for _, offset := range offsets(t, fs, name) {
					damaged := fs.Clone()
					damaged.Flip(name, offset, 1<<(offset%8))
					log, err := raftlog.Open(dir, options(damaged))
					var damage *raftlog.DamageError
					switch {
					case errors.As(err, &damage):
						require.ErrorIs(t, err, raft.ErrDataLoss)
						require.Equal(t, name, damage.File)
						require.LessOrEqual(t, damage.Offset, offset)
						noticed++
					case err != nil:
						require.NoError(t, err, "%s at %d", name, offset)
					case w.saved.difference(t, log) == "":
						harmless++
					default:
						require.False(t, tt.confirmed, "%s at %d: %s", name, offset, w.saved.difference(t, log))
						require.Empty(t, before.difference(t, log), "%s at %d", name, offset)
						torn++
					}
				}
			}
			t.Logf("%d noticed, %d harmless, %d cut off as torn", noticed, harmless, torn)
			require.NotZero(t, noticed)
			require.NotZero(t, harmless)
			require.Equal(t, tt.confirmed, torn == 0)
		})
	}
}
