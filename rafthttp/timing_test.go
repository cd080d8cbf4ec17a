package rafthttp

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// pipeNet connects members by pipes, within a synctest bubble. Time is virtual there, so tests
// of timeouts are exact and fast.
type pipeNet struct {
	// silent drops all written bytes, in both directions, without closing a connection.
	silent atomic.Bool
	// While dead is set, every dial blocks until its timeout.
	dead atomic.Bool

	mu        sync.Mutex
	listeners map[string]*pipeListener
}

type pipeListener struct {
	name   string
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *pipeListener) Addr() net.Addr { return pipeAddr(l.name) }

type pipeAddr string

func (pipeAddr) Network() string  { return "pipe" }
func (a pipeAddr) String() string { return string(a) }

// silentConn drops written bytes while its network is silent.
type silentConn struct {
	net.Conn
	net *pipeNet
}

func (c silentConn) Write(b []byte) (int, error) {
	if c.net.silent.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (n *pipeNet) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	n.mu.Lock()
	l := n.listeners[addr]
	n.mu.Unlock()
	if l == nil {
		return nil, errors.New("connection refused")
	}
	if n.dead.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	ours, theirs := net.Pipe()
	select {
	case l.conns <- silentConn{theirs, n}:
		return silentConn{ours, n}, nil
	case <-l.closed:
		return nil, errors.New("connection refused")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// member starts a member with the host name "m<id>".
func (n *pipeNet) member(t *testing.T, id uint64, options ...option) *member {
	m := newMember(t, Config{ID: id, DialContext: n.dial}, options)
	host := "m" + formatID(id)
	l := &pipeListener{name: host + ":80", conns: make(chan net.Conn), closed: make(chan struct{})}
	n.mu.Lock()
	if n.listeners == nil {
		n.listeners = make(map[string]*pipeListener)
	}
	n.listeners[l.name] = l
	n.mu.Unlock()
	m.url, m.addr = "http://"+host, l.name
	go func() { _ = m.server.Serve(l) }()
	t.Cleanup(m.stop)
	return m
}

// wait lets virtual time pass, and then waits until all goroutines block.
func wait(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// pipePair runs a test with two connected members in virtual time.
func pipePair(t *testing.T, test func(t *testing.T, n *pipeNet, a, b *member), options ...option) {
	synctest.Test(t, func(t *testing.T) {
		n := &pipeNet{}
		a, b := n.member(t, 1, options...), n.member(t, 2, options...)
		require.NoError(t, a.AddPeer(2, b.url))
		require.NoError(t, b.AddPeer(1, a.url))
		wait(time.Millisecond)
		requireActive(t, true, a.peer(2), b.peer(1))
		test(t, n, a, b)
	})
}

func requireActive(t *testing.T, want bool, peers ...PeerStats) {
	t.Helper()
	for _, p := range peers {
		for _, s := range []StreamStats{p.Control, p.Bulk} {
			require.Equal(t, want, s.Active, "sending, peer %d", p.ID)
			require.Equal(t, want, s.ReceiveActive, "receiving, peer %d", p.ID)
		}
	}
}

func TestTimingIdleConnectionStays(t *testing.T) {
	pipePair(t, func(t *testing.T, _ *pipeNet, a, b *member) {
		wait(time.Hour)
		requireActive(t, true, a.peer(2), b.peer(1))
		require.EqualValues(t, 1, a.peer(2).Control.Connects)
		require.EqualValues(t, 1, b.peer(1).Bulk.Connects)
	})
}

func TestTimingSilentLinkIsReported(t *testing.T) {
	pipePair(t, func(t *testing.T, n *pipeNet, a, b *member) {
		wait(time.Minute)
		before := a.raft.unreachableCount(2)
		n.silent.Store(true)
		wait(DefaultIdleTimeout - DefaultPingInterval - time.Millisecond)
		requireActive(t, true, a.peer(2), b.peer(1))
		wait(DefaultPingInterval + 2*time.Millisecond)
		requireActive(t, false, a.peer(2), b.peer(1))
		require.Greater(t, a.raft.unreachableCount(2), before)

		n.silent.Store(false)
		wait(DefaultDialTimeout + DefaultBackoffMax)
		requireActive(t, true, a.peer(2), b.peer(1))
		a.Send([]*raftpb.Message{heartbeat(1)})
		synctest.Wait()
		require.Len(t, b.raft.got(raftpb.MsgHeartbeat), 1)
	})
}

func TestTimingDialEnds(t *testing.T) {
	pipePair(t, func(t *testing.T, n *pipeNet, a, b *member) {
		n.dead.Store(true)
		n.silent.Store(true)
		wait(DefaultIdleTimeout + DefaultDialTimeout + DefaultBackoffMax)
		require.ErrorIs(t, a.peer(2).Control.LastError, context.DeadlineExceeded)
		n.dead.Store(false)
		wait(2 * (DefaultDialTimeout + DefaultBackoffMax)) // the peer accepts connections, but does not answer
		require.ErrorIs(t, a.peer(2).Control.LastError, errDialTimeout)
		require.EqualValues(t, 1, a.peer(2).Control.Connects)
	})
}

func TestTimingUnreachablePeerIsReportedRarely(t *testing.T) {
	pipePair(t, func(t *testing.T, n *pipeNet, a, b *member) {
		wait(time.Minute)
		b.stop()
		wait(time.Minute)
		before := a.raft.unreachableCount(2)
		for range 60 {
			for i := range uint64(100) {
				a.Send([]*raftpb.Message{heartbeat(i), appendOf(i, 1)})
			}
			wait(time.Second)
		}
		reports := a.raft.unreachableCount(2) - before
		require.Positive(t, reports)
		require.LessOrEqual(t, reports, 2*60+2, "each of the two streams reports at most once a second")
		require.EqualValues(t, 6000, a.peer(2).Control.DroppedDown)
		require.Zero(t, a.peer(2).Control.QueueLength)
	})
}

func TestTimingRestartedPeerIsDialledAtOnce(t *testing.T) {
	slow := func(cfg *Config, _ *fakeRaft) { cfg.BackoffMin, cfg.BackoffMax = time.Hour, time.Hour }
	pipePair(t, func(t *testing.T, n *pipeNet, a, b *member) {
		wait(time.Minute)
		b.stop()
		wait(time.Minute)
		require.False(t, a.peer(2).Control.Active)
		again := n.member(t, 2, slow)
		require.NoError(t, again.AddPeer(1, a.url))
		wait(time.Second)
		requireActive(t, true, a.peer(2), again.peer(1))
	}, slow)
}

func TestTimingStartingPeerIsDialledAgainSoon(t *testing.T) {
	slow := func(cfg *Config, _ *fakeRaft) { cfg.BackoffMax = time.Hour }
	pipePair(t, func(t *testing.T, n *pipeNet, a, b *member) {
		wait(time.Minute)
		b.stop()
		wait(24 * time.Hour)
		again := n.member(t, 2, slow)
		starts := n.hide(again)
		require.NoError(t, again.AddPeer(1, a.url))
		wait(time.Second)
		require.False(t, a.peer(2).Control.Active, "the peer does not accept connections yet")
		starts()
		wait(2 * time.Second)
		requireActive(t, true, a.peer(2), again.peer(1))
	}, slow)
}

// hide makes a member refuse connections until the returned function is called.
func (n *pipeNet) hide(m *member) (show func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[m.addr]
	delete(n.listeners, m.addr)
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.listeners[m.addr] = l
	}
}

// shakePipe connects to m over a pipe, and performs the handshake in the role of member 1.
func shakePipe(t *testing.T, n *pipeNet, m *member, kind streamKind) (c *conn, raw net.Conn, err error) {
	raw, err = n.dial(t.Context(), "", m.addr)
	require.NoError(t, err)
	tr := &Transport{cfg: Config{ID: 1, ClusterID: testCluster, IdleTimeout: time.Hour, WriteTimeout: time.Hour}}
	u, err := parseURL(m.url, false)
	require.NoError(t, err)
	c, err = tr.handshake(t.Context(), raw, nil, u, completed(hello{from: 1, kind: kind}, m.id))
	return c, raw, err
}

// onePipeMember runs a test with member 2. Member 1 is its peer, but does not run.
func onePipeMember(t *testing.T, test func(t *testing.T, n *pipeNet, b *member), options ...option) {
	synctest.Test(t, func(t *testing.T) {
		n := &pipeNet{}
		b := n.member(t, 2, options...)
		require.NoError(t, b.AddPeer(1, "http://m1"))
		test(t, n, b)
	})
}

func TestTimingRefusedHandshakeEndsAtOnce(t *testing.T) {
	onePipeMember(t, func(t *testing.T, n *pipeNet, b *member) {
		raw, err := n.dial(t.Context(), "", b.addr)
		require.NoError(t, err)
		start := time.Now()
		_, err = io.WriteString(raw, "GET "+Path+" HTTP/1.1\r\nHost: m2\r\nContent-Length: 100\r\n\r\n")
		require.NoError(t, err)
		answer, err := io.ReadAll(raw)
		require.NoError(t, err)
		require.Contains(t, string(answer), "400 Bad Request")
		require.LessOrEqual(t, time.Since(start), 2*unreadBodyTimeout)
	})
}

func TestTimingSilentSenderIsCutOff(t *testing.T) {
	for _, s := range []struct {
		name string
		kind streamKind
		// Nothing follows these bytes.
		first   []byte
		timeout time.Duration
	}{
		{"no frame", kindControl, nil, DefaultIdleTimeout},
		{"within a frame", kindBulk, binary.AppendUvarint(nil, 100), DefaultIdleTimeout},
		{"within a large frame", kindBulk, append(binary.AppendUvarint(nil, 10<<20), make([]byte, pieceBytes)...), DefaultIdleTimeout},
		{"within a snapshot", kindSnapshot, encodedSnapshot(t, snapshotHeader{msg: snapshotOf(3), hasBody: true, size: -1}, "x")[:40], DefaultSnapshotTimeout},
	} {
		t.Run(s.name, func(t *testing.T) {
			onePipeMember(t, func(t *testing.T, n *pipeNet, b *member) {
				c, raw, err := shakePipe(t, n, b, s.kind)
				require.NoError(t, err)
				start := time.Now()
				_, err = c.Write(s.first)
				require.NoError(t, err)
				err = c.readVerdict(2)
				require.Error(t, err)
				require.GreaterOrEqual(t, time.Since(start), s.timeout)
				require.LessOrEqual(t, time.Since(start), s.timeout+2*time.Second)
				synctest.Wait() // the receiver updates its Stats only after it has closed the connection
				require.False(t, b.peer(1).Bulk.ReceiveActive)
				_ = raw.Close()
			}, withSink(&fakeSink{}))
		})
	}
}

func TestTimingStuckReceiverIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &pipeNet{}
		a := n.member(t, 1)
		released := make(chan struct{})
		b := n.member(t, 2, func(_ *Config, r *fakeRaft) {
			r.process = func(ctx context.Context, m *raftpb.Message) error {
				<-ctx.Done()
				close(released)
				return ctx.Err()
			}
		})
		require.NoError(t, a.AddPeer(2, b.url))
		require.NoError(t, b.AddPeer(1, a.url))
		wait(time.Millisecond)
		for i := range uint64(10) {
			a.Send([]*raftpb.Message{appendOf(i, pieceBytes)})
		}
		wait(DefaultWriteTimeout - time.Millisecond)
		require.True(t, a.peer(2).Bulk.Active, "the write timeout has not passed")
		wait(DefaultPingInterval + verdictWait)
		<-released
		require.Positive(t, a.peer(2).Bulk.DroppedDown)
		require.Positive(t, a.raft.unreachableCount(2))
	})
}

