package raft

import "sync"

// inbox queues the calls for a Node's goroutine. Its memory follows the load, whereas a channel of
// inboxSize tasks would take 72 KiB in each idle Node.
type inbox struct {
	// places is a semaphore. A caller sends to it before add, and the goroutine receives from it for
	// each task that it handles.
	places chan struct{}
	// filled gets a value whenever tasks stops being empty. Its receiver must call take.
	filled chan struct{}

	mu    sync.Mutex // protects tasks
	tasks []task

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
	if len(in.tasks) == 1 {
		in.filled <- struct{}{} // never blocks: the last value was received before take
	}
}

// take removes all tasks, and returns them in their order.
func (in *inbox) take() []task {
	in.mu.Lock()
	defer in.mu.Unlock()
	tasks := in.tasks
	in.tasks = in.spare
	in.spare = nil
	return tasks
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
