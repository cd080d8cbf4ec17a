package transport

import (
	"bytes"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/wire"
)

// All bytes must arrive in order, whether peer.send writes them directly (small amounts) or the
// peer's goroutine writes them (large amounts). The test reads nothing at first, so that the
// socket's buffer fills and writes become partial.
func TestFrameOrder(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	conn, err := net.Dial("tcp", listener.Addr().String())
	require.NoError(t, err)
	require.NoError(t, conn.(*net.TCPConn).SetWriteBuffer(256<<10))
	receiver, err := listener.Accept()
	require.NoError(t, err)

	p := newPeer(wire.Route{Host: 2}, nil, slog.New(slog.DiscardHandler), &Events{Lost: func(uint64) { t.Error("frames were lost") }})
	ended := make(chan error, 1)
	go func() { ended <- p.use(t.Context(), conn) }()
	var sent []byte
	for i := range uint64(1 << 20) {
		sent = binary.LittleEndian.AppendUint64(sent, i)
	}
	var buf []byte
	for rest, i := sent, 0; len(rest) > 0; i++ {
		size := min(1000, len(rest))
		if i%1000 == 0 {
			size = min(2*maxDirect, len(rest))
		}
		buf = p.hand(append(buf, rest[:size]...))
		rest = rest[size:]
	}
	received := make([]byte, len(sent))
	_, err = io.ReadFull(receiver, received)
	require.NoError(t, err)
	require.True(t, bytes.Equal(sent, received))
	require.NoError(t, receiver.Close())
	require.Error(t, <-ended)
}

// If the queue overflows, only the frames that do not fit may be lost. It can overflow when all
// commands that waited for a leader are sent at once, for example.
func TestFrameQueueDropsOnlyExcessFrames(t *testing.T) {
	lost := 0
	p := newPeer(wire.Route{Host: 2}, nil, slog.New(slog.DiscardHandler), &Events{Lost: func(uint64) { lost++ }})
	var frames []byte
	one := wire.AppendData(nil, wire.Target{Group: 1}, wire.FrameWelcome, make([]byte, 1<<20))
	for len(frames) <= wire.MaxQueued {
		frames = append(frames, one...)
	}
	p.send(frames)
	require.Equal(t, 1, lost, "the last frame does not fit")
	require.Len(t, p.take(), len(frames)-len(one))
}
