//go:build slow

package recipes

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"io"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/rafttest"
)

// Store is a state machine with its own lock.
type Store struct {
	mu     sync.RWMutex
	values Counters
}

func (s *Store) Apply(a Add) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.values.Apply(a)
}

func (s *Store) Snapshot() (func(io.Writer) error, error) {
	s.mu.RLock() // Apply takes s.mu.Lock
	return func(w io.Writer) error {
		defer s.mu.RUnlock()
		return json.NewEncoder(w).Encode(s.values) // the state, without the index
	}, nil
}

func (s *Store) Restore(r io.Reader) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.values.Restore(r)
}

// Journal is a sum on disk. Each Commit appends a sector, and a start reads up to the first missing one.
type Journal struct {
	file raftlog.File
	end  int64
	last sector

	full atomic.Bool // makes Commit fail
}

type sector struct {
	Written    bool
	Index, Sum uint64
	_          [495]byte
}

const sectorSize = 512

func (j *Journal) Sync() error { return j.file.Sync() }

func (j *Journal) Apply(n uint64) uint64 {
	j.last.Sum += n
	return j.last.Sum
}

func (j *Journal) Applied() (uint64, error) { return j.last.Index, nil }

func (j *Journal) Commit(index uint64) error {
	if j.full.Load() {
		return syscall.ENOSPC
	}
	j.last.Written = true
	j.last.Index = index
	err := binary.Write(io.NewOffsetWriter(j.file, j.end), binary.BigEndian, j.last)
	j.end += sectorSize
	return err
}

func (j *Journal) Snapshot() (func(io.Writer) error, error) {
	sum := j.last.Sum
	return func(w io.Writer) error { return binary.Write(w, binary.BigEndian, sum) }, nil
}

// Restore writes the file anew.
func (j *Journal) Restore(r io.Reader) error {
	_, err := j.file.WriteAt(make([]byte, j.end), 0)
	j.end = 0
	return cmp.Or(err, binary.Read(r, binary.BigEndian, &j.last.Sum))
}

func openJournal(t *testing.T, disk *memfs.FS) *Journal {
	file, err := disk.Open("/journal", true)
	require.NoError(t, err)
	require.NoError(t, disk.SyncDir("/"))
	for j := (&Journal{file: file}); ; j.end += sectorSize {
		var next sector
		if err := binary.Read(io.NewSectionReader(file, j.end, sectorSize), binary.BigEndian, &next); err != nil || !next.Written {
			return j
		}
		j.last = next
	}
}

func TestSnapshotUnderALockHasNoLaterCommand(t *testing.T) {
	s := &Store{values: Counters{"visits": 1}}
	write, err := s.Snapshot()
	require.NoError(t, err)
	require.False(t, s.mu.TryLock(), "Apply must wait")
	var file bytes.Buffer
	require.NoError(t, write(&file))
	assert.Equal(t, 2, s.Apply(visit(1)))
	require.NoError(t, s.Restore(&file))
	assert.Equal(t, Counters{"visits": 1}, s.values)
}

// Like Linux, memfs drops the writes of a failed sync, still returns them to readers, and lets the next sync succeed.
func TestFailedSyncLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fails atomic.Bool
		disk := memfs.New()
		disk.Fault = func(op memfs.Op) error {
			if op.Kind == memfs.Sync && fails.Swap(false) {
				return syscall.EIO
			}
			return nil
		}
		c := rafttest.NewCluster(t, 1, func(string) *Journal { return openJournal(t, disk) }, quiet)
		fails.Store(true)
		do(t, c.Member(1), 1)
		assert.ErrorIs(t, c.Member(1).Snapshot(soon(t)), syscall.EIO)
		for range 3 {
			do(t, c.Member(1), 1)
			assert.NoError(t, c.Member(1).Snapshot(soon(t)))
			time.Sleep(5 * time.Second)
		}
		c.Crash(1)
		disk.PowerFailure(nil, 0)
		assert.EqualValues(t, 5, do(t, c.Start(1), 1))
		assert.NoError(t, c.Member(1).Snapshot(soon(t)))
	})
}
