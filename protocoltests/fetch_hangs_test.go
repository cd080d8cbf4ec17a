package protocoltests

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// These times are election timeouts.
const (
	hangLimit = 64
	never     = math.MaxInt32 / 100
)

func backgroundFetch(c *raft.Config) { c.BackgroundFetch = true }

// readTime returns how many election timeouts a read of this member takes.
type readTime func(member uint64, f raft.Fetch) int

func hangsOn(ids ...uint64) readTime {
	return func(member uint64, _ raft.Fetch) int {
		if slices.Contains(ids, member) {
			return never
		}
		return 0
	}
}

func allTake(timeouts int) readTime { return func(uint64, raft.Fetch) int { return timeouts } }

// writeWhileFetching proposes a command in each election timeout, and performs the members' fetches.
func (c *cluster) writeWhileFetching(timeouts int, takes readTime) {
	endsAt := map[int][]func(){}
	for now := range 10 * timeouts {
		if lead := c.leader(); lead != nil && now%10 == 0 {
			_ = lead.Propose([]byte("x")) // a transfer drops it
		}
		c.tick(1)
		for _, id := range c.ids {
			m := c.members[id]
			for _, f := range m.TakeFetches() {
				end := now + 10*takes(id, f)
				endsAt[end] = append(endsAt[end], func() { require.NoError(c.t, m.Fetched(f.Do(m.storage))) })
			}
		}
		for _, finish := range endsAt[now] {
			finish()
		}
	}
}

// Member 1 leads five voters, of which 4 and 5 lag.
func TestFetchThatHangsEndsTheLeadership(t *testing.T) {
	for _, tt := range []struct {
		name      string
		config    []func(*raft.Config)
		compacted bool
		restarted []uint64
		down      []uint64
		takes     readTime
		within    int
		handovers uint64
		silent    bool
	}{
		{name: "the others commit", takes: hangsOn(1), within: 70, handovers: 1},
		{name: "commits wait", down: []uint64{2}, takes: hangsOn(1), within: 70, handovers: 1},
		{name: "without check-quorum", config: []func(*raft.Config){noCheckQuorum}, takes: hangsOn(1), within: 70, handovers: 1},
		{name: "the successor cannot read either", takes: hangsOn(1, 2), within: 140, handovers: 2},
		{name: "the successor refuses", restarted: []uint64{2}, takes: hangsOn(1, 2), within: 140, handovers: 1},
		{name: "commits wait for a snapshot", compacted: true, down: []uint64{2}, takes: hangsOn(1), within: 70, handovers: 1},
		{name: "reads for another follower end", within: 70, handovers: 1,
			config: []func(*raft.Config){func(c *raft.Config) { c.MaxSizePerMsg, c.MaxInflightMsgs = 1, 1 }},
			takes: func(member uint64, f raft.Fetch) int {
				if member == 1 && f.For == 5 {
					return 30
				}
				return hangsOn(1)(member, f)
			}},

		{name: "slow reads", down: []uint64{2}, takes: allTake(hangLimit - 2), within: 140, silent: true},
		{name: "a long snapshot export", compacted: true, within: 160, takes: func(_ uint64, f raft.Fetch) int {
			if f.Hi == 0 {
				return 150
			}
			return 0
		}},
		{name: "no other member can lead", down: []uint64{2, 3}, takes: allTake(100), within: 210},
		{name: "all disks are slower than the limit", down: []uint64{2}, takes: allTake(100), within: 440, handovers: 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var logged errorLog
			c := newCluster(t, 5, append(tt.config, backgroundFetch, logged.config)...)
			c.elect(1)
			c.isolate(4, 5)
			c.writeWhileFetching(5, allTake(0))
			before := c.leader().Status()
			for id := uint64(1); id <= 3 && tt.compacted; id++ {
				c.members[id].compact()
			}
			for _, id := range tt.restarted {
				c.restart(id)
			}
			c.isolate(tt.down...)
			c.writeWhileFetching(tt.within, tt.takes)

			assert.Greater(t, c.members[4].index, before.LastIndex)
			assert.Greater(t, c.members[5].index, before.LastIndex)
			assert.Equal(t, before.Term+tt.handovers, c.leader().Status().Term)
			assert.Equal(t, tt.silent, logged.count("Storage hangs, or is very slow") == 0)
		})
	}
}

