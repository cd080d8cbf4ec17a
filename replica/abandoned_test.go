//go:build slow

package replica_test

import (
	"context"
	"io"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// stuck is a machine whose Apply hangs at a negative number, and whose snapshots hang, until the gate is closed.
type stuck struct{ gate chan struct{} }

func (g stuck) Apply(n int) int {
	if n < 0 {
		<-g.gate
	}
	return n
}

func (g stuck) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { <-g.gate; return nil }, nil
}

func (stuck) Restore(io.Reader) error { return nil }

// A call holds its context and its slot equally long, so a context that is freed shows that the member has
// forgotten the call.
func TestMemberForgetsCallsThatTimedOut(t *testing.T) {
	type (
		stuckCluster = rafttest.Cluster[stuck, int, int]
		stuckMember  = replica.Member[stuck, int, int]
	)
	calls := map[string]func(context.Context, *stuckMember) error{
		"Do":       func(ctx context.Context, m *stuckMember) error { _, err := m.Do(ctx, 1); return err },
		"Submit":   func(ctx context.Context, m *stuckMember) error { _, err := m.Submit(ctx, 1).Result(); return err },
		"Read":     func(ctx context.Context, m *stuckMember) error { return m.Read(ctx, func(stuck) {}) },
		"Snapshot": func(ctx context.Context, m *stuckMember) error { return m.Snapshot(ctx) },
	}
	cutOff := func(c *stuckCluster, id uint64) *stuckMember { c.CutOff(id); return c.Member(id) }
	for trouble, tt := range map[string]struct {
		begin func(*stuckCluster) *stuckMember
		only  string
	}{
		"waits to be added":   {begin: func(c *stuckCluster) *stuckMember { return c.Start(4) }},
		"leader is cut off":   {begin: func(c *stuckCluster) *stuckMember { return cutOff(c, c.Leader()) }},
		"follower is cut off": {begin: func(c *stuckCluster) *stuckMember { return cutOff(c, c.Leader()%3+1) }},
		"Apply hangs": {begin: func(c *stuckCluster) *stuckMember {
			c.Member(1).Submit(context.Background(), -1)
			time.Sleep(time.Second)
			return c.Member(1)
		}},
		"snapshot hangs": {begin: func(c *stuckCluster) *stuckMember { return c.Member(1) }, only: "Snapshot"},
	} {
		for kind, call := range calls {
			if tt.only != "" && tt.only != kind {
				continue
			}
			runInBubble(t, trouble+"/"+kind, func(t *testing.T) {
				gate := make(chan struct{})
				defer close(gate)
				c := rafttest.NewCluster(t, 3, func(string) stuck { return stuck{gate} })
				_, err := c.Member(1).Do(t.Context(), 0)
				require.NoError(t, err)
				m := tt.begin(c)
				assert.Zero(t, contextsKept(t, func(ctx context.Context) error { return call(ctx, m) }))
			})
		}
	}
}

// contextsKept lets some calls time out, and returns how many of their contexts are in use a while later.
func contextsKept(t *testing.T, call func(context.Context) error) (kept int) {
	type key struct{}
	var values []weak.Pointer[[64]byte]
	var callers sync.WaitGroup
	for range 10 {
		value := new([64]byte)
		values = append(values, weak.Make(value))
		callers.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
			defer cancel()
			assert.ErrorIs(t, call(context.WithValue(ctx, key{}, value)), context.DeadlineExceeded)
		})
	}
	callers.Wait()
	time.Sleep(5 * time.Second)
	synctest.Wait()
	runtime.GC()
	for _, v := range values {
		if v.Value() != nil {
			kept++
		}
	}
	return kept
}
