package rafttest_test

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/rafttest"
)

// fireDueTimers crashes the race detector in a bubble with several processors.
func fireDueTimers() {
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 10_000 {
				<-time.After(0)
			}
		})
	}
	all.Wait()
}

func TestBubblesHaveOneProcessorUnderTheRaceDetector(t *testing.T) {
	const processors = 4
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(processors))
	for name, tt := range map[string]struct {
		virtual bool
		run     func(*testing.T, func(*testing.T))
	}{
		"Bubble": {true, rafttest.Bubble},
		"a Cluster in a bubble": {true, func(t *testing.T, f func(*testing.T)) {
			synctest.Test(t, func(t *testing.T) {
				rafttest.NewCluster(t, 1, newTotal)
				f(t)
			})
		}},
		"a Cluster in real time": {false, func(t *testing.T, f func(*testing.T)) {
			rafttest.NewCluster(t, 1, newTotal)
			f(t)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			want := processors
			if race.Enabled && tt.virtual {
				want = 1
			}
			tt.run(t, func(t *testing.T) {
				assert.Equal(t, want, runtime.GOMAXPROCS(0))
				fireDueTimers()
			})
		})
		assert.Equal(t, processors, runtime.GOMAXPROCS(0), "after %s", name)
	}
}
