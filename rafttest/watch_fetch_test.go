//go:build slow

package rafttest_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

func backgroundFetch(cfg *raft.Config) { cfg.BackgroundFetch = true }

// fetch does the fetches of member 1 for some ticks.
func (c *rawCluster) fetch(ticks int) {
	leader := c.members[1]
	for range ticks {
		for _, f := range leader.TakeFetches() {
			require.NoError(c.t, leader.Fetched(f.Do(leader.disk)))
		}
		c.tick(1)
	}
}

// lag makes member 3 need entries that only the leader's Storage has.
func (c *rawCluster) lag() {
	c.cut = 3
	c.propose(1, 3)
	c.cut = 0
	c.tick(2)
}

func fetchCases() []watchCase {
	// saving lets member 1 save other entries than its Readys have.
	saving := func(edit func(*raftpb.Entry)) func(*rawCluster) {
		return func(c *rawCluster) {
			c.members[1].handle = func(m *rawMember, rd raft.Ready) {
				var entries []*raftpb.Entry
				for _, e := range rd.Entries {
					entries = append(entries, &raftpb.Entry{Index: e.Index, Term: e.Term, Data: e.Data})
					edit(entries[len(entries)-1])
				}
				rd.Entries = entries
				m.handleSerially(rd)
			}
			c.lag()
			c.fetch(5)
		}
	}
	snapshotting := func(index uint64) func(*rawCluster) {
		return func(c *rawCluster) {
			old := c.members[1].conf
			c.lag()
			c.change(raftpb.ConfChangeAddLearnerNode, 4)
			c.members[1].snapshot(index, old, index)
			c.fetch(5)
		}
	}
	return bootstrapped([]watchCase{
		{"data are not saved", "ReadBack: member 1 was asked to save", saving(func(e *raftpb.Entry) { e.Data = nil })},
		{"another term is saved", "ReadBack: member 1 .*returns the term 3", saving(func(e *raftpb.Entry) { e.Term++ })},
		{"copies are saved", correct, saving(func(*raftpb.Entry) {})},
		{"a fetched snapshot with an old ConfState", "SnapshotMatchesIndex: member 1 has a snapshot at index 8", snapshotting(8)},
		{"a snapshot from before a change", correct, snapshotting(7)},
		{"a restart during a fetch", correct, func(c *rawCluster) {
			c.lag()
			require.NotEmpty(c.t, c.members[1].TakeFetches())
			c.restart(1, backgroundFetch)
			c.fetch(60)
		}},
	}, backgroundFetch, ownStorage)
}

func TestWatchSuspectsOnlyNeededFetches(t *testing.T) {
	for _, tt := range []struct {
		name, want string
		run        func(*rawCluster)
	}{
		{"never taken", "FinishFetches: member 1 .* for member 3, but TakeFetches was not called", func(*rawCluster) {}},
		{"dropped", "FinishFetches: member 1 .* but the result was never passed to Fetched", func(c *rawCluster) { c.members[1].TakeFetches() }},
		{"finished", "^$", func(c *rawCluster) { c.fetch(5) }},
		{"dropped, and no longer needed", "^$", func(c *rawCluster) {
			c.members[1].TakeFetches()
			c.change(raftpb.ConfChangeRemoveNode, 3)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newRawCluster(t)
			c.bootstrap(backgroundFetch)
			c.lag()
			tt.run(c)
			c.tick(40)
			c.reports.failed = true
			c.reports.end()
			assert.Empty(t, c.reports.errors)
			assert.Regexp(t, tt.want, strings.Join(c.reports.logs, "\n"))
		})
	}
}

// slowLog counts the calls of Entries and Snapshot, and lets each take some time.
type slowLog struct {
	raft.Storage
	takes        time.Duration
	begun, ended atomic.Int64
}

func (s *slowLog) read() {
	s.begun.Add(1)
	time.Sleep(s.takes)
	s.ended.Add(1)
}

func (s *slowLog) Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	s.read()
	return s.Storage.Entries(lo, hi, maxBytes)
}

func (s *slowLog) Snapshot() (*raftpb.Snapshot, error) {
	s.read()
	return s.Storage.Snapshot()
}

func TestWatchFollowsANodeThatStopsDuringAFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRawCluster(t)
		c.bootstrap(backgroundFetch)
		c.propose(1, 3)
		log := &slowLog{Storage: c.members[1].disk, takes: time.Second}
		restart := func() *raft.Node {
			cfg := &raft.Config{ID: 1, Storage: log, BackgroundFetch: true}
			c.watch(cfg)
			node, err := raft.RestartNode(cfg)
			require.NoError(t, err)
			t.Cleanup(node.Stop)
			synctest.Wait()
			return node
		}
		node, began := restart(), time.Now()
		require.Greater(t, log.begun.Load(), log.ended.Load())
		node.Status()
		assert.Zero(t, time.Since(began))
		node.Stop()
		assert.Equal(t, log.begun.Load(), log.ended.Load())

		assert.Len(t, (<-restart().Ready()).CommittedEntries, 7)
		assert.Empty(t, c.reports.errors)
	})
}
