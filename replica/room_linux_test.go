//go:build slow

package replica_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/smalldisk"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/replica"
)

// onSmallDisk runs the test again in a child process, which is allowed to mount a disk. In the
// child, it returns the directory of a disk with this size in MiB. In the parent, it returns "".
func onSmallDisk(t *testing.T, size int) string {
	if isChild := smalldisk.Enter(t); !isChild {
		return ""
	}
	dir := t.TempDir()
	smalldisk.Mount(t, dir, int64(size)<<20)
	return dir
}

// When all disks are full, commands are refused. Everything else works, even after a restart.
// When there is room again, commands are accepted.
func TestDiskFullOnAllHosts(t *testing.T) {
	t.Parallel()
	dir := onSmallDisk(t, 64)
	if dir == "" {
		return
	}
	s := newRealServers(t, 3)
	s.dir = dir
	// With the usual tick, a pause of 100 ms on a busy machine causes an election.
	slowTick := func(cfg *replica.Config) { cfg.Tick = 100 * time.Millisecond }
	members, ctx := s.startFounders(slowTick), within(t, time.Minute)
	_, err := members[1].Do(ctx, largeAdd(0))
	require.NoError(t, err)
	require.NoError(t, members[1].Lead(ctx, 1))
	free := fill(t, raftlog.OS(), dir)
	written := 0
	for ; err == nil; written++ {
		_, err = members[uint64(written%3)+1].Do(ctx, largeAdd(written))
	}
	written--
	require.ErrorIs(t, err, replica.ErrNoEffect)
	require.ErrorIs(t, err, replica.ErrFull)
	t.Logf("after %d commands: %v", written, err)

	check := func() {
		for id, m := range members {
			require.Eventually(t, func() bool { _, err = m.Do(ctx, Add{"refused", 1}); return err != nil }, time.Minute, time.Millisecond)
			require.ErrorIs(t, err, replica.ErrNoEffect)
			require.ErrorIs(t, err, replica.ErrFull)
			n := 0
			require.NoError(t, m.Read(ctx, func(c Counters) { n = len(c) }), "member %d", id)
			require.GreaterOrEqual(t, n, written)
		}
	}
	check()
	for id := range members {
		require.NoError(t, members[1].Lead(ctx, id), "elections still succeed")
	}
	for _, m := range members {
		require.NoError(t, m.Close())
	}
	members = s.startFounders(slowTick)
	check()
	resume(t, free, members[2])
}
