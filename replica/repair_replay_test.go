//go:build slow

package replica_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/layer"
)

// resuming is a replica.Resumer. Each replay begins at the index `from`, and fails while that is 0.
type resuming struct {
	rotting
	from, failsAt, applyTime atomic.Uint64
	replays                  atomic.Int64
}

func (r *resuming) ResumeDamaged() (uint64, error) {
	if r.from.Load() == 0 {
		return 0, errRot
	}
	r.replays.Add(1)
	return r.from.Load(), nil
}

func (r *resuming) Apply(command []byte) int {
	time.Sleep(time.Duration(r.applyTime.Load()))
	return r.rotting.Apply(command)
}

func (r *resuming) Commit(index uint64) error {
	if at := r.failsAt.Load(); at != 0 && index >= at {
		return errRot
	}
	return r.rotting.Commit(index)
}

// No member can give its state, so member 3 replays 30 commands, each of which takes a second.
func TestUnlessStuckWaitsForAReplayThatGetsFurther(t *testing.T) {
	for name, failsAfter := range map[string]uint64{"it succeeds": 0, "it always fails at one entry": 3} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var machines []*resuming
				c := rafttest.NewCluster(t, 3, func(string) *resuming {
					machines = append(machines, &resuming{})
					return machines[len(machines)-1]
				}, func(cfg *replica.Config) { cfg.Tick = tick })
				write := func() {
					_, err := c.Member(1).Do(within(t, time.Minute), []byte{1})
					require.NoError(t, err)
				}
				write()
				time.Sleep(time.Second)
				m, machine := c.Member(3), machines[2]
				var committed uint64
				machine.with(func() { committed = machine.index })
				machines[0].rot("Snapshot")
				machines[1].rot("Snapshot")
				m.ReportDamage(errors.New("a block is rotten"))
				for range 30 {
					write()
				}
				time.Sleep(time.Second)
				if failsAfter > 0 {
					machine.failsAt.Store(committed + failsAfter)
				}
				machine.applyTime.Store(uint64(time.Second))
				machine.from.Store(committed)
				require.Eventually(t, func() bool { return machine.replays.Load() > 0 }, time.Minute, tick)

				err := layer.Of(m).UnlessStuck(within(t, time.Minute), func(ctx context.Context) error { return m.Read(ctx, func(*resuming) {}) })
				if failsAfter > 0 {
					require.ErrorContains(t, err, "gave up")
					require.Greater(t, machine.replays.Load(), int64(1))
				} else {
					require.NoError(t, err)
				}
			})
		})
	}
}