func TestTimingBusyReceiverIsRetried(t *testing.T) {
	var stuck chan struct{} // created by an option, because it must belong to the synctest bubble
	onePipeMember(t, func(t *testing.T, n *pipeNet, b *member) {
		first, _, err := shakePipe(t, n, b, kindControl)
		require.NoError(t, err)
		frame, err := appendFrame(nil, heartbeat(1), testLimit)
		require.NoError(t, err)
		_, err = first.Write(frame)
		require.NoError(t, err)
		synctest.Wait() // now Process blocks, and ignores the end of its context

		_, raw, err := shakePipe(t, n, b, kindControl)
		requireRefused(t, ReasonBusy, err)
		require.NoError(t, raw.Close())

		close(stuck)
		synctest.Wait()
		again, _, err := shakePipe(t, n, b, kindControl)
		require.NoError(t, err)
		require.NoError(t, again.Close())
		require.NoError(t, first.Close())
	}, func(_ *Config, r *fakeRaft) {
		stuck = make(chan struct{})
		r.process = func(context.Context, *raftpb.Message) error {
			<-stuck
			return nil
		}
	})
}

// slowBody returns one chunk after each pause.
type slowBody struct {
	*trackedBody
	pause  time.Duration
	chunks int
}

func (b *slowBody) Read(p []byte) (int, error) {
	if b.chunks == 0 {
		return 0, io.EOF
	}
	b.chunks--
	select {
	case <-time.After(b.pause):
		return copy(p, make([]byte, chunkBytes)), nil
	case <-b.closed:
		return 0, io.ErrClosedPipe
	}
}

