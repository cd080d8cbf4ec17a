package replica_test

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// No command is lost while the members are restarted in turn. Each member gets some of the commands.
func TestRestart(t *testing.T) {
	t.Parallel()
	for _, interval := range []int64{0, 400} { // 400: a snapshot every few commands
		runInBubble(t, fmt.Sprint(interval), func(t *testing.T) {
			c := newCluster(t, 3, func(cfg *replica.Config) { cfg.SnapshotBytes = interval })
			for i := range 100 {
				id := uint64(i%3) + 1
				if i%10 == 9 {
					c.stop(id)
					c.Start(id)
				}
				c.addAndSettle(id, i+1)
			}
			ctx := within(t, 10*time.Second)
			for id := range c.running {
				require.NoError(t, c.Member(id).Read(ctx, func(c Counters) { assert.Equal(t, 100, c["visits"]) }))
			}
		})
	}
}

// If a receiver reports that the leader's snapshot is damaged, the leader must offer another one.
func TestSnapshotDamagedOnLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(cfg *replica.Config) { cfg.SnapshotBytes = 1000 })
		c.add(1, 1)
		c.stop(3)
		for i := range 200 {
			c.addAndSettle(1, i+2)
		}
		for id := range c.running {
			dir := filepath.Join(c.Dir(id), "snapshots", "0")
			names, err := c.Disk(id).List(dir)
			require.NoError(t, err)
			require.Len(t, names, 2)
			require.Equal(t, ".snap", filepath.Ext(names[1]))
			newest := filepath.Join(dir, names[1])
			data, err := disk.ReadFile(c.Disk(id), newest)
			require.NoError(t, err)
			c.Disk(id).Flip(newest, int64(len(data)-20), 1)
		}
		c.Start(3)
		ctx := within(t, 20*time.Second)
		require.NoError(t, c.Member(3).Read(ctx, func(c Counters) { require.Equal(t, 201, c["visits"]) }))
		c.add(3, 202)
	})
}

func TestCommandPanicStopsMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		_, err := c.Member(1).Do(within(t, 10*time.Second), Add{"panic", 1})
		require.ErrorIs(t, err, replica.ErrUnknownOutcome)
		var failed *replica.ApplyError
		require.ErrorAs(t, err, &failed)
		assert.JSONEq(t, `{"Key":"panic","By":1}`, string(failed.Command))
		assert.Equal(t, "as asked", failed.Reason)
		assert.Equal(t, error(failed), c.ended(1))
	})
}

func TestCommandSizeLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		ctx := within(t, time.Minute)
		_, err := c.Member(2).Do(ctx, Add{strings.Repeat("x", 4<<20), 1})
		require.NoError(t, err)
		_, err = c.Member(2).Do(ctx, Add{strings.Repeat("x", 16<<20), 1})
		require.ErrorIs(t, err, replica.ErrNoEffect)
	})
}

// endless is a state machine with a state that takes for ever to write.
type endless struct {
	last
	begun chan struct{}
}

func (e *endless) Snapshot() (func(io.Writer) error, error) {
	return func(w io.Writer) (err error) {
		close(e.begun)
		for ; err == nil; time.Sleep(time.Millisecond) {
			_, err = w.Write(make([]byte, 64<<10))
		}
		return err
	}, nil
}

func TestSnapshotEndsWithMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machine := &endless{begun: make(chan struct{})}
		m := rafttest.NewCluster(t, 1, func(string) *endless { return machine }, func(cfg *replica.Config) { cfg.SnapshotBytes = 1 }).Member(1)
		_, err := m.Do(within(t, 20*time.Second), []byte("command"))
		require.NoError(t, err)
		<-machine.begun
		closed := make(chan error, 1)
		go func() { closed <- m.Close() }()
		select {
		case err := <-closed:
			require.NoError(t, err)
		case <-time.After(10 * time.Second):
			t.Fatal("Close waits for a snapshot that is no longer needed")
		}
	})
}
