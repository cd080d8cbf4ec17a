// Package stack joins a Raft core with a log on disk and a transport, as its users do. Tutorial is
// examples/tutorial. Etcd has etcd's raft with its own wal and rafthttp.
//
// A member starts with an empty directory, and runs until its process ends. An error of its disk ends the process.
package stack

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"log"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	tick = 50 * time.Millisecond
	// SnapshotBytes is the size of the entries between two of etcd's snapshots. It is the default of package replica.
	SnapshotBytes = 8 << 20
)

// ErrRepeat means that a write was refused, or may have been lost with a leader. A benchmark
// can afford to apply such a write twice.
var ErrRepeat = errors.New("the write must be repeated")

// Config describes a member.
type Config struct {
	ID      uint64
	Dir     string
	Listen  string
	Members map[uint64]string // host and port, by id
	State   StateMachine
	TLS     *tls.Config // only for the tutorial; may be nil
}

// StateMachine is called by one goroutine at a time.
type StateMachine interface {
	Apply(command []byte)
	Snapshot() ([]byte, error)
	Restore(data []byte) error
}

// Member is a running member.
type Member interface {
	// Write returns nil when this member has applied the command.
	Write(ctx context.Context, command []byte) error
	// Leader returns 0 if this member knows no leader.
	Leader() uint64
}

// spawn runs a part of a member, which returns only if it fails.
func spawn(part func() error) {
	go func() { log.Fatal("a member has failed: ", part()) }()
}

func serve(address string, handler http.Handler) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	spawn(func() error { return http.Serve(listener, handler) })
	return nil
}

// queue passes work to one goroutine, in batches. It never blocks the sender.
type queue[T any] struct {
	mu     sync.Mutex
	items  []T
	pushed chan struct{}
}

func newQueue[T any]() *queue[T] { return &queue[T]{pushed: make(chan struct{}, 1)} }

func (q *queue[T]) push(item T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.items = append(q.items, item)
	select {
	case q.pushed <- struct{}{}:
	default:
	}
}

func (q *queue[T]) takeAll() []T {
	q.mu.Lock()
	defer q.mu.Unlock()
	items := q.items
	q.items = nil
	return items
}

// drain passes each batch to handle, until that fails.
func (q *queue[T]) drain(handle func([]T) error) error {
	for {
		<-q.pushed
		items := q.takeAll()
		if len(items) == 0 {
			continue
		}
		if err := handle(items); err != nil {
			return err
		}
	}
}

// idSize is the size of the request's id, which precedes the command in an entry.
const idSize = 8

// requests links committed entries to the clients that wait for them.
type requests struct {
	state  StateMachine
	lastID atomic.Uint64 // its first byte is the member's id
	term   uint64        // of the last applied entry

	mu      sync.Mutex
	waiting map[uint64]chan error
}

func newRequests(cfg Config) *requests {
	r := &requests{state: cfg.State, waiting: map[uint64]chan error{}}
	r.lastID.Store(cfg.ID << 56)
	return r
}

// do proposes a command, and waits until it is applied.
func (r *requests) do(ctx context.Context, command []byte, propose func(context.Context, []byte) error) error {
	id := r.lastID.Add(1)
	data := make([]byte, idSize+len(command))
	binary.BigEndian.PutUint64(data, id)
	copy(data[idSize:], command)
	applied := r.add(id)
	if err := propose(ctx, data); err != nil {
		r.finish(id)
		return err
	}
	select {
	case err := <-applied:
		return err
	case <-ctx.Done():
		r.finish(id)
		return ctx.Err()
	}
}

func (r *requests) add(id uint64) <-chan error {
	applied := make(chan error, 1)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.waiting[id] = applied
	return applied
}

func (r *requests) finish(id uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if applied, found := r.waiting[id]; found {
		close(applied)
		delete(r.waiting, id)
	}
}

// expire fails all waiting requests. Their entries may be lost, or hidden in a snapshot.
func (r *requests) expire() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, applied := range r.waiting {
		applied <- ErrRepeat
	}
	clear(r.waiting)
}

// apply takes a normal entry. A leader's first entry has no data.
func (r *requests) apply(term uint64, data []byte) {
	if term > r.term {
		r.term = term
		r.expire()
	}
	if len(data) > 0 {
		r.state.Apply(data[idSize:])
		r.finish(binary.BigEndian.Uint64(data))
	}
}
