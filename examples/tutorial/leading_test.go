package main

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// keepTime proposes a command with the elapsed time once in each period, while this member leads.
func (m *member) keepTime(period time.Duration, command func(elapsed time.Duration) []byte) {
	for {
		s, start := m.node.Status(), time.Now()
		select {
		case <-time.After(period):
		case <-m.running.Done():
			return
		}
		if s.Lead == m.id {
			// Not write, which would repeat the command under the next leader. That one counts the same time itself.
			_, _ = m.propose(m.running, s.Term, command(time.Since(start)))
		}
	}
}

// timedState adds up the commands "elapsed NANOSECONDS", and passes others on.
type timedState struct {
	stateMachine
	now *atomic.Int64
}

func (s timedState) Apply(command []byte) ([]byte, error) {
	var elapsed int64
	if _, err := fmt.Sscanf(string(command), "elapsed %d", &elapsed); err != nil {
		return s.stateMachine.Apply(command)
	}
	s.now.Add(elapsed)
	return nil, nil
}

func (s timedState) Close() error { return closeState(s.stateMachine) }

// The leader changes in the middle of each period, and then stays.
func TestStoredTimeNeverRunsAhead(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		var stored [4]atomic.Int64
		for id := range threePeers {
			c.stop(id)
			cfg := c.config(id, hostOf(id))
			cfg.state = timedState{cfg.state, &stored[id]}
			cfg.snapshotEvery = 1 << 20 // the snapshots of timedState lack its time
			require.NoError(c, c.start(cfg))
		}
		for _, m := range c.members {
			go m.keepTime(time.Second, func(elapsed time.Duration) []byte { return fmt.Appendf(nil, "elapsed %d", elapsed) })
		}
		for i := range uint64(30) {
			c.valueOf(1+i%3, "key") // waits for a leader
			c.lead(1 + i%3)
			time.Sleep(700 * time.Millisecond)
		}
		require.Zero(c, stored[1].Load(), "no member has led for a whole period")
		time.Sleep(10 * time.Second)
		require.InDelta(c, 9, time.Duration(stored[1].Load()).Seconds(), 1)
	})
}
