package rafthttp

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

func TestStreamKeepsOrder(t *testing.T) {
	overTCPAndTLS(t, func(t *testing.T, c *cluster) {
		a, b := c.pair()
		const n = 500
		var sent []*raftpb.Message
		for i := range uint64(n) {
			size := int(i)
			switch {
			case i == 250:
				size = 2 * keepBytes
			case i%100 == 0:
				size = 300 << 10
			}
			sent = append(sent, appendOf(i, size), heartbeat(i))
		}
		a.Send(sent[:n])
		for _, m := range sent[n:] {
			a.Send([]*raftpb.Message{m})
		}
		apps, beats := b.awaitGot(raftpb.MsgApp, n), b.awaitGot(raftpb.MsgHeartbeat, n)
		for i := range n {
			require.True(t, proto.Equal(sent[2*i], apps[i]), "append %d", i)
			require.True(t, proto.Equal(sent[2*i+1], beats[i]), "heartbeat %d", i)
		}
		eventually(t, "sent is counted", func() bool { return a.peer(2).Bulk.Sent == n && a.peer(2).Control.Sent == n })
		from, to := a.peer(2), b.peer(1)
		require.EqualValues(t, n, to.Bulk.Received)
		require.EqualValues(t, n, to.Control.Received)
		require.Greater(t, from.Bulk.SentBytes, to.Bulk.ReceivedBytes, "sent bytes include the lengths of frames")
		require.True(t, to.Bulk.ReceiveActive && to.Control.ReceiveActive)
		require.EqualValues(t, 1, from.Bulk.Connects)
		require.False(t, from.Bulk.Since.IsZero())
		require.Zero(t, from.Bulk.QueueLength+from.Bulk.QueueBytes)
		require.Zero(t, from.Bulk.DroppedFull+from.Bulk.DroppedDown+from.Bulk.DroppedTooLarge)
	})
}

func TestStreamReconnectsAfterReceiverEndsIt(t *testing.T) {
	a := newCluster(t, false).start(1, "")
	require.NoError(t, a.AddPeer(2, answering(t, acceptedAndEnded("accepted"))))
	eventually(t, "the peer is dialled again", func() bool { return a.peer(2).Control.Connects > 2 })
	require.Error(t, a.peer(2).Control.LastError)
}

func TestStreamSendsEveryMessageType(t *testing.T) {
	a, b := newCluster(t, false).pair()
	types := []raftpb.MessageType{
		raftpb.MsgProp, raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgHeartbeat,
		raftpb.MsgHeartbeatResp, raftpb.MsgTransferLeader, raftpb.MsgTimeoutNow, raftpb.MsgReadIndex,
		raftpb.MsgReadIndexResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp, raftpb.MsgTimeoutNowRefused, raftpb.MsgSnap,
	}
	for _, typ := range types {
		m := &raftpb.Message{Type: typ, From: 1, To: 2, Term: 3, Context: []byte("x"), Epoch: 4}
		if typ == raftpb.MsgTransferLeader {
			m.From = 3 // the target of the transfer
		}
		a.Send([]*raftpb.Message{m})
		require.True(t, proto.Equal(m, b.awaitGot(typ, 1)[0]), typ)
	}
	a.awaitReport(raft.SnapshotFinish)
}

func TestStreamBatchesMessages(t *testing.T) {
	c := newCluster(t, false)
	open := make(chan struct{})
	a := c.start(1, "", func(cfg *Config, _ *fakeRaft) {
		cfg.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
			select {
			case <-open:
			case <-ctx.Done():
				return nil, ctx.Err()
			}
			return (&net.Dialer{}).DialContext(ctx, network, addr)
		}
	})
	b := c.start(2, "")
	require.NoError(t, b.AddPeer(1, a.url))
	require.NoError(t, a.AddPeer(2, b.url))
	for i := range uint64(1000) {
		a.Send([]*raftpb.Message{heartbeat(i)})
	}
	require.Equal(t, 1000, a.peer(2).Control.QueueLength)
	close(open)
	b.awaitGot(raftpb.MsgHeartbeat, 1000)
	eventually(t, "writes are counted", func() bool { return a.peer(2).Control.Sent == 1000 })
	require.EqualValues(t, 1, a.peer(2).Control.Writes, "all messages fit in one batch")

	a.Send([]*raftpb.Message{heartbeat(1000)})
	b.awaitGot(raftpb.MsgHeartbeat, 1001)
	eventually(t, "a lone message is flushed", func() bool { return a.peer(2).Control.Writes == 2 })
}

