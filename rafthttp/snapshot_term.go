package rafthttp

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/raft/raft/raftpb"
)

var errOldTerm = errors.New("rafthttp: a new term began during the snapshot transfer")

// termWatch ends snapshot transfers when a message shows a later term. Raft ignores a snapshot of an
// old term, so its transfer would only delay the next one.
type termWatch struct {
	// count is len(transfers). It saves each message the lock while no transfer runs.
	count atomic.Int64
	// sent is the highest senderTerm in all calls of Send so far.
	sent atomic.Uint64
	// unordered is set once a term has gone on after a later one, for example because a program sends
	// for several Raft groups. Then a later term says nothing about a transfer.
	unordered atomic.Bool

	mu        sync.Mutex
	transfers map[*watchedTransfer]bool
}

type watchedTransfer struct {
	term uint64
	end  context.CancelCauseFunc
}

// add watches a transfer, in either direction, until remove is called.
func (w *termWatch) add(term uint64, end context.CancelCauseFunc) (remove func()) {
	transfer := &watchedTransfer{term: term, end: end}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.transfers[transfer] = true
	w.count.Add(1)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.transfers, transfer)
		w.count.Add(-1)
	}
}

// noteSent records the terms of one call of Send. It compares them only with earlier calls, because
// terms may fall within a Ready. Only heartbeats and their responses show that a term goes on: a
// program may delay other messages, for example while it builds a snapshot.
func (w *termWatch) noteSent(msgs []*raftpb.Message) {
	before := w.sent.Load()
	highest := before
	for _, m := range msgs {
		if m.GetTerm() == 0 {
			continue
		}
		isHeartbeat := m.Type == raftpb.MsgHeartbeat || m.Type == raftpb.MsgHeartbeatResp
		if isHeartbeat && m.Term < before {
			w.unordered.Store(true)
		}
		highest = max(highest, senderTerm(m))
	}
	if highest > before {
		w.sent.CompareAndSwap(before, highest) // if a concurrent call wins, the term's next message raises it
	}
}

// endBefore ends the transfers of earlier terms. A snapshot without a term goes on.
func (w *termWatch) endBefore(term uint64) {
	if w.count.Load() == 0 || w.unordered.Load() {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for transfer := range w.transfers {
		if transfer.term != 0 && transfer.term < term {
			transfer.end(errOldTerm)
		}
	}
}

// senderTerm returns a term that the sender of m has reached, or 0 if m shows none.
func senderTerm(m *raftpb.Message) uint64 {
	isGrantedPreVote := m.Type == raftpb.MsgPreVoteResp && !m.Reject
	if isGrantedPreVote || m.Type == raftpb.MsgPreVote || m.Type == raftpb.MsgProp {
		return 0 // these may name a term that never begins
	}
	return m.Term
}

// receiverTerm returns a term that a member reaches by receiving m, or 0 if m shows none. A MsgVote
// shows none, because a member that has a leader may ignore it.
func receiverTerm(m *raftpb.Message) uint64 {
	isFromLeader := m.Type == raftpb.MsgApp || m.Type == raftpb.MsgHeartbeat || m.Type == raftpb.MsgSnap
	if isFromLeader || raftpb.IsResponseMsg(m.Type) {
		return senderTerm(m)
	}
	return 0
}
