package pages

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
)

// flatTwin gives a File and a Flat the same changes.
type flatTwin struct {
	t     *testing.T
	dir   string
	store *Store
	file  *File
	flat  *Flat
	id    uint64
}

func newFlatTwin(t *testing.T) *flatTwin {
	dir := t.TempDir()
	store, file, _, err := Open(Disk{FS: raftlog.OS(), Dir: dir})
	require.NoError(t, err)
	t.Cleanup(func() { store.Close(os.ErrClosed) })
	create := func() *os.File {
		f, err := os.CreateTemp(t.TempDir(), "")
		require.NoError(t, err)
		t.Cleanup(func() { f.Close() })
		return f
	}
	return &flatTwin{t: t, dir: dir, store: store, file: file, flat: NewFlat(create(), create(), func(int64) {})}
}

// change returns the parts that fill a range with new bytes, and set the size.
func (w *flatTwin) change(at, length, size int64) (parts [][]byte) {
	w.id++
	draft := w.file.Current.Draft(w.id)
	defer draft.Release()
	_, err := draft.WriteAt(bytes.Repeat([]byte{byte(w.id)}, int(length)), at)
	require.NoError(w.t, err)
	require.NoError(w.t, draft.Truncate(size))
	require.NoError(w.t, Diff(w.file.Current, draft, nil, BlockSize, func(part []byte, _ bool) error {
		parts = append(parts, bytes.Clone(part))
		return nil
	}))
	return parts
}

func (w *flatTwin) apply(parts ...[]byte) {
	for _, part := range parts {
		want, err := w.file.Apply(part)
		require.NoError(w.t, err)
		got, err := w.flat.Apply(part)
		require.NoError(w.t, err)
		require.Equal(w.t, want, got)
	}
}

func (w *flatTwin) load() {
	source, err := OpenFlatSource(w.dir)
	require.NoError(w.t, err)
	w.t.Cleanup(source.Close)
	require.NoError(w.t, w.flat.Load(source))
}

func TestFlatFollowsFile(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the Flat keeps each checkpoint open while the next is saved, and Windows replaces no open file")
	}
	w, r := newFlatTwin(t), rand.New(rand.NewPCG(1, 1))
	for range 300 {
		for _, part := range w.change(r.Int64N(8*BlockSize), r.Int64N(8*BlockSize), r.Int64N(20*BlockSize)) {
			switch r.IntN(25) {
			case 0:
				continue
			case 1:
				w.apply(part)
			case 2:
				w.file.Unstage()
				w.flat.Unstage()
			case 3:
				require.NoError(t, w.store.Save(w.file, nil))
				w.load()
			case 4:
				var snapshot bytes.Buffer
				require.NoError(t, w.file.WriteSnapshot(&snapshot, nil))
				_, err := w.flat.ReadSnapshot(&snapshot)
				require.NoError(t, err)
			}
			w.apply(part)
			var want bytes.Buffer
			_, err := w.file.Current.WriteTo(&want)
			require.NoError(t, err)
			got, err := os.ReadFile(w.flat.out.Name())
			require.NoError(t, err)
			require.True(t, bytes.Equal(want.Bytes(), got), "at change %d", w.id)
			require.Empty(t, maps.Collect(w.flat.Damaged))
		}
	}
}

func TestFlatReportsOnlyDamageThatRemains(t *testing.T) {
	for name, c := range map[string]struct {
		length, size int64
		damaged      int
	}{
		"untouched":      {0, BlockSize, 1},
		"partly changed": {8, BlockSize, 1},
		"replaced":       {BlockSize, BlockSize, 0},
		"dropped":        {0, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFlatTwin(t)
			w.apply(w.change(0, BlockSize, BlockSize)...)
			require.NoError(t, w.store.Save(w.file, nil))
			later := w.change(0, c.length, c.size)
			require.NoError(t, os.WriteFile(filepath.Join(w.dir, segmentName(1)), make([]byte, BlockSize), 0o600))
			w.load()
			_, err := w.flat.Apply(later[0])
			require.NoError(t, err)
			require.Len(t, maps.Collect(w.flat.Damaged), c.damaged)
		})
	}
}

func TestFlatCorrectsAnyByteOfACheckpoint(t *testing.T) {
	w := newFlatTwin(t)
	w.apply(w.change(0, 3*BlockSize, 3*BlockSize)...)
	require.NoError(t, w.store.Save(w.file, []byte("note")))
	right, err := os.ReadFile(filepath.Join(w.dir, checkpointName))
	require.NoError(t, err)
	for at := range right {
		data := bytes.Clone(right)
		data[at] ^= byte(2*at + 1)
		place, wrong, fits := findWrongByte(data)
		require.True(t, fits)
		data[place] ^= wrong
		require.Equal(t, right, data)
	}
}
