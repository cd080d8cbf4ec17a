package host

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// hooked is a state machine that calls a function for each command.
type hooked struct {
	counter
	apply func()
}

func (h *hooked) Apply([]byte) uint64 { h.apply(); return 0 }

func runnerOf(apply func()) *runner.Runner {
	r := runner.New(counting(&hooked{apply: apply}), nil)
	r.Connect(func(func(*engine.Engine)) {}, func(engine.Applied) {}, nil)
	return r
}

func command(index uint64) engine.Task {
	return engine.Task{Entries: []*raftpb.Entry{{Index: index, Data: make([]byte, wire.TagSize)}}}
}

// Each round adds runners together, of which every second one hangs until the round ends.
func TestAppliersLetNoRunnerWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running sync.WaitGroup
		var alive atomic.Int64
		done := make(chan struct{})
		a := appliers{done: done, wake: make(chan struct{}, 1), spawn: func(f func()) {
			alive.Add(1)
			running.Go(func() { f(); alive.Add(-1) })
		}}
		for _, n := range []int{1, 2, 3, 20, 1, 7, 20} {
			var begun atomic.Int64
			var runners []*runner.Runner
			release := make(chan struct{})
			for i := range n {
				r := runnerOf(func() {
					if begun.Add(1); i%2 == 0 {
						<-release
					}
				})
				r.Submit(command(1))
				runners = append(runners, r)
			}
			a.add(runners)
			synctest.Wait()
			assert.EqualValues(t, n, begun.Load())
			close(release)
			synctest.Wait()
			assert.LessOrEqual(t, alive.Load(), int64(mostParked))
			assert.Empty(t, a.waiting)
		}
		close(done)
		running.Wait()
	})
}

// Otherwise the runner never becomes idle, and Close hangs.
func TestAppliersRunWorkThatArrivesWithTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		done := make(chan struct{})
		a := appliers{done: done, wake: make(chan struct{}, 1), spawn: func(f func()) { go f() }}
		applied := 0
		r := runnerOf(func() { applied++ })
		r.Submit(command(1))
		a.add([]*runner.Runner{r})
		synctest.Wait()
		require.Equal(t, 1, a.parked)
		r.Submit(command(2))
		a.mu.Lock()
		close(done)
		a.waiting = append(a.waiting, r)
		a.summon()
		a.mu.Unlock()
		synctest.Wait()
		require.EqualValues(t, 2, applied)
	})
}
