package rafthttp

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftpb"
)

const packetBytes = 500

// bufferedConn has a send buffer. Like a kernel, it wakes a blocked write only when a third is free.
type bufferedConn struct {
	net.Conn
	packets  chan []byte
	deadline atomic.Pointer[time.Time]
	closed   atomic.Bool
}

func (c *bufferedConn) SetWriteDeadline(deadline time.Time) error {
	c.deadline.Store(&deadline)
	return nil
}

func (c *bufferedConn) Close() error {
	c.closed.Store(true)
	return c.Conn.Close()
}

func (c *bufferedConn) Write(b []byte) (n int, _ error) {
	for packet := range slices.Chunk(slices.Clone(b), packetBytes) {
		wasFull := len(c.packets) == cap(c.packets)
		for wasFull && len(c.packets) > cap(c.packets)*2/3 {
			time.Sleep(50 * time.Millisecond)
			if c.closed.Load() {
				return n, net.ErrClosed
			}
			if d := c.deadline.Load(); d != nil && !d.IsZero() && time.Now().After(*d) {
				return n, os.ErrDeadlineExceeded
			}
		}
		c.packets <- packet
		n += len(packet)
	}
	return n, nil
}

// drain delivers rate bytes a second. A relay first takes a burst of packets from the buffer.
func (c *bufferedConn) drain(ctx context.Context, rate, burst int) {
	for {
		var taken []byte
		select {
		case taken = <-c.packets:
		case <-ctx.Done():
			return
		}
		for len(taken) < burst && len(c.packets) > 0 {
			taken = append(taken, <-c.packets...)
		}
		for packet := range slices.Chunk(taken, packetBytes) {
			time.Sleep(time.Duration(len(packet)) * time.Second / time.Duration(rate))
			if _, err := c.Conn.Write(packet); err != nil {
				return
			}
		}
	}
}

// slowLink leads from member 1 to member 2.
type slowLink struct {
	rate, buffer, burst int
	secure              bool
	dialerTLS           bool          // DialContext adds TLS, as for a proxy that ends it
	writeTimeout        time.Duration // of the sender only
}

var slowLinks = []slowLink{
	{rate: 4000, buffer: 64 << 10},
	{rate: 4000, buffer: 256 << 10},
	{rate: 2000, buffer: 256 << 10, secure: true}, // another stream takes half of 4 kB/s
	{rate: 100_000, buffer: 256 << 10, writeTimeout: time.Second / 2},
	{rate: 4000, buffer: 64 << 10, writeTimeout: time.Minute},
	{rate: 4000, buffer: 64 << 10, writeTimeout: time.Second / 2},
}

// connect returns member 1 and its Raft. Member 2 passes its messages to the Raft to.
func (l slowLink) connect(t *testing.T, to *fakeRaft) (*Transport, *fakeRaft) {
	pipes := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	from := &fakeRaft{}
	cfg := Config{ID: 1, ClusterID: testCluster, Raft: from, WriteTimeout: l.writeTimeout}
	cfg.DialContext = func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		pipes.conns <- far
		c := &bufferedConn{Conn: near, packets: make(chan []byte, l.buffer/packetBytes)}
		go c.drain(t.Context(), l.rate, l.burst)
		return c, nil
	}
	url, listener := "http://127.0.0.1", net.Listener(pipes)
	if l.secure {
		ca := newPKI(t)
		cfg.TLS = ca.client(1)
		url, listener = "https://127.0.0.1", tls.NewListener(pipes, ca.server(2))
	}
	if l.dialerTLS {
		ca := newPKI(t)
		addTLSToDialer(&cfg, ca.client(1))
		listener = tls.NewListener(pipes, ca.server(2))
	}
	a, err := New(cfg)
	require.NoError(t, err)
	b, err := New(Config{ID: 2, ClusterID: testCluster, Raft: to, DialContext: new(pipeNet).dial})
	require.NoError(t, err)
	server := &http.Server{Handler: b.Handler()}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() {
		a.Stop()
		b.Stop()
		_ = server.Close()
		wait(time.Minute)
	})
	require.NoError(t, b.AddPeer(1, "http://m1"))
	require.NoError(t, a.AddPeer(2, url))
	wait(DefaultDialTimeout)
	return a, from
}