func TestTimingSlowSnapshotContinues(t *testing.T) {
	sink := &fakeSink{}
	pipePair(t, func(t *testing.T, _ *pipeNet, a, b *member) {
		a.SendSnapshot(snapshotOf(3), &slowBody{bodyOf(nil), DefaultSnapshotTimeout / 2, 100}, -1)
		wait(time.Hour)
		a.awaitReport(raft.SnapshotFinish)
		require.Len(t, sink.got()[0], 100*chunkBytes)
	}, withSink(sink))
}

func TestTimingStuckSnapshotFails(t *testing.T) {
	pipePair(t, func(t *testing.T, _ *pipeNet, a, b *member) {
		body := &slowBody{bodyOf(nil), 2 * DefaultSnapshotTimeout, 1}
		a.SendSnapshot(snapshotOf(3), body, -1)
		wait(DefaultSnapshotTimeout + 2*time.Second)
		a.awaitReport(raft.SnapshotFailure)
		requireRefused(t, ReasonSnapshotCut, a.peer(2).Snapshots.LastError)
		body.requireClosed(t)
	}, withSink(&fakeSink{}))
}

// The sender of a snapshot waits for a slow receiver as long as the receiver sends pings. When the
// pings stop, the transfer fails.
func TestTimingSnapshotIsStoredSlowly(t *testing.T) {
	const long = 10 * DefaultSnapshotTimeout
	text := randomText(10 * chunkBytes)
	for _, c := range []struct {
		name       string
		readsFirst bool
	}{{"the sink waits before it reads the body", false}, {"the sink waits after it has read the body", true}} {
		for _, silent := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, silent link: %v", c.name, silent), func(t *testing.T) {
				sink := &fakeSink{}
				sink.before = func(ctx context.Context, body io.Reader) error {
					if c.readsFirst {
						if _, err := io.Copy(io.Discard, body); err != nil {
							return err
						}
					}
					select {
					case <-time.After(long):
						return nil
					case <-ctx.Done():
						return ctx.Err()
					}
				}
				pipePair(t, func(t *testing.T, n *pipeNet, a, b *member) {
					a.SendSnapshot(snapshotOf(3), bodyOf(strings.NewReader(text)), -1)
					wait(long - time.Second)
					require.True(t, a.peer(2).Snapshots.Sending)
					require.Empty(t, a.raft.snapshotReports())
					if silent {
						n.silent.Store(true)
						wait(DefaultIdleTimeout)
						a.awaitReport(raft.SnapshotFailure)
						return
					}
					wait(2 * time.Second)
					a.awaitReport(raft.SnapshotFinish)
					require.Len(t, b.raft.got(raftpb.MsgSnap), 1)
				}, withSink(sink))
			})
		}
	}
}

