package pages

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// rawPart returns the only part of a change that gives an empty file this size.
func rawPart(size uint64, last byte, blocks ...byte) []byte {
	b := le.AppendUint64(make([]byte, 24), size)
	return slices.Concat(b, []byte{0, 0, 0, 0, last}, blocks)
}

// rawBlock returns a part with runs for a block that should consist of zeros.
func rawBlock(n uint32, runs ...byte) []byte {
	return rawPart(BlockSize, 1, append(le.AppendUint32(le.AppendUint32(nil, n), zeros.sum()), runs...)...)
}

func TestMalformedChangeIsRefused(t *testing.T) {
	for name, part := range map[string][]byte{
		"a cut head":             rawPart(0, 1)[:partHead-1],
		"an unknown flag":        rawPart(0, 2),
		"a huge file":            rawPart(MaxSize+1, 1),
		"a cut block":            rawPart(BlockSize, 1, 0, 0),
		"a block beyond the end": rawBlock(1, 0, 0),
		"runs without an end":    rawBlock(0),
		"a cut run":              rawBlock(0, 2, 0, 0, 0, 0),
		"a run beyond its block": rawBlock(0, 1, 0, 0, BlockSize>>8, 0, 0, 0),
	} {
		w := newFlatTwin(t)
		_, err := w.file.Apply(part)
		require.ErrorIs(t, err, errMalformed, name)
		_, err = w.flat.Apply(part)
		require.ErrorIs(t, err, errMalformed, name)
	}
}

func TestChangeOfAnotherBlockIsDamage(t *testing.T) {
	w, part := newFlatTwin(t), rawBlock(0, 1, 0, 0, 0, 'x', 0, 0)
	_, err := w.file.Apply(part)
	require.ErrorIs(t, err, raft.ErrDataLoss)
	_, err = w.flat.Apply(part)
	require.NoError(t, err)
	require.Equal(t, 1, w.flat.Flaws())
}

func TestPartsAreAcceptedOnlyInOrder(t *testing.T) {
	w := newFlatTwin(t)
	parts, rival := w.change(0, 4*BlockSize, 4*BlockSize), w.change(0, 4*BlockSize, 4*BlockSize)
	w.apply(parts[0])
	for name, part := range map[string][]byte{"a gap": parts[2], "another change": rival[1], "another base": append([]byte{9}, parts[1][1:]...)} {
		for _, apply := range []func([]byte) (bool, error){w.file.Apply, w.flat.Apply, new(w.file.Track()).Apply} {
			accepted, err := apply(part)
			require.NoError(t, err, name)
			require.False(t, accepted, name)
		}
	}
}

func rawHead(magic string, h head) []byte {
	b, _ := binary.Append([]byte(magic), le, h) // it has a fixed size
	return b
}

func TestMalformedSnapshotIsRefused(t *testing.T) {
	for name, tt := range map[string]struct {
		data []byte
		want string
	}{
		"another version":    {rawHead("raftsql snapshot 2\n", head{}), "newer version"},
		"a huge note":        {rawHead(snapshotMagic, head{NoteSize: 2 << 20}), "malformed"},
		"a huge file":        {rawHead(snapshotMagic, head{Current: Version{Size: MaxSize + 1}}), "malformed"},
		"a huge staged file": {rawHead(snapshotMagic, head{Staged: Version{Size: MaxSize + 1}}), "malformed"},
		"a huge part":        {le.AppendUint32(rawHead(snapshotMagic, head{}), 2*PartSize+1), "malformed"},
	} {
		w := newFlatTwin(t)
		_, _, err := w.store.Empty().Rebuild(bytes.NewReader(tt.data))
		require.ErrorContains(t, err, tt.want, name)
		_, err = w.flat.ReadSnapshot(bytes.NewReader(tt.data))
		require.ErrorContains(t, err, tt.want, name)
	}
}

func TestMalformedCheckpointIsRefused(t *testing.T) {
	sealed := func(b []byte) []byte { return le.AppendUint32(b, crc32.Checksum(b, castagnoli)) }
	for name, data := range map[string][]byte{
		"empty":            nil,
		"four zeros":       sealed(nil),
		"a wrong checksum": le.AppendUint32(rawHead(checkpointMagic, head{}), 1),
		"too few rows":     sealed(rawHead(checkpointMagic, head{Current: Version{Size: BlockSize}})),
		"too many rows":    sealed(le.AppendUint64(rawHead(checkpointMagic, head{}), 0)),
	} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, checkpointName), data, 0o600))
		_, _, _, err := Open(Disk{FS: raftlog.OS(), Dir: dir})
		require.ErrorIs(t, err, raft.ErrDataLoss, name)
		_, err = OpenFlatSource(dir)
		require.ErrorIs(t, err, raft.ErrDataLoss, name)
	}
}

