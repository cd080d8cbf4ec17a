package raft

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftpb"
)

func appResp(to, index uint64) *raftpb.Message {
	return &raftpb.Message{Type: raftpb.MsgAppResp, To: to, Index: index}
}

func TestOutboxHoldsMessagesUntilDurable(t *testing.T) {
	const (
		durableIndex   = 10
		durableVersion = 3
	)
	for _, tt := range []struct {
		name    string
		m       *raftpb.Message
		version uint64
		leaves  bool
	}{
		{"an acknowledgement of durable entries", appResp(2, 10), 3, true},
		{"an acknowledgement of an entry that is not durable", appResp(2, 11), 3, false},
		{"an acknowledgement in a term that is not durable", appResp(2, 10), 4, false},
		{"a rejection in a durable term", &raftpb.Message{Type: raftpb.MsgAppResp, Index: 11, Reject: true}, 3, true},
		{"a rejection in a term that is not durable", &raftpb.Message{Type: raftpb.MsgAppResp, Index: 11, Reject: true}, 4, false},
		{"a vote that is not durable", &raftpb.Message{Type: raftpb.MsgVoteResp}, 4, false},
		{"a vote that is durable", &raftpb.Message{Type: raftpb.MsgVoteResp}, 3, true},
		{"a request for votes, before the own vote is durable", &raftpb.Message{Type: raftpb.MsgVote}, 4, false},
		{"a heartbeat answer in a term that is not durable", &raftpb.Message{Type: raftpb.MsgHeartbeatResp}, 4, false},
		{"an append, while the leader writes its entries", &raftpb.Message{Type: raftpb.MsgApp, Index: 20}, 3, true},
		{"a read, before the incarnation in its key is durable", &raftpb.Message{Type: raftpb.MsgReadIndex}, 4, false},
		{"a pre-vote", &raftpb.Message{Type: raftpb.MsgPreVote}, 4, true},
		{"the answer to a pre-vote", &raftpb.Message{Type: raftpb.MsgPreVoteResp}, 4, true},
		{"a forwarded proposal", &raftpb.Message{Type: raftpb.MsgProp}, 4, true},
		{"a forwarded proposal that is bound to a term", &raftpb.Message{Type: raftpb.MsgProp, Term: 7}, 4, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			o := outbox{version: tt.version, durableVersion: durableVersion}
			o.send(tt.m, durableIndex, durableIndex)
			if tt.leaves {
				require.Equal(t, []*raftpb.Message{tt.m}, o.ready.peek())
				require.Empty(t, o.waitingOrEmpty().held)
				return
			}
			require.Empty(t, o.ready.peek())
			o.ensureWaiting().writes = []write{{mark: 1, version: tt.version, last: 11}}
			done := o.ack(1)
			o.release(done.last)
			require.Equal(t, []*raftpb.Message{tt.m}, o.ready.peek(), "the message is sent when the write is durable")
			require.Empty(t, o.waitingOrEmpty().held)
		})
	}
}

func TestOutboxReplacesOlderAcks(t *testing.T) {
	withEpoch := func(m *raftpb.Message, epoch uint64) *raftpb.Message {
		m.Epoch = epoch
		return m
	}
	reject := appResp(2, 13)
	reject.Reject = true
	heartbeatResp := &raftpb.Message{Type: raftpb.MsgHeartbeatResp, To: 2}
	for _, tt := range []struct {
		name string
		// handed is the index of the last entry that is being written.
		handed uint64
		sent   []*raftpb.Message
		want   []int
	}{
		{"a later one replaces it", 10, []*raftpb.Message{appResp(2, 11), appResp(2, 12)}, []int{1}},
		{
			"both stay if the entries of the first are being written", 11,
			[]*raftpb.Message{appResp(2, 11), appResp(2, 12)}, []int{0, 1},
		},
		{
			"a later one replaces it if only a part is being written", 11,
			[]*raftpb.Message{appResp(2, 12), appResp(2, 13)}, []int{1},
		},
		{"an equal one is dropped", 10, []*raftpb.Message{appResp(2, 11), appResp(2, 11)}, []int{0}},
		{
			"an equal one is dropped, although others came between", 12,
			[]*raftpb.Message{appResp(2, 11), appResp(2, 12), appResp(2, 11), appResp(2, 12)}, []int{0, 1},
		},
		{
			"repeated heartbeat answers are dropped", 12,
			[]*raftpb.Message{heartbeatResp, appResp(2, 12), heartbeatResp, heartbeatResp}, []int{0, 1},
		},
		{"an earlier index replaces nothing", 10, []*raftpb.Message{appResp(2, 12), appResp(2, 11)}, []int{0, 1}},
		{"to different members", 10, []*raftpb.Message{appResp(2, 11), appResp(3, 12)}, []int{0, 1}},
		{
			"of different epochs", 10,
			[]*raftpb.Message{withEpoch(appResp(2, 11), 1), withEpoch(appResp(2, 12), 2)}, []int{0, 1},
		},
		{
			"with another answer between them", 10,
			[]*raftpb.Message{appResp(2, 11), {Type: raftpb.MsgVoteResp, To: 2}, appResp(2, 12)}, []int{0, 1, 2},
		},
		{"a rejection stays", 10, []*raftpb.Message{reject, appResp(2, 14)}, []int{0, 1}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			o := outbox{version: 1}
			for _, m := range tt.sent {
				o.send(m, 10, tt.handed)
			}
			require.Len(t, o.waitingOrEmpty().held, len(tt.want))
			o.durableVersion = 1
			o.release(20)
			var want []*raftpb.Message
			for _, i := range tt.want {
				want = append(want, tt.sent[i])
			}
			require.Equal(t, want, o.ready.peek(), "in the order in which they were sent")
		})
	}
}

