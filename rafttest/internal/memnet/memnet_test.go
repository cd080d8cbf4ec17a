package memnet_test

import (
	"context"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest/internal/memnet"
)

// pair is a connection from server 1 to server 2.
type pair struct {
	net      memnet.Net
	one, two *memnet.Process
	from, to *memnet.Conn
}

func connect(t *testing.T) *pair {
	p := &pair{}
	p.one, p.two = p.net.Spawn(1), p.net.Spawn(2)
	require.NoError(t, p.two.Listen("two"))
	from, err := p.one.Dial(t.Context(), "two")
	require.NoError(t, err)
	to, err := p.two.Accept()
	require.NoError(t, err)
	p.from, p.to = from.(*memnet.Conn), to.(*memnet.Conn)
	return p
}

var large = strings.Repeat("x", 1401)

func (p *pair) dropWrite(at uint64) {
	p.net.DropLarge(at)
	_, _ = io.WriteString(p.from, large) // the receiver shows the result
}

// The sender writes "a", then the fault happens, then it writes "b" and closes the connection. The
// receiver reads for at most 10 seconds.
func TestFaultsOfAConnection(t *testing.T) {
	for _, tt := range []struct {
		name  string
		fault func(*pair)
		want  string
		err   error
		takes time.Duration
	}{
		{"none", func(*pair) {}, "ab", nil, 0},
		{"a delay", func(p *pair) { p.to.Delay(time.Second) }, "ab", nil, time.Second},
		{"a hold", func(p *pair) { p.to.Hold(2 * time.Second); p.to.Hold(time.Second) }, "ab", nil, 2 * time.Second},
		{"a partition", func(p *pair) { p.net.Isolate(1) }, "", os.ErrDeadlineExceeded, 10 * time.Second},
		{"a partition that ends", func(p *pair) { p.net.Isolate(2); time.AfterFunc(time.Second, p.net.Heal) }, "ab", nil, time.Second},
		{"a partition elsewhere", func(p *pair) { p.net.Isolate(1, 2) }, "ab", nil, 0},
		{"small writes where large ones are dropped", func(p *pair) { p.net.DropLarge(1) }, "ab", nil, 0},
		{"a dropped write", func(p *pair) { p.dropWrite(1) }, "a", os.ErrDeadlineExceeded, 10 * time.Second},
		{"a retransmitted write", func(p *pair) { p.dropWrite(2); time.AfterFunc(4*time.Second, p.net.Heal) }, "a" + large + "b", nil, 6200 * time.Millisecond},
		{"a broken sender", func(p *pair) { p.from.Break() }, "a", nil, 0},
		{"a killed sender", func(p *pair) { p.one.Kill(false) }, "a", nil, 0},
		{"a sender without power", func(p *pair) { p.one.Kill(true) }, "a", os.ErrDeadlineExceeded, 10 * time.Second},
		{"a sender that boots again", func(p *pair) { p.one.Kill(true); time.AfterFunc(time.Second, func() { p.net.Spawn(1) }) }, "a", nil, time.Second},
		{"a killed receiver", func(p *pair) { time.AfterFunc(time.Second, func() { p.two.Kill(true) }); p.to.Hold(time.Hour) }, "", net.ErrClosed, time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, start := connect(t), time.Now()
				_, _ = p.from.Write([]byte("a"))
				tt.fault(p)
				_, _ = p.from.Write([]byte("b"))
				require.NoError(t, p.from.Close())
				require.NoError(t, p.to.SetDeadline(start.Add(10*time.Second)))
				got, err := io.ReadAll(p.to)
				require.ErrorIs(t, err, tt.err)
				require.Equal(t, tt.want, string(got))
				require.Equal(t, tt.takes, time.Since(start))
			})
		})
	}
}

func TestWriteWaitsForTheReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, data := connect(t), make([]byte, 1<<20)
		require.NoError(t, p.from.SetWriteDeadline(time.Now().Add(time.Second)))
		n, err := p.from.Write(data)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.NoError(t, p.from.SetWriteDeadline(time.Time{}))
		go func() {
			_, _ = io.ReadFull(p.to, make([]byte, len(data)))
			_ = p.to.Close()
		}()
		_, err = p.from.Write(data[n:])
		require.NoError(t, err)
		_, err = p.from.Write(data)
		require.ErrorContains(t, err, "reset")
	})
}

func TestDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := connect(t)
		_, err := p.one.Dial(t.Context(), "three")
		require.ErrorContains(t, err, "refused")
		p.net.Isolate(1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = p.one.Dial(ctx, "two")
		require.ErrorIs(t, err, context.DeadlineExceeded)
		time.AfterFunc(time.Second, p.net.Heal)
		_, err = p.one.Dial(t.Context(), "two")
		require.NoError(t, err)
		p.one.Kill(true)
		_, err = p.one.Dial(t.Context(), "two")
		require.ErrorContains(t, err, "killed")
	})
}
