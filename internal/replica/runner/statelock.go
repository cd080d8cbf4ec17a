package runner

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/raft/raft/internal/sys/notify"
)

// stateLock lets either the runner change a state machine, or callers read it. Unlike with a
// sync.RWMutex, a reader can give up. Readers and the writer take turns, so neither starves.
type stateLock struct {
	// state is the number of readers, plus writerBit while the writer has the lock or waits for it.
	state atomic.Int64

	mu       sync.Mutex
	waiting  int64         // readers that wait for the writer
	admitted chan struct{} // closed when those readers have the lock; nil if there are none
	drained  chan struct{} // closed when the last reader has left; nil unless the writer waits
}

const writerBit = 1 << 40

// rLockBefore takes the lock for reading. It returns false if ctx ends, or the next pulse comes, before that. p may be nil.
func (l *stateLock) rLockBefore(ctx context.Context, p *notify.Pulse) bool {
	for {
		if locked := l.tryRLock(); locked {
			return true
		}
		if admitted := l.queue(); admitted != nil {
			select {
			case <-admitted:
				return true
			case <-ctx.Done():
			case <-p.Next():
			}
			return !l.leaveQueue(admitted)
		}
	}
}

func (l *stateLock) tryRLock() (locked bool) {
	if l.state.Add(1) < writerBit {
		return true
	}
	l.rUnlock()
	return false
}

// queue registers a reader that waits. It returns nil if the writer has left meanwhile.
func (l *stateLock) queue() chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.state.Load() < writerBit {
		return nil
	}
	l.waiting++
	if l.admitted == nil {
		l.admitted = make(chan struct{})
	}
	return l.admitted
}

// leaveQueue undoes queue. It returns false if that is too late, because the reader has the lock.
func (l *stateLock) leaveQueue(admitted chan struct{}) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.admitted != admitted {
		return false
	}
	l.waiting--
	return true
}

func (l *stateLock) rUnlock() {
	if l.state.Add(-1) != writerBit {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	// Check again: this goroutine may be so late that a later writer waits for other readers.
	if l.drained != nil && l.state.Load() == writerBit {
		close(l.drained)
		l.drained = nil
	}
}

// lock takes the lock for writing. There is only one writer.
func (l *stateLock) lock() {
	if l.state.Add(writerBit) == writerBit {
		return
	}
	l.mu.Lock()
	if l.state.Load() == writerBit {
		l.mu.Unlock()
		return
	}
	drained := make(chan struct{})
	l.drained = drained
	l.mu.Unlock()
	<-drained
}

func (l *stateLock) unlock() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state.Add(l.waiting - writerBit)
	if l.admitted != nil {
		close(l.admitted)
		l.waiting, l.admitted = 0, nil
	}
}
