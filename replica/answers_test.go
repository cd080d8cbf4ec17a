//go:build slow

package replica_test

import (
	"io"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
)

// delays is a state machine that takes as long as each command says.
type delays struct{}

func (delays) Apply(d time.Duration) bool { time.Sleep(d); return true }
func (delays) Restore(io.Reader) error    { return nil }

func (delays) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

// Commands arrive one by one during a read, so the member applies them in one batch. None waits for a later one.
func TestAnswerDoesNotWaitForLaterCommands(t *testing.T) {
	const read, pause = 500 * time.Millisecond, 50 * time.Millisecond
	for name, commands := range map[string][]time.Duration{
		"a slow one is last":       {0, 0, 0, 2 * time.Second},
		"slow ones are in between": {0, 0, time.Second, 0, time.Second, 0},
		"all are quick":            {0, 0, 0, 0},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := rafttest.NewCluster(t, 3, func(string) delays { return delays{} }).Member(1)
			require.NoError(t, m.Lead(within(t, time.Minute), 1))
			time.Sleep(3 * time.Second)

			var callers sync.WaitGroup
			defer callers.Wait()
			applied := time.Now().Add(read)
			callers.Go(func() { assert.NoError(t, m.Read(t.Context(), func(delays) { time.Sleep(read) })) })
			for i, command := range commands {
				time.Sleep(pause)
				applied = applied.Add(command)
				want := applied
				callers.Go(func() {
					_, err := m.Do(within(t, time.Minute), command)
					assert.NoError(t, err)
					assert.WithinDuration(t, want, time.Now(), pause, "command %d", i)
				})
			}
		})
	}
}
