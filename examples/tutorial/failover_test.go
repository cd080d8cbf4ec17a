package main

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// link carries the connections that one member dials to another.
type link struct {
	refuses, loses atomic.Bool
	conns          sync.Map
}

type linkConn struct {
	net.Conn
	link *link
}

func (c linkConn) Write(p []byte) (int, error) {
	if c.link.loses.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (l *link) reset() {
	for conn := range l.conns.Range {
		conn.(net.Conn).Close()
	}
	l.loses.Store(false)
}

// links has a link from each of the members 1 to 5 to each other one.
type links [6][6]link

// restartOn restarts all members on these links. Then member 1 leads.
func (c *cluster) restartOn(links *links, adjust func(*config)) {
	for from := range uint64(len(c.members)) {
		from++
		c.stop(from)
		cfg := c.config(from, hostOf(from))
		cfg.dial = func(ctx context.Context, _, address string) (net.Conn, error) {
			var l *link
			for to := range links[from] {
				if hostOf(uint64(to)) == address {
					l = &links[from][to]
				}
			}
			if l.refuses.Load() {
				return nil, syscall.ECONNREFUSED
			}
			conn, err := c.dial(ctx, address)
			if err != nil {
				return nil, err
			}
			l.conns.Store(conn, true)
			return linkConn{conn, l}, nil
		}
		adjust(&cfg)
		require.NoError(c, c.start(cfg))
		c.valueOf(from, "key")
	}
	time.Sleep(10 * electionTimeout)
	c.lead(1)
	c.mustWrite(1, "key", "second")
}

// kill stops a member without a handover.
func (c *cluster) kill(id uint64) {
	c.members[id].stop(nil)
	require.NoError(c, c.members[id].wait())
}

func (c *cluster) timeOfWrite(id uint64) time.Duration {
	began := time.Now()
	c.mustWrite(id, "key", "timed")
	return time.Since(began)
}

func TestSuccessorTakesOverAtOnce(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		for _, id := range []uint64{4, 5} {
			c.create(id, nil)
			require.NoError(c, c.change(1, change{add: id, address: hostOf(id)}))
		}
		c.restartOn(&links{}, func(*config) {})
		c.kill(1)
		require.Less(c, c.timeOfWrite(2), 2*tick)
		successor := c.members[2].node.Status().Lead
		c.kill(successor)
		require.Less(c, c.timeOfWrite(2+(successor-1)%4), 2*tick)
	})
}

func TestSuccessorWaitsForLease(t *testing.T) {
	withCluster(t, variant{leases: true}, func(c *cluster) {
		c.restartOn(&links{}, func(*config) {})
		c.kill(1)
		require.Greater(c, c.timeOfWrite(2), electionTimeout-2*tick)
	})
}

func TestHealthyLeaderStays(t *testing.T) {
	refuse := func(l *link) { l.refuses.Store(true); l.reset() }
	for name, fault := range map[string]func(*cluster, *links){
		"the leader refuses one follower": func(_ *cluster, l *links) { refuse(&l[2][1]) },
		"both refuse each other":          func(_ *cluster, l *links) { refuse(&l[2][1]); refuse(&l[1][2]) },
		"a follower dies":                 func(c *cluster, _ *links) { c.kill(2) },
		"all connections are reset": func(_ *cluster, l *links) {
			for _, id := range []int{2, 3} {
				l[1][id].reset()
				l[id][1].reset()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, variant{}, func(c *cluster) {
				var l links
				c.restartOn(&l, func(*config) {})
				term := c.members[1].node.Status().Term
				fault(c, &l)
				time.Sleep(20 * electionTimeout) // without writes, each follower could win
				require.Less(c, c.timeOfWrite(3), tick)
				require.Equal(c, term, c.members[1].node.Status().Term)
			})
		})
	}
}

// countingState counts the calls of Apply.
type countingState struct {
	stateMachine
	hasIDs  bool
	applied *atomic.Int64
}

func (s countingState) Apply(command []byte) ([]byte, error) {
	s.applied.Add(1)
	return s.stateMachine.Apply(command)
}

func (s countingState) HasID([]byte) bool { return s.hasIDs }

func (s countingState) Close() error { return closeState(s.stateMachine) }

// Member 2 forwards a command. Then one direction loses bytes, and the connections break.
func TestCommandWithIDIsSentAgain(t *testing.T) {
	for name, tt := range map[string]struct {
		hasID    bool
		from, to int
		want     error
		applied  int64
	}{
		"lost, with id":       {true, 2, 1, nil, 1},
		"lost, without id":    {false, 2, 1, errUnknownOutcome, 0},
		"arrived, with id":    {true, 1, 2, nil, 2},
		"arrived, without id": {false, 1, 2, nil, 1},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, variant{}, func(c *cluster) {
				var l links
				var applied [4]atomic.Int64
				c.restartOn(&l, func(cfg *config) { cfg.state = countingState{cfg.state, tt.hasID, &applied[cfg.id]} })
				before := applied[1].Load()
				l[tt.from][tt.to].loses.Store(true)
				time.AfterFunc(tick/2, l[2][1].reset)
				time.AfterFunc(5*tick, l[1][2].reset)
				_, err := c.members[2].write(c.deadline(), commandToSet("key", "third"))
				require.ErrorIs(c, err, tt.want)
				time.Sleep(electionTimeout)
				synctest.Wait()
				require.Equal(c, tt.applied, applied[1].Load()-before)
			})
		})
	}
}

// Member 2 restarts, and cannot apply its log.
func TestHandoverTriesNextVoter(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		c.stop(2)
		c.create(4, nil)
		require.NoError(c, c.change(1, change{add: 4, address: hostOf(4)}))
		cfg := c.config(2, hostOf(2))
		cfg.state = c.hookAfterStart(2, cfg.state, func() error { <-c.Context().Done(); return nil })
		require.NoError(c, c.start(cfg))
		time.Sleep(4 * electionTimeout)
		s := c.members[1].node.Status()
		require.Contains(c, liveMembers(s, s.Commit), uint64(2))
		require.NoError(c, c.members[1].handOver(c.deadline()))
		require.Equal(c, uint64(3), c.members[1].node.Status().Lead)
	})
}

// slowState takes long for each command once slow is set.
type slowState struct {
	stateMachine
	slow *atomic.Bool
}

func (s slowState) Apply(command []byte) ([]byte, error) {
	if s.slow.Load() {
		time.Sleep(4 * electionTimeout)
	}
	return s.stateMachine.Apply(command)
}

func (s slowState) Close() error { return closeState(s.stateMachine) }

func TestSuccessionDoesNotWaitForApply(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		var slow atomic.Bool
		c.restartOn(&links{}, func(cfg *config) {
			if cfg.id != 1 {
				cfg.state = slowState{cfg.state, &slow}
			}
		})
		term := c.members[1].node.Status().Term
		slow.Store(true)
		c.mustWrite(1, "key", "third")
		c.kill(1)
		time.Sleep(2 * tick)
		require.NotEqual(c, uint64(1), c.members[2].node.Status().Lead)
		require.NotEqual(c, uint64(1), c.members[3].node.Status().Lead)
		time.Sleep(10 * electionTimeout)
		require.Greater(c, c.members[2].node.Status().Term, term)
	})
}