func TestOutboxLaterAckWaitsForItsEntries(t *testing.T) {
	o := outbox{}
	o.send(appResp(2, 11), 10, 10)
	o.send(appResp(2, 12), 10, 10)
	o.release(11)
	require.Empty(t, o.ready.peek())
	o.release(12)
	require.Len(t, o.ready.peek(), 1)
}

func TestOutboxDropsMessagesOfOldTerm(t *testing.T) {
	o := outbox{version: 1}
	o.send(&raftpb.Message{Type: raftpb.MsgVoteResp, To: 2, Term: 4}, 0, 0)
	o.send(appResp(2, 5), 0, 0)
	o.send(&raftpb.Message{Type: raftpb.MsgPreVoteResp, To: 3}, 0, 0)
	o.dropHeld()
	o.durableVersion = 1
	o.release(20)
	require.Len(t, o.ready.peek(), 1, "a pre-vote answer depends on no term")
}

func TestOutboxAckCoversRemainingEntries(t *testing.T) {
	writes := func() []write {
		return []write{
			{mark: 1, version: 1, last: 10},
			{mark: 2, version: 2, last: 15, snapshot: 12},
			{mark: 3, version: 2, last: 20},
		}
	}
	for _, tt := range []struct {
		name string
		cut  uint64
		ack  uint64
		want write
		left int
	}{
		{"the first write", NoLimit, 1, write{last: 10}, 2},
		{"two writes at once", NoLimit, 2, write{last: 15, snapshot: 12}, 1},
		{"all writes", NoLimit, 3, write{last: 20, snapshot: 12}, 0},
		{"a write whose end was replaced", 17, 3, write{last: 17, snapshot: 12}, 0},
		{"writes that were replaced as a whole", 3, 2, write{last: 3, snapshot: 12}, 1},
		{"an old mark", NoLimit, 0, write{}, 3},
	} {
		t.Run(tt.name, func(t *testing.T) {
			o := outbox{waiting: &waiting{writes: writes()}, mark: 3, version: 2}
			o.truncateWrites(tt.cut)
			done := o.ack(tt.ack)
			require.Equal(t, tt.want, write{last: done.last, snapshot: done.snapshot})
			require.Len(t, o.waitingOrEmpty().writes, tt.left)
			require.Equal(t, tt.ack, o.acked())
		})
	}
	o := outbox{waiting: &waiting{writes: writes()}, mark: 3, version: 2}
	o.ack(1)
	require.Equal(t, uint64(1), o.durableVersion)
	o.ack(2)
	require.Equal(t, uint64(2), o.durableVersion)
}

// memberOf returns member 1 of three. Its log begins after a snapshot at index 1 of term 1.
func memberOf(t require.TestingT) (*RawNode, *MemoryStorage) {
	storage := NewMemoryStorage()
	require.NoError(t, storage.Save(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		Index: 1, Term: 1, ConfState: &raftpb.ConfState{Voters: []uint64{1, 2, 3}},
	}}, nil, &raftpb.HardState{Term: 1, Commit: 1}))
	rn, err := NewRawNode(&Config{ID: 1, Storage: storage})
	require.NoError(t, err)
	return rn, storage
}

// appendFrom returns a MsgApp to member 1. Its entries follow the entry prev, one for each of the
// terms.
func appendFrom(from, term uint64, prev entryID, commit uint64, terms ...uint64) *raftpb.Message {
	return &raftpb.Message{
		Type: raftpb.MsgApp, From: from, To: 1, Term: term, Index: prev.index, LogTerm: prev.term,
		Entries: run(prev.index+1, terms...), Commit: commit,
	}
}

