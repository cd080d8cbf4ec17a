//go:build slow

package replica_test

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// replaying is a machine whose replay takes longer than a member waits for a leader.
type replaying struct{ Counters }

func (r replaying) Apply(a Add) int {
	time.Sleep(200 * time.Millisecond)
	return r.Counters.Apply(a)
}

func (r replaying) visits() int { return r.Counters["visits"] }

type replayingOnDisk struct {
	replaying
	index uint64
}

func (r *replayingOnDisk) Applied() (uint64, error)  { return r.index, nil }
func (r *replayingOnDisk) Commit(index uint64) error { r.index = index; return nil }
func (*replayingOnDisk) Sync() error                 { return nil }

type visited interface {
	Apply(Add) int
	Snapshot() (func(io.Writer) error, error)
	Restore(io.Reader) error
	visits() int
}

type replayCluster = rafttest.Cluster[visited, Add, int]

// replayCase says what happens to member 1 after it has answered 30 commands.
type replayCase struct {
	members                 int
	onDisk, snapshot, peers bool
	stop                    func(*testing.T, *replayCluster)
	// want is the least number of commands that ReadAfter sees, or 0 if it must wait.
	want int
}

func TestReadAfterWaitsForTheReplay(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	kill := func(_ *testing.T, c *replayCluster) { c.Kill(1) }
	killAll := func(_ *testing.T, c *replayCluster) { c.Kill(1); c.Kill(2); c.Kill(3) }
	leaveTail := func(t *testing.T, c *replayCluster) {
		require.NoError(t, c.Member(1).Lead(t.Context(), 1))
		c.CutOff(1)
		for range 5 {
			go c.Member(1).Do(t.Context(), Add{"lost", 1})
		}
		time.Sleep(100 * time.Millisecond)
		s := statusOf(c.Member(1))
		require.Greater(t, s.LastIndex, s.Committed+1, "the log of the next leader is shorter")
		c.Kill(1)
		time.Sleep(5 * time.Second)
	}
	for name, tt := range map[string]replayCase{
		"in memory":            {members: 3, stop: kill, want: 30},
		"with a snapshot":      {members: 3, snapshot: true, stop: kill, want: 30},
		"on disk":              {members: 3, onDisk: true, stop: kill, want: 30},
		"a lone member":        {members: 1, stop: kill, want: 30},
		"all restart":          {members: 3, stop: func(t *testing.T, c *replayCluster) { killAll(t, c); c.Start(2); c.Start(3) }, want: 30},
		"no majority":          {members: 3, stop: killAll, want: 29}, // the stored commit index lags
		"no majority, on disk": {members: 3, onDisk: true, stop: killAll, want: 30},
		"a majority that cannot elect": {members: 3, want: 29, stop: func(t *testing.T, c *replayCluster) {
			c.SlowDisk(2, time.Minute)
			c.Kill(1)
			c.Kill(3)
		}},
		"an uncommitted tail":        {members: 3, stop: leaveTail, want: 30},
		"an overwritten tail":        {members: 3, stop: func(t *testing.T, c *replayCluster) { leaveTail(t, c); c.Heal() }, want: 30},
		"an empty disk":              {members: 3, peers: true, stop: func(_ *testing.T, c *replayCluster) { c.Kill(1); c.Wipe(1) }, want: 30},
		"an empty disk, no majority": {members: 3, peers: true, stop: func(t *testing.T, c *replayCluster) { killAll(t, c); c.Wipe(1) }},
	} {
		runInBubble(t, name+"/zero token", func(t *testing.T) { tt.run(t, false) })
		runInBubble(t, name+"/old token", func(t *testing.T) { tt.run(t, true) })
	}
}

func (tt replayCase) run(t *testing.T, oldToken bool) {
	disks := map[string]visited{}
	c := rafttest.NewCluster(t, tt.members, func(dir string) visited {
		if !tt.onDisk {
			return replaying{Counters{}}
		} else if disks[dir] == nil {
			disks[dir] = &replayingOnDisk{replaying: replaying{Counters{}}}
		}
		return disks[dir]
	}, func(cfg *replica.Config) {
		if cfg.Quiesce = true; tt.peers {
			rafttest.Peers(tt.members)(cfg)
		}
	})
	var token replica.Token
	for i := range 30 {
		_, err := c.Member(1).Do(t.Context(), Add{"visits", 1})
		require.NoError(t, err)
		if i == 2 && oldToken {
			token = c.Member(1).Seen()
		} else if i == 5 && tt.snapshot {
			require.NoError(t, c.Member(1).Snapshot(t.Context()))
		}
	}
	time.Sleep(5 * time.Second)
	tt.stop(t, c)
	visits := 0
	err := c.Start(1).ReadAfter(within(t, 30*time.Second), token, func(m visited) { visits = m.visits() })
	if tt.want == 0 {
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "has not rebuilt its state")
		return
	}
	require.NoError(t, err)
	require.GreaterOrEqual(t, visits, tt.want)
}

// A member that has joined and caught up restarts without a majority.
func TestReadAfterOnJoinedMember(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for kind, options := range map[string][]replica.ChangeOption{"voter": nil, "non-voter": {replica.NonVoter}} {
		for _, how := range []string{"stop", "kill", "crash", "snapshot", "later command"} {
			runInBubble(t, kind+"/"+how, func(t *testing.T) {
				c := rafttest.NewCluster(t, 3, func(string) Counters { return Counters{} })
				for range 30 {
					_, err := c.Member(1).Do(t.Context(), Add{"visits", 1})
					require.NoError(t, err)
				}
				token := c.Member(1).Seen()
				c.Start(4)
				require.NoError(t, c.Member(1).Add(t.Context(), 4, c.Address(4), options...))
				time.Sleep(tier.Size(10*time.Second, time.Minute))
				require.NoError(t, c.Member(4).ReadAfter(within(t, time.Second), token, func(Counters) {}))
				switch how {
				case "stop":
					require.NoError(t, c.Stop(4))
				case "crash":
					c.Crash(4)
				case "snapshot":
					require.NoError(t, c.Member(4).Snapshot(t.Context()))
					c.Kill(4)
				case "later command":
					_, err := c.Member(4).Do(t.Context(), Add{"other", 1})
					require.NoError(t, err)
					fallthrough
				default:
					c.Kill(4)
				}
				c.CutOff(4)
				m, visits := c.Start(4), 0
				time.Sleep(10 * time.Second)
				require.NoError(t, m.ReadAfter(within(t, time.Minute), token, func(s Counters) { visits = s["visits"] }))
				require.Equal(t, 30, visits)
			})
		}
	}
}
