package raftnode

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/kvstore"
	"github.com/raft/raft/raftpb"
)

// led gives the member a Ready in which the given id is the leader of the given term.
func (b *bench) led(id, term uint64) {
	b.handle(raft.Ready{SoftState: &raft.SoftState{Lead: id}, HardState: &raftpb.HardState{Term: term}, Mark: term})
}

// write puts a key. The idempotency key may be empty.
func (b *bench) write(ctx context.Context, idempotency string) error {
	_, err := b.Write(ctx, kvstore.Command{Op: kvstore.OpPut, Key: []byte("a"), Idempotency: []byte(idempotency)})
	return err
}

// A logs value stands in for the logs of all leaders. It records each proposal with its term, and
// applies an entry only when the test calls logs.apply.
type logs struct {
	t    *testing.T
	b    *bench
	kept []*raftpb.Entry
}

func (b *bench) keeps(t *testing.T) *logs {
	l := &logs{t: t, b: b}
	b.machine.results = func(e *raftpb.Entry) (kvstore.Result, bool) {
		if len(e.Data) == 0 || isConfChange(e) {
			return kvstore.Result{}, false
		}
		return kvstore.Result{ID: requestIn(e.Data), Index: e.Index}, true
	}
	b.raft.propose = func(_ context.Context, term uint64, data []byte) error {
		l.kept = append(l.kept, &raftpb.Entry{Term: term, Data: data})
		return nil
	}
	return l
}

func (l *logs) all() []*raftpb.Entry {
	synctest.Wait()
	return l.kept
}

// apply gives the entries the next indexes, and applies them.
func (l *logs) apply(ents ...*raftpb.Entry) {
	next := l.b.machine.Applied()
	var own []*raftpb.Entry
	for _, e := range ents {
		next++
		own = append(own, &raftpb.Entry{Index: next, Term: e.Term, Data: e.Data})
	}
	l.b.handle(raft.Ready{CommittedEntries: own, Mark: 1000 + next})
}

// begins returns the empty entry with which a leader begins the given term.
func begins(term uint64) *raftpb.Entry { return &raftpb.Entry{Term: term} }

func (l *logs) installSnapshot(index, term uint64) {
	l.b.machine.setApplied(index)
	l.b.handle(raft.Ready{Mark: 1000 + index, MustSync: true, Snapshot: &raftpb.Snapshot{
		Metadata: &raftpb.SnapshotMetadata{Index: index, Term: term},
	}})
}

type event func(l *logs)

func leads(id, term uint64) event { return func(l *logs) { l.b.led(id, term) } }
func begun(term uint64) event     { return func(l *logs) { l.apply(begins(term)) } }
func installed(term uint64) event { return func(l *logs) { l.installSnapshot(7, term) } }
func applied(attempt int) event   { return func(l *logs) { l.apply(l.all()[attempt]) } }
func firstAndBegun(l *logs)       { l.apply(l.all()[0], begins(2)) }
func proposedOnce(l *logs) {
	require.Len(l.t, l.all(), 1, "the write is not proposed again, because the next leader may have it")
}
func halfASecond(*logs) { time.Sleep(time.Second / 2) }

// A write takes effect exactly once, with or without an idempotency key, even if the leader that
// received it fails. In each case, the write is first proposed to member 2, the leader of term 1.
func TestWriteSurvivesLeaderChange(t *testing.T) {
	for _, tt := range []struct {
		name string
		then []event
		// terms are the terms in which the member must propose the command.
		terms []uint64
	}{
		{"the next leader has it in its log", []event{leads(3, 2), firstAndBegun}, []uint64{1}},
		{"only the failed leader has it in its log",
			[]event{leads(3, 2), proposedOnce, begun(2), applied(1)}, []uint64{1, 2}},
		{"the same leader leads again, but may have lost the entry",
			[]event{leads(2, 2), begun(2), applied(1)}, []uint64{1, 2}},
		{"the second leader fails, too",
			[]event{leads(3, 2), begun(2), leads(2, 3), begun(3), applied(2)}, []uint64{1, 2, 3}},
		{"no leader is known for a while",
			[]event{leads(raft.None, 2), halfASecond, proposedOnce, leads(3, 3), begun(3), applied(1)}, []uint64{1, 3}},
		{"a snapshot without it arrives",
			[]event{installed(0), leads(3, 2), begun(2), applied(1)}, []uint64{1, 2}},
		{"it follows a snapshot that arrives",
			[]event{installed(1), leads(3, 2), firstAndBegun}, []uint64{1}},
	} {
		for _, key := range []string{"", "k"} {
			benchCase(t, tt.name, func(t *testing.T, b *bench) {
				l := b.keeps(t)
				b.led(2, 1)
				done := begin(func() error { return b.write(within(t, retryTicks*b.cfg.TickInterval), key) })
				require.Len(t, l.all(), 1)
				for _, happens := range tt.then {
					happens(l)
				}
				require.NoError(t, <-done)
				var terms []uint64
				for _, e := range l.all() {
					terms = append(terms, e.Term)
					require.Equal(t, requestIn(l.kept[0].Data), requestIn(e.Data), "each attempt has the same request id")
				}
				require.Equal(t, tt.terms, terms)
				require.Zero(t, b.waiting.len())
			})
		}
	}
}

