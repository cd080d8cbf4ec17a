package checked

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

// read returns the data of a stream that stays open, and the error that follows them.
func read(t *testing.T, stream []byte) ([]byte, error) {
	reports := 0
	r := NewReader(io.MultiReader(bytes.NewReader(stream), iotest.ErrReader(errWaits)), 0, func() { reports++ })
	data, err := io.ReadAll(r)
	_, again := r.Read(make([]byte, 1))
	require.Equal(t, err, again)
	require.Equal(t, err == ErrGarbled, reports == 1)
	return data, err
}

var errWaits = errors.New("the reader waits for more bytes")

func encode(writes ...string) (stream []byte) {
	var e Encoder
	for _, w := range writes {
		stream = e.Append(stream, []byte(w))
	}
	return stream
}

func TestFormatStays(t *testing.T) {
	require.Equal(t, "0b7f0900839206e39a63d90f3132333435363738390b7f01003043d0c137de1fc461", fmt.Sprintf("%x", encode("123456789", "a")))
}

func TestIntactStreamPasses(t *testing.T) {
	for _, size := range []int{0, 1, maxData - 1, maxData, maxData + 1, 5 * maxData} {
		data := make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{}).Read(data)
		stream := encode(string(data), string(data))
		require.Len(t, stream, 2*Size(size))
		for _, r := range []io.Reader{bytes.NewReader(stream), iotest.OneByteReader(bytes.NewReader(stream))} {
			require.NoError(t, iotest.TestReader(NewReader(r, 0, nil), slices.Concat(data, data)))
		}
	}
}

func TestEachFlippedBitIsNoticedWithoutWaiting(t *testing.T) {
	for bit := range 8 * 2 * Size(3) {
		stream := encode("one", "two")
		stream[bit/8] ^= 1 << (bit % 8)
		data, err := read(t, stream)
		require.Equal(t, ErrGarbled, err, bit)
		require.Equal(t, "one"[:bit/8/Size(3)*3], string(data))
	}
}

// The blocks have equal data, so only their places tell them apart.
func TestEachRepeatedOrDroppedPieceIsNoticed(t *testing.T) {
	stream := encode("same", "same", "same", "same")
	for to := range 2*Size(4) + 1 {
		for from := range to {
			for _, changed := range [][]byte{slices.Concat(stream[:to], stream[from:]), slices.Concat(stream[:from], stream[to:])} {
				_, err := read(t, changed)
				require.Equal(t, ErrGarbled, err, "bytes %d to %d", from, to)
			}
		}
	}
}

func TestLengthIsLimited(t *testing.T) {
	for _, size := range []int{0, maxData + 1} {
		head := []byte{headSize - 1, headKind, byte(size), byte(size >> 8), 0, 0, 0, 0}
		_, err := read(t, binary.LittleEndian.AppendUint32(head, Sum(head)))
		require.Equal(t, ErrGarbled, err)
	}
}

func TestStreamThatEndsInABlock(t *testing.T) {
	for size := 1; size < Size(3); size++ {
		_, err := io.ReadAll(NewReader(bytes.NewReader(encode("one")[:size]), 0, nil))
		require.Equal(t, io.ErrUnexpectedEOF, err)
	}
}

func FuzzReaderReturnsAPrefix(f *testing.F) {
	f.Add("one", "two", uint16(14), uint16(2), []byte("x"))
	f.Fuzz(func(t *testing.T, first, second string, at, dropped uint16, added []byte) {
		stream := encode(first, second)
		from := min(int(at), len(stream))
		to := min(from+int(dropped), len(stream))
		data, _ := read(t, slices.Replace(stream, from, to, added...))
		require.True(t, strings.HasPrefix(first+second, string(data)))
	})
}
