package raftfsm

import (
	"encoding/json"
	"io"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// store is a raft.FSM as programs write one. It has its own lock, and ignores an index that it has seen, or a lower term.
type store struct {
	mu sync.Mutex
	contents
}

type contents struct {
	Values      map[string]string
	Index, Term uint64
	LockedAt    time.Time
}

// lockTime is how long a write of the key "lock" keeps other writes of it out.
const lockTime = 300 * time.Millisecond

func newStore() *store { return &store{contents: contents{Values: map[string]string{}}} }

// Apply executes "key=value", and returns the former value.
func (s *store) Apply(entry *raft.Log) any {
	s.mu.Lock()
	defer s.mu.Unlock()
	key, value, _ := strings.Cut(string(entry.Data), "=")
	former := s.Values[key]
	if entry.Index <= s.Index || entry.Term < s.Term {
		return former
	}
	s.Index = entry.Index
	s.Term = entry.Term
	if key == "lock" {
		if former != "" && entry.AppendedAt.Sub(s.LockedAt) < lockTime {
			return former
		}
		s.LockedAt = entry.AppendedAt.UTC()
	}
	s.Values[key] = value
	return former
}

func (s *store) get(key string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Values[key]
}

func (s *store) clone() contents {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.contents
	c.Values = maps.Clone(c.Values)
	return c
}

func (s *store) Snapshot() (raft.FSMSnapshot, error) { return s.clone(), nil }

func (s *store) Restore(r io.ReadCloser) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.contents = newStore().contents
	return json.NewDecoder(r).Decode(&s.contents)
}

func (c contents) Persist(sink raft.SnapshotSink) error {
	defer sink.Cancel()
	if err := json.NewEncoder(sink).Encode(c); err != nil {
		return err
	}
	return sink.Close()
}

func (contents) Release() {}