// A snapshot does not show which writes it includes. So if a member installs a snapshot that may
// include a pending write, the member must report the outcome as unknown. But if the write has an
// idempotency key, the member must propose it again.
func TestWriteInSnapshot(t *testing.T) {
	for _, tt := range []struct {
		name string
		then []event
	}{
		{"of a later term", []event{installed(2)}},
		{"of the same term, and a later term begins", []event{installed(1), begun(2)}},
	} {
		for _, key := range []string{"", "k"} {
			benchCase(t, tt.name, func(t *testing.T, b *bench) {
				l := b.keeps(t)
				b.led(2, 1)
				done := begin(func() error { return b.write(within(t, retryTicks*b.cfg.TickInterval), key) })
				require.Len(t, l.all(), 1)
				b.led(3, 2)
				for _, happens := range tt.then {
					happens(l)
				}
				if key == "" {
					err := <-done
					require.ErrorIs(t, err, ErrUnknownOutcome)
					require.NotErrorIs(t, err, ErrNotServed)
					require.ErrorContains(t, err, "snapshot")
					return
				}
				require.Len(t, l.all(), 2, "the write is proposed again, and returns the first result")
				l.apply(l.all()[1])
				require.NoError(t, <-done)
			})
		}
	}
}

// A snapshot that is installed before a write is proposed cannot include the write, so it must not
// make the outcome unknown. This order is common after a member joins or restarts: the snapshot
// arrives while the write still waits for a connection to the leader.
func TestWriteAfterSnapshot(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		l := b.keeps(t)
		b.transport.away.set(2)
		b.led(2, 1)
		done := begin(func() error { return b.Put(within(t, time.Minute), "a", nil) })
		synctest.Wait()
		l.installSnapshot(7, 1)
		b.transport.away.set(0)
		time.Sleep(retryPause)
		require.Len(t, l.all(), 1)
		b.led(3, 2)
		l.apply(begins(2))
		require.Len(t, l.all(), 2)
		l.apply(l.all()[1])
		require.NoError(t, <-done)
	})
}

func TestWriteLostHasNoEffect(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		l := b.keeps(t)
		b.led(2, 1)
		done := begin(func() error { return b.Put(within(t, time.Second), "a", nil) })
		synctest.Wait()
		b.transport.away.set(3)
		b.led(3, 2)
		l.apply(begins(2))
		err := <-done
		require.ErrorIs(t, err, ErrNotServed)
		require.NotErrorIs(t, err, ErrUnknownOutcome)
		require.Len(t, l.all(), 1)
	})
}

// If a write is not applied in time and has an idempotency key, the member must propose it again.
// Without such a key, the member must report the outcome as unknown.
//
// Here, the proposal is lost on its way to the leader. The leader does not change, so nothing tells
// the member of the loss.
func TestWriteWithoutAnswer(t *testing.T) {
	for _, key := range []string{"", "k"} {
		onBench(t, Config{}, func(t *testing.T, b *bench) {
			l := b.keeps(t)
			b.led(2, 1)
			start := time.Now()
			done := begin(func() error { return b.write(within(t, time.Minute), key) })
			if key == "" {
				require.ErrorIs(t, <-done, ErrUnknownOutcome)
				require.Equal(t, time.Minute, time.Since(start))
				require.Len(t, l.all(), 1)
				return
			}
			time.Sleep(retryTicks * b.cfg.TickInterval)
			require.Len(t, l.all(), 2)
			l.apply(l.all()[1])
			require.NoError(t, <-done)
		})
	}
}

// After a restart, a Ready may name a leader but no term. The member must then use the term in its
// stored hard state.
func TestWriteAfterRestartUsesCurrentTerm(t *testing.T) {
	log := raft.NewMemoryStorage()
	log.SetHardState(&raftpb.HardState{Term: 7})
	n := must.Do(New(Config{ID: 1, Log: &fakeLog{MemoryStorage: log}, Machine: &fakeMachine{}}))
	node := must.Do(n.startRaft())
	defer node.Stop()
	n.noteLeader(raft.Ready{SoftState: &raft.SoftState{Lead: 2}})
	require.EqualValues(t, 7, n.leader.now().term)
}

