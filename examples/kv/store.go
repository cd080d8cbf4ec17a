package main

import (
	"encoding/base64"
	"encoding/json"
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

// maxEncodedSize bounds the size as JSON, which escapes a byte of the key with up to six.
func (c command) maxEncodedSize() int {
	return len(`{"ID":"","Key":"","Value":null,"Delete":false}`) + len(c.ID) + 6*len(c.Key) + base64.StdEncoding.EncodedLen(len(c.Value))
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

// encodedSize counts a key with the escapes that it has in a snapshot, which take up to six times its size.
// A value needs no such care: base64 adds a third to each.
func encodedSize(key string, value []byte) int {
	quoted, _ := json.Marshal(key) // a string cannot fail
	return len(quoted) - len(`""`) + len(value)
}

// encodedSizeOf returns 0 if the key does not exist.
func (s *state) encodedSizeOf(key string) int {
	if value, found := s.Values[key]; found {
		return encodedSize(key, value)
	}
	return 0
}

// store shares the state between the applier, which changes it, and the requests.
// A value is never changed in place, so it may be used after the lock is released.
type store struct {
	mu      sync.Mutex
	state   state
	conf    *raftpb.ConfState // the members that belong to this state
	index   uint64            // of the last entry that was applied to the state or the members
	written int               // the bytes of all commands since the start
	encoded int               // the sum of encodedSize over all keys
}

func newStore() *store {
	return &store{state: state{Values: map[string][]byte{}, Addresses: map[uint64]string{}}}
}

func (s *store) apply(index uint64, c command) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.index = index
	s.written += len(c.ID) + len(c.Key) + len(c.Value)
	before := s.state.encodedSizeOf(c.Key)
	err := s.state.apply(c)
	s.encoded += s.state.encodedSizeOf(c.Key) - before
	return err
}

// fits reports whether a command may be proposed. The writes in flight can exceed maxState a little. But a new rule
// in apply would make members of two releases differ, and change what a stored log means.
func (s *store) fits(c command) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	growth := encodedSize(c.Key, c.Value) - s.state.encodedSizeOf(c.Key)
	return c.Delete || growth <= 0 || s.encoded+growth <= maxState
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

func (s *store) setMembers(index uint64, conf *raftpb.ConfState, addresses map[uint64]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.index = index
	s.conf = conf
	s.state.Addresses = addresses
}

func (s *store) replace(restored state, meta *raftpb.SnapshotMetadata) {
	encoded := 0
	for key, value := range restored.Values {
		encoded += encodedSize(key, value)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.encoded = encoded
	s.index = meta.Index
	s.state = restored
	s.conf = meta.ConfState
}

// snapshot is a copy of the store after the entry at index.
type snapshot struct {
	index   uint64
	written int
	conf    *raftpb.ConfState
	state   state
	data    []byte // set by encode
	// previous is the index up to which the log is compacted once the snapshot is stored.
	previous uint64
}

// snapshot copies the maps, but shares the values. So it is much faster than encode.
func (s *store) snapshot() snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	copied := state{Values: maps.Clone(s.state.Values), Bytes: s.state.Bytes, Addresses: maps.Clone(s.state.Addresses)}
	return snapshot{index: s.index, written: s.written, conf: s.conf, state: copied}
}

func (s *snapshot) encode() {
	s.data, _ = json.Marshal(s.state) // this type cannot fail
}
