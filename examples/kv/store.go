package main

import (
	"errors"
	"maps"
	"sync"

	"github.com/raft/raft/raftpb"
)

// maxState limits the bytes of all keys and values, because a snapshot is a single record of the log.
// raftlog is made for small records: a larger store would write its snapshots to files, and log only their names.
const maxState = 32 << 20

var errFull = errors.New("the store would exceed 32 MiB: delete some keys")

// command is the content of a log entry. ID links it to the request that waits for it.
type command struct {
	ID, Key string
	Value   []byte
	Delete  bool
}

// state is equal on all members that have applied the same entries. A snapshot holds it as JSON.
type state struct {
	Values map[string][]byte
	Bytes  int
	// Addresses also has the removed members, so that their ids are not used again.
	Addresses map[uint64]string
}

// apply must be deterministic, also when it refuses a command.
func (s *state) apply(c command) error {
	bytes := s.Bytes
	if old, found := s.Values[c.Key]; found {
		bytes -= len(c.Key) + len(old)
	}
	if c.Delete {
		delete(s.Values, c.Key)
	} else {
		bytes += len(c.Key) + len(c.Value)
		if bytes > maxState {
			return errFull
		}
		s.Values[c.Key] = c.Value
	}
	s.Bytes = bytes
	return nil
}

// store shares the state between the applier, which changes it, and the requests.
// A value is never changed in place, so it may be used after the lock is released.
type store struct {
	mu    sync.Mutex
	state state
	conf  *raftpb.ConfState // the members that belong to this state
}

func newStore() *store {
	return &store{state: state{Values: map[string][]byte{}, Addresses: map[uint64]string{}}}
}

func (s *store) apply(c command) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.apply(c)
}

func (s *store) get(key string) (value []byte, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	value, found = s.state.Values[key]
	return value, found
}

func (s *store) size() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.Bytes
}

func (s *store) members() (conf *raftpb.ConfState, addresses map[uint64]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conf, maps.Clone(s.state.Addresses)
}

func (s *store) setMembers(conf *raftpb.ConfState, addresses map[uint64]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conf = conf
	s.state.Addresses = addresses
}

// clone copies the maps, but shares the values.
func (s *store) clone() (state, *raftpb.ConfState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return state{Values: maps.Clone(s.state.Values), Bytes: s.state.Bytes, Addresses: maps.Clone(s.state.Addresses)}, s.conf
}

func (s *store) replace(restored state, conf *raftpb.ConfState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state = restored
	s.conf = conf
}
