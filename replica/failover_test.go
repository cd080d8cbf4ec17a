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

	"github.com/raft/raft/replica"
)

// In virtual time, only a timeout would take time.
func TestLeaderIsReplacedAtOnceWhenItsProcessEnds(t *testing.T) {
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
			term := c.Member(1).Status().Term
			link.setBroken(true)
			time.Sleep(tick)
			assert.Zero(t, c.Member(lonely).Status().Leader)
			time.Sleep(100 * tick)
			c.add(1, 2)
			link.setBroken(false)
			c.add(lonely, 3)
			assert.Equal(t, term, c.Member(lonely).Status().Term)
		})
	}
}