// Of four voters, 2 is dead and 4 needs a snapshot. So nothing commits until an export has ended.
func TestFetchOfSlowSnapshotOutlastsItsTerm(t *testing.T) {
	const export = 300
	c := newCluster(t, 4, backgroundFetch)
	c.elect(1)
	c.isolate(4)
	c.writeWhileFetching(5, allTake(0))
	for id := uint64(1); id <= 3; id++ {
		c.members[id].compact()
	}
	before := c.leader().Status()
	c.isolate(2)
	c.writeWhileFetching(export+hangLimit+15, func(_ uint64, f raft.Fetch) int {
		if f.Hi == 0 {
			return export
		}
		return 0
	})
	assert.Greater(t, c.leader().Status().Commit, before.Commit+1)
	assert.Greater(t, c.leader().Status().Term, before.Term+1)
}

// The follower that needs the read is silent at the first checks of each new leader.
func TestFetchLimitKeepsGrowingForALateFollower(t *testing.T) {
	c := newCluster(t, 4, backgroundFetch)
	c.elect(1)
	c.isolate(4)
	c.writeWhileFetching(5, allTake(0))
	before := c.leader().Status()
	heartbeats := map[uint64]int{}
	c.heal()
	c.cut = func(m *raftpb.Message) bool {
		if m.To == 4 && m.Type == raftpb.MsgHeartbeat {
			heartbeats[m.Term]++
		}
		return m.To == 4 && heartbeats[m.Term] < 15
	}
	c.writeWhileFetching(5*hangLimit+50, allTake(hangLimit+6))
	assert.Greater(t, c.members[4].index, before.LastIndex)
	assert.Equal(t, before.Term+3, c.leader().Status().Term, "each voter gives up once")
}

// Member 5 is dead, but no read has hung for it.
func TestFetchLimitReturnsBesideADeadMember(t *testing.T) {
	c := newCluster(t, 5, backgroundFetch)
	c.elect(1)
	for range 2 {
		c.isolate(4, 5)
		c.writeWhileFetching(5, allTake(0))
		c.isolate(5)
		c.writeWhileFetching(hangLimit+6, hangsOn(1))
		require.NotEqualValues(t, 1, c.leader().id)
		require.NoError(t, c.leader().TransferLeader(1))
		c.writeWhileFetching(5, allTake(0))
		require.EqualValues(t, 1, c.leader().id)
	}
}

func TestFetchThatHangsForADeadFollowerKeepsTheLeader(t *testing.T) {
	l, _ := startFetching(t, 0, nil)
	for range 2 * hangLimit {
		l.ticks(10)
		l.ackHeartbeats(2)
		require.Equal(t, raft.None, l.Status().LeadTransferee)
	}
	l.ackHeartbeats(3)
	l.ticks(10)
	require.EqualValues(t, 2, l.Status().LeadTransferee, "the follower is back")
}

// Member 1 has restarted with uncommitted entries, so they are only on its disk.
func TestFetchOfUncommittedEntriesHangs(t *testing.T) {
	for name, others := range map[string][]uint64{
		"the followers need them":    {1},
		"the leader must apply them": {1, 1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			c := clusterOf(t, map[uint64][]uint64{1: {1, 1, 1}, 2: others, 3: others}, 1, backgroundFetch)
			c.elect(1)
			c.writeWhileFetching(hangLimit+6, hangsOn(1))
			require.NotEqualValues(t, 1, c.leader().id)
			require.NotEmpty(t, c.leader().log)
		})
	}
}
