package storagetest_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"maps"
	"strconv"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/storagetest"
)

func TestDatabaseStore(t *testing.T) { runOnMemfs(t, openDatabases) }

// database is a key-value store with atomic batches, which are durable only after a sync.
type database struct {
	file   raftlog.File
	end    int64
	values batch
}

// batch holds changes. An empty value deletes its key.
type batch map[string][]byte

func (b batch) encode() []byte {
	payload := []byte{0} // a frame must not be empty
	for key, value := range b {
		payload = append(payload, frame(append([]byte(key+"="), value...))...)
	}
	return frame(payload)
}

func (b batch) setNumber(key string, n uint64) { b[key] = binary.BigEndian.AppendUint64(nil, n) }

func (b batch) set(key string, m proto.Message) { b[key], _ = proto.Marshal(m) }

// openDatabase writes the content to a new file, which drops a torn write and repeats an unsynced one.
func openDatabase(d *disk, name string) (*database, error) {
	content, err := readFile(d, name)
	if err != nil {
		return nil, err
	}
	db := &database{values: batch{}}
	for _, payload := range frames(content) {
		for _, pair := range frames(payload[1:]) {
			key, value, _ := bytes.Cut(pair, []byte("="))
			db.put(string(key), value)
		}
	}
	content = db.values.encode()
	db.end = int64(len(content))
	db.file, err = replaceFile(d, name, content)
	return db, err
}

func (db *database) put(key string, value []byte) {
	db.values[key] = value
	if len(value) == 0 {
		delete(db.values, key)
	}
}

func (db *database) write(b batch) error {
	content := b.encode()
	if _, err := db.file.WriteAt(content, db.end); err != nil {
		return err
	}
	db.end += int64(len(content))
	for key, value := range b {
		db.put(key, value)
	}
	return nil
}

func (db *database) number(key string) uint64 {
	if value, ok := db.values[key]; ok {
		return binary.BigEndian.Uint64(value)
	}
	return 0
}

// databaseStore keeps its log in one database, and its state machine in another, which it rarely syncs.
// It stores no snapshots, but makes one in the background for each request. It compacts by itself, in Save.
type databaseStore struct {
	crashable
	mu         sync.Mutex
	log, state *database
	job        chan *raftpb.Snapshot // nil if no snapshot is being made
}

// keptEntries is the number of applied entries that stay in the log.
const keptEntries = 4

func entryKey(i uint64) string { return strconv.FormatUint(i, 10) }

func openDatabases(fs *memfs.FS) (_ storagetest.Store, err error) {
	s := &databaseStore{}
	s.crashable = crashable{disk: &disk{FS: fs}, open: openDatabases, save: s.Save}
	if err := makeDir(s.disk); err != nil {
		return nil, err
	}
	if s.log, err = openDatabase(s.disk, dir+"/log"); err != nil {
		return nil, err
	}
	if s.state, err = openDatabase(s.disk, dir+"/state"); err != nil {
		return nil, err
	}
	return s, s.restore()
}

// restore replaces the state by the received snapshot, unless that is done already.
func (s *databaseStore) restore() error {
	snap := &raftpb.Snapshot{}
	err := proto.Unmarshal(s.log.values["received"], snap)
	if err != nil || snap.GetMetadata().GetIndex() <= s.state.number("applied") {
		return err
	}
	b, err := parseState(snap.Data)
	if err != nil {
		return err
	}
	for key := range s.state.values {
		if _, ok := b[key]; !ok {
			b[key] = nil
		}
	}
	b.setNumber("applied", snap.Metadata.Index)
	b.setNumber("term", snap.Metadata.Term)
	b.set("conf", snap.Metadata.ConfState)
	return s.state.write(b)
}

func parseState(data []byte) (batch, error) {
	b := batch{}
	if len(data) == 0 {
		return b, nil
	}
	return b, json.Unmarshal(data, &b)
}