func TestStreamWritesFullBatch(t *testing.T) {
	c := newCluster(t, false)
	small := func(cfg *Config, _ *fakeRaft) { cfg.BatchBytes = 1000 }
	a, b := c.start(1, "", small), c.start(2, "")
	var msgs []*raftpb.Message
	for i := range uint64(10) {
		msgs = append(msgs, appendOf(i, 600))
	}
	require.NoError(t, a.AddPeer(2, b.url))
	require.NoError(t, b.AddPeer(1, a.url))
	a.awaitActive(2)
	a.Send(msgs)
	b.awaitGot(raftpb.MsgApp, 10)
	eventually(t, "writes are counted", func() bool { return a.peer(2).Bulk.Sent == 10 })
	require.GreaterOrEqual(t, a.peer(2).Bulk.Writes, uint64(5))
}

// blockAppends makes Process block on appends until the returned function is called.
func blockAppends() (option, func()) {
	open := make(chan struct{})
	return func(_ *Config, r *fakeRaft) {
		r.process = func(ctx context.Context, m *raftpb.Message) error {
			if m.Type != raftpb.MsgApp {
				return nil
			}
			select {
			case <-open:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}, sync.OnceFunc(func() { close(open) })
}

func TestStreamSendsVotesFirst(t *testing.T) {
	overTCPAndTLS(t, func(t *testing.T, c *cluster) {
		block, release := blockAppends()
		a, b := c.start(1, ""), c.start(2, "", block)
		connect(t, a, b)
		for i := range uint64(100) {
			a.Send([]*raftpb.Message{appendOf(i, 500<<10)})
		}
		eventually(t, "appends wait in the queue", func() bool {
			bulk := a.peer(2).Bulk
			return bulk.QueueLength > 0 && bulk.Sent > 0
		})
		vote := &raftpb.Message{Type: raftpb.MsgVote, From: 1, To: 2, Term: 9}
		a.Send([]*raftpb.Message{vote})
		b.awaitGot(raftpb.MsgVote, 1)
		require.Empty(t, b.raft.got(raftpb.MsgApp))
		require.Positive(t, a.peer(2).Bulk.QueueLength)
		release()
		b.awaitGot(raftpb.MsgApp, 100)
	})
}

func TestStreamFullQueueDropsMessages(t *testing.T) {
	block, release := blockAppends()
	defer release()
	c := newCluster(t, false)
	small := func(cfg *Config, _ *fakeRaft) { cfg.QueueLength = 5 }
	a, b := c.start(1, "", small), c.start(2, "", block)
	connect(t, a, b)
	before := a.raft.unreachableCount(2)
	sent := uint64(0)
	eventually(t, "a message is dropped", func() bool {
		a.Send([]*raftpb.Message{appendOf(sent, 500<<10)})
		sent++
		return a.peer(2).Bulk.DroppedFull > 3
	})
	eventually(t, "the drop is reported", func() bool { return a.raft.unreachableCount(2) > before })
	require.LessOrEqual(t, a.peer(2).Bulk.QueueLength, 5)
	require.Zero(t, a.peer(2).Control.DroppedFull)
	release()
	eventually(t, "all other messages arrive", func() bool {
		return uint64(len(b.raft.got(raftpb.MsgApp)))+a.peer(2).Bulk.DroppedFull == sent
	})
}

func TestStreamToUnknownPeerDropsMessages(t *testing.T) {
	a := newCluster(t, false).start(1, "")
	a.Send([]*raftpb.Message{
		{Type: raftpb.MsgApp, From: 1, To: 9},
		{Type: raftpb.MsgSnap, From: 1, To: 8},
		nil,
		{Type: raftpb.MsgApp, From: 1},
		{Type: raftpb.MsgApp, From: 1, To: 1},
		{Type: raftpb.MsgApp, From: 7, To: 9},
	})
	eventually(t, "the drops are reported", func() bool {
		return a.raft.unreachableCount(9) == 1 && a.raft.unreachableCount(8) == 1 && len(a.raft.snapshotReports()) == 1
	})
	stats := a.Stats()
	require.EqualValues(t, 2, stats.DroppedUnknown)
	require.EqualValues(t, 4, stats.DroppedInvalid)
	eventually(t, "reports are counted", func() bool {
		stats := a.Stats()
		return stats.UnreachableReports == 2 && stats.SnapshotReports == 1
	})
}

func TestStreamReconnectsAfterRestart(t *testing.T) {
	overTCPAndTLS(t, func(t *testing.T, c *cluster) {
		a, b := c.pair()
		a.Send([]*raftpb.Message{heartbeat(1)})
		b.awaitGot(raftpb.MsgHeartbeat, 1)
		reported := a.raft.unreachableCount(2)
		b.stop()
		eventually(t, "the connections have ended", func() bool { return !a.peer(2).Control.Active && !a.peer(2).Bulk.Active })
		eventually(t, "the loss is reported", func() bool { return a.raft.unreachableCount(2) > reported })
		require.Error(t, a.peer(2).Control.LastError)
		require.False(t, a.peer(2).Control.LastErrorTime.IsZero())
		eventually(t, "messages are dropped while the peer is down", func() bool {
			a.Send([]*raftpb.Message{heartbeat(2), appendOf(2, 1)})
			return a.peer(2).Control.DroppedDown > 0 && a.peer(2).Bulk.DroppedDown > 0
		})
		require.False(t, a.Connected(2))

		again := c.start(2, b.addr)
		require.NoError(t, again.AddPeer(1, a.url))
		a.awaitActive(2)
		again.awaitActive(1)
		require.True(t, a.Connected(2))
		require.False(t, a.Connected(3), "3 is no peer")
		a.Send([]*raftpb.Message{heartbeat(3), appendOf(3, 1)})
		require.EqualValues(t, 3, again.awaitGot(raftpb.MsgHeartbeat, 1)[0].Commit, "earlier messages were dropped")
		require.EqualValues(t, 3, again.awaitGot(raftpb.MsgApp, 1)[0].Index)
		require.Greater(t, a.peer(2).Control.Connects, uint64(1))
	})
}

func TestStreamFollowsNewURL(t *testing.T) {
	for name, update := range map[string]func(*Transport, uint64, string) error{
		"UpdatePeer": (*Transport).UpdatePeer, "AddPeer again": (*Transport).AddPeer,
	} {
		t.Run(name, func(t *testing.T) {
			checkGoroutines(t)
			c := newCluster(t, false)
			a, b := c.pair()
			moved := c.start(2, "")
			require.NoError(t, moved.AddPeer(1, a.url))

			require.NoError(t, update(a.Transport, 2, b.url), "the same URL changes nothing")
			require.EqualValues(t, 1, a.peer(2).Control.Connects)
			require.NoError(t, update(a.Transport, 2, moved.url))
			eventually(t, "the member at the new URL is connected", func() bool {
				p := moved.peer(1)
				return p.Control.ReceiveActive && p.Bulk.ReceiveActive && a.peer(2).Bulk.Active && a.peer(2).Control.Active
			})
			require.Equal(t, moved.url, a.peer(2).URL)
			a.Send([]*raftpb.Message{heartbeat(1), appendOf(1, 1)})
			moved.awaitGot(raftpb.MsgHeartbeat, 1)
			moved.awaitGot(raftpb.MsgApp, 1)
			require.Empty(t, b.raft.got(raftpb.MsgHeartbeat))
		})
	}
}

func TestStreamToRemovedPeerSendsQueue(t *testing.T) {
	overTCPAndTLS(t, func(t *testing.T, c *cluster) {
		// The receiver is slow, and sends many pings. The sender must not close the connection while
		// pings are unread: TCP would reset the connection, and messages would be lost.
		slow := func(cfg *Config, r *fakeRaft) {
			cfg.PingInterval = 5 * time.Millisecond
			r.process = func(context.Context, *raftpb.Message) error {
				<-time.After(time.Millisecond)
				return nil
			}
		}
		a, b := c.start(1, ""), c.start(2, "", slow)
		connect(t, a, b)
		const n = 200
		for i := range uint64(n) {
			a.Send([]*raftpb.Message{appendOf(i, 10<<10)})
		}
		a.RemovePeer(2)
		b.awaitGot(raftpb.MsgApp, n)
		require.Empty(t, a.Stats().Peers)
		a.Send([]*raftpb.Message{heartbeat(1)})
		require.EqualValues(t, 1, a.Stats().DroppedUnknown)
		eventually(t, "the streams of the removed peer end", func() bool {
			p := b.peer(1)
			refused, ok := errors.AsType[*RefusedError](p.Control.LastError)
			return !p.Control.Active && !p.Control.ReceiveActive && ok && refused.Reason == ReasonUnknownSender
		})
	})
}

func TestStreamToRemovedUnreachablePeerEnds(t *testing.T) {
	checkGoroutines(t)
	a := newCluster(t, false).start(1, "", func(cfg *Config, _ *fakeRaft) {
		cfg.BackoffMin, cfg.BackoffMax = time.Hour, time.Hour
		cfg.DialTimeout = time.Hour
		cfg.DialContext = func(ctx context.Context, _, addr string) (net.Conn, error) {
			if addr == "refused:80" {
				return nil, io.ErrClosedPipe
			}
			<-ctx.Done()
			return nil, ctx.Err()
		}
	})
	require.NoError(t, a.AddPeer(2, "http://refused"))
	require.NoError(t, a.AddPeer(3, "http://silent"))
	eventually(t, "the first attempt has failed", func() bool { return a.peer(2).Bulk.LastError != nil })
	for _, id := range []uint64{2, 3} {
		a.RemovePeer(id)
	}
	eventually(t, "the writers end", func() bool { return !strings.Contains(ourGoroutines(), "(*streamWriter).run") })
}

func TestStreamDoesNotChangeMessages(t *testing.T) {
	c := newCluster(t, false)
	a, b, d := c.start(1, ""), c.start(2, ""), c.start(3, "")
	connect(t, a, b)
	connect(t, a, d)
	const n = 200
	entries := []*raftpb.Entry{{Term: 1, Index: 1, Data: make([]byte, 1000)}}
	var readers sync.WaitGroup
	for i := range uint64(n) {
		var msgs []*raftpb.Message
		for _, to := range []uint64{2, 3} {
			msgs = append(msgs, &raftpb.Message{Type: raftpb.MsgApp, From: 1, To: to, Index: i, Entries: entries})
		}
		a.Send(msgs)
		readers.Go(func() {
			for _, m := range msgs {
				_, err := proto.Marshal(m)
				assert.NoError(t, err)
			}
		})
	}
	readers.Wait()
	for _, m := range append(b.awaitGot(raftpb.MsgApp, n), d.awaitGot(raftpb.MsgApp, n)...) {
		m.Entries[0].Data[0] = 1 // the receiver owns the message
	}
	require.Zero(t, entries[0].Data[0])
}

func TestStreamSurvivesProcessError(t *testing.T) {
	c := newCluster(t, false)
	var refusals atomic.Int32
	a, b := c.start(1, ""), c.start(2, "", func(_ *Config, r *fakeRaft) {
		r.process = func(context.Context, *raftpb.Message) error {
			if refusals.Add(1) <= 3 {
				return errors.New("no")
			}
			return nil
		}
	})
	connect(t, a, b)
	for i := range uint64(5) {
		a.Send([]*raftpb.Message{heartbeat(i)})
	}
	require.EqualValues(t, 3, b.awaitGot(raftpb.MsgHeartbeat, 2)[0].Commit)
	b.awaitRefused(ReasonProcess, 3)
	eventually(t, "received is counted", func() bool { return b.peer(1).Control.Received == 2 })
}

func TestStreamLossEndsProcessContext(t *testing.T) {
	c := newCluster(t, false)
	fast := func(cfg *Config, _ *fakeRaft) { cfg.PingInterval = 5 * time.Millisecond }
	entered, released := make(chan struct{}), make(chan struct{})
	a, b := c.start(1, "", fast), c.start(2, "", fast, func(_ *Config, r *fakeRaft) {
		r.process = func(ctx context.Context, _ *raftpb.Message) error {
			close(entered)
			<-ctx.Done()
			close(released)
			return ctx.Err()
		}
	})
	connect(t, a, b)
	a.Send([]*raftpb.Message{heartbeat(1)})
	<-entered // wait until the message arrives, because stopping the sender could drop it
	a.stop()
	select {
	case <-released:
	case <-time.After(waitTimeout):
		t.Fatal("the context of Process has not ended")
	}
	require.Zero(t, b.Stats().Refused[ReasonProcess], "a lost connection is no refusal")
}

func TestStreamDropsTooLargeMessageOnly(t *testing.T) {
	small := func(cfg *Config, _ *fakeRaft) { cfg.MaxFrameSize = 100 << 10 }
	for _, c := range []struct {
		name     string
		from, to option
	}{
		{"over the sender's limit", small, nil},
		{"over the receiver's limit", nil, small},
	} {
		t.Run(c.name, func(t *testing.T) {
			cluster := newCluster(t, false)
			a, b := cluster.start(1, "", c.from), cluster.start(2, "", c.to)
			connect(t, a, b)
			before := a.raft.unreachableCount(2)
			a.Send([]*raftpb.Message{appendOf(1, 10), appendOf(2, 100<<10), appendOf(3, 10)})
			got := b.awaitGot(raftpb.MsgApp, 2)
			require.EqualValues(t, 3, got[1].Index)
			require.EqualValues(t, 1, a.peer(2).Bulk.DroppedTooLarge)
			require.ErrorIs(t, a.peer(2).Bulk.LastTooLarge, ErrTooLarge)
			require.ErrorContains(t, a.peer(2).Bulk.LastTooLarge, "MsgApp to member 2")
			eventually(t, "the drop is reported", func() bool { return a.raft.unreachableCount(2) > before })
			require.EqualValues(t, 1, a.peer(2).Bulk.Connects)
		})
	}
}

func TestStreamNewerConnectionReplacesOlder(t *testing.T) {
	var log logText
	b := receiver(t, withLog(&log))
	older := dialRaw(t, b, kindControl)
	other := dialRaw(t, b, kindBulk)
	older.send(heartbeat(1))
	b.awaitGot(raftpb.MsgHeartbeat, 1)
	newer := dialRaw(t, b, kindControl)
	require.Error(t, older.verdict(), "the older connection ends")
	require.Equal(t, 1, log.count(slog.LevelWarn), "a warning says that two processes may use the id")
	newer.send(heartbeat(2))
	other.send(appendOf(1, 1))
	b.awaitGot(raftpb.MsgHeartbeat, 2)
	b.awaitGot(raftpb.MsgApp, 1)
}

func TestStreamSendFromCallback(t *testing.T) {
	c := newCluster(t, false)
	var lock sync.Mutex // the test holds this lock during Send, and Process takes it, too
	var a *member
	ready := make(chan struct{})
	a = c.start(1, "", func(cfg *Config, r *fakeRaft) {
		cfg.QueueLength = 1
		r.process = func(context.Context, *raftpb.Message) error {
			<-ready
			lock.Lock()
			defer lock.Unlock()
			a.Send([]*raftpb.Message{heartbeat(1), {Type: raftpb.MsgApp, From: 1, To: 9}})
			return nil
		}
	})
	close(ready)
	b := c.start(2, "")
	connect(t, a, b)
	for i := range uint64(300) {
		b.Send([]*raftpb.Message{{Type: raftpb.MsgHeartbeatResp, From: 2, To: 1, Commit: i}})
		lock.Lock()
		a.Send([]*raftpb.Message{heartbeat(i), {Type: raftpb.MsgSnap, From: 1, To: 9}})
		lock.Unlock()
	}
	a.awaitGot(raftpb.MsgHeartbeatResp, 1)
}
