package kernel

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/raftpb"
)

const (
	// mostFetching limits the reads of old entries that run at the same time.
	mostFetching = 8
	// No read begins while results of mostFetchedBytes wait for their engines. A limit on their number
	// would slow thousands of groups that each need a few entries.
	mostFetchedBytes = 8 << 20
)

// EntryFetch is an engine.EntryFetch on its way through the host. The driver calls Read, and then Finish.
type EntryFetch struct {
	fetch  engine.EntryFetch
	worker *Worker
	runner *runner.Runner // stands for the member: after a restart, the group has another one
	result raft.FetchResult
}

// Read reads the entries, and waits for the disk.
func (f *EntryFetch) Read() { f.result = f.fetch.Do() }

// Finish gives the result to the engine, and lets the next reads begin.
func (f *EntryFetch) Finish() {
	k := f.worker.kernel
	size := raftpb.EntriesSize(f.result.Entries) + runner.EntryOverhead*len(f.result.Entries)
	k.fetchPool.finished(f, size)
	f.worker.Event(func(e *engine.Engine) {
		e.EntriesFetched(f.fetch.Group, f.result)
		k.fetchPool.delivered(size)
		k.beginFetches()
	})
	k.beginFetches()
}

func (w *Worker) queueFetches(fetches []engine.EntryFetch) {
	for _, f := range fetches {
		w.kernel.fetchPool.add(&EntryFetch{fetch: f, worker: w, runner: runner.Of(f.Group)})
		w.kernel.beginFetches()
	}
}

func (k *Kernel) beginFetches() {
	for f := k.fetchPool.take(); f != nil; f = k.fetchPool.take() {
		f.worker.Event(func(e *engine.Engine) { e.FetchBegan(f.fetch) })
		k.driver.FetchEntries(f)
	}
}

// fetchPool decides when the fetches of all groups of a host begin. The oldest comes first. But a member has
// only one read at a time, so a member whose reads hang leaves the other places free.
type fetchPool struct {
	places int
	ended  atomic.Uint64 // counts the reads

	mu      sync.Mutex
	waiting []*EntryFetch
	reading []*runner.Runner
	fetched int // the bytes of the results that no engine has taken yet
}

func (p *fetchPool) add(f *EntryFetch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting = append(p.waiting, f)
}

// take returns a fetch that may begin now, or nil. It drops those of members that have ended.
func (p *fetchPool) take() *EntryFetch {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.reading) < p.places && p.fetched < mostFetchedBytes {
		i := slices.IndexFunc(p.waiting, func(f *EntryFetch) bool { return !slices.Contains(p.reading, f.runner) })
		if i < 0 {
			break
		}
		f := p.remove(i)
		if f.runner.Stopped() == nil {
			p.reading = append(p.reading, f.runner)
			return f
		}
	}
	return nil
}

// remove takes a fetch out of the queue. It moves the few before it, and not the thousands after it.
func (p *fetchPool) remove(i int) *EntryFetch {
	f := p.waiting[i]
	copy(p.waiting[1:], p.waiting[:i])
	p.waiting[0] = nil
	p.waiting = p.waiting[1:]
	return f
}

// finished frees the place of a read, whose result has this size.
func (p *fetchPool) finished(f *EntryFetch, size int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reading = slices.DeleteFunc(p.reading, func(r *runner.Runner) bool { return r == f.runner })
	p.fetched += size
	p.ended.Add(1)
}

// delivered is called when an engine has taken a result of this size.
func (p *fetchPool) delivered(size int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fetched -= size
}
