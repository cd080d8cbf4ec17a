package rafthttp

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftpb"
)

// burstOf returns n small messages from member 1 to member 2. Index numbers them.
func burstOf(typ raftpb.MessageType, n int) (msgs []*raftpb.Message) {
	for i := range uint64(n) {
		msgs = append(msgs, &raftpb.Message{Type: typ, From: 1, To: 2, Index: i, Entries: []*raftpb.Entry{{Data: []byte("x")}}})
	}
	return msgs
}

const smallProposal = messageOverhead + entryCost + 1

// slowReceiver takes a second for each proposal or append with the Index 0.
func slowReceiver(_ *Config, r *fakeRaft) {
	r.process = func(_ context.Context, m *raftpb.Message) error {
		if kindOf(m) == kindBulk && m.Index == 0 {
			time.Sleep(time.Second)
		}
		return nil
	}
}

// stallBulk returns when a's writer waits for a slowReceiver.
func stallBulk(a *member) {
	for _, m := range burstOf(raftpb.MsgApp, 2) {
		a.Send([]*raftpb.Message{m})
		synctest.Wait()
	}
}

func TestBurstOfProposalsWaitsAndDisplacesNothing(t *testing.T) {
	const fit = 2 * DefaultQueueLength
	pipePair(t, func(t *testing.T, _ *pipeNet, a, b *member) {
		stallBulk(a)
		a.Send(burstOf(raftpb.MsgProp, fit+3))
		a.Send([]*raftpb.Message{appendOf(7, 1000), heartbeat(1)})
		synctest.Wait()
		require.Len(t, b.raft.got(raftpb.MsgHeartbeat), 1)
		require.EqualValues(t, 3, a.peer(2).Bulk.DroppedFull)

		wait(time.Minute)
		got := b.raft.got(raftpb.MsgProp)
		require.Len(t, got, fit)
		for i, m := range got {
			require.EqualValues(t, i, m.Index)
		}
		appends := b.raft.got(raftpb.MsgApp)
		require.Len(t, appends, 3)
		require.Less(t, slices.Index(b.raft.messages, appends[2]), fit/8, "the append overtakes the backlog")
		require.Zero(t, a.peer(2).Bulk.QueueLength)
		require.Zero(t, a.peer(2).Bulk.QueueBytes)
	}, slowReceiver, func(cfg *Config, _ *fakeRaft) { cfg.QueueBytes = fit * smallProposal })
}

func TestSmallQueueHoldsAsManyProposalsAsAppends(t *testing.T) {
	const fit = 100
	for _, typ := range []raftpb.MessageType{raftpb.MsgProp, raftpb.MsgApp} {
		q := newQueue(DefaultQueueLength, fit*(entryCost+1))
		for _, m := range burstOf(typ, 2*fit) {
			q.push(m)
		}
		length, _ := q.size()
		require.Equal(t, fit, length, typ)
	}
}

// dropWarnings counts the log lines about dropped proposals that contain the reason.
type dropWarnings struct {
	reason dropReason
	lines  atomic.Int64
}

func (w *dropWarnings) Write(line []byte) (int, error) {
	if text := string(line); strings.Contains(text, "dropped forwarded") && strings.Contains(text, string(w.reason)) {
		w.lines.Add(1)
	}
	return len(line), nil
}

func TestDroppedProposalsAreLogged(t *testing.T) {
	for _, tt := range []struct {
		name   string
		reason dropReason
		lines  int64
		run    func(a, b *member, send func(n int))
	}{
		{"none are dropped", "", 0, func(_, _ *member, send func(int)) { send(10) }},
		{"the sender stops", "", 0, func(a, _ *member, send func(int)) {
			stallBulk(a)
			send(5)
			a.stop()
		}},
		{"the queue is full twice", dropFull, 2, func(a, _ *member, send func(int)) {
			for range 2 {
				stallBulk(a)
				send(100)
				wait(logInterval)
			}
		}},
		{"the peer is down", dropDown, 1, func(_, b *member, send func(int)) {
			b.stop()
			wait(time.Minute)
			send(5)
		}},
		{"the peer stops while they wait", dropDown, 1, func(a, b *member, send func(int)) {
			stallBulk(a)
			send(5)
			b.stop()
		}},
		{"the peer is unknown", dropUnknown, 1, func(a, _ *member, send func(int)) {
			a.RemovePeer(2)
			send(5)
		}},
	} {
		// Raft repeats appends, so their loss is no reason to warn.
		for typ, want := range map[raftpb.MessageType]int64{raftpb.MsgProp: tt.lines, raftpb.MsgApp: 0} {
			t.Run(tt.name+"/"+typ.String(), func(t *testing.T) {
				warnings := &dropWarnings{reason: tt.reason}
				pipePair(t, func(t *testing.T, _ *pipeNet, a, b *member) {
					tt.run(a, b, func(n int) { a.Send(burstOf(typ, n)) })
					wait(time.Minute)
					require.Equal(t, want, warnings.lines.Load())
				}, slowReceiver, func(cfg *Config, _ *fakeRaft) {
					cfg.QueueBytes = 10 * smallProposal
					cfg.Logger = slog.New(slog.NewTextHandler(warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
				})
			})
		}
	}
}