func TestWriteRepeatedHasUnknownOutcome(t *testing.T) {
	for _, reason := range []raft.DropReason{raft.DropNoLeader, raft.DropTooMuchUncommitted} {
		onBench(t, Config{}, func(t *testing.T, b *bench) {
			attempts := 0
			b.raft.propose = func(context.Context, uint64, []byte) error {
				if attempts++; attempts == 1 {
					return nil
				}
				return &raft.ProposalDroppedError{Reason: reason}
			}
			err := b.write(within(t, time.Minute), "k")
			require.ErrorIs(t, err, ErrUnknownOutcome)
			require.NotErrorIs(t, err, ErrNotServed, "the first attempt may take effect")
		})
	}
}

func TestWriteNeedsConnectionToLeader(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.commits(t)
		b.transport.away.set(2)
		b.led(2, 1)
		err := b.Put(within(t, time.Second), "a", nil)
		require.ErrorIs(t, err, ErrNotServed)
		require.NotErrorIs(t, err, ErrUnknownOutcome)
		require.ErrorContains(t, err, "member 2")
		done := begin(func() error { return b.Put(within(t, time.Hour), "a", nil) })
		time.Sleep(time.Minute)
		require.Empty(t, done)
		b.transport.away.set(0)
		require.NoError(t, <-done)
	})
}

func TestJoiningMemberRefusesRequests(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.commits(t)
		b.raft.read = func(context.Context) (uint64, error) { return 0, nil }
		b.machine.conf.set(&raftpb.ConfState{Voters: []uint64{2, 3}})
		b.led(2, 1)
		_, _, read := b.Get(t.Context(), "a") // returns an error at once, although t.Context() does not end
		for _, err := range []error{read, b.Put(t.Context(), "a", nil)} {
			require.ErrorIs(t, err, ErrNotServed)
			require.ErrorContains(t, err, "ask another one")
			require.NotErrorIs(t, err, ErrUnknownOutcome)
		}
		b.machine.conf.set(&raftpb.ConfState{Voters: []uint64{2, 3}, Learners: []uint64{1}})
		require.NoError(t, b.Put(t.Context(), "a", nil))
		_, _, err := b.Get(t.Context(), "a")
		require.NoError(t, err)
	})
}

func TestBootstrapLetsRequestsWait(t *testing.T) {
	onBench(t, Config{Bootstrap: []api.Member{{ID: 1, URL: "http://h:1"}}}, func(t *testing.T, b *bench) {
		b.commits(t)
		b.machine.conf.set(nil)
		b.led(1, 1)
		done := begin(func() error { return b.Put(t.Context(), "a", nil) })
		time.Sleep(time.Minute)
		require.Empty(t, done)
		b.machine.conf.set(&raftpb.ConfState{Voters: []uint64{1}})
		require.NoError(t, <-done)
	})
}

func TestTransferHoldsForwardedProposals(t *testing.T) {
	for _, result := range []error{nil, errors.New("it did not work")} {
		onBench(t, Config{}, func(t *testing.T, b *bench) {
			b.leading(t)
			end := make(chan struct{})
			b.raft.transfer = func(context.Context, uint64) error { <-end; return result }
			done := begin(func() error { return b.TransferLeader(t.Context(), 2) })
			synctest.Wait()
			prop := &raftpb.Message{Type: raftpb.MsgProp, From: 3, To: 1, Entries: entries(0, 0)}
			for range maxHeld {
				require.NoError(t, b.Process(t.Context(), prop))
			}
			heartbeat := &raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: 3, To: 1}
			require.NoError(t, b.Process(t.Context(), heartbeat))
			require.Equal(t, []*raftpb.Message{heartbeat}, b.raft.stepped)
			require.NoError(t, b.Process(t.Context(), prop), "proposals over the limit are dropped")
			require.Len(t, b.raft.stepped, 2)
			close(end)
			require.Equal(t, result, <-done)
			require.Len(t, b.raft.stepped, 2+maxHeld)
			require.NoError(t, b.Process(t.Context(), prop))
			require.Len(t, b.raft.stepped, 3+maxHeld)
		})
	}
}

