package raftsql_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/sim/workload"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
)

const (
	standbyTrip = 5 * time.Millisecond
	standbyTick = 50 * time.Millisecond
)

// standby is a leader that writes, and a follower that may stand by.
type standby struct {
	*testing.T
	leader, follower *raftsql.DB
}

func withStandby(t *testing.T, test func(standby)) {
	tier.LongWithRace(t)
	synctest.Test(t, func(t *testing.T) {
		c := sqltest.NewCluster(t, 3, raftsql.New(notes), quiet, workload.RoundTrip(standbyTrip))
		require.NoError(t, c.DB(1).Member().Lead(soon(t), 1))
		test(standby{T: t, leader: c.DB(1), follower: c.DB(3)})
	})
}

func (s standby) writeFor(d time.Duration) {
	for began := time.Now(); time.Since(began) < d; {
		run(s.T, s.leader.SQL(), insertNote)
	}
}

func (s standby) writeLong() { s.writeFor(25 * standbyTick) }

// countedWrites take less than a tick. They are too few to begin a standby.
const countedWrites = 6

// countNotices writes, and counts the commits of which the follower hears before the next entry arrives.
// During a standby, only a heartbeat and the reply to its answer can tell it so early.
func (s standby) countNotices() int {
	const gap = standbyTrip / 50
	var heard atomic.Int32
	var checks sync.WaitGroup
	for range countedWrites {
		run(s.T, s.leader.SQL(), insertNote)
		synctest.Wait() // a write may return before the status shows it
		last := s.leader.Member().Status().Applied
		checks.Go(func() {
			time.Sleep(standbyTrip/2 + gap/2)
			if s.follower.Member().Status().Applied >= last {
				heard.Add(1)
			}
		})
		time.Sleep(gap)
	}
	checks.Wait()
	return int(heard.Load())
}

func TestStandbyEndsWithTheFirstCall(t *testing.T) {
	for name, test := range map[string]struct {
		call  func(standby)
		trips time.Duration
	}{
		"a query": {func(s standby) { query(s.T, s.follower.SQL(), countNotes) }, 1},
		"a write": {func(s standby) { run(s.T, s.follower.SQL(), insertNote) }, 3},
		"a token": {func(s standby) {
			require.NoError(s, s.follower.ReadAfter(soon(s.T), s.leader.Seen(), func(*raftsql.Tx) error { return nil }))
		}, 1},
		"Alone": {func(s standby) {
			require.NoError(s, s.follower.Alone(soon(s.T), func(context.Context) error { return nil }))
		}, 1},
		"Changes": {func(s standby) {
			for change, err := range s.follower.Changes(soon(s.T)) {
				require.NoError(s, err)
				if change.Table == "notes" {
					return
				}
			}
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			withStandby(t, func(s standby) {
				s.writeLong()
				require.LessOrEqual(s, s.countNotices(), 2, "it stands by")
				began := time.Now()
				test.call(s)
				assert.LessOrEqual(s, time.Since(began), test.trips*standbyTrip)
				s.writeFor(5 * standbyTick)
				assert.Equal(s, countedWrites, s.countNotices(), "it follows closely again")
			})
		})
	}
}

func TestStandbyEndsWhenWritesSlow(t *testing.T) {
	withStandby(t, func(s standby) {
		s.writeLong()
		time.Sleep(3 * standbyTick)
		assert.Equal(s, countedWrites, s.countNotices())
	})
}

func TestNoStandbyDuringChanges(t *testing.T) {
	withStandby(t, func(s standby) {
		for range s.follower.Changes(soon(s.T)) {
			s.writeLong()
			break
		}
		assert.Equal(s, countedWrites, s.countNotices())
	})
}

func TestNoStandbyWhileAloneWaits(t *testing.T) {
	withStandby(t, func(s standby) {
		var next sync.WaitGroup
		require.NoError(s, s.leader.Alone(soon(s.T), func(context.Context) error {
			next.Go(func() { assert.NoError(s, s.follower.Alone(soon(s.T), func(context.Context) error { return nil })) })
			s.writeLong()
			return nil
		}))
		released := time.Now()
		next.Wait()
		assert.LessOrEqual(s, time.Since(released), standbyTrip*3/2)
	})
}
