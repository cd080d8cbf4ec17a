//go:build slow

package replica_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

// traffic counts the open connections, and their writes and received pings.
type traffic struct{ conns, sends atomic.Int64 }

type meteredConn struct {
	net.Conn
	traffic *traffic
	closed  atomic.Bool
}

func (c *meteredConn) Write(b []byte) (int, error) {
	c.traffic.sends.Add(1)
	return c.Conn.Write(b)
}

func (c *meteredConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.traffic.sends.Add(int64(min(n, 1)))
	return n, err
}

func (c *meteredConn) Close() error {
	if !c.closed.Swap(true) {
		c.traffic.conns.Add(-1)
	}
	return c.Conn.Close()
}

// crowd is a cluster whose first members vote. It meters the traffic between the others apart from the rest.
type crowd struct {
	*cluster
	voters, size  uint64
	between, rest traffic
	address       func(id uint64) string
}

func newCrowd(t *testing.T, voters, nonVoters uint64) *crowd {
	c := &crowd{voters: voters, size: voters + nonVoters}
	c.cluster = planCluster(t, int(voters), c.meter)
	c.address = c.Address
	for id := range voters {
		c.Start(id + 1)
	}
	c.add(1, 1)
	for id := voters + 1; id <= c.size; id++ {
		require.NoError(t, c.Member(1).Add(within(t, time.Minute), id, c.join(id, joins), replica.NonVoter))
	}
	return c
}

func (c *crowd) meter(cfg *replica.Config) {
	cfg.Tick = 0 // the default, because much time must pass
	self, dial := cfg.ID, cfg.Dial
	cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dial(ctx, address)
		if err != nil {
			return nil, err
		}
		counts := &c.between
		for voter := uint64(1); voter <= c.voters; voter++ {
			if self == voter || address == c.address(voter) {
				counts = &c.rest
			}
		}
		counts.conns.Add(1)
		return &meteredConn{Conn: conn, traffic: counts}, nil
	}
}

// settle waits until unused connections are closed.
func (c *crowd) settle() { time.Sleep(90 * time.Second) }

// sendsPerSecond returns the traffic between non-voters and the other traffic, while work is done at each tick.
func (c *crowd) sendsPerSecond(work func()) (between, rest int64) {
	between, rest = c.between.sends.Load(), c.rest.sends.Load()
	began := time.Now()
	for time.Since(began) < 3*time.Second {
		work()
		time.Sleep(tick)
	}
	perSecond := func(n int64) int64 { return n * int64(time.Second) / int64(time.Since(began)) }
	return perSecond(c.between.sends.Load() - between), perSecond(c.rest.sends.Load() - rest)
}

// seenBy returns what one member reports of another.
func (c *crowd) seenBy(id, other uint64) replica.MemberStatus {
	for _, m := range statusOf(c.Member(id)).Members {
		if m.ID == other {
			return m
		}
	}
	require.FailNow(c.t, "no such member", "%d", other)
	return replica.MemberStatus{}
}

func (c *crowd) requireHealthy() {
	c.t.Helper()
	for id := uint64(1); id <= c.size; id++ {
		s := statusOf(c.Member(id))
		require.Len(c.t, s.Members, int(c.size))
		require.Empty(c.t, s.Unready, "member %d", id)
		require.Empty(c.t, s.Warnings, "member %d", id)
		for _, m := range s.Members {
			require.True(c.t, !m.Unfit && m.Silent == 0 && m.LastError == "" && m.Trouble == "", "member %d reports %+v", id, m)
		}
	}
}

func TestNonVotersSendEachOtherNothing(t *testing.T) {
	tier.Slow(t)
	runInBubble(t, "", func(t *testing.T) {
		c := newCrowd(t, 3, 2)
		c.settle()
		visits := 1
		for name, work := range map[string]func(){"idle": func() {}, "writes": func() { visits++; c.add(4, visits) }} {
			between, rest := c.sendsPerSecond(work)
			assert.Zero(t, between, name)
			assert.NotZero(t, rest, name)
		}
		assert.Zero(t, c.between.conns.Load())
		c.requireHealthy()
	})
}

