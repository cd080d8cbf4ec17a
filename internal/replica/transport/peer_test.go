package transport

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/wire"
)

// connectedPair returns both ends of a TCP connection with a small buffer.
func connectedPair(t *testing.T, withTLS bool) (sender, receiver net.Conn) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	sender, err = net.Dial("tcp", listener.Addr().String())
	require.NoError(t, err)
	require.NoError(t, sender.(*net.TCPConn).SetWriteBuffer(256<<10))
	receiver, err = listener.Accept()
	require.NoError(t, err)
	t.Cleanup(func() {
		hangUp(receiver)
		hangUp(sender)
	})
	if !withTLS {
		return sender, receiver
	}
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	certificate, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	require.NoError(t, err)
	server := tls.Server(receiver, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: private}}})
	client := tls.Client(belowTLS(sender), &tls.Config{InsecureSkipVerify: true})
	accepted := make(chan error, 1)
	go func() { accepted <- server.Handshake() }()
	require.NoError(t, client.Handshake())
	require.NoError(t, <-accepted)
	return client, server
}

// All bytes must arrive in order, whether peer.send writes them directly (small amounts) or the
// peer's goroutine writes them (large amounts). The test reads nothing at first, so that the
// socket's buffer fills and writes become partial. That must not block the sender.
func TestFrameOrder(t *testing.T) {
	var all []byte
	for i := range uint64(1 << 20) {
		all = binary.LittleEndian.AppendUint64(all, i)
	}
	for name, tt := range map[string]struct{ withTLS, withLarge, untilFull bool }{
		"plain":                           {withLarge: true},
		"plain, until the socket is full": {untilFull: true},
		"TLS":                             {withTLS: true, withLarge: true},
		"TLS, only small amounts":         {withTLS: true},
		"TLS, until the socket is full":   {withTLS: true, untilFull: true},
	} {
		t.Run(name, func(t *testing.T) {
			conn, receiver := connectedPair(t, tt.withTLS)
			p := newPeer(wire.Route{Host: 2}, nil, slog.New(slog.DiscardHandler), &Events{Lost: func(uint64) { t.Error("frames were lost") }})
			p.isLight = func() bool { return true }
			ended := make(chan error, 1)
			go func() { ended <- p.use(t.Context(), conn) }()
			expect := func(sent []byte) {
				received := make([]byte, len(sent))
				_, err := io.ReadFull(receiver, received)
				require.NoError(t, err)
				require.True(t, bytes.Equal(sent, received))
				require.Eventually(t, p.hasSentAll, time.Minute, time.Millisecond)
			}
			p.send(all[:8])
			expect(all[:8])

			var buf []byte
			sent := 0
			for i := 0; sent < len(all) && (!tt.untilFull || p.hasSentAll()); i++ {
				size := 1000
				if tt.withLarge && i%1000 == 0 {
					size = 2 * maxDirect
				}
				size = min(size, len(all)-sent)
				buf = p.hand(append(buf, all[sent:sent+size]...))
				sent += size
			}
			expect(all[:sent])
			require.EqualValues(t, 8+sent, p.written.Load())
			require.NoError(t, receiver.Close())
			require.Error(t, <-ended)
		})
	}
}

func (p *peer) hasSentAll() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.buf) == 0 && !p.sending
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
	queued, _ := p.take()
	require.Len(t, queued, len(frames)-len(one))
}
