package raftsql_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/internal/testing/workload"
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
	started          time.Time
}

func withStandby(t *testing.T, test func(standby)) {
	tier.LongWithRace(t)
	synctest.Test(t, func(t *testing.T) {
		started := time.Now()
		c := sqltest.NewCluster(t, 3, raftsql.New(notes), quiet, workload.RoundTrip(standbyTrip))
		require.NoError(t, c.DB(1).Member().Lead(soon(t), 1))
		test(standby{T: t, leader: c.DB(1), follower: c.DB(3), started: started})
	})
}

// writeFor ends when a heartbeat and its answers are over, and the next one is far.
func (s standby) writeFor(d time.Duration) {
	end := (time.Since(s.started) + d).Truncate(standbyTick) + standbyTick + 3*standbyTrip
	for time.Since(s.started) < end {
		run(s.T, s.leader.SQL(), insertNote)
	}
}

func (s standby) writeLong() { s.writeFor(25 * standbyTick) }

// awaitNotice reports whether the follower hears of the last commit without a heartbeat.
func (s standby) awaitNotice() (heard bool) {
	synctest.Wait() // a write may return before the status shows it
	last := s.leader.Member().Status().Applied
	time.Sleep(standbyTrip)
	return s.follower.Member().Status().Applied >= last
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
				require.False(s, s.awaitNotice(), "it stands by")
				began := time.Now()
				test.call(s)
				assert.LessOrEqual(s, time.Since(began), test.trips*standbyTrip)
				s.writeFor(5 * standbyTick)
				assert.True(s, s.awaitNotice(), "it follows closely again")
			})
		})
	}
}

func TestStandbyEndsWhenWritesSlow(t *testing.T) {
	withStandby(t, func(s standby) {
		s.writeLong()
		time.Sleep(3 * standbyTick)
		run(s.T, s.leader.SQL(), insertNote)
		assert.True(s, s.awaitNotice())
	})
}

func TestNoStandbyDuringChanges(t *testing.T) {
	withStandby(t, func(s standby) {
		for range s.follower.Changes(soon(s.T)) {
			s.writeLong()
			break
		}
		assert.True(s, s.awaitNotice())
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
