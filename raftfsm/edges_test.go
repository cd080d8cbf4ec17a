package raftfsm

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestInterruptedMoveCanBeRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const syncTime = 4 * time.Millisecond
		old := startHashicorp(t, 0).leader(t)
		old.write(t, "key")
		old.finish(t)
		for delay := syncTime / 2; ; delay += syncTime {
			c := startReplica(t)
			ids := c.stores(t)
			for id := range ids {
				c.SlowDisk(id, syncTime)
			}
			m := c.Member(c.follower())
			result := make(chan error, 1)
			go func() { result <- Move(t.Context(), m, old.snapshots, old.end(), newMachine("")) }()
			time.Sleep(delay)
			for id := range ids {
				c.Crash(id)
			}
			interruption := <-result
			for id := range ids {
				c.Start(id)
			}

			if err := Move(t.Context(), c.Member(1), old.snapshots, old.end(), newMachine("")); err != nil {
				require.ErrorIs(t, err, ErrUsed, "crash after %v", delay)
			}
			require.Equal(t, old.store.clone(), c.state(t), "crash after %v", delay)
			c.set(t, "key", "new")
			require.Equal(t, "new", c.state(t).Values["key"], "crash after %v", delay)
			if interruption == nil {
				require.Greater(t, delay, syncTime, "no crash has interrupted the move")
				return
			}
		}
	})
}
