package replica

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftpb"
)

// readerOf returns a reader for frames from host 2, which host 1 knows by the given directory.
func readerOf(wire []byte, dirID string) *frameReader {
	r := bufio.NewReaderSize(iotest.HalfReader(bytes.NewReader(wire)), 4096)
	return &frameReader{r: r, self: 1, from: testRemote(2), dirOf: func(uint64) string { return dirID }}
}

func encodeFrames(t testing.TB, frames ...frame) (wire []byte) {
	for _, f := range frames {
		var err error
		switch {
		case f.message != nil:
			wire, err = appendMessage(wire, f.target, f.kind, f.message)
		case f.data != nil:
			wire = appendData(wire, f.target, f.kind, f.data)
		default:
			wire = appendNumbers(wire, f.target, f.kind, f.numbers)
		}
		require.NoError(t, err)
	}
	return wire
}

func sampleFrames() []frame {
	big := &raftpb.Message{Type: raftpb.MsgApp, To: 1, From: 2, Entries: []*raftpb.Entry{{Data: make([]byte, 10_000)}}}
	return []frame{
		{target: target{0, 0}, kind: frameMessage, message: &raftpb.Message{Type: raftpb.MsgHeartbeat, To: 1, From: 2, Term: 7}},
		{target: target{1 << 40, 1 << 63}, kind: frameFence, numbers: numbers{1, 1 << 63, 0}},
		{target: target{3, 9}, kind: frameMessage, message: big},
		{target: target{3, 9}, kind: frameApplied},
		{target: target{300, 9}, kind: frameWelcome, data: []byte("{}")},
		{target: target{300, 0}, kind: frameRest, message: &raftpb.Message{Type: raftpb.MsgApp, To: 1, From: 2, Index: 7, Commit: 7}},
	}
}

func TestFrameEncoding(t *testing.T) {
	r := readerOf(encodeFrames(t, sampleFrames()...), testDirOf(2))
	for _, want := range sampleFrames() {
		got, err := r.next()
		require.NoError(t, err)
		assert.True(t, proto.Equal(want.message, got.message), "%v", got.kind)
		want.from, want.message, got.message = 2, nil, nil
		assert.Equal(t, known(want, want.cluster), got)
	}
	_, err := r.next()
	assert.ErrorIs(t, err, io.EOF)
}

// Hosts of this version and of earlier ones must understand each other.
func TestFrameKindsKeepTheirNumbers(t *testing.T) {
	assert.EqualValues(t, 7, frameRemoved)
	assert.EqualValues(t, 9, frameIntroduction)
	assert.EqualValues(t, 14, frameSpare)
	assert.EqualValues(t, 16, frameApplied)
}

func TestFramesForEarlierVersionHaveNothingNew(t *testing.T) {
	var plain []frame
	for _, f := range sampleFrames() {
		if f.cluster = 0; f.kind != frameApplied {
			plain = append(plain, f)
		}
	}
	assert.Equal(t, encodeFrames(t, plain...), plainFrames(encodeFrames(t, sampleFrames()...)))
}

func TestFrameOfLaterVersionIsSkipped(t *testing.T) {
	for name, tt := range map[string]struct {
		wire []byte
		kind frameKind
	}{
		"unknown kind":       {[]byte{5, byte(lastFrameKind) + 1, 0, 0, 0, 0}, 0},
		"unknown, and short": {[]byte{1, 255}, 0},
		"unknown, and large": {appendData(nil, target{}, 100, make([]byte, 1<<20)), 0},
		"a fourth number":    {[]byte{6, byte(frameFence), 0, 0, 0, 0, 9}, frameFence},
	} {
		r := readerOf(appendNumbers(tt.wire, target{}, frameWake, numbers{}), testDirOf(2))
		for _, want := range []frameKind{tt.kind, frameWake} {
			f, err := r.next()
			require.NoError(t, err, name)
			assert.Equal(t, want, f.kind, name)
		}
	}
}

func TestFrameMalformedIsRefused(t *testing.T) {
	for name, b := range map[string][]byte{
		"empty":              {0},
		"no group":           {1, byte(frameFence)},
		"no cluster id":      {5, byte(frameFence) | withCluster, 0, 0, 0, 0},
		"too few numbers":    {4, byte(frameFence), 0, 0, 0},
		"no message":         {4, byte(frameMessage), 0, 0xff, 0xff},
		"another sender":     encodeFrames(t, frame{kind: frameMessage, message: &raftpb.Message{From: 3, To: 1}}),
		"too long to accept": binary.AppendUvarint(nil, maxFrame+1),
		"a huge welcome":     appendData(nil, target{}, frameWelcome, make([]byte, maxSmallFrame)),
		"too many entries":   appendData(nil, target{}, frameMessage, append(bytes.Repeat([]byte{7<<3 | 2, 0}, 2*maxEntries), 2<<3, 1, 3<<3, 2)),
	} {
		_, err := readerOf(b, testDirOf(2)).next()
		assert.ErrorIs(t, err, errFrame, name)
	}
}

func TestFrameOfStrangerIsNotDecoded(t *testing.T) {
	wire := appendData(nil, target{7, 9}, frameMessage, bytes.Repeat([]byte{0xff}, 4<<20))
	f, err := readerOf(wire, "").next()
	require.NoError(t, err)
	assert.Equal(t, frame{from: 2, remote: testRemote(2), target: target{7, 9}, kind: frameMessage}, f)
	_, err = readerOf(wire, "another").next()
	assert.ErrorIs(t, err, errOtherDir)
}

func FuzzFrames(f *testing.F) {
	f.Add(encodeFrames(f, sampleFrames()[:2]...), true)
	f.Add(encodeFrames(f, sampleFrames()[3:]...), false)
	f.Fuzz(func(t *testing.T, wire []byte, member bool) {
		r := readerOf(wire, map[bool]string{true: testDirOf(2)}[member])
		for got, err := r.next(); err == nil; got, err = r.next() {
			require.Equal(t, member && got.kind.hasMessage(), got.message != nil)
		}
	})
}

func TestFrameIsBuffered(t *testing.T) {
	one := appendNumbers(nil, target{group: 5}, frameFence, numbers{1, 2, 3})
	for n := range len(one) + 1 {
		r := bufio.NewReader(bytes.NewReader(one[:n]))
		_, _ = r.Peek(n) // fills the buffer
		assert.Equal(t, n == len(one), frameBuffered(r), "%d bytes", n)
	}
}
