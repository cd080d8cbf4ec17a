package transport

import (
	"context"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// heldPort is a net.Listener that the test controls. Close ends Accept at once, as with a socket,
// but returns only when the test has closed `released`.
type heldPort struct {
	net.Listener
	accept            func() (net.Conn, error)
	closing, released chan struct{}
}

func (p *heldPort) Accept() (net.Conn, error) { return p.accept() }

func (p *heldPort) Close() error {
	close(p.closing)
	<-p.released
	return nil
}

// A program may open a host again as soon as Close has returned. So the crew must not end
// while the port is still in use. It must also close a connection that arrives while the host ends.
func TestListenerEndsAfterPortIsReleased(t *testing.T) {
	for name, arrives := range map[string]bool{"no connection": false, "a connection arrives": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				accepted, remote := net.Pipe()
				port := &heldPort{closing: make(chan struct{}), released: make(chan struct{})}
				waiting := arrives
				port.accept = func() (net.Conn, error) {
					cancel()
					if waiting {
						waiting = false
						return accepted, nil
					}
					<-port.closing
					return nil, net.ErrClosed
				}
				ended := make(chan bool, 1)
				go func() {
					l := &listener{Listener: port, logger: slog.New(slog.DiscardHandler), crew: &crew{}}
					l.start(ctx, func(error) {})
					l.crew.wait()
					ended <- true
				}()
				synctest.Wait()
				early := len(ended) > 0
				close(port.released)
				<-ended
				require.False(t, early, "the crew has ended before the port was released")
				if arrives {
					_ = remote.SetReadDeadline(time.Now()) // fails if the connection is closed
					_, err := remote.Read(make([]byte, 1))
					require.ErrorIs(t, err, io.EOF)
				}
			})
		})
	}
}
