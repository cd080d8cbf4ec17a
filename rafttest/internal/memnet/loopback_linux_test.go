package memnet_test

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest/internal/memnet"
)

// socket has the methods that both net.TCPConn and memnet.Conn have.
type socket interface {
	net.Conn
	CloseWrite() error
}

// wire is a listener, and a way to connect to it.
type wire struct {
	net.Listener
	dial func() (net.Conn, error)
	// pause lets the packets of one call arrive before the next call.
	pause time.Duration
}

// describe returns all that a program can learn from an error, except for its text.
func describe(err error) string {
	op, ok := err.(*net.OpError)
	if !ok {
		return fmt.Sprint(err)
	}
	text := fmt.Sprintf("%s %s: timeout %t", op.Op, op.Net, op.Timeout())
	if call, ok := errors.AsType[*os.SyscallError](err); ok {
		text += fmt.Sprintf(", %s: errno %d (%v)", call.Syscall, call.Err.(syscall.Errno), call.Err)
	}
	for _, known := range []error{net.ErrClosed, os.ErrDeadlineExceeded} {
		if errors.Is(err, known) {
			text += ", " + known.Error()
		}
	}
	return text
}

// requireLikeLoopback requires that calls give the same results on a Net, with and without delays, and on loopback TCP.
func requireLikeLoopback(t *testing.T, calls func(wire) []string) {
	t.Helper()
	for _, delay := range []time.Duration{0, time.Millisecond} {
		var got, want []string
		synctest.Test(t, func(t *testing.T) {
			n := memnet.Net{Shape: func(memnet.Flow) memnet.Delivery { return memnet.Delivery{Delay: delay} }}
			client, server := n.Spawn(1), n.Spawn(2)
			require.NoError(t, errors.Join(client.Listen("one:1"), server.Listen("two:1")))
			got = calls(wire{server, func() (net.Conn, error) { return client.Dial(t.Context(), "two:1") }, time.Second})
		})
		// The kernel usually delivers a packet within the call that sends it. A busy one needs pauses.
		for _, pause := range []time.Duration{0, time.Millisecond, 20 * time.Millisecond, 300 * time.Millisecond} {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			want = calls(wire{l, func() (net.Conn, error) { return net.Dial("tcp", l.Addr().String()) }, pause})
			_ = l.Close() // the calls may have closed it
			if slices.Equal(want, got) {
				break
			}
		}
		require.Equal(t, want, got, "with a delay of %v", delay)
	}
}

func (w wire) connect() [2]socket {
	client, err := w.dial()
	if err != nil {
		panic(err)
	}
	server, err := w.Accept()
	if err != nil {
		panic(err)
	}
	return [2]socket{client.(socket), server.(socket)}
}

func (w wire) read(s net.Conn, size int, wait time.Duration) string {
	b := make([]byte, size)
	set := s.SetReadDeadline(time.Now().Add(wait))
	n, err := s.Read(b)
	return fmt.Sprintf("read %d: %s; %q, %s", size, describe(set), b[:n], describe(err))
}

func (w wire) write(s net.Conn, text string, wait time.Duration) string {
	set := s.SetWriteDeadline(time.Now().Add(wait))
	n, err := io.WriteString(s, text)
	return fmt.Sprintf("write %q: %s; %d, %s", text, describe(set), n, describe(err))
}

// randomCall makes one call on a socket, and describes its result.
func (w wire) randomCall(r *rand.Rand, s socket) string {
	size := r.IntN(4)
	switch r.IntN(16) {
	case 0, 1:
		return "close: " + describe(s.Close())
	case 2:
		return "close for writing: " + describe(s.CloseWrite())
	case 3:
		return w.read(s, size, -time.Second)
	case 4:
		return w.write(s, "late"[:size], -time.Second)
	case 5, 6, 7, 8, 9:
		return w.read(s, size, w.pause+time.Millisecond)
	}
	return w.write(s, fmt.Sprint(1000 + r.IntN(9000))[:size], time.Minute)
}

func TestRandomCallsAgreeWithLoopback(t *testing.T) {
	for _, seed := range tier.Seeds(tier.Size(200, 5000)) {
		requireLikeLoopback(t, func(w wire) (results []string) {
			r, ends := rand.New(rand.NewPCG(seed, 0)), w.connect()
			defer ends[0].Close()
			defer ends[1].Close()
			for range 16 {
				end := r.IntN(2)
				results = append(results, fmt.Sprintf("seed %d, end %d: %s", seed, end, w.randomCall(r, ends[end])))
				time.Sleep(w.pause)
			}
			return results
		})
	}
}

func TestListenerAgreesWithLoopback(t *testing.T) {
	for name, calls := range map[string]func(wire) []string{
		"calls after Close": func(w wire) []string {
			first := w.Close()
			_, accept := w.Accept()
			return []string{describe(first), describe(accept), describe(w.Close())}
		},
		"a refused dial": func(w wire) []string {
			// An open connection keeps the port from being given to another program.
			ends := w.connect()
			defer ends[0].Close()
			defer ends[1].Close()
			closed := w.Close()
			_, err := w.dial()
			return []string{describe(closed), describe(err), w.write(ends[0], "open", time.Minute), w.read(ends[1], 4, time.Minute)}
		},
		"Close resets the backlog": func(w wire) []string {
			client, err := w.dial()
			require.NoError(t, err)
			defer client.Close()
			time.Sleep(w.pause)
			return []string{describe(w.Close()), w.read(client, 1, time.Minute), w.write(client, "x", time.Minute)}
		},
		"addresses": func(w wire) (results []string) {
			a, b := w.connect(), w.connect()
			for _, s := range slices.Concat(a[:], b[:]) {
				defer s.Close()
				_, _, err := net.SplitHostPort(s.LocalAddr().String())
				_, isTCP := s.LocalAddr().(*net.TCPAddr)
				nameFitsType := isTCP == (s.LocalAddr().Network() == "tcp")
				results = append(results, fmt.Sprint(nameFitsType), describe(err))
			}
			equal := func(x, y net.Addr) string { return fmt.Sprint(x.String() == y.String()) }
			return append(results, equal(a[0].LocalAddr(), b[0].LocalAddr()), equal(a[0].LocalAddr(), a[1].RemoteAddr()),
				equal(a[0].RemoteAddr(), w.Addr()), equal(a[1].LocalAddr(), w.Addr()))
		},
	} {
		t.Run(name, func(t *testing.T) { requireLikeLoopback(t, calls) })
	}
}
