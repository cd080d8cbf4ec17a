package raftfsm

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

var errCancelled = errors.New("the FSM has cancelled its snapshot")

// persist also fails if Persist reports its failure only by Cancel.
func persist(snapshot raft.FSMSnapshot, w io.Writer, id string) error {
	s := &sink{Writer: w, id: id}
	if err := snapshot.Persist(s); err != nil {
		return err
	}
	return s.err
}

// sink obeys the first of Close and Cancel, because Persist may defer the other.
type sink struct {
	io.Writer
	id     string
	closed bool
	err    error
}

func (s *sink) ID() string { return s.id }

func (s *sink) Close() error {
	s.closed = true
	return nil
}

func (s *sink) Cancel() error {
	if !s.closed {
		s.err = errCancelled
	}
	return nil
}

// sinkIDs holds the ids of the snapshots that are being written.
type sinkIDs struct {
	mu    sync.Mutex
	inUse []string
}

// acquire returns an id in the format of hashicorp's stores: term-index-milliseconds.
//
// The id comes from the replicated state, so members usually write equal snapshots even if Persist stores it.
// But Persist may also name a file after it, so concurrent snapshots of one state get different milliseconds.
// If Persist stores the id, these snapshots differ, and only a replica.Digester makes Verify reliable.
func (s *sinkIDs) acquire(p Progress) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	for millis := max(0, time.Unix(0, p.Time).UnixMilli()); ; millis++ {
		id := fmt.Sprintf("%d-%d-%d", p.Last.Term, p.Last.Index, millis)
		if !slices.Contains(s.inUse, id) {
			s.inUse = append(s.inUse, id)
			return id
		}
	}
}

func (s *sinkIDs) release(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inUse = slices.DeleteFunc(s.inUse, func(other string) bool { return other == id })
}