func TestTimingRemovedPeerIsCutOff(t *testing.T) {
	sink := &fakeSink{}
	pipePair(t, func(t *testing.T, _ *pipeNet, a, b *member) {
		wait(time.Minute)
		body := newEndlessBody(5 * chunkBytes)
		a.SendSnapshot(snapshotOf(3), body, -1)
		synctest.Wait()
		require.True(t, b.peer(1).Snapshots.Receiving)
		a.RemovePeer(2)
		wait(unreachableInterval)
		requireActive(t, false, b.peer(1))
		require.False(t, b.peer(1).Snapshots.Receiving)
		a.awaitReport(raft.SnapshotFailure)
		body.requireClosed(t)
		b.awaitRefused(ReasonSnapshotCut, 1)
		require.Equal(t, 1, sink.failures())
		_, err := a.accept(greetingFrom(2, 1))
		requireRefused(t, ReasonUnknownSender, err)
	}, withSink(sink))
}

func TestWrittenMessagesLeaveTheQueue(t *testing.T) {
	const size = 2 << 20
	synctest.Test(t, func(t *testing.T) {
		n := &pipeNet{}
		a := n.member(t, 1, func(cfg *Config, _ *fakeRaft) {
			cfg.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
				time.Sleep(time.Millisecond) // so that all messages are in one batch
				c, err := n.dial(ctx, network, addr)
				return pacedConn{c}, err
			}
		})
		b := n.member(t, 2)
		require.NoError(t, b.AddPeer(1, a.url))
		require.NoError(t, a.AddPeer(2, b.url))
		a.Send([]*raftpb.Message{appendOf(1, size), appendOf(2, size), appendOf(3, size)})
		wait(time.Second / 2)
		for left := 3; left >= 0; left-- {
			require.Equal(t, left*(size+entryCost), a.peer(2).Bulk.QueueBytes)
			wait(time.Second)
		}
	})
}

// pacedConn writes 2 MiB in a second.
type pacedConn struct{ net.Conn }

func (c pacedConn) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(len(b)) * time.Second / (2 << 20))
	return c.Conn.Write(b)
}