// After a leader has proposed to remove a member, the leader must drop that member's proposals.
// This ensures that in the log, none of them comes after the removal. So when the member applies
// its removal, it knows that any proposal that is still pending is lost.
func TestRemovalDropsLaterProposals(t *testing.T) {
	for _, tt := range []struct {
		name    string
		refused error
		from    uint64
		term    uint64
		taken   bool
	}{
		{"of the member, in the term of its removal", nil, 3, 4, false},
		{"of the member, in a later term", nil, 3, 5, true},
		{"of another member", nil, 2, 4, true},
		{"of the member, refused when applied", &raft.ConfChangeError{Reason: "because"}, 3, 4, true},
	} {
		benchCase(t, tt.name, func(t *testing.T, b *bench) {
			b.leading(t)
			b.raft.change = func(context.Context, raftpb.ConfChangeI) error { return tt.refused }
			b.led(1, 4)
			go func() { _ = b.RemoveMember(within(t, time.Hour), 3, api.Checked) }() // the change is never applied
			synctest.Wait()
			prop := &raftpb.Message{Type: raftpb.MsgProp, From: tt.from, To: 1, Term: tt.term, Entries: entries(0, 0)}
			require.NoError(t, b.Process(t.Context(), prop))
			require.Equal(t, tt.taken, len(b.raft.stepped) == 1)
		})
	}
}

func TestRemovalEndsWrites(t *testing.T) {
	for _, tt := range []struct {
		name    string
		leader  uint64
		term    uint64 // the term of the removal
		unknown bool
	}{
		{"forwarded before the removal was proposed, but not in the log before it: no effect", 2, 1, false},
		{"forwarded to another leader than the one that proposed the removal: unknown outcome", 2, 0, true},
		{"proposed by this member itself: unknown outcome", 1, 1, true},
	} {
		benchCase(t, tt.name, func(t *testing.T, b *bench) {
			l := b.keeps(t)
			b.led(tt.leader, 1)
			done := begin(func() error { return b.Put(within(t, time.Hour), "a", nil) })
			require.Len(t, l.all(), 1)
			b.raft.conf = &raftpb.ConfState{Voters: []uint64{2, 3}}
			entry := confEntry(1, &raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode, NodeId: 1})
			entry.Term = tt.term
			b.raft.ready <- raft.Ready{CommittedEntries: []*raftpb.Entry{entry}, Mark: 9, MustSync: true}
			err := <-done
			require.ErrorIs(t, err, ErrRemoved)
			require.Equal(t, tt.unknown, errors.Is(err, ErrUnknownOutcome))
			require.Equal(t, !tt.unknown, errors.Is(err, ErrNotServed))
		})
	}
}

// A leadership transfer goes on after the call to TransferLeader has timed out. The leader must
// hold back forwarded proposals until the transfer itself ends.
func TestTransferHoldsProposalsAfterTimeout(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.leading(t)
		end := make(chan struct{})
		b.raft.transfer = func(ctx context.Context, _ uint64) error {
			select {
			case <-end:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		require.ErrorIs(t, b.TransferLeader(within(t, time.Second), 2), ErrUnknownOutcome)
		prop := &raftpb.Message{Type: raftpb.MsgProp, From: 3, To: 1, Entries: entries(0, 0)}
		require.NoError(t, b.Process(t.Context(), prop))
		synctest.Wait()
		require.Empty(t, b.raft.stepped, "the proposal waits, because raft would drop it")
		close(end)
		synctest.Wait()
		require.Len(t, b.raft.stepped, 1)
		b.raft.transfer = func(context.Context, uint64) error { return raft.ErrStopped }
		require.ErrorIs(t, b.TransferLeader(t.Context(), 2), ErrUnknownOutcome)
	})
}

// A leader may lose leadership while a configuration change waits for an earlier change. When the
// wait ends, the member must propose the waiting change only if it is the leader again.
func TestMembershipChangeAfterLeaderChange(t *testing.T) {
	for _, tt := range []struct {
		name string
		role raft.StateType
		want error
	}{
		{"the member leads again", raft.StateLeader, nil},
		{"another member leads", raft.StateFollower, raft.ErrNotLeader},
	} {
		benchCase(t, tt.name, func(t *testing.T, b *bench) {
			changes := b.leading(t)
			b.raft.read = func(ctx context.Context) (uint64, error) { <-ctx.Done(); return 0, ctx.Err() }
			take := b.raft.change
			b.raft.change = func(ctx context.Context, cc raftpb.ConfChangeI) error {
				if b.machine.Applied() < 5 {
					return &raft.ConfChangeError{Reason: "one is not applied yet", PendingIndex: 5}
				}
				time.AfterFunc(time.Second, func() { assert.NoError(t, take(ctx, cc)) })
				return nil
			}
			b.led(1, 1)
			done := begin(func() error { return b.RemoveMember(within(t, time.Minute), 3, api.Checked) })
			synctest.Wait()
			b.led(raft.None, 2)
			b.led(1, 3)
			st := ledBy(2, 2, 3)
			st.RaftState = tt.role
			b.raft.status.set(st)
			b.machine.setApplied(5)
			require.Equal(t, tt.want, <-done)
			require.Equal(t, tt.want == nil, len(*changes) == 1)
		})
	}
}
