package replica_test

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// No command is lost while the members are restarted in turn. Each member gets some of the commands.
func TestRestart(t *testing.T) {
	t.Parallel()
	for _, interval := range []int64{0, 400} { // 400: a snapshot every few commands
		t.Run(fmt.Sprint(interval), func(t *testing.T) {
			c := newCluster(t, 3, func(cfg *replica.Config) { cfg.SnapshotBytes = interval })
			for i := range 100 {
				id := uint64(i%3) + 1
				if i%10 == 9 {
					c.stop(id)
					c.start(id)
				}
				c.add(id, i+1)
			}
			ctx := within(t, 10*time.Second)
			for _, m := range c.members {
				require.NoError(t, m.Read(ctx, func(c Counters) { assert.Equal(t, 100, c["visits"]) }))
			}
		})
	}
}

// If a receiver reports that the leader's snapshot is damaged, the leader must offer another one.
func TestSnapshotDamagedOnLeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, func(cfg *replica.Config) { cfg.SnapshotBytes = 1000 })
	c.add(1, 1)
	c.stop(3)
	for i := range 200 {
		c.add(1, i+2)
	}
	for id := range c.members {
		var files []string
		require.Eventually(t, func() bool {
			files, _ = filepath.Glob(filepath.Join(c.configs[id].Dir, "snapshots", "0", "*"))
			return len(files) == 2 && filepath.Ext(files[1]) == ".snap"
		}, 10*time.Second, time.Millisecond)
		data, err := os.ReadFile(files[1])
		require.NoError(t, err)
		data[len(data)-20] ^= 1
		require.NoError(t, os.WriteFile(files[1], data, 0o644))
	}
	c.start(3)
	ctx := within(t, 20*time.Second)
	require.NoError(t, c.members[3].Read(ctx, func(c Counters) { require.Equal(t, 201, c["visits"]) }))
	c.add(3, 202)
}

func TestCommandPanicStopsMember(t *testing.T) {
	c := newCluster(t, 1)
	_, err := c.members[1].Do(within(t, 10*time.Second), Add{"panic", 1})
	require.ErrorIs(t, err, replica.ErrUnknownOutcome)
	var failed *replica.ApplyError
	require.ErrorAs(t, err, &failed)
	assert.JSONEq(t, `{"Key":"panic","By":1}`, string(failed.Command))
	assert.Equal(t, "as asked", failed.Reason)
	assert.Equal(t, error(failed), c.ended(1))
}

func TestCommandSizeLimit(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, func(cfg *replica.Config) { cfg.Tick = 100 * time.Millisecond }) // for slow disks
	ctx := within(t, time.Minute)
	_, err := c.members[2].Do(ctx, Add{strings.Repeat("x", 4<<20), 1})
	require.NoError(t, err)
	_, err = c.members[2].Do(ctx, Add{strings.Repeat("x", 16<<20), 1})
	require.ErrorIs(t, err, replica.ErrNoEffect)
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
	machine := &endless{begun: make(chan struct{})}
	cfg := replica.Config{ID: 1, Dir: t.TempDir(), Members: map[uint64]string{1: freeAddress(t)}, SnapshotBytes: 1}
	m, err := replica.Open(t.Context(), cfg, machine)
	require.NoError(t, err)
	_, err = m.Do(within(t, 20*time.Second), []byte("command"))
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
}
