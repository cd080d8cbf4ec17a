package transport

import (
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/testing/ports"
)

// While a program starts a child process, the child briefly has copies of all its descriptors. Such
// a copy must not keep the port of a closed host in use.
func TestPortIsReleasedDespiteCopiedDescriptor(t *testing.T) {
	l := ports.Listen(t)
	copied, err := l.(*net.TCPListener).File()
	require.NoError(t, err)
	defer copied.Close()
	require.NoError(t, port{l}.Close())

	l, err = net.Listen("tcp", l.Addr().String())
	require.NoError(t, err)
	require.NoError(t, l.Close())
}

func TestSmallFramesNeedNoOtherGoroutine(t *testing.T) {
	for _, withTLS := range []bool{false, true} {
		conn, receiver := connectedPair(t, withTLS)
		p := newPeer(wire.Route{Host: 2}, nil, slog.New(slog.DiscardHandler), nil)
		p.isLight = func() bool { return true }
		p.connected(conn)
		p.send([]byte("frame"))
		require.Empty(t, p.wake, "TLS: %v", withTLS)
		received, err := io.ReadAll(io.LimitReader(receiver, 5))
		require.NoError(t, err)
		require.Equal(t, "frame", string(received))
	}
}

// A program's Dial may set an option by way of File.Fd, which leaves the socket in blocking mode.
func TestFullSocketInBlockingModeStopsNoWorker(t *testing.T) {
	conn, receiver := connectedPair(t, false)
	file, err := conn.(*net.TCPConn).File()
	require.NoError(t, err)
	file.Fd()
	require.NoError(t, file.Close())

	rescue := time.AfterFunc(time.Minute, func() { _ = receiver.Close() })
	s := socketOf(conn)
	frames := make([]byte, maxDirect)
	for full := false; !full; {
		rest := s.send(frames)
		full = len(rest) == len(frames)
	}
	require.True(t, rescue.Stop(), "a write has waited for the receiver")
}
