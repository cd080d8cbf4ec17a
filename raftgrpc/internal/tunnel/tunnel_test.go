package tunnel

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"
)

// freezable is a socket that stops reading once frozen is closed.
type freezable struct {
	net.Conn
	frozen, closed <-chan struct{}
}

func (l freezable) Read(b []byte) (int, error) {
	n, err := l.Conn.Read(b)
	select {
	case <-l.frozen:
		<-l.closed
		return 0, net.ErrClosed
	default:
		return n, err
	}
}

// pair is a connection in virtual time. writer and reader are its ends.
type pair struct {
	writer, reader net.Conn
	freeze         func()
}

// inBothDirections runs a test with the client as the writer, and then with the server.
func inBothDirections(t *testing.T, test func(*testing.T, pair)) {
	for _, writer := range []string{"client", "server"} {
		t.Run(writer, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, server, frozen := bufconn.Listen(64<<10), grpc.NewServer(), make(chan struct{})
				tunnel := New(Config{Dial: func(ctx context.Context, _ string) (net.Conn, error) {
					c, err := l.DialContext(ctx)
					return freezable{c, frozen, t.Context().Done()}, err
				}})
				require.NoError(t, tunnel.Register(server))
				go server.Serve(l)
				t.Cleanup(func() {
					server.Stop()
					_ = tunnel.Close()
				})
				dialed, err := tunnel.Dial(t.Context(), "server:1")
				require.NoError(t, err)
				accepted, err := tunnel.Accept()
				require.NoError(t, err)
				p := pair{writer: dialed, reader: accepted, freeze: func() { close(frozen) }}
				if writer == "server" {
					p.writer, p.reader = accepted, dialed
				}
				test(t, p)
			})
		})
	}
}

func TestLateReaderGetsAllThatPrecedesClose(t *testing.T) {
	inBothDirections(t, func(t *testing.T, p pair) {
		data := make([]byte, window/2)
		_, _ = rand.NewChaCha8([32]byte{}).Read(data)
		_, err := p.writer.Write(data)
		require.NoError(t, err)
		require.NoError(t, p.writer.Close())
		time.Sleep(time.Minute)
		_, err = p.reader.Write([]byte("request"))
		require.NoError(t, err)
		_, err = p.reader.Write([]byte("request"))
		require.Error(t, err)
		got, err := io.ReadAll(p.reader)
		require.NoError(t, err)
		require.True(t, bytes.Equal(data, got))
	})
}

func TestWriterWaitsForTheReader(t *testing.T) {
	inBothDirections(t, func(t *testing.T, p pair) {
		data := make([]byte, 3*window)
		require.NoError(t, p.writer.SetWriteDeadline(time.Now().Add(time.Second)))
		n, err := p.writer.Write(data)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.InDelta(t, window, n, window/100)

		// Unread data in the other direction must not hold back the credit.
		_, err = p.reader.Write(data[:window/2])
		require.NoError(t, err)
		require.NoError(t, p.writer.SetWriteDeadline(time.Time{}))
		go func() {
			_, err := p.writer.Write(data[n:])
			assert.NoError(t, err)
		}()
		_, err = io.CopyN(io.Discard, p.reader, int64(len(data)))
		require.NoError(t, err)
		synctest.Wait()
	})
}

func TestBlockedCallsEnd(t *testing.T) {
	calls := map[string]func(net.Conn, []byte) (int, error){"Read": net.Conn.Read, "Write": net.Conn.Write}
	for _, tt := range []struct {
		name      string
		interrupt func(net.Conn) error
		want      error
	}{
		{"Close", net.Conn.Close, net.ErrClosed},
		{"deadline", func(c net.Conn) error { return c.SetDeadline(time.Now().Add(time.Second)) }, os.ErrDeadlineExceeded},
		{"past deadline", func(c net.Conn) error { return c.SetDeadline(time.Unix(1, 0)) }, os.ErrDeadlineExceeded},
	} {
		for name, call := range calls {
			t.Run(tt.name+" in "+name, func(t *testing.T) {
				inBothDirections(t, func(t *testing.T, p pair) {
					synctest.Wait()
					p.freeze() // so a Write blocks inside gRPC, with credit left
					result := make(chan error, 1)
					require.NoError(t, p.writer.SetDeadline(time.Now().Add(time.Second)))
					go func() {
						_, err := call(p.writer, make([]byte, window/2))
						result <- err
					}()
					synctest.Wait()
					require.NoError(t, p.writer.SetDeadline(time.Now().Add(time.Hour)))
					time.Sleep(time.Minute)
					require.Empty(t, result)
					require.NoError(t, tt.interrupt(p.writer))
					time.Sleep(time.Second)
					synctest.Wait()
					require.Len(t, result, 1)
					require.ErrorIs(t, <-result, tt.want)
				})
			})
		}
	}
}

func TestWriterWithoutCreditIsCutOff(t *testing.T) {
	inBothDirections(t, func(t *testing.T, p pair) {
		c := p.writer.(*conn)
		c.mu.Lock()
		c.credit *= 2
		c.mu.Unlock()
		_, _ = c.Write(make([]byte, window+maxData)) // it may not notice
		synctest.Wait()
		n, err := io.Copy(io.Discard, p.reader)
		require.ErrorIs(t, err, errOverrun)
		require.LessOrEqual(t, n, int64(window))
	})
}
