package realparts

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// Database stores messages by key. One goroutine writes, while others may read.
type Database interface {
	// View calls read with a view that later writes do not change.
	View(read func(Getter) error) error
	// Write applies a batch atomically. A crash may lose only the last batches, and none that was synced.
	Write(batch Batch, sync bool) error
	Close() error
}

// Getter decodes the value of a key into m. A missing key is no error, and leaves m empty.
type Getter func(key string, m proto.Message) error

// Batch has new values by key. A nil value deletes its key.
type Batch map[string]proto.Message

// apply encodes the values, and passes each change to a database's transaction.
func (b Batch) apply(put func(key, value []byte) error, remove func(key []byte) error) error {
	for key, m := range b {
		if m == nil {
			if err := remove([]byte(key)); err != nil {
				return err
			}
			continue
		}
		value, err := proto.Marshal(m)
		if err != nil {
			return err
		}
		if err := put([]byte(key), value); err != nil {
			return err
		}
	}
	return nil
}

func (b Batch) deleteEntries(first, last uint64) {
	for i := first; i <= last; i++ {
		b[entryKey(i)] = nil
	}
}

const (
	hardStateKey = "hardstate"
	snapshotKey  = "snapshot"
	baseKey      = "base" // an Entry with the index and term directly before the log
	lastKey      = "last" // an Entry with the last index
)

func entryKey(index uint64) string { return fmt.Sprintf("entry/%016x", index) }

// Log is a raft.Storage on a Database. It has no state of its own, and so needs no mutex.
type Log struct{ Database }

// bounds says that the log has the entries in (base, last].
type bounds struct{ base, baseTerm, last uint64 }

func readBounds(get Getter) (bounds, error) {
	var base, last raftpb.Entry
	err := errors.Join(get(baseKey, &base), get(lastKey, &last))
	return bounds{base: base.Index, baseTerm: base.Term, last: last.Index}, err
}

func (l Log) bounds() (b bounds, err error) {
	err = l.View(func(get Getter) error {
		b, err = readBounds(get)
		return err
	})
	return b, err
}

func (l Log) get(key string, m proto.Message) error {
	return l.View(func(get Getter) error { return get(key, m) })
}

// InitialState implements raft.Storage. The state machine starts from the snapshot.
func (l Log) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	var hs raftpb.HardState
	var snap raftpb.Snapshot
	err := errors.Join(l.get(hardStateKey, &hs), l.get(snapshotKey, &snap))
	return &hs, snap.GetMetadata().GetConfState(), err
}

// FirstIndex implements raft.Storage.
func (l Log) FirstIndex() (uint64, error) {
	b, err := l.bounds()
	return b.base + 1, err
}

// LastIndex implements raft.Storage.
func (l Log) LastIndex() (uint64, error) {
	b, err := l.bounds()
	return b.last, err
}

// Term implements raft.Storage.
func (l Log) Term(i uint64) (uint64, error) {
	var e raftpb.Entry
	err := l.View(func(get Getter) error {
		switch b, err := readBounds(get); {
		case err != nil:
			return err
		case i < b.base:
			return raft.ErrCompacted
		case i > b.last:
			return raft.ErrUnavailable
		case i == b.base:
			e.Term = b.baseTerm
			return nil
		}
		return get(entryKey(i), &e)
	})
	return e.Term, err
}

// Entries implements raft.Storage.
func (l Log) Entries(lo, hi, maxBytes uint64) (entries []*raftpb.Entry, err error) {
	err = l.View(func(get Getter) error {
		switch b, err := readBounds(get); {
		case err != nil:
			return err
		case lo <= b.base:
			return raft.ErrCompacted
		case hi > b.last+1:
			return raft.ErrUnavailable
		}
		var size uint64
		for i := lo; i < hi; i++ {
			e := &raftpb.Entry{}
			if err := get(entryKey(i), e); err != nil {
				return err
			}
			size += uint64(raftpb.EntrySize(e))
			if i > lo && size > maxBytes {
				break
			}
			entries = append(entries, e)
		}
		return nil
	})
	return entries, err
}

// Snapshot implements raft.Storage.
func (l Log) Snapshot() (*raftpb.Snapshot, error) {
	snap := &raftpb.Snapshot{}
	if err := l.get(snapshotKey, snap); err != nil {
		return nil, err
	}
	if snap.Metadata == nil {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return snap, nil
}

// SaveReady stores the snapshot, entries and HardState of a Ready in one batch.
func (l Log) SaveReady(rd raft.Ready) error {
	b, err := l.bounds()
	if err != nil {
		return err
	}
	batch := Batch{}
	if meta := rd.Snapshot.GetMetadata(); meta.GetIndex() > 0 {
		if err := l.checkSnapshotIsNewer(meta.Index); err != nil {
			return err
		}
		batch.deleteEntries(b.base+1, b.last)
		batch[snapshotKey] = rd.Snapshot
		batch[baseKey] = &raftpb.Entry{Index: meta.Index, Term: meta.Term}
		batch[lastKey] = &raftpb.Entry{Index: meta.Index}
		b = bounds{base: meta.Index, baseTerm: meta.Term, last: meta.Index}
	}
	if n := len(rd.Entries); n > 0 {
		first := rd.Entries[0].Index
		if first <= b.base || first > b.last+1 {
			return fmt.Errorf("entry %d does not fit the log (%d, %d]", first, b.base, b.last)
		}
		batch.deleteEntries(first, b.last)
		for i, e := range rd.Entries {
			if e.Index != first+uint64(i) {
				return fmt.Errorf("entry %d does not follow entry %d", e.Index, rd.Entries[i-1].Index)
			}
			batch[entryKey(e.Index)] = e
		}
		batch[lastKey] = &raftpb.Entry{Index: rd.Entries[n-1].Index}
	}
	if proto.Size(rd.HardState) > 0 {
		batch[hardStateKey] = rd.HardState
	}
	if len(batch) == 0 {
		return nil
	}
	return l.Write(batch, rd.MustSync)
}

func (l Log) checkSnapshotIsNewer(index uint64) error {
	var old raftpb.Snapshot
	if err := l.get(snapshotKey, &old); err != nil {
		return err
	}
	if index <= old.GetMetadata().GetIndex() {
		return raft.ErrSnapOutOfDate
	}
	return nil
}

// SaveSnapshot stores the state after entry i. It needs no sync: a crash that loses it also loses any later Compact.
func (l Log) SaveSnapshot(i uint64, cs *raftpb.ConfState, data []byte) error {
	term, err := l.Term(i)
	if err != nil {
		return err
	}
	meta := &raftpb.SnapshotMetadata{Index: i, Term: term, ConfState: cs}
	return l.Write(Batch{snapshotKey: &raftpb.Snapshot{Metadata: meta, Data: data}}, false)
}

// Compact removes the entries up to i, which the snapshot must cover.
func (l Log) Compact(i uint64) error {
	b, err := l.bounds()
	if err != nil {
		return err
	}
	if i <= b.base {
		return raft.ErrCompacted
	}
	term, err := l.Term(i)
	if err != nil {
		return err
	}
	batch := Batch{baseKey: &raftpb.Entry{Index: i, Term: term}}
	batch.deleteEntries(b.base+1, i)
	return l.Write(batch, false)
}
