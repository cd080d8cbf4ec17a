package notify

import "sync"

// Mutex is a lock that may be held while a disk works. Inside testing/synctest, time stands still while a goroutine
// waits for a sync.Mutex, so a slow disk would never finish. It passes while goroutines wait for this lock.
//
// Callers get the lock in the order of their calls. The zero Mutex is unlocked.
type Mutex struct {
	mu       sync.Mutex
	unlocked sync.Cond
	// Each caller draws the ticket `next`, and has the lock while `serving` is that ticket.
	next, serving uint32
}

// Lock waits for the lock.
func (m *Mutex) Lock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.unlocked.L == nil {
		m.unlocked.L = &m.mu
	}
	ticket := m.next
	m.next++
	for m.serving != ticket {
		m.unlocked.Wait()
	}
}

// TryLock takes the lock if it is free, and reports whether it was.
func (m *Mutex) TryLock() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	free := m.next == m.serving
	if free {
		m.next++
	}
	return free
}

// Unlock releases the lock. It panics if the lock is free.
func (m *Mutex) Unlock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.next == m.serving {
		panic("notify: Unlock of an unlocked Mutex")
	}
	m.serving++
	m.unlocked.Broadcast()
}
