package raft

import "sync"

// inbox queues the calls for a Node's goroutine. Its memory follows the load, whereas a channel of
// inboxSize tasks would take 72 KiB in each idle Node.
type inbox struct {
	// places is a semaphore. A caller sends to it before add, and the goroutine receives from it for
	// each task that it handles.
	places chan struct{}
	// filled gets a value when there is work. Its receiver must call take.
	filled chan struct{}

	mu    sync.Mutex // protects the next five fields
	tasks []task
	// read is shared by the calls of ReadIndex since the last take, or nil. Its round begins after the
	// next take, and so after all these calls.
	read *sharedRead
	// reading counts the calls of ReadIndex that wait for an answer. waking counts those that have
	// their answer, but have not run yet.
	reading, waking int
	// signaled is set from a send to filled until take.
	signaled bool

	// spare is an empty buffer. Only the goroutine uses it.
	spare []task
}

func newInbox() *inbox {
	return &inbox{places: make(chan struct{}, inboxSize), filled: make(chan struct{}, 1)}
}

func (in *inbox) add(t task) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.tasks = append(in.tasks, t)
	in.signal()
}

func (in *inbox) signal() {
	if !in.signaled {
		in.signaled = true
		in.filled <- struct{}{} // never blocks: the last value was received before take
	}
}

// joinRead adds a call to the next read. If limit calls wait already, the call gets a read of its own
// instead, for Node.admitRead. It counts meanwhile, so that no later call takes its place.
func (in *inbox) joinRead(limit int) (read *sharedRead, admitted bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	admitted = in.reading < limit
	if admitted {
		read = in.nextRead()
		in.signalRead()
	} else {
		read = newSharedRead()
	}
	in.reading++
	read.calls.Add(1)
	return read, admitted
}

func (in *inbox) nextRead() *sharedRead {
	if in.read == nil {
		in.read = newSharedRead()
	}
	return in.read
}

// stopReads ends the next read without an answer. No take follows, so later calls join that read, and end at once.
func (in *inbox) stopReads() {
	in.mu.Lock()
	defer in.mu.Unlock()
	close(in.nextRead().done)
}

// signalRead wakes the goroutine for the next read, once all answered callers have run. Many of them
// read again at once. If the first one began a round, each few calls would cost a round of messages.
//
// That wait cannot go on: only a read that was taken can be answered, and each take includes the next read.
func (in *inbox) signalRead() {
	if in.read != nil && in.waking == 0 {
		in.signal()
	}
}

func (in *inbox) answerRead(read *sharedRead, index uint64) {
	in.mu.Lock()
	calls := int(read.calls.Load())
	in.reading -= calls
	in.waking += calls
	read.index, read.answered = index, true
	in.mu.Unlock()
	close(read.done)
}

// leaveRead ends a call, with or without an answer.
func (in *inbox) leaveRead(read *sharedRead) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if read.answered {
		in.waking--
		in.signalRead()
		return
	}
	in.reading--
	read.calls.Add(-1)
}

// take empties the inbox. It returns the tasks in their order, and the next read or nil.
func (in *inbox) take() ([]task, *sharedRead) {
	in.mu.Lock()
	defer in.mu.Unlock()
	tasks, read := in.tasks, in.read
	in.tasks, in.read = in.spare, nil
	in.spare = nil
	in.signaled = false
	return tasks, read
}

// reuse takes back a result of take.
func (in *inbox) reuse(handled []task) {
	clear(handled)
	in.spare = handled[:0]
}

func (in *inbox) freeSpareMemory() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.spare = nil
	if len(in.tasks) == 0 {
		in.tasks = nil
	}
}
