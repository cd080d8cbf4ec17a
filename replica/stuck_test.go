//go:build slow

package replica_test

import (
	"context"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/layer"
)

// pausingSink calls a function in Apply and in Restore.
type pausingSink struct {
	sink
	pause func()
}

func (p *pausingSink) Apply([]byte) bool       { p.pause(); return true }
func (p *pausingSink) Restore(io.Reader) error { p.pause(); return nil }

// troubledCluster has three members. The first one leads, and the third one gets the faults.
type troubledCluster struct {
	*rafttest.Cluster[*pausingSink, []byte, bool]
	t            *testing.T
	stalls, slow atomic.Bool
	full         atomic.Pointer[string] // writes fail if the name of their file has this text
}

func newTroubledCluster(t *testing.T) *troubledCluster {
	c := &troubledCluster{t: t}
	c.Cluster = rafttest.NewCluster(t, 3, func(string) *pausingSink { return &pausingSink{pause: func() {}} })
	t.Cleanup(c.cure)
	c.write(1)
	require.NoError(t, c.Stop(3))
	c.Disk(3).Fault = func(op memfs.Op) error {
		if text := c.full.Load(); text != nil && op.Kind == memfs.Write && strings.Contains(op.Name, *text) {
			return syscall.ENOSPC
		}
		return nil
	}
	_, err := c.Open(3, func(string) *pausingSink { return &pausingSink{pause: c.pause} })
	require.NoError(t, err)
	require.NoError(t, c.Member(1).Lead(t.Context(), 1))
	require.NoError(t, c.read())
	return c
}

func (c *troubledCluster) pause() {
	for c.stalls.Load() {
		time.Sleep(100 * time.Millisecond)
	}
	if c.slow.Load() {
		time.Sleep(4 * time.Second)
	}
}

func (c *troubledCluster) cure() {
	c.stalls.Store(false)
	c.slow.Store(false)
	c.full.Store(nil)
	c.Heal()
}

func (c *troubledCluster) write(n int) {
	for range n {
		_, err := c.Member(1).Do(c.t.Context(), make([]byte, 64<<10))
		require.NoError(c.t, err)
	}
}

func (c *troubledCluster) read() error { return c.Member(3).Read(c.t.Context(), func(*pausingSink) {}) }

func (c *troubledCluster) fillLog() {
	c.full.Store(new(""))
	c.write(10)
	time.Sleep(200 * time.Millisecond)
	c.write(10)
}

func (c *troubledCluster) stall() {
	c.stalls.Store(true)
	c.write(1)
}

func (c *troubledCluster) needSnapshot() {
	c.CutOff(3)
	time.Sleep(30 * time.Second) // its connections end, so they deliver no entry later
	for last := c.Member(1).Status().LastIndex; c.Member(1).Status().FirstIndex <= last+1; time.Sleep(5 * time.Second) {
		c.write(1)
		require.NoError(c.t, c.Member(1).Snapshot(c.t.Context()))
	}
	c.Heal()
}

func TestOperatorCallsGiveUp(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for _, tt := range []struct {
		name  string
		fault func(*troubledCluster)
		want  error
		text  string
	}{
		{"full log", (*troubledCluster).fillLog, replica.ErrFull, "disk space"},
		{"no room for a snapshot", func(c *troubledCluster) {
			c.full.Store(new("snapshots"))
			c.needSnapshot()
		}, replica.ErrFull, "snapshot"},
		{"machine waits for room", func(c *troubledCluster) {
			layer.Of(c.Member(3)).ReportFull(func() error { return syscall.ENOSPC })
			c.stall()
		}, replica.ErrFull, "disk space"},
		{"stuck in Apply", (*troubledCluster).stall, context.DeadlineExceeded, "is in Apply"},
		{"stuck in Restore", func(c *troubledCluster) {
			c.stalls.Store(true)
			c.needSnapshot()
		}, context.DeadlineExceeded, "is in Restore"},
		{"cut off", func(c *troubledCluster) { c.CutOff(3) }, context.DeadlineExceeded, "no leader"},
	} {
		runInBubble(t, tt.name, func(t *testing.T) {
			c := newTroubledCluster(t)
			tt.fault(c)
			time.Sleep(3 * time.Second) // a snapshot that arrives would end a change
			m, ctx, began := c.Member(3), t.Context(), time.Now()
			calls := map[string]func() error{
				"Backup":   func() error { return m.Backup(within(t, time.Hour), io.Discard) },
				"Snapshot": func() error { return m.Snapshot(ctx) },
				"Verify":   func() error { return m.Verify(ctx) },
				"Restore":  func() error { return m.RestoreRaw(ctx, strings.NewReader("state"), &pausingSink{pause: func() {}}) },
				"Add":      func() error { return m.Add(ctx, 4, c.Address(4)) },
				"Replace":  func() error { return m.Replace(ctx, 2, 5, c.Address(5)) },
				"Move":     func() error { return m.Move(ctx, 2, c.Address(2)) },
				"UnlessStuck": func() error {
					return layer.Of(m).UnlessStuck(ctx, func(ctx context.Context) error {
						<-ctx.Done()
						return ctx.Err()
					})
				},
			}
			if tt.want == replica.ErrFull {
				calls["Read"] = c.read
			}
			var running sync.WaitGroup
			for name, call := range calls {
				running.Go(func() {
					err := call()
					assert.ErrorIs(t, err, tt.want, name)
					assert.ErrorContains(t, err, tt.text, name)
					assert.Less(t, time.Since(began), 15*time.Second, name)
				})
			}
			running.Wait()
			for _, id := range []uint64{1, 3} {
				began = time.Now()
				assert.Error(t, c.Member(id).Lead(ctx, 3))
				assert.Less(t, time.Since(began), 15*time.Second, "Lead on member %d", id)
			}
			c.cure()
			time.Sleep(40 * time.Second)
			assert.NoError(t, m.Backup(ctx, io.Discard))
		})
	}
}

func TestOperatorCallsWaitForWhatPasses(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name     string
		fault    func(*troubledCluster)
		deadline bool
	}{
		{name: "short lack of room", fault: func(c *troubledCluster) {
			c.fillLog()
			time.AfterFunc(700*time.Millisecond, c.cure)
		}},
		{name: "election", fault: func(c *troubledCluster) { c.CutOff(1) }},
		{name: "slow machine", fault: func(c *troubledCluster) {
			c.slow.Store(true)
			c.write(10)
		}},
		{name: "outage within the deadline", deadline: true, fault: func(c *troubledCluster) {
			c.CutOff(3)
			time.AfterFunc(time.Minute, c.cure)
		}},
		{name: "others start later", fault: func(c *troubledCluster) {
			require.NoError(c.t, c.Stop(3))
			c.CutOff(3)
			c.Start(3)
			time.AfterFunc(40*time.Second, c.cure)
		}},
	} {
		runInBubble(t, tt.name, func(t *testing.T) {
			c, ctx := newTroubledCluster(t), t.Context()
			tt.fault(c)
			if tt.deadline {
				ctx = within(t, time.Hour)
			}
			assert.NoError(t, c.Member(3).Snapshot(ctx))
		})
	}
}