func (s *databaseStore) Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := batch{}
	start := s.log.number("start")
	last := s.log.number("last")
	remove := func(lo, hi uint64) {
		for i := lo; i <= hi; i++ {
			b[entryKey(i)] = nil
		}
	}
	if applied := s.state.number("applied"); snap == nil && applied > start+2*keptEntries {
		if err := s.state.file.Sync(); err != nil {
			return err
		}
		e, err := s.entry(applied - keptEntries)
		if err != nil {
			return err
		}
		remove(start+1, e.Index)
		b.setNumber("start", e.Index)
		b.setNumber("start term", e.Term)
	}
	if snap != nil {
		if _, err := parseState(snap.Data); err != nil {
			return err
		}
		remove(start+1, last)
		b.set("received", snap)
		b.setNumber("start", snap.Metadata.Index)
		b.setNumber("start term", snap.Metadata.Term)
		b.setNumber("last", snap.Metadata.Index)
	}
	if len(entries) > 0 {
		remove(entries[0].Index, last)
	}
	for _, e := range entries {
		b.set(entryKey(e.Index), e)
		b.setNumber("last", e.Index)
	}
	if hs != nil {
		b.set("hard", hs)
	}
	if err := s.log.write(b); err != nil {
		return err
	}
	if err := s.log.file.Sync(); err != nil || snap == nil {
		return err
	}
	return s.restore()
}

// CreateSnapshot only applies the entries.
func (s *databaseStore) CreateSnapshot(i uint64, cs *raftpb.ConfState) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := batch{}
	for next := s.state.number("applied") + 1; next <= i; next++ {
		e, err := s.entry(next)
		if err != nil {
			return err
		}
		b.setNumber(fmt.Sprint("key ", e.Index%5), uint64(crc32.ChecksumIEEE(e.Data)))
		b.setNumber("term", e.Term)
	}
	b.setNumber("applied", i)
	b.set("conf", cs)
	return s.state.write(b)
}

func (s *databaseStore) Compact(uint64) error { return nil }

func (s *databaseStore) Snapshot() (*raftpb.Snapshot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.job == nil {
		job := make(chan *raftpb.Snapshot, 1)
		view := &database{values: maps.Clone(s.state.values)}
		go func() { job <- snapshotOf(view) }()
		s.job = job
	}
	select {
	case snap := <-s.job:
		s.job = nil
		return snap, nil
	default:
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
}

// snapshotOf returns nil after an error, so that the next request tries again.
func snapshotOf(state *database) *raftpb.Snapshot {
	meta := &raftpb.SnapshotMetadata{Index: state.number("applied"), Term: state.number("term"), ConfState: &raftpb.ConfState{}}
	data, err := json.Marshal(state.values)
	if err != nil || proto.Unmarshal(state.values["conf"], meta.ConfState) != nil {
		return nil
	}
	return &raftpb.Snapshot{Metadata: meta, Data: data}
}

func (s *databaseStore) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	hs := &raftpb.HardState{}
	if err := proto.Unmarshal(s.log.values["hard"], hs); err != nil {
		return nil, nil, err
	}
	cs := &raftpb.ConfState{}
	return hs, cs, proto.Unmarshal(s.state.values["conf"], cs)
}

func (s *databaseStore) read(db *database, key string) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return db.number(key)
}

func (s *databaseStore) AppliedIndex() (uint64, error) { return s.read(s.state, "applied"), nil }
func (s *databaseStore) FirstIndex() (uint64, error)   { return s.read(s.log, "start") + 1, nil }
func (s *databaseStore) LastIndex() (uint64, error)    { return s.read(s.log, "last"), nil }

func (s *databaseStore) entry(i uint64) (*raftpb.Entry, error) {
	value, ok := s.log.values[entryKey(i)]
	if i <= s.log.number("start") {
		return nil, raft.ErrCompacted
	} else if !ok {
		return nil, raft.ErrUnavailable
	}
	e := &raftpb.Entry{}
	return e, proto.Unmarshal(value, e)
}

func (s *databaseStore) Term(i uint64) (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i == s.log.number("start") {
		return s.log.number("start term"), nil
	}
	e, err := s.entry(i)
	return e.GetTerm(), err
}

func (s *databaseStore) Entries(lo, hi, maxBytes uint64) (entries []*raftpb.Entry, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var size uint64
	for i := lo; i < hi; i++ {
		e, err := s.entry(i)
		if err != nil {
			return nil, err
		}
		size += uint64(raftpb.EntrySize(e))
		if size > maxBytes && i > lo {
			break
		}
		entries = append(entries, e)
	}
	return entries, nil
}
