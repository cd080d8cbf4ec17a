//go:build slow

package rafttest_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
)

// suspects ends the watched test as a failed one, and returns the log of Watch.
func (c *rawCluster) suspects() string {
	c.reports.failed = true
	c.reports.end()
	assert.Empty(c.t, c.reports.errors)
	return strings.Join(c.reports.logs, "\n")
}

func TestWatchFindsARestartWithoutAppliedBehindItsSnapshot(t *testing.T) {
	const want = "ResumeAtApplied: member 3 restarted with a snapshot at index 9 and a log that begins at index 8, but without Config.Applied"
	noApplied := func(cfg *raft.Config) { cfg.Applied = 0 }
	for _, tt := range []struct {
		name, want string
		adjust     []func(*raft.Config)
	}{
		{"no Applied", want, []func(*raft.Config){noApplied}},
		{"an own storage", want, []func(*raft.Config){noApplied, ownStorage}},
		{"with Applied", "^$", nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newRawCluster(t)
			c.bootstrap()
			c.cut = 3
			c.propose(1, 3)
			c.members[1].snapshot(7, c.members[1].conf, 7)
			c.cut = 0
			c.tick(3)
			c.propose(1, 2)
			_, err := c.members[3].disk.CreateSnapshot(9, c.members[3].conf, nil)
			require.NoError(t, err)
			c.restart(3, tt.adjust...)
			c.settle()
			assert.Regexp(t, tt.want, c.reports.firstError())
		})
	}
}

func TestWatchSuspectsAnAbandonedFetchUntilItsResultArrives(t *testing.T) {
	for arrives, want := range map[bool]string{false: "the result was never passed to Fetched", true: "^$"} {
		c := newRawCluster(t)
		c.bootstrap(backgroundFetch)
		c.lag()
		leader := c.members[1]
		slow := leader.TakeFetches()[0]
		c.tick(35)
		require.NoError(t, leader.TransferLeader(2))
		c.tick(2)
		if arrives {
			require.NoError(t, leader.Fetched(slow.Do(leader.disk)))
		}
		assert.Regexp(t, want, c.suspects())
	}
}
