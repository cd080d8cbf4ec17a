package rafthttp

import (
	"context"
	"sync"
	"time"

	"github.com/raft/raft/internal/notify"
	"github.com/raft/raft/raftpb"
)

// queue holds the messages that wait to be written to a stream. Many goroutines call push, and one
// calls take.
type queue struct {
	maxLen, maxBytes int
	// wake receives a value when a message was pushed or the queue was closed.
	wake wakeup

	mu    sync.Mutex
	state queueState
	msgs  []*raftpb.Message
	bytes int
	// taken and takenBytes are the length and the size of the batch that is being written. Its
	// messages count towards the limits until release, or the next call of take.
	taken, takenBytes int
}

// wakeup wakes one goroutine. A signal is kept until it is received. Several signals count as one.
type wakeup chan struct{}

func newWakeup() wakeup { return make(wakeup, 1) }

// await waits until the duration d has passed, ctx has ended, or w is signalled.
func (w wakeup) await(ctx context.Context, d time.Duration) (woken bool) {
	select {
	case <-w:
		return true
	case <-ctx.Done():
	case <-time.After(d):
	}
	return false
}

type queueState uint8

const (
	// queueOpen: the queue accepts messages if it has room.
	queueOpen queueState = iota
	// queueDown: there is no connection, and the queue refuses messages. If it stored them, they
	// would delay newer messages once the connection is back.
	queueDown
	// queueClosed: the queue refuses new messages for good. take still returns the waiting ones.
	queueClosed
)

type pushed uint8

const (
	pushQueued pushed = iota
	pushFull
	pushDown
)

func newQueue(maxLen, maxBytes int) *queue {
	return &queue{maxLen: maxLen, maxBytes: maxBytes, wake: newWakeup()}
}

func (q *queue) push(m *raftpb.Message) pushed {
	size := queuedBytes(m)
	q.mu.Lock()
	defer q.mu.Unlock()
	length, bytes := len(q.msgs)+q.taken, q.bytes+q.takenBytes
	switch {
	case q.state != queueOpen:
		return pushDown
	case length > 0 && (length >= q.maxLen || bytes+size > q.maxBytes):
		return pushFull
	}
	q.msgs = append(q.msgs, m)
	q.bytes += size
	notify.Send(q.wake)
	return pushQueued
}

// take returns all waiting messages. spare is a slice that the caller no longer needs; the queue
// reuses its memory. closed reports that no more messages will come.
func (q *queue) take(spare []*raftpb.Message) (msgs []*raftpb.Message, closed bool) {
	clear(spare)
	q.mu.Lock()
	defer q.mu.Unlock()
	msgs, q.msgs = q.msgs, spare[:0]
	q.taken, q.takenBytes = len(msgs), q.bytes
	q.bytes = 0
	return msgs, q.state == queueClosed
}

// release makes room for new messages in place of taken ones that are written. It clears msgs.
func (q *queue) release(msgs []*raftpb.Message) {
	size := 0
	for _, m := range msgs {
		size += queuedBytes(m)
	}
	clear(msgs)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.taken, q.takenBytes = q.taken-len(msgs), q.takenBytes-size
}

// setDown refuses new messages, and drops the waiting ones. It returns how many it dropped.
func (q *queue) setDown() (lost int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.state == queueOpen {
		q.state = queueDown
	}
	lost = len(q.msgs)
	clear(q.msgs)
	q.msgs, q.bytes, q.taken, q.takenBytes = q.msgs[:0], 0, 0, 0
	return lost
}

func (q *queue) setUp() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.state == queueDown {
		q.state = queueOpen
	}
}

func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.state = queueClosed
	notify.Send(q.wake)
}

func (q *queue) is(state queueState) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.state == state
}

func (q *queue) size() (length, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.msgs) + q.taken, q.bytes + q.takenBytes
}

// queuedBytes estimates how much memory a waiting message uses.
func queuedBytes(m *raftpb.Message) int {
	n := len(m.GetContext())
	for _, e := range m.GetEntries() {
		n += len(e.GetData()) + entryCost
	}
	return n
}
