package main

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafthttp"
	"github.com/raft/raft/raftpb"
)

func TestEachSequentialWriteCostsOneSync(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		b.startAll()
		for _, via := range []uint64{1, 2} {
			for _, l := range b.launches {
				l.syncs.Store(0)
			}
			for range 20 {
				b.put(via, "key")
				time.Sleep(2 * tick) // all members learn the commit index before the next entry
			}
			for id, l := range b.launches {
				assert.EqualValues(t, 20, l.syncs.Load(), "member %d, for writes on member %d", id, via)
			}
		}
	})
}

// The members sync in parallel. The first write does not wait for the sync of the later ones, which share one.
func TestWritesOverlap(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		const syncTime = 10 * time.Millisecond
		leader := b.startAll()
		for _, l := range b.launches {
			l.syncTime.Store(int64(syncTime))
		}
		began := time.Now()
		var clients sync.WaitGroup
		for _, syncs := range []time.Duration{1, 2, 2, 2, 2} {
			clients.Go(func() {
				assert.NoError(t, leader.write(b.request(), command{Key: "key"}))
				assert.Equal(t, syncs*syncTime, time.Since(began))
			})
			time.Sleep(time.Millisecond)
		}
		clients.Wait()
	})
}

func TestWritesGoOnWhileFollowerCatchesUp(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		const readTime = 2 * time.Second // longer than an election timeout
		b.adjust = func(cfg *config) { cfg.logOptions.CacheSize = 1 }
		leader := b.startAll()
		b.stop(3)
		b.put(1, "missed")
		b.put(1, "also missed")
		b.launches[1].readTime.Store(int64(readTime))
		before := leader.raft.Status()
		b.launch(3, false, 1, 2, 3)
		returned := time.Now()
		for b.node(3).raft.Status().Applied < before.LastIndex {
			require.Less(t, time.Since(returned), time.Minute, "member 3 does not catch up")
			began := time.Now()
			b.put(1, "key")
			require.Zero(t, time.Since(began))
			time.Sleep(5 * tick)
		}
		assert.GreaterOrEqual(t, time.Since(returned), readTime, "the entries came from the disk")
		assert.Equal(t, before.Term, leader.raft.Status().Term)
	})
}

func TestMembershipChangeWaitsForItsCommitIndex(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		leader := b.startAll()
		b.launches[1].syncTime.Store(int64(time.Second))
		require.NoError(t, leader.raft.ProposeConfChange(b.request(), &raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode, NodeId: 3}))
		time.Sleep(1500 * time.Millisecond) // the entry is synced, but not the commit index
		assert.True(t, isMember(leader.raft.Status().Config, 3))
		time.Sleep(2 * time.Second)
		assert.False(t, isMember(leader.raft.Status().Config, 3))
	})
}

func TestForwardedWriteSurvivesItsLeader(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		b.startAll()
		b.stop(1)
		b.put(2, "key")
	})
}

func TestProposalIsLostOnlyIfNoSnapshotMayHideIt(t *testing.T) {
	for snapshotTerm, want := range map[uint64]error{4: raft.ErrProposalDropped, 5: errUnknown, 6: errUnknown} {
		a := applier{node: &node{store: newStore(), proposals: newProposals(), adapter: rafthttp.ForNode(nil)}}
		result := a.proposals.add("id", 5)
		require.NoError(t, a.restore(&raftpb.Snapshot{Data: []byte("{}"), Metadata: &raftpb.SnapshotMetadata{Index: 10, Term: snapshotTerm}}))
		assert.Equal(t, snapshotTerm > 5, len(result) == 1, "its entry may follow until a later term begins")
		a.advanceTo(11, 6)
		require.Len(t, result, 1)
		assert.Equal(t, want, <-result, "snapshot of term %d", snapshotTerm)
	}
}

func TestWriteWaitsForBytesInFlight(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		leader := b.startAll()
		require.NoError(t, leader.inFlight.acquire(b.request(), maxInFlight))
		require.Equal(t, errOverloaded, leader.write(b.request(), command{Key: "refused"}))
		time.AfterFunc(time.Second, func() { leader.inFlight.release(maxInFlight) })
		b.put(1, "delayed")
		assert.False(t, b.has(1, "refused"))
		assert.Zero(t, leader.inFlight.used)
	})
}

func TestFollowerServesMoreThanTheLeaderAcceptsAtOnce(t *testing.T) {
	if !tier.Full() {
		t.Skip("replicates 85 MiB: set RAFTTEST_LONG=1, without -race")
	}
	inBubble(t, func(t *testing.T, b *bubble) {
		b.startAll()
		for _, l := range b.launches {
			l.syncTime.Store(int64(time.Millisecond))
		}
		follower := b.node(2)
		large := command{Key: "key", Value: make([]byte, maxBody)}
		var clients sync.WaitGroup
		for range 64 {
			clients.Go(func() { assert.NoError(t, follower.write(b.request(), large)) })
		}
		clients.Wait()
	})
}

func TestSnapshotWaitsUntilLogOutgrowsStore(t *testing.T) {
	for _, tt := range []struct {
		name                 string
		entries              uint64
		logBytes, storeBytes int
		due                  bool
	}{
		{"few entries", 999, 80_000, 100, false},
		{"small store", 1000, 80_000, 100, true},
		{"large store", 3000, 240_000, 31 << 20, false},
		{"large store and log", 3000, 31 << 20, 31 << 20, true},
		{"few large entries", 50, maxLogBytes, 1 << 20, true},
	} {
		n := &node{config: config{snapshotEvery: 1000}, store: &store{state: state{Bytes: tt.storeBytes}}}
		a := applier{node: n, appliedIndex: tt.entries, logBytes: tt.logBytes}
		assert.Equal(t, tt.due, a.snapshotIsDue(), tt.name)
	}
}
