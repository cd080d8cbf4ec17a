//go:build slow

package replica_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// If the context of a call ends, the error says what the call was waiting for.
func TestCallTimeoutNamesReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(1, 1)
		c.stop(2)
		c.stop(3)
		reason := func(want string, call func(context.Context) error) {
			require.EventuallyWithT(t, func(soon *assert.CollectT) {
				ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
				defer cancel()
				err := call(ctx)
				assert.ErrorIs(t, err, context.DeadlineExceeded)
				assert.Regexp(soon, want, err)
			}, 20*time.Second, time.Millisecond)
		}
		want := `context deadline exceeded: no leader for \d+\S*s, no recent contact with members \[2 3\], member 2 cannot be reached \(.*refused.*\), member 3 cannot be reached \(.*refused.*\)$`
		reason("^replica: the command was not applied: "+want, func(ctx context.Context) error {
			_, err := c.Member(1).Do(ctx, Add{"visits", 1})
			assert.True(t, errors.Is(err, replica.ErrNoEffect) || errors.Is(err, replica.ErrUnknownOutcome), "%v", err)
			return err
		})
		reason("^"+want, func(ctx context.Context) error { return c.Member(1).Read(ctx, func(Counters) {}) })
	})
}

// If new members are not admitted, the error of a call says why.
func TestCallTimeoutNamesMissingMembers(t *testing.T) {
	fails := func(t *testing.T, m *counterMember, want string) {
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			ctx, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
			defer cancel()
			_, err := m.Do(ctx, Add{"visits", 1})
			assert.ErrorContains(t, err, want)
		}, 20*time.Second, time.Millisecond)
	}
	runInBubble(t, "other Members", func(t *testing.T) {
		c := newCluster(t, 2, func(cfg *replica.Config) {
			if cfg.ID == 2 {
				cfg.Members[3] = nowhere
			}
		})
		fails(t, c.Member(1), "member 2 has different Members in its Config")
		fails(t, c.Member(2), "member 1 has different Members in its Config")
	})
	runInBubble(t, "not added", func(t *testing.T) {
		c := newCluster(t, 1)
		c.add(1, 1)
		c.join(2)
		fails(t, c.Member(2), "this member has not been added to the cluster yet")
	})
	runInBubble(t, "added with a wrong address", func(t *testing.T) {
		c := newCluster(t, 1)
		require.Error(t, c.Member(1).Add(within(t, 500*time.Millisecond), 2, nowhere))
		address := c.join(2)
		fails(t, c.Member(2), "added with an address other than "+address+": correct it with Move")
		require.NoError(t, c.Member(1).Move(within(t, 20*time.Second), 2, address))
		c.add(2, 1)
	})
}

// If a member is started at a new address without Move, and the others do not find it there, the errors
// of its calls must say that they still use its old address.
func TestCallTimeoutNamesMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logText
		const moved = "moved"
		var lost silence
		lost.at(moved)
		c := newCluster(t, 3, log.collects, lost.dials)
		c.add(2, 1)
		c.stop(2)
		c.Start(2, at(moved))
		want := fmt.Sprintf("the other members know this member at %s, but its Config.Members lists %s: if it has moved, call Move on another member",
			c.Address(2), moved)
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			ctx, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
			defer cancel()
			assert.ErrorContains(t, c.Member(2).Read(ctx, func(Counters) {}), want)
			assert.Contains(t, log.String(), want)
		}, 20*time.Second, 10*time.Millisecond)
		lost.at(nowhere)
		require.NoError(t, c.Member(1).Move(within(t, 20*time.Second), 2, moved))
		c.add(2, 2)
	})
}

// If a Config names a member that is not in the cluster, the log messages must say what to do. Here
// member 2 starts without being added, and logs that Add is needed. Then member 1 restarts with a
// Config that names member 2. That does not add member 2, and member 1 logs the mismatch.
func TestLogNamesMembersThatAreNotInTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logText
		c := newCluster(t, 1, func(cfg *replica.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		c.add(1, 1)
		logs := func(want string) {
			t.Helper()
			require.EventuallyWithT(t, func(t *assert.CollectT) { assert.Regexp(t, want, log.String()) }, 20*time.Second, 10*time.Millisecond)
		}
		address := c.join(2)
		logs(`cannot take part in the cluster yet" member=2 why="this member has not been added .* call Add .* with the address ` + address + `\. The cluster was bootstrapped with members \[1\]"`)
		assert.NotContains(t, log.String(), "lists members that are not in the cluster")
		c.stop(1)
		c.Start(1, func(cfg *replica.Config) { cfg.Members[2] = address })
		logs(`lists members that are not in the cluster.* member=1 unknown=\[2\] members=\[1\]`)
		require.NoError(t, c.Member(1).Add(within(t, 20*time.Second), 2, address))
		c.add(2, 2)
	})
}