func mustReady(t require.TestingT, rn *RawNode) Ready {
	rd, err := rn.Ready()
	require.NoError(t, err)
	require.NoError(t, rn.CheckInvariants())
	return rd
}

// TakeAcks returns a follower's acknowledgement before the entries are durable. The caller must then
// hold it back until the write is done.
func TestOutboxTakeAcks(t *testing.T) {
	rn, _ := memberOf(t)
	require.NoError(t, rn.Step(appendFrom(2, 2, entryID{1, 1}, 1, 2, 2)))
	require.Empty(t, rn.TakeAcks(), "the entries were not handed out, so no write will make them durable")
	rd := mustReady(t, rn)
	require.Empty(t, rd.Messages)
	require.True(t, rn.NeedsAckAppend())
	acks := rn.TakeAcks()
	require.Len(t, acks, 1)
	require.Equal(t, uint64(3), acks[0].Index)
	require.Empty(t, rn.TakeAcks())
	require.False(t, rn.NeedsAckAppend())

	require.NoError(t, rn.Step(appendFrom(2, 2, entryID{2, 3}, 3)))
	require.True(t, rn.NeedsAckAppend(), "committed entries wait until they are durable")
	require.NoError(t, rn.AckAppend(rd.Mark))
	rd = mustReady(t, rn)
	require.Len(t, rd.CommittedEntries, 2)
	require.Len(t, rd.Messages, 1, "only the answer to the second append")
}

func TestOutboxInvalidAcks(t *testing.T) {
	rn, storage := memberOf(t)
	require.ErrorIs(t, rn.AckAppend(1), ErrAck)
	require.ErrorIs(t, rn.AckApply(2), ErrAck)
	require.NoError(t, rn.AckAppend(0), "0 acknowledges nothing")
	require.NoError(t, rn.AckApply(1), "the snapshot is applied at the start")

	require.NoError(t, rn.Step(appendFrom(2, 2, entryID{1, 1}, 3, 2, 2)))
	rd := mustReady(t, rn)
	require.Equal(t, uint64(1), rd.Mark)
	require.ErrorIs(t, rn.AckAppend(2), ErrAck)
	require.ErrorIs(t, rn.AckApply(2), ErrAck, "entry 2 is committed, but not handed out")
	require.ErrorContains(t, rn.AckAppend(2), "AckAppend's mark (2) must be at most the last Ready.Mark (1)")
	require.ErrorContains(t, rn.AckApply(3), "AckApply's index (3) must be at most the last index delivered to apply (1)")
	require.False(t, rn.HasReady(), "invalid acknowledgements have no effect")

	require.NoError(t, storage.Save(rd.Snapshot, rd.Entries, rd.HardState))
	require.NoError(t, rn.AckAppend(1))
	require.NoError(t, rn.AckAppend(1), "twice")
	require.NoError(t, rn.AckAppend(0), "an older acknowledgement has no effect")
	rd = mustReady(t, rn)
	require.Len(t, rd.CommittedEntries, 2)
	require.NoError(t, rn.AckApply(3))
	require.NoError(t, rn.AckApply(2), "an older acknowledgement has no effect")
	require.Equal(t, uint64(3), rn.Status().Applied)
}

// A follower must limit the number and size of forwarded proposals that wait for its disk.
func TestLimitsHeldProposals(t *testing.T) {
	for _, tt := range []struct {
		name  string
		size  int
		taken int
		// free is set if Propose still succeeds after ProposeIn has reached the limit. Propose names
		// no term, so its proposal need not wait for the disk.
		free bool
	}{
		{"large ones", 1 << 20, 64, false},
		{"small ones", 1, maxHeld, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			rn, _ := memberOf(t)
			require.NoError(t, rn.Step(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, To: 1, Term: 2}))
			data, taken := make([]byte, tt.size), 0
			var err error
			for ; err == nil; taken++ {
				err = rn.ProposeIn(2, data)
			}
			dropped, ok := errors.AsType[*ProposalDroppedError](err)
			require.True(t, ok)
			require.Equal(t, DropTooMuchUncommitted, dropped.Reason)
			require.InDelta(t, tt.taken, taken, 2)
			require.Equal(t, tt.free, rn.Propose(data) == nil)
		})
	}
}

// A member that is not the leader refuses read requests. If its disk stalls, these refusals wait for
// the disk. Their number must stay limited.
func TestLimitsHeldRefusals(t *testing.T) {
	rn, _ := memberOf(t)
	require.NoError(t, rn.Step(&raftpb.Message{Type: raftpb.MsgVote, From: 2, To: 1, Term: 5, Index: 9, LogTerm: 4}))
	mustReady(t, rn) // the write of this Ready never ends
	for i := range 3000 {
		_ = rn.Step(&raftpb.Message{Type: raftpb.MsgReadIndex, From: 3, To: 1, Term: 5, Epoch: 1, Entries: []*raftpb.Entry{{Data: []byte(fmt.Sprint(i))}}})
	}
	require.Len(t, rn.raft.out.held, maxHeld)
}

