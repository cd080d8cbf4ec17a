//go:build slow

package replica_test

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// redirect lets a member dial other addresses than those that it means.
func redirect(to func(address string) string) func(*replica.Config) {
	return func(cfg *replica.Config) {
		dial := cfg.Dial
		cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) { return dial(ctx, to(address)) }
	}
}

func (c *cluster) requireDoubted(id uint64) {
	c.t.Helper()
	_, err := c.Member(id).Do(within(c.t, time.Minute), Add{"other", 1})
	require.Error(c.t, err)
	require.NoError(c.t, c.Member(id).Err())
	s := statusOf(c.Member(id))
	require.Contains(c.t, s.Unready, "If that process is a copy, stop it, and restart this member")
	require.EqualValues(c.t, "older-copy", s.UnreadyCause)
}

// The copy knows only an address at which its auditor no longer answers.
func TestOlderCopyElectsNobodyAfterItsAuditorHasMoved(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, revert := withImage(t, 3)
		revert()
		c.Start(3, redirect(func(address string) string {
			if address == c.Address(1) {
				return "nowhere"
			}
			return address
		}))
		time.Sleep(5 * time.Second)
		c.stop(1)
		c.Start(2)
		c.requireDoubted(3)
		c.Start(1)
		c.add(2, 3)
		require.NoError(t, c.Member(2).Replace(within(t, time.Minute), 3, 4, c.join(4, joins)))
		c.add(4, 4)
	})
}

// A copy of the cluster has run in a network of its own. Its member 1 then reaches all the original members.
func TestCopyOfAnAbsentMemberHoldsTheOriginalsBackOnlyForAWhile(t *testing.T) {
	t.Parallel()
	for name, wayOut := range map[string]func(c *cluster){
		"the member comes back": func(c *cluster) { c.Start(1) },
		"the copy is stopped": func(c *cluster) {
			c.Kill(4)
			for _, id := range []uint64{2, 3} {
				c.stop(id)
				c.Start(id)
			}
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 3)
			c.add(1, 1)
			var leaks atomic.Bool
			members, copies := map[uint64]string{}, map[string]string{}
			for _, id := range servers(3) {
				members[id], copies[c.Address(id)] = c.Address(id), c.Address(id+3)
				c.stop(id)
				imageFor(t, c.Network, id, id+3)()
			}
			var copied *counterMember
			for _, id := range servers(3) {
				require.NoError(t, c.Run(id+3, func(cfg replica.Config) (_ io.Closer, err error) {
					cfg.ID, cfg.Members = id, members
					copied, err = replica.Open(t.Context(), cfg, Counters{})
					return copied, err
				}, redirect(func(address string) string {
					if leaks.Load() {
						return address
					}
					return copies[address]
				})))
				delete(c.running, id+3)
			}
			for range 10 {
				_, err := copied.Do(within(t, time.Minute), Add{"other", 1})
				require.NoError(t, err)
			}
			time.Sleep(time.Second)
			c.Kill(5)
			c.Kill(6)
			leaks.Store(true)
			c.Start(2)
			c.Start(3)
			time.Sleep(5 * time.Second)
			c.requireDoubted(2)
			c.requireDoubted(3)
			wayOut(c)
			c.add(2, 2)
			c.add(3, 3)
		})
	}
}