func TestNonVotersKnowEachOtherWithoutTraffic(t *testing.T) {
	tier.LongWithRace(t)
	version := func(v uint64) func(*replica.Config) { return func(cfg *replica.Config) { cfg.Version = v } }
	for name, test := range map[string]func(*testing.T, *crowd){
		"a failure and its end": func(t *testing.T, c *crowd) {
			c.Crash(5)
			time.Sleep(3 * time.Second)
			assert.True(t, c.seenBy(4, 5).Unfit)
			assert.NotZero(t, c.seenBy(4, 5).Silent)
			c.Start(5, joins)
		},
		"a failure without voters": func(t *testing.T, c *crowd) {
			c.Crash(1)
			time.Sleep(5 * time.Second)
			assert.Zero(t, c.seenBy(4, 5).Silent)
			c.Crash(2)
			c.Crash(3)
			c.Crash(5)
			time.Sleep(3 * time.Second)
			assert.NotZero(t, c.seenBy(4, 5).Silent)
			for _, id := range []uint64{1, 2, 3, 5} {
				c.Start(id, joins)
			}
		},
		"a quick restart with another version": func(t *testing.T, c *crowd) {
			for _, v := range []uint64{2, 1} {
				c.Kill(5)
				c.Start(5, joins, version(v))
				time.Sleep(time.Second)
				assert.Equal(t, v, c.seenBy(4, 5).Version)
				c.settle()
			}
		},
		"both are cut off from the voters": func(t *testing.T, c *crowd) {
			c.CutOff(4, 5)
			time.Sleep(3 * time.Second)
			assert.Zero(t, c.seenBy(4, 5).Silent)
			assert.NotZero(t, c.between.conns.Load())
			c.Heal()
		},
		"a promotion and a demotion": func(t *testing.T, c *crowd) {
			require.NoError(t, c.Member(1).Add(within(t, time.Minute), 5, c.Address(5)))
			c.settle()
			between, _ := c.sendsPerSecond(func() {})
			assert.NotZero(t, between)
			require.NoError(t, c.Member(1).Add(within(t, time.Minute), 5, c.Address(5), replica.NonVoter))
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCrowd(t, 3, 2)
			c.settle()
			test(t, c)
			c.settle()
			c.requireHealthy()
			assert.Zero(t, c.between.conns.Load())
		})
	}
}

// Each worker of a host gets all signs of life, also if it runs no group of their sender.
func TestNonVotersOnHostsSendEachOtherNothing(t *testing.T) {
	tier.Slow(t)
	runInBubble(t, "", func(t *testing.T) {
		c := &crowd{voters: 1}
		h := newHosts(t, 3, c.meter)
		c.address = h.Address
		join := func(group, voter, id uint64, options ...replica.ChangeOption) {
			h.startOn(id, replica.Group{ID: group, Join: true})
			require.NoError(t, h.members[voter][group].Add(within(t, time.Minute), id, h.Address(id), options...))
		}
		for group, voter := range map[uint64]uint64{1: 1, 2: 2} {
			h.start(group, voter)
			h.add(voter, group, 1)
		}
		join(1, 1, 2, replica.NonVoter)
		join(1, 1, 3, replica.NonVoter)
		c.settle()
		require.Zero(t, c.between.conns.Load())

		join(2, 2, 3)
		c.settle()
		require.NotZero(t, c.between.conns.Load(), "they vote in another group")
		require.Zero(t, statusOf(h.members[2][2]).Members[1].Silent)
	})
}

// This is the size that docs/operate/network.md names.
func TestLargestCluster(t *testing.T) {
	tier.Long(t)
	tier.LongWithRace(t)
	runInBubble(t, "", func(t *testing.T) {
		c := newCrowd(t, 7, 32)
		visits := 1
		allServe := func() {
			for id := uint64(1); id <= c.size; id++ {
				if c.Running(id) {
					visits++
					c.add(id, visits)
				}
			}
		}
		allServe()
		c.settle()
		require.Zero(t, c.between.conns.Load())
		require.EqualValues(t, 4*(7*6/2+7*32), c.rest.conns.Load())
		c.requireHealthy()

		for range 3 {
			c.Crash(c.Leader())
			c.Leader()
			allServe()
		}
		require.Zero(t, c.between.conns.Load())
		for id := uint64(1); id <= c.size; id++ {
			c.Crash(id)
		}
		for id := uint64(1); id <= c.size; id++ {
			c.Start(id, joins)
		}
		c.Leader()
		allServe()
		time.Sleep(3 * time.Second)
		c.requireHealthy()
	})
}
