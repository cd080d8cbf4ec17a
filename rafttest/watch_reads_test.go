//go:build slow

package rafttest_test

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest"
)

// readCounts has the number of calls of each method of a Storage.
type readCounts struct{ initialState, entries, term, firstIndex, lastIndex, snapshot int }

// countingLog counts the calls of a Storage. It fails the test if one asks for an index after the log's end.
type countingLog struct {
	*raft.MemoryStorage
	t      *testing.T
	counts *readCounts
}

func counting(t *testing.T, counts *readCounts) func(*raft.Config) {
	return func(cfg *raft.Config) {
		cfg.Storage = countingLog{MemoryStorage: cfg.Storage.(*raft.MemoryStorage), t: t, counts: counts}
	}
}

func (s countingLog) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	s.counts.initialState++
	return s.MemoryStorage.InitialState()
}

func (s countingLog) Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	s.counts.entries++
	entries, err := s.MemoryStorage.Entries(lo, hi, maxBytes)
	assert.NotErrorIs(s.t, err, raft.ErrUnavailable)
	return entries, err
}

func (s countingLog) Term(i uint64) (uint64, error) {
	s.counts.term++
	term, err := s.MemoryStorage.Term(i)
	assert.NotErrorIs(s.t, err, raft.ErrUnavailable)
	return term, err
}

func (s countingLog) FirstIndex() (uint64, error) {
	s.counts.firstIndex++
	return s.MemoryStorage.FirstIndex()
}

func (s countingLog) LastIndex() (uint64, error) {
	s.counts.lastIndex++
	return s.MemoryStorage.LastIndex()
}

func (s countingLog) Snapshot() (*raftpb.Snapshot, error) {
	s.counts.snapshot++
	return s.MemoryStorage.Snapshot()
}

func TestWatchAddsOnlyHarmlessReads(t *testing.T) {
	for _, background := range []bool{false, true} {
		// run sends a snapshot, and restarts a member from it. It returns the calls before the restart, and all.
		run := func(watched bool) (running, all readCounts) {
			c := newRawCluster(t)
			if !watched {
				c.watch = func(*raft.Config) {}
			}
			adjust := func(cfg *raft.Config) {
				counting(t, &all)(cfg)
				cfg.BackgroundFetch, cfg.Rand = background, rand.New(rand.NewPCG(cfg.ID, 0))
			}
			c.bootstrap(adjust)
			c.sendSnapshot()
			c.fetch(5) // bypasses the count
			require.Equal(t, c.members[1].applied, c.members[3].applied)
			running = all
			c.restart(3, adjust)
			c.propose(1, 1)
			assert.Empty(t, c.reports.errors)
			return running, all
		}
		plainRunning, plain := run(false)
		watchedRunning, watched := run(true)
		assert.Equal(t, plain.snapshot, watched.snapshot)
		assert.Equal(t, plain.initialState, watched.initialState)
		assert.Equal(t, background, plainRunning.entries == watchedRunning.entries)
	}
}

func TestWatchReadsNothingWhileASnapshotIsSaved(t *testing.T) {
	var counts readCounts
	c := newRawCluster(t)
	c.bootstrap()
	saving, readys := false, 0
	var before readCounts
	c.restart(3, counting(t, &counts)).handle = func(m *rawMember, rd raft.Ready) {
		if rd.Snapshot != nil {
			saving, before = true, counts
		}
		if saving {
			readys++
		} else {
			m.handleSerially(rd)
		}
	}
	c.sendSnapshot()
	require.Greater(t, readys, 2)
	assert.Equal(t, before, counts)
}

func TestWatchAsksForNoMissingEntry(t *testing.T) {
	for _, background := range []bool{false, true} {
		c := newRawCluster(t)
		c.bootstrap(counting(t, &readCounts{}), func(cfg *raft.Config) { cfg.BackgroundFetch = background })
		c.members[2].handle = func(m *rawMember, _ raft.Ready) { m.Advance() }
		c.propose(1, 1)
		assert.Contains(t, c.reports.firstError(), "WriteBeforeAck")
	}
}

func TestWatchReadsNothingWhileAReadyWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var counts readCounts
		cfg := &raft.Config{ID: 1, Storage: raft.NewMemoryStorage()}
		counting(t, &counts)(cfg)
		rafttest.Watch(t)(cfg)
		node, err := raft.StartNode(cfg, threePeers)
		require.NoError(t, err)
		defer node.Stop()
		synctest.Wait()
		before := counts
		node.Status()
		synctest.Wait()
		assert.Equal(t, before, counts)
	})
}
