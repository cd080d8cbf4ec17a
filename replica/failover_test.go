//go:build slow

package replica_test

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

// In virtual time, only a timeout would take time.
func TestLeaderIsReplacedAtOnceWhenItsProcessEnds(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for _, members := range []int{3, 5} {
		for _, quiesce := range []bool{false, true} {
			runInBubble(t, fmt.Sprint(members, " members, Quiesce ", quiesce), func(t *testing.T) {
				c := newCluster(t, members, func(cfg *replica.Config) { cfg.Quiesce = quiesce })
				for round := range 10 {
					time.Sleep(2 * time.Second)
					leader := c.Leader()
					follower := c.Member(leader%uint64(members) + 1)
					term, killed := follower.Status().Term, time.Now()
					last := follower.Submit(t.Context(), Add{"visits", 1})
					if round%2 == 0 { // otherwise the followers may have different logs
						_, _ = last.Result()
					}
					c.Kill(leader)
					add(t, follower, 2*round+2)
					assert.Less(t, time.Since(killed), tick)
					assert.Equal(t, term+1, follower.Status().Term)
					c.Start(leader)
				}
			})
		}
	}
}

// breakable can close all connections of a member with one other member, and refuse new ones.
type breakable struct {
	mu     sync.Mutex
	conns  []net.Conn
	broken bool
}

func (b *breakable) keep(conn net.Conn, err error) (net.Conn, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err == nil {
		if b.conns = append(b.conns, conn); b.broken {
			_ = conn.Close()
		}
	}
	return conn, err
}

func (b *breakable) setBroken(broken bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.broken = broken
	for _, conn := range b.conns {
		_ = conn.Close()
	}
}

func TestLeaderStaysIfOneMemberTakesItForGone(t *testing.T) {
	for _, lonely := range []uint64{2, 3} {
		runInBubble(t, fmt.Sprint("member ", lonely), func(t *testing.T) {
			var link breakable
			c := newCluster(t, 3, func(cfg *replica.Config) {
				dial, id := cfg.Dial, cfg.ID
				cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
					if id == 1 && address == fmt.Sprint("member-", lonely) || id == lonely && address == "member-1" {
						return link.keep(dial(ctx, address))
					}
					return dial(ctx, address)
				}
			})
			require.NoError(t, c.Member(1).Lead(t.Context(), 1))
			c.add(lonely, 1)
			term := statusOf(c.Member(1)).Term
			link.setBroken(true)
			time.Sleep(tick)
			assert.Zero(t, statusOf(c.Member(lonely)).Leader)
			time.Sleep(100 * tick)
			c.add(1, 2)
			link.setBroken(false)
			c.add(lonely, 3)
			assert.Equal(t, term, statusOf(c.Member(lonely)).Term)
		})
	}
}

// between lets b control the connections between two members.
func (b *breakable) between(x, y uint64) func(*replica.Config) {
	return func(cfg *replica.Config) {
		dial, id := cfg.Dial, cfg.ID
		cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			if id == x && address == fmt.Sprint("member-", y) || id == y && address == fmt.Sprint("member-", x) {
				return b.keep(dial(ctx, address))
			}
			return dial(ctx, address)
		}
	}
}

// failsOverFast kills the leader, which must be member 1. It checks that a command on another member
// then needs less than an election timeout.
func (c *cluster) failsOverFast(id uint64) {
	c.t.Helper()
	require.EqualValues(c.t, 1, c.Leader())
	killed := time.Now()
	c.Kill(1)
	delete(c.running, 1)
	_, err := c.Member(id).Do(within(c.t, time.Minute), Add{"other", 1})
	require.NoError(c.t, err)
	assert.Less(c.t, time.Since(killed), 9*tick)
}

// The member that is down sends no report, and may be the first choice among the voters.
func TestFailoverIsFastWhileAnotherMemberIsDown(t *testing.T) {
	t.Parallel()
	for down := uint64(2); down <= 5; down++ {
		runInBubble(t, fmt.Sprint("member ", down), func(t *testing.T) {
			c := newCluster(t, 5)
			require.NoError(t, c.Member(1).Lead(t.Context(), 1))
			c.stop(down)
			time.Sleep(2 * time.Second)
			c.add(1, 1)
			time.Sleep(2 * tick)
			c.failsOverFast(2 + down%4)
		})
	}
}

// A member has once taken the healthy leader for gone. Its report from that time must not make a second member campaign.
func TestFailoverIsFastAfterAFalseAlarm(t *testing.T) {
	for _, lonely := range []uint64{2, 3} {
		runInBubble(t, fmt.Sprint("member ", lonely), func(t *testing.T) {
			var link breakable
			c := newCluster(t, 3, slowLinks, link.between(1, lonely))
			require.NoError(t, c.Member(1).Lead(t.Context(), 1))
			c.add(lonely, 1)
			time.Sleep(2 * time.Second)
			link.setBroken(true)
			time.Sleep(tick)
			link.setBroken(false)
			time.Sleep(2 * time.Second)
			c.add(lonely, 2)
			time.Sleep(2 * time.Second)
			term := statusOf(c.Member(2)).Term
			c.failsOverFast(2)
			assert.Equal(t, term+1, statusOf(c.Member(2)).Term)
		})
	}
}