// The number of queued messages must stay limited, even if the caller takes no Ready.
func TestLimitsMessagesWithoutReady(t *testing.T) {
	rn, _ := memberOf(t)
	require.NoError(t, rn.Step(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, To: 1, Term: 1}))
	data, taken := make([]byte, 1<<20), 0
	for rn.Propose(data) == nil {
		taken++
	}
	require.Equal(t, 64, taken)
	for round := range uint64(1000) {
		require.NoError(t, rn.Step(&raftpb.Message{
			Type: raftpb.MsgHeartbeat, From: 2, To: 1, Term: 1, Context: encodeRound(round),
		}))
		require.NoError(t, rn.Step(&raftpb.Message{Type: raftpb.MsgPreVote, From: 3, To: 1, Term: 2 + round}))
		require.NoError(t, rn.Step(appendFrom(2, 1, entryID{term: 1, index: 1}, 1))) // an empty append
	}
	messages := mustReady(t, rn).Messages
	require.LessOrEqual(t, len(messages), taken+5)
	last := slices.IndexFunc(messages, func(m *raftpb.Message) bool { return string(m.Context) == string(encodeRound(999)) })
	require.NotEqual(t, -1, last, "only the last heartbeat is answered")
	require.NoError(t, rn.Propose(data), "proposals are accepted again")
}

// While a follower's disk stalls, the follower must hold back at most one answer of each kind,
// however many messages the leader sends.
func TestLimitsHeldAnswers(t *testing.T) {
	rn, storage := memberOf(t)
	for round := range uint64(1000) {
		require.NoError(t, rn.Step(&raftpb.Message{
			Type: raftpb.MsgHeartbeat, From: 2, To: 1, Term: 2, Context: encodeRound(round),
		}))
		require.NoError(t, rn.Step(appendFrom(2, 2, entryID{term: 2, index: 9 + round}, 1, 2)))
	}
	rd := mustReady(t, rn)
	require.Empty(t, rd.Messages)
	require.NoError(t, storage.Save(rd.Snapshot, rd.Entries, rd.HardState))
	require.NoError(t, rn.AckAppend(rd.Mark))
	require.Len(t, mustReady(t, rn).Messages, 2, "answers to the last heartbeat and to the last append")
}

// While a Node offers a Ready, it still accepts proposals. They become part of the next Ready.
func TestNodeProposalAfterReadyIsOffered(t *testing.T) {
	disk := NewMemoryStorage()
	require.NoError(t, disk.ApplySnapshot(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		Index: 1, Term: 1, ConfState: &raftpb.ConfState{Voters: []uint64{1}},
	}}))
	rn, err := NewRawNode(&Config{ID: 1, Storage: disk})
	require.NoError(t, err)
	require.NoError(t, rn.Campaign())
	for rn.HasReady() {
		_, err := rn.Ready()
		require.NoError(t, err)
		rn.Advance()
	}
	data := func(ents []*raftpb.Entry) (all string) {
		for _, e := range ents {
			all += string(e.Data)
		}
		return all
	}

	require.NoError(t, rn.Propose([]byte("a")))
	var offered Ready
	require.NoError(t, rn.raft.nextReady(&offered))
	require.NoError(t, rn.Propose([]byte("b")))
	require.NoError(t, rn.Propose([]byte("c")))
	rn.raft.accept(&offered)
	require.NoError(t, rn.CheckInvariants())
	require.NoError(t, rn.AckAppend(offered.Mark))
	require.Equal(t, "a", data(offered.Entries))

	next, err := rn.Ready()
	require.NoError(t, err)
	require.Equal(t, "bc", data(next.Entries))
	require.Equal(t, "a", data(next.CommittedEntries), "only entries of the first Ready are durable")
}

// A member's read keys must differ between terms, even if its epoch is the same.
//
// Each leader numbers epochs from 1. So a member that lost its disk may get its old epoch again from
// another leader. Then only the term distinguishes the member's new keys from its old ones.
func TestReadIndexKeysDifferBetweenTerms(t *testing.T) {
	ask := func(term uint64) []byte {
		r := &raft{id: 2, term: term, lead: 1, leaderEpoch: 1, state: StateFollower}
		r.ensureReads().arrive(read{id: 1})
		r.flushReads()
		return r.reads.asked[0].keys[0]
	}
	require.Equal(t, ask(4), ask(4), "equal requests have equal keys")
	require.NotEqual(t, ask(4), ask(5))
}
