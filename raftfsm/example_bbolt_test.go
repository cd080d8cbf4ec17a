package raftfsm_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/raft/raft/raftfsm"
	"github.com/raft/raft/replica"
)

var (
	valuesBucket  = []byte("values")
	raftBucket    = []byte("raft")
	checkpointKey = []byte("checkpoint")
)

// Put is a command, encoded as JSON.
type Put struct{ Key, Value string }

// BoltFSM is a raft.FSM on bbolt, with a cache of all values. It never commits: BoltMachine.Commit does.
type BoltFSM struct {
	db    *bbolt.DB
	cache map[string]string // needs no lock if it is read inside Member.Read
	tx    *bbolt.Tx         // the changes since the last Commit, or nil
	err   error             // the first failure of this member
}

// load fills the cache at start. The member neither restores nor replays the commands that the database already has.
func (f *BoltFSM) load(tx *bbolt.Tx) error {
	if _, err := tx.CreateBucketIfNotExists(raftBucket); err != nil {
		return err
	}
	values, err := tx.CreateBucketIfNotExists(valuesBucket)
	if err != nil {
		return err
	}
	f.cache = map[string]string{}
	return values.ForEach(func(key, value []byte) error {
		f.cache[string(key)] = string(value)
		return nil
	})
}

// update replaces DB.Update. It leaves the transaction open, and keeps a failure for Commit, which stops the member.
func (f *BoltFSM) update(change func(*bbolt.Tx) error) {
	if f.err == nil && f.tx == nil {
		f.tx, f.err = f.db.Begin(true)
	}
	if f.err == nil {
		f.err = change(f.tx)
	}
}

func (f *BoltFSM) put(key, value string) {
	f.update(func(tx *bbolt.Tx) error { return tx.Bucket(valuesBucket).Put([]byte(key), []byte(value)) })
	f.cache[key] = value
}

// Apply returns the previous value. A bad command fails on all members alike, so its error is a result.
func (f *BoltFSM) Apply(entry *raft.Log) any {
	var command Put
	if err := json.Unmarshal(entry.Data, &command); err != nil {
		return err
	}
	strict := json.NewDecoder(bytes.NewReader(entry.Data))
	strict.DisallowUnknownFields()
	if err := strict.Decode(new(Put)); err != nil { // a later release may know the field, so this member must stop
		f.err = cmp.Or(f.err, err)
		return nil
	}
	if command.Key == "" || len(command.Key) > bbolt.MaxKeySize {
		return errors.New("the key is empty or too long")
	}
	previous := f.cache[command.Key]
	f.put(command.Key, command.Value)
	return previous
}

// Snapshot copies the values. It leaves out the checkpoint, which belongs to this member.
func (f *BoltFSM) Snapshot() (raft.FSMSnapshot, error) { return boltSnapshot(maps.Clone(f.cache)), nil }

// Restore replaces the values in both the database and the cache. A Commit follows.
func (f *BoltFSM) Restore(r io.ReadCloser) error {
	var values boltSnapshot
	if err := json.NewDecoder(r).Decode(&values); err != nil {
		return err
	}
	f.update(func(tx *bbolt.Tx) error {
		if err := tx.DeleteBucket(valuesBucket); err != nil {
			return err
		}
		_, err := tx.CreateBucket(valuesBucket)
		return err
	})
	clear(f.cache)
	for _, key := range slices.Sorted(maps.Keys(values)) { // a large transaction is slow in any other order
		f.put(key, values[key])
	}
	return f.err
}

type boltSnapshot map[string]string

func (s boltSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := json.NewEncoder(sink).Encode(s); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (boltSnapshot) Release() {}

// BoltMachine adds the methods of replica.Persistent to the wrapper.
type BoltMachine struct {
	*raftfsm.Machine
	fsm *BoltFSM
}

var _ replica.Persistent = (*BoltMachine)(nil)

// checkpoint says which commands the database includes.
type checkpoint struct {
	Index    uint64
	Progress raftfsm.Progress
}

// OpenBolt opens or creates the database in dir.
func OpenBolt(dir string) (*BoltMachine, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	db, err := bbolt.Open(filepath.Join(dir, "state.db"), 0o600, &bbolt.Options{Timeout: time.Second})
	if err != nil {
		return nil, err
	}
	fsm := &BoltFSM{db: db}
	if err := db.Update(fsm.load); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return &BoltMachine{Machine: raftfsm.New(fsm), fsm: fsm}, nil
}

// Applied continues from the stored checkpoint.
func (m *BoltMachine) Applied() (uint64, error) {
	var stored checkpoint
	err := m.fsm.db.View(func(tx *bbolt.Tx) error {
		encoded := tx.Bucket(raftBucket).Get(checkpointKey)
		if encoded == nil {
			return nil
		}
		return json.Unmarshal(encoded, &stored)
	})
	if err != nil || stored.Index == 0 {
		return 0, err
	}
	m.Resume(stored.Progress)
	return stored.Index, nil
}

// Commit stores a batch of commands and its checkpoint in one transaction.
func (m *BoltMachine) Commit(index uint64) error {
	encoded, err := json.Marshal(checkpoint{Index: index, Progress: m.Progress()})
	if err != nil {
		return err
	}
	m.fsm.update(func(tx *bbolt.Tx) error { return tx.Bucket(raftBucket).Put(checkpointKey, encoded) })
	if m.fsm.err != nil {
		return m.fsm.err
	}
	tx := m.fsm.tx
	m.fsm.tx = nil
	return tx.Commit()
}

// Sync has nothing to do, because bbolt syncs each commit. Never set NoSync: a power failure could
// then keep a commit's checkpoint, and lose its values.
func (*BoltMachine) Sync() error { return nil }

// Close discards uncommitted changes. Call it after Member.Close.
func (m *BoltMachine) Close() error {
	var err error
	if m.fsm.tx != nil {
		err = m.fsm.tx.Rollback() // otherwise DB.Close waits for it
	}
	return errors.Join(err, m.fsm.db.Close())
}

// runOnce starts a member, executes a command, prints the cache, and stops.
func runOnce(ctx context.Context, dir, command string) error {
	machine, err := OpenBolt(dir)
	if err != nil {
		return err
	}
	defer machine.Close()
	member, err := replica.Open(ctx, replica.Config{ID: 1, Dir: dir, Members: map[uint64]string{1: "127.0.0.1:0"}}, machine)
	if err != nil {
		return err
	}
	defer member.Close()
	if _, err := member.Do(ctx, raftfsm.NewCommand([]byte(command))); err != nil {
		return err
	}
	return member.Read(ctx, func(m *BoltMachine) { fmt.Println(m.fsm.cache) })
}

// An FSM on disk may implement replica.Persistent, so that many commands share one sync.
func Example_bbolt() {
	dir, err := os.MkdirTemp("", "member")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	for _, command := range []string{`{"Key": "a", "Value": "1"}`, `{"Key": "b", "Value": "2"}`} {
		if err := runOnce(context.Background(), dir, command); err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// map[a:1]
	// map[a:1 b:2]
}
