package raftfsm

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

func TestPageOpensAMember(t *testing.T) {
	cfg := replica.Config{ID: 1, Dir: t.TempDir(), Members: map[uint64]string{1: "127.0.0.1:0"}}
	quiet(&cfg)
	s := newStore()
	m, err := open(t.Context(), cfg, s)
	require.NoError(t, err)
	defer m.Close()
	_, err = set(t.Context(), m, "key", "value")
	require.NoError(t, err)
	assert.Equal(t, "value", s.get("key"))
}

func TestEmptyReadIsABarrier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startReplica(t)
		stores, leader := c.stores(t), c.Leader()
		lagging := 1 + leader%3
		c.CutOff(lagging)
		_, err := c.Member(leader).Do(t.Context(), NewCommand([]byte("key=new")))
		require.NoError(t, err)
		require.Empty(t, stores[lagging].get("key"))
		time.AfterFunc(time.Second, c.Heal)
		value, err := get(t.Context(), c.Member(lagging), stores[lagging], "key")
		require.NoError(t, err)
		assert.Equal(t, "new", value)
	})
}

func TestDeposedLeaderHandsOutNoNumber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startReplica(t)
		stores := c.stores(t)
		for want := 1; want <= 5; want++ {
			id := c.Leader()
			lead, err := c.Member(id).Leading(t.Context())
			require.NoError(t, err)
			n, err := nextNumber(lead, c.Member(id), stores[id])
			require.NoError(t, err)
			require.Equal(t, want, n)

			c.CutOff(id)
			time.AfterFunc(5*time.Second, c.Heal)
			_, err = nextNumber(lead, c.Member(id), stores[id])
			require.ErrorIs(t, err, replica.ErrDeposed)
			require.ErrorIs(t, err, replica.ErrUnknownOutcome, "proposed before the leadership ended")
			_, err = nextNumber(lead, c.Member(id), stores[id])
			require.ErrorIs(t, err, replica.ErrDeposed)
			require.ErrorIs(t, err, replica.ErrNoEffect, "called after the leadership ended")
			time.Sleep(10 * time.Second)
		}
	})
}

func TestCallsOnAMemberThatIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startReplica(t)
		leader := c.Leader()
		follower := c.Member(1 + leader%3)
		require.NoError(t, follower.Read(t.Context(), func(*Machine) {}))
		time.Sleep(time.Minute)
		require.True(t, follower.Status().Members[leader-1].Active)
		c.CutOff(1 + leader%3)
		for _, tc := range []struct {
			name string
			call func(context.Context) error
			want error
		}{
			{"ReadStale", func(ctx context.Context) error { return follower.ReadStale(ctx, 30*time.Second, func(*Machine) {}) }, context.DeadlineExceeded},
			{"Snapshot", follower.Snapshot, context.DeadlineExceeded},
			{"ReadLocal", func(ctx context.Context) error { return follower.ReadLocal(ctx, func(*Machine) {}) }, nil},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			assert.ErrorIs(t, tc.call(ctx), tc.want, tc.name)
			cancel()
		}
		assert.False(t, follower.Status().Members[leader-1].Active)
	})
}

func TestJoinAddsOrReplaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startReplica(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for _, server := range []string{"new", "with a lost disk"} {
			id := c.Start(4, func(cfg *replica.Config) {
				cfg.ID = 0
				cfg.Members = nil
				cfg.Address = c.Address(4)
				cfg.Join = true
			}).Status().ID
			for range 2 {
				require.NoError(t, join(ctx, c.Member(1), id, c.Address(4)), server)
			}
			synctest.Wait()
			members := c.Member(1).Status().Members
			require.Len(t, members, 4, server)
			assert.Equal(t, id, members[3].ID, server)
			assert.True(t, members[3].Voter, server)
			c.Crash(4)
			c.Wipe(4)
		}
	})
}

func TestPageShowsTheTestedCode(t *testing.T) {
	page, err := os.ReadFile("../docs/move/moving.md")
	require.NoError(t, err)
	var blocks []string
	for _, block := range regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		blocks = append(blocks, strings.ReplaceAll(block[1], "raftfsm.", ""))
	}
	file, err := os.ReadFile("page_test.go")
	require.NoError(t, err)
	_, code, _ := strings.Cut(string(file), "\n)\n\n")
	assert.Equal(t, code, strings.Join(blocks, "\n"))
}
