package raftlog

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftpb"
)

// These tests give the decoders wrong data with right checksums, so that each check is needed on its own.

func withChecksum(b []byte) []byte {
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func varints(numbers ...uint64) (b []byte) {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// cutVarint begins a number, and does not end it.
const cutVarint = 0x80

func rawRecord(kind recordKind, body ...byte) []byte {
	if kind.hasEntries() {
		return withChecksum(append(varints(uint64(kind), 1, uint64(len(body)+checksumSize)), body...))
	}
	return append(varints(uint64(kind), 1, uint64(len(body))), body...)
}

func TestMalformedRecordIsRefused(t *testing.T) {
	for name, b := range map[string][]byte{
		"empty":                       nil,
		"a cut group":                 {byte(kindNote), cutVarint},
		"a cut size":                  {byte(kindNote), 1, cutVarint},
		"a size that overflows":       varints(uint64(kindNote), 1, math.MaxUint64),
		"a cut body":                  {byte(kindNote), 1, 2, 0},
		"a long hard state":           rawRecord(kindHardState, 1, 1, 1, 1, 1, 1),
		"a cut hard state":            rawRecord(kindHardState, 1, cutVarint),
		"a snapshot without metadata": rawRecord(kindSnapshot),
		"too few numbers":             rawRecord(kindCompact, 1),
		"too many numbers":            rawRecord(kindCompact, 1, 1, 1),
		"entries without a checksum":  {byte(kindEntries), 1, 0},
		"entries without a count":     rawRecord(kindEntries, 1, 1),
		"no entries":                  rawRecord(kindEntries, 1, 1, 0),
		"more entries than bytes":     rawRecord(kindEntries, 1, 1, 2, 0),
		"index 0":                     rawRecord(kindEntries, 1, 0, 1, 0),
		"an index that overflows":     rawRecord(kindEntries, varints(1, math.MaxUint64, 2, 0, 0)...),
	} {
		_, err := decodeRecord(b, &record{})
		require.ErrorIs(t, err, errRecord, name)
	}
	_, err := decodeRecord(rawRecord(kindSums+1), &record{})
	require.ErrorContains(t, err, "unknown record")
	_, err = decodeRecordCount([]byte{1, 1, 7})
	require.ErrorIs(t, err, errRecord, "a group without its count")
}

func TestMalformedEntryIsRefused(t *testing.T) {
	whole := func(e *raftpb.Entry) []byte {
		b, err := proto.Marshal(e)
		require.NoError(t, err)
		return append(varints(uint64(len(b))<<typeBits|encodedWhole), b...)
	}
	for name, tt := range map[string]struct {
		term    uint64
		encoded []byte
		want    error
	}{
		"intact":                    {1, whole(&raftpb.Entry{Term: 1, Index: 1}), nil},
		"a record of another term":  {2, []byte{0}, errRecord},
		"a cut length":              {1, []byte{cutVarint}, errRecord},
		"cut data":                  {1, varints(1 << typeBits), errRecord},
		"an entry of another term":  {1, whole(&raftpb.Entry{Term: 2, Index: 1}), errRecord},
		"an entry of another index": {1, whole(&raftpb.Entry{Term: 1, Index: 2}), errRecord},
	} {
		r := &record{kind: kindEntries, at: entryID{term: tt.term, index: 1}, last: 1, encoded: tt.encoded}
		require.Equal(t, tt.want, (&reading{next: 1, end: 2}).take(r, 1, 2), name)
	}
}

func TestForeignFileHeaderIsRefused(t *testing.T) {
	const atVersion, atNumber, atLog = 8, 12, 16
	for at, want := range map[int]error{0: ErrDamaged, atVersion: ErrVersion, atNumber: ErrDamaged, atLog: ErrDamaged} {
		l := &Log{dir: t.TempDir(), id: 7, opts: Options{FS: OS()}}
		b := appendFileHeader(nil, fileHeader{number: 1, log: l.id})[:fileHeaderSize-crc32.Size]
		b[at]++
		require.NoError(t, os.WriteFile(fileName(l.dir, 1, logSuffix), withChecksum(b), 0o600))
		_, _, err := l.readHeader(1)
		require.ErrorIs(t, err, want, "byte %d", at)
	}
}

func TestWalkStopsAtMalformedData(t *testing.T) {
	emptyFrame := make([]byte, alignment+frameHeaderSize)
	seal(0).putFrameHeader(emptyFrame[alignment:], alignment)
	for name, content := range map[string][]byte{
		"a cut header":                  {byte(kindNote), cutVarint},
		"a cut body":                    {byte(kindNote), 1, 2, 0},
		"a huge size":                   varints(uint64(kindNote), 1, maxPayload),
		"a record without a frame":      append(make([]byte, alignment+frameHeaderSize), rawRecord(kindNote)...),
		"a record after the last frame": append(emptyFrame, rawRecord(kindNote)...),
	} {
		w := walk{file: &file{}, rest: content}
		_, _, err := w.next()
		require.ErrorIs(t, err, ErrDamaged, name)
	}
}

func TestGapInEntriesIsRefused(t *testing.T) {
	dir, opts := t.TempDir(), Options{FileSize: minFileSize, Synchronous: true}
	l, err := Open(dir, opts)
	require.NoError(t, err)
	f := l.files.current()
	require.NoError(t, l.Close())
	content, err := os.ReadFile(f.name)
	require.NoError(t, err)
	frame := padFrame(slices.Concat(make([]byte, frameHeaderSize), rawRecord(kindEntries, 1, 1, 1, 0), rawRecord(kindEntries, 1, 3, 1, 0)))
	f.seal.putFrameHeader(frame, firstFrame)
	copy(content[firstFrame:], frame)
	require.NoError(t, os.WriteFile(f.name, content, 0o600))
	_, err = Open(dir, opts)
	require.ErrorIs(t, err, ErrDamaged)
	require.ErrorContains(t, err, "to 2 are missing")
}

// A frame with one piece has nothing to salvage if any byte of that, or of its sums, is wrong.
func TestSalvageTrustsOnlyIntactSums(t *testing.T) {
	f, note := &file{}, rawRecord(kindNote, 1, 2, 3)
	sums := make([]byte, sumsBody(len(note)))
	f.seal.putSums(sums, note, 0, []*Batch{{records: make([]batchRecord, 1)}})
	frame := slices.Concat(make([]byte, frameHeaderSize), rawRecord(kindSums, sums...), note)
	f.seal.putFrameHeader(frame, 0)
	salvaged := func(content []byte) (count int) {
		require.NoError(t, f.salvage(slices.Clip(content), 0, func(*record, position) error { count++; return nil }))
		return count
	}
	require.Equal(t, 1, salvaged(frame))
	const atUnusedGroup = frameHeaderSize + 1
	for at := range frame {
		require.Zero(t, salvaged(frame[:at]), "cut at %d", at)
		for bit := 0; bit < 8 && at != atUnusedGroup; bit++ {
			wrong := slices.Clone(frame)
			wrong[at] ^= 1 << bit
			require.Zero(t, salvaged(wrong), "byte %d, bit %d", at, bit)
		}
	}
}

func TestDamagedMarkIsIgnored(t *testing.T) {
	s, head, right := newSeal(7, 1), make([]byte, markOffset+markSize), mark{size: minFileSize}
	s.putMark(head[markOffset:], right)
	require.Equal(t, right, s.decodeMark(head))
	require.Zero(t, newSeal(7, 2).decodeMark(head), "the mark of another file")
	for at := markOffset; at < len(head); at++ {
		wrong := slices.Clone(head)
		wrong[at] ^= 1
		require.Zero(t, s.decodeMark(wrong), "byte %d", at)
	}
}

func TestOlderFileWithoutAMarkNeedsItsFirstPage(t *testing.T) {
	require.Nil(t, (&file{size: firstFrame}).checkSize(nil, 0))
	require.NotNil(t, (&file{size: firstFrame - 1}).checkSize(nil, 0))
}

func TestFrameIsValidOnlyInItsPlace(t *testing.T) {
	header := make([]byte, frameHeaderSize)
	newSeal(7, 1).putFrameHeader(header, firstFrame)
	for name, tt := range map[string]struct {
		seal   seal
		offset int64
		valid  bool
	}{
		"its place":      {newSeal(7, 1), firstFrame, true},
		"another log":    {newSeal(8, 1), firstFrame, false},
		"another file":   {newSeal(7, 2), firstFrame, false},
		"another offset": {newSeal(7, 1), firstFrame + alignment, false},
	} {
		_, valid := tt.seal.frameSize(header, tt.offset)
		require.Equal(t, tt.valid, valid, name)
	}
}