func addTLSToDialer(cfg *Config, client *tls.Config) {
	client.ServerName = "127.0.0.1"
	dial := cfg.DialContext
	cfg.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return tls.Client(c, client), nil
	}
}

func runVirtual(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

func testLinks(t *testing.T, links ...slowLink) {
	const size = 1 << 20
	snapshot := snapshotOf(3)
	snapshot.Snapshot.Data = make([]byte, size)
	for _, l := range links {
		for _, m := range []*raftpb.Message{appendOf(1, size), snapshot} {
			runVirtual(t, fmt.Sprintf("%+v/%v arrives", l, m.Type), func(t *testing.T) {
				to := &fakeRaft{}
				a, from := l.connect(t, to)
				a.Send([]*raftpb.Message{m})
				wait(size * 1100 * time.Millisecond / time.Duration(l.rate))
				require.Zero(t, from.unreachableCount(2))
				require.Len(t, to.got(m.Type), 1)
			})
		}
		runVirtual(t, fmt.Sprintf("%+v/a stuck receiver is cut off", l), func(t *testing.T) {
			stuck := &fakeRaft{process: func(ctx context.Context, _ *raftpb.Message) error {
				<-ctx.Done()
				return ctx.Err()
			}}
			a, from := l.connect(t, stuck)
			a.Send([]*raftpb.Message{appendOf(1, 1)})
			wait(2 * time.Minute)
			a.Send([]*raftpb.Message{appendOf(2, size)})
			timeout := cmp.Or(l.writeTimeout, DefaultWriteTimeout)
			wait(timeout - time.Millisecond)
			require.Zero(t, from.unreachableCount(2), "only a blocked write times out")
			wait(timeout / 2)
			require.Positive(t, from.unreachableCount(2))
		})
	}
}

func TestSlowLink(t *testing.T) {
	tier.Slow(t)
	testLinks(t, slowLinks...)
	testLinks(t, slowLink{rate: 4000, buffer: 256 << 10, burst: 128 << 10})
}

func TestSlowLinkWithTLSFromDialer(t *testing.T) {
	tier.Slow(t)
	testLinks(t, slowLink{rate: 4000, buffer: 64 << 10, dialerTLS: true})
	testLinks(t, slowLink{rate: 2000, buffer: 256 << 10, dialerTLS: true, writeTimeout: time.Minute})
	// Writes block for longer than WriteTimeout, and a tls.Conn does not survive a deadline.
	testLinks(t, slowLink{rate: 2000, buffer: 256 << 10, dialerTLS: true})
}

// A sick connection looks like a link that is as slow. See the row "crawl" in docs/develop/settled-cases.md.
func TestCrawlingConnectionIsClosed(t *testing.T) {
	for _, tt := range []struct {
		link   slowLink
		closed bool
	}{
		{slowLink{rate: 200, buffer: 8 << 10}, true},
		{slowLink{rate: 800, buffer: 8 << 10}, false},
		{slowLink{rate: 200, buffer: 8 << 10, writeTimeout: time.Minute}, false},
	} {
		runVirtual(t, fmt.Sprintf("%+v", tt.link), func(t *testing.T) {
			a, from := tt.link.connect(t, &fakeRaft{})
			before := from.unreachableCount(2)
			a.Send([]*raftpb.Message{appendOf(1, 1<<20)})
			wait(5 * time.Minute)
			require.Equal(t, tt.closed, from.unreachableCount(2) > before)
		})
	}
}

// Three packets of this size are more than the 4,000 bytes that must arrive within WriteTimeout.
func TestLargePacketsDoNotRaiseTheLeastRate(t *testing.T) {
	const packet, packets = 1460, 1000
	in := &inbound{}
	in.reportInterval = DefaultWriteTimeout / reportsPerTimeout
	r := newProgressReader(strings.NewReader(strings.Repeat("x", packet*packets)), in)
	steps := 0
	for range packets {
		_, err := r.Read(make([]byte, packet))
		require.NoError(t, err)
		if in.progressed.Swap(false) {
			steps++
		}
	}
	require.Equal(t, packet*packets/r.step, steps)
}
