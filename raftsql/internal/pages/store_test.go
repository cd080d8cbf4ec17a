package pages

import (
	"bytes"
	"cmp"
	"errors"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

func open(t testing.TB, files *memfs.FS) (*Store, *File, string) {
	s, f, note, err := Open(Disk{FS: files, Dir: "/db", Buffer: 8})
	require.NoError(t, err)
	return s, f, string(note)
}

func contentOf(t testing.TB, v *View) string {
	var b strings.Builder
	_, err := v.WriteTo(&b)
	require.NoError(t, err)
	return b.String()
}

func partsOf(t testing.TB, from, to *View) (parts [][]byte) {
	require.NoError(t, Diff(from, to, nil, 3000, func(part []byte, _ bool) error { parts = append(parts, bytes.Clone(part)); return nil }))
	return parts
}

// randomLog returns parts of changes, and the content after each number of them.
func randomLog(t testing.TB, r *rand.Rand, changes uint64) (log [][]byte, contents []string) {
	_, f, _ := open(t, memfs.New())
	current, model, contents := f.Current, []byte(nil), []string{""}
	for id := range changes {
		draft := current.Draft(id + 1)
		for range 1 + r.IntN(4) {
			at, data := r.IntN(len(model)+9000), bytes.Repeat([]byte{byte(r.IntN(4))}, 1+r.IntN(9000))
			model = append(model, make([]byte, max(0, at+len(data)-len(model)))...)
			if copy(model[at:], data); r.IntN(8) == 0 {
				model = model[:at]
				require.NoError(t, draft.Truncate(int64(at)))
			} else {
				_, err := draft.WriteAt(data, int64(at))
				require.NoError(t, err)
			}
		}
		for _, part := range partsOf(t, current, draft) {
			log, contents = append(log, part), append(contents, contents[len(contents)-1])
		}
		current.Release()
		current, contents[len(log)] = draft, string(model)
	}
	return log, contents
}

func apply(t testing.TB, f *File, parts ...[]byte) {
	for _, part := range parts {
		accepted, err := f.Apply(part)
		require.NoError(t, err)
		require.True(t, accepted)
	}
}

func TestFileIsWholeAfterAFaultAtAnyPoint(t *testing.T) {
	for seed := range tier.Size[uint64](60, 1000) {
		r, files := rand.New(rand.NewPCG(seed, 0)), memfs.New()
		log, contents := randomLog(t, r, 25)
		for saved := 0; saved < len(log); {
			files.Fault = nil
			s, f, note := open(t, files)
			index := len(note)
			require.GreaterOrEqual(t, index, saved, "seed %d", seed)
			require.True(t, contentOf(t, f.Current) == contents[index], "seed %d", seed)
			at, fault := files.Ops()+r.IntN(60), []error{memfs.ErrPower, syscall.EIO}[r.IntN(2)]
			files.Fault = func(op memfs.Op) error {
				if op.Number == at {
					return fault
				}
				return nil
			}
			for err := error(nil); err == nil && saved < len(log); {
				if index < len(log) && r.IntN(5) > 0 {
					_, err = f.Apply(log[index])
					index++
				} else if r.IntN(2) == 0 {
					err = s.Tidy(0, func() error { return s.Save(f, make([]byte, index)) })
				} else if err = s.Save(f, make([]byte, index)); err == nil {
					saved = index
				}
			}
			if fault == memfs.ErrPower {
				files.PowerFailure(r, r.Float64())
			} else {
				files.Kill()
			}
		}
	}
}

func TestReadersKeepTheirVersionsOnDisk(t *testing.T) {
	log, contents := randomLog(t, rand.New(rand.NewPCG(1, 0)), 200)
	s, f, _ := open(t, memfs.New())
	var readers []*View
	for _, part := range log {
		readers = append(readers, f.Current.Clone())
		apply(t, f, part)
	}
	inMemory := map[*content]bool{}
	for i, v := range readers {
		require.True(t, contentOf(t, v) == contents[i], i)
		for n := range v.blocks() {
			inMemory[cmp.Or(v.block(n), &block{}).data.Load()] = true
		}
		v.Release()
	}
	assert.LessOrEqual(t, len(inMemory), 1+s.disk.Buffer)
	require.NoError(t, s.Save(f, nil))
	assert.Less(t, s.Usage().Used, f.Current.Size+BlockSize)
	_, err := readers[20].WriteTo(io.Discard)
	assert.ErrorIs(t, err, errReleased)
	assert.NoError(t, s.Err(), "a late reader finds no damage")
}

func TestSnapshotHoldsAnIncompleteChange(t *testing.T) {
	log, contents := randomLog(t, rand.New(rand.NewPCG(2, 0)), 20)
	s, f, _ := open(t, memfs.New())
	for i, part := range log {
		var b bytes.Buffer
		require.NoError(t, f.WriteSnapshot(&b, []byte("note")))
		next, note, err := s.Empty().Rebuild(&b)
		require.NoError(t, err)
		require.Equal(t, "note", string(note))
		f.Release()
		f = next
		apply(t, f, part)
		require.True(t, contentOf(t, f.Current) == contents[i+1], i)
	}
}

func filled(t testing.TB, from *View, id uint64, blocks int) *View {
	draft := from.Draft(id)
	_, err := draft.WriteAt(bytes.Repeat([]byte{byte(id)}, blocks*BlockSize), 0)
	require.NoError(t, err)
	return draft
}

func TestApplyRefusesWhatDoesNotFit(t *testing.T) {
	s, _, _ := open(t, memfs.New())
	empty := s.Empty()
	a, b := partsOf(t, empty, filled(t, empty, 1, 3)), partsOf(t, empty, filled(t, empty, 2, 3))
	for name, parts := range map[string][][]byte{
		"another base": {a[0], a[1], a[2], b[0]}, "no beginning": {a[1]}, "a gap": {a[0], a[2]}, "another change": {a[0], b[1]},
	} {
		f := &File{Current: s.Empty()}
		apply(t, f, parts[:len(parts)-1]...)
		accepted, err := f.Apply(parts[len(parts)-1])
		assert.NoError(t, err, name)
		assert.False(t, accepted, name)
	}
	a[0][100]++
	_, err := (&File{Current: empty}).Apply(a[0])
	assert.ErrorIs(t, err, raft.ErrDataLoss)
}

func TestDamageIsFound(t *testing.T) {
	for name, damage := range map[string]func(*memfs.FS){
		"block":      func(files *memfs.FS) { files.Flip("/db/blocks-1", 5000, 1) },
		"short":      func(files *memfs.FS) { files.Truncate("/db/blocks-1", 5000) },
		"missing":    func(files *memfs.FS) { _ = files.Remove("/db/blocks-1") },
		"checkpoint": func(files *memfs.FS) { files.Flip("/db/checkpoint", 25, 1) },
	} {
		files := memfs.New()
		s, f, _ := open(t, files)
		require.NoError(t, s.Save(&File{Current: filled(t, f.Current, 1, 3)}, nil))
		damage(files)
		_, f, _, err := Open(s.disk)
		if err == nil {
			_, err = f.Current.WriteTo(io.Discard)
		}
		assert.ErrorIs(t, err, raft.ErrDataLoss, name)
	}
}

// On Windows, a virus scanner or a backup program may have the checkpoint open for a moment.
func TestCheckpointInUseStopsNoStore(t *testing.T) {
	files := memfs.New()
	files.Windows = true
	s, f, _ := open(t, files)
	file := &File{Current: filled(t, f.Current, 1, 3)}
	require.NoError(t, s.Save(file, []byte("first")))
	scanner, err := files.Open("/db/checkpoint", false)
	require.NoError(t, err)
	require.Error(t, s.Save(file, []byte("second")))
	require.NoError(t, s.Failure())
	_, _, note := open(t, files.Clone())
	require.Equal(t, "first", note)

	require.NoError(t, scanner.Close())
	require.NoError(t, s.Save(file, []byte("second")))
	_, stored, note := open(t, files.Clone())
	require.Equal(t, "second", note)
	require.Equal(t, contentOf(t, file.Current), contentOf(t, stored.Current))
}

func TestFullDiskFailsOnlyDraftsAndCheckpoints(t *testing.T) {
	log, contents := randomLog(t, rand.New(rand.NewPCG(3, 0)), 20)
	files := memfs.New()
	s, f, _ := open(t, files)
	files.Capacity = 100
	apply(t, f, log...)
	_, err := f.Current.Draft(99).WriteAt(make([]byte, 20*BlockSize), 0)
	assert.ErrorIs(t, err, raftlog.ErrFull)
	assert.ErrorIs(t, s.Save(f, nil), raftlog.ErrFull)
	files.Capacity = 0
	require.NoError(t, s.Save(f, nil))
	files.PowerFailure(nil, 0)
	_, f, _ = open(t, files)
	assert.True(t, contentOf(t, f.Current) == contents[len(log)])
}

func FuzzChange(f *testing.F) {
	log, _ := randomLog(f, rand.New(rand.NewPCG(4, 0)), 2)
	f.Add(log[0], log[1])
	f.Fuzz(func(t *testing.T, first, second []byte) {
		_, file, _ := open(t, memfs.New())
		for _, part := range [][]byte{first, second} {
			before := file.Current
			accepted, err := file.Apply(part)
			if require.True(t, accepted || file.Current == before); err != nil {
				return
			}
		}
	})
}

func FuzzStoredFile(f *testing.F) {
	s, file, _ := open(f, memfs.New())
	var snapshot bytes.Buffer
	require.NoError(f, (&File{Current: filled(f, s.Empty(), 1, 1)}).WriteSnapshot(&snapshot, []byte("note")))
	checkpoint := slices.Collect(file.checkpoint([]byte("note")))[0]
	f.Add(snapshot.Bytes())
	f.Add(checkpoint[:len(checkpoint)-crc32.Size])
	f.Fuzz(func(t *testing.T, data []byte) {
		s, _, _ := open(t, memfs.New())
		require.NoError(t, s.writeCheckpoint(slices.Values([][]byte{le.AppendUint32(bytes.Clone(data), crc32.Checksum(data, castagnoli))})))
		_, _, _, asCheckpoint := Open(s.disk)
		_, _, asSnapshot := s.Empty().Rebuild(bytes.NewReader(data))
		require.Error(t, errors.Join(asCheckpoint, asSnapshot))
	})
}

func TestStoredSnapshotOpens(t *testing.T) {
	data, err := os.ReadFile("testdata/snapshot1")
	require.NoError(t, err)
	s, _, _ := open(t, memfs.New())
	f, note, err := s.Empty().Rebuild(bytes.NewReader(data))
	require.NoError(t, err)
	assert.Equal(t, "note", string(note))
	assert.Contains(t, contentOf(t, f.Current), "7000318481165591109")
}

func TestCheckpointOfSeveralChunksOpens(t *testing.T) {
	disk := Disk{FS: memfs.New(), Dir: "/d", Buffer: 16}
	s, f, _, err := Open(disk)
	require.NoError(t, err)
	const far = 3 * chunkSize / 8 * BlockSize
	f.Current = f.Current.Draft(1)
	_, err = f.Current.WriteAt([]byte("far"), far)
	require.NoError(t, err)
	require.NoError(t, s.Save(f, nil))
	_, f, _, err = Open(disk)
	require.NoError(t, err)
	got := make([]byte, 3)
	_, err = f.Current.ReadAt(got, far)
	require.NoError(t, err)
	require.Equal(t, "far", string(got))
}