// savedTwin has a checkpoint of one block, which is filled with ones.
func savedTwin(t *testing.T) *flatTwin {
	w := newFlatTwin(t)
	w.apply(w.change(0, BlockSize, BlockSize)...)
	require.NoError(t, w.store.Save(w.file, nil))
	w.store.Close(os.ErrClosed)
	return w
}

func TestFlatNoticesALostBlock(t *testing.T) {
	row := int64(len(rawHead(checkpointMagic, head{})))
	for name, tt := range map[string]struct {
		file string
		harm func(path string) error
		want error
	}{
		"a missing segment": {segmentName(1), os.Remove, errFlawedFile},
		"a cut segment":     {segmentName(1), func(path string) error { return os.Truncate(path, 1) }, errFlawedFile},
		"a row of zeros": {checkpointName, func(path string) error {
			return errors.Join(os.Truncate(path, row), os.Truncate(path, row+rowSize+crc32.Size))
		}, errFlawedRow},
	} {
		w := savedTwin(t)
		require.NoError(t, tt.harm(filepath.Join(w.dir, tt.file)))
		source, err := OpenDamagedSource(w.dir, nil)
		require.NoError(t, err, name)
		t.Cleanup(source.Close)
		require.NoError(t, w.flat.Load(source), name)
		require.Equal(t, 1, w.flat.Flaws(), name)
		require.Equal(t, tt.want, w.flat.flaws[0].cause, name)
	}
}

func TestFlatIsMendedOnlyByTheRightBlock(t *testing.T) {
	for name, tt := range map[string]struct {
		fill  byte
		donor Version
		flaw  *flaw
		want  int
	}{
		"the right checksum": {fill: 1, donor: Version{ID: 2, Size: BlockSize}},
		"the same version":   {donor: Version{ID: 1, Size: BlockSize}},
		"another version":    {donor: Version{ID: 2, Size: BlockSize}, want: 1},
		"another size":       {donor: Version{ID: 1, Size: 2 * BlockSize}, want: 1},
		"a damaged donor":    {donor: Version{ID: 1, Size: BlockSize}, flaw: &flaw{}, want: 1},
	} {
		w, other := savedTwin(t), newFlatTwin(t).flat
		require.NoError(t, os.Remove(filepath.Join(w.dir, segmentName(1))))
		w.load()
		donor := w.flat.Donor(other.out, other.spool)
		donor.current, donor.flaws[0] = tt.donor, tt.flaw
		donor.buffer = content(bytes.Repeat([]byte{tt.fill}, BlockSize))
		require.NoError(t, errors.Join(donor.writeBuffer(0), donor.Donate()))
		require.Equal(t, tt.want, w.flat.Flaws(), name)
	}
}

func TestSegmentThatIsCutWhileOpenIsDamage(t *testing.T) {
	files := memfs.New()
	s, f := written(t, files)
	require.NoError(t, s.Save(f, nil))
	_, f, _ = open(t, files)
	files.Truncate("/db/"+segmentName(1), 1)
	_, err := f.Current.WriteTo(io.Discard)
	require.ErrorIs(t, err, raft.ErrDataLoss)
}

func TestViewRefusesMisuse(t *testing.T) {
	files := memfs.New()
	s, f := written(t, files)
	require.NoError(t, s.Save(f, nil))
	_, f, _ = open(t, files)
	_, err := f.Current.Draft(2).WriteAt([]byte{1}, MaxSize)
	require.ErrorContains(t, err, "1 TiB")
	files.ReadFault = func(string) error {
		f.Release()
		return nil
	}
	_, err = f.Current.ReadAt([]byte{0}, 0)
	require.ErrorIs(t, err, errReleased)
	require.ErrorIs(t, f.Current.put(0, newBlock(new(content))), errReleased)
}

func TestOnlyAnIOErrorOfAReadIsAFlaw(t *testing.T) {
	for cause, isFlaw := range map[syscall.Errno]bool{syscall.EIO: true, syscall.ENOMEM: false} {
		files := memfs.New()
		s, f := written(t, files)
		require.NoError(t, s.Save(f, nil))
		s, f, _ = open(t, files)
		files.ReadFault = func(string) error { return cause }
		_, ofCheckpoint := s.load(f)
		_, ofBlock := f.Current.ReadAt([]byte{0}, 0)
		for _, err := range []error{ofCheckpoint, ofBlock} {
			require.ErrorIs(t, err, cause)
			require.Equal(t, isFlaw, IsFlaw(err), err)
		}
	}
}
