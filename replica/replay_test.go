//go:build slow

package replica_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// delayedCounters calls a function before each command, with the number of the earlier ones.
type delayedCounters struct {
	Counters
	delay func(applied int)
}

func (d delayedCounters) Apply(a Add) int {
	d.delay(d.Counters["visits"])
	return d.Counters.Apply(a)
}

func TestReplayLogsAnErrorOnlyIfItHangs(t *testing.T) {
	const commands = 30
	for name, hangsAt := range map[string]int{"slow": commands, "hangs at once": 0, "hangs later": 20} {
		runInBubble(t, name, func(t *testing.T) {
			var log logText
			delay := func(int) {}
			create := func(string) delayedCounters { return delayedCounters{Counters{}, delay} }
			c := rafttest.NewCluster(t, 3, create, log.collectsWarnings, func(cfg *replica.Config) { cfg.Tick = tick })
			for range commands {
				_, err := c.Member(1).Do(t.Context(), Add{"visits", 1})
				require.NoError(t, err)
			}
			time.Sleep(10 * tick) // all must store the commands: a member that lacks committed entries logs another error
			for _, id := range servers(3) {
				require.NoError(t, c.Stop(id))
			}
			delay = func(applied int) {
				time.Sleep(10 * tick)
				if applied == hangsAt {
					<-t.Context().Done()
				}
			}
			for _, id := range servers(3) {
				c.Start(id)
			}
			time.Sleep(400 * tick)
			assert.Equal(t, hangsAt < commands, log.has("level=ERROR"), log.String())
		})
	}
}
