package replica_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/ci"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/replica"
)

// onSmallDisk runs the test again in a child process, which is allowed to mount a disk. In the
// child, it returns the directory of a disk with this size in MiB. In the parent, it returns "".
func onSmallDisk(t *testing.T, size int) string {
	const inside = "REPLICA_TEST_ON_SMALL_DISK"
	if os.Getenv(inside) != "" {
		dir := t.TempDir()
		require.NoError(t, syscall.Mount("none", dir, "tmpfs", 0, fmt.Sprintf("size=%dm", size)))
		t.Cleanup(func() { assert.NoError(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
		return dir
	}
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), inside+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNS,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}},
	}
	output, err := cmd.CombinedOutput()
	if errors.Is(err, syscall.EPERM) {
		ci.Missing(t, "this system lets no ordinary process mount a disk")
	}
	require.NoError(t, err, "%s", output)
	require.Contains(t, string(output), "--- PASS")
	return ""
}

// fill fills the disk that holds dir. It returns a function that frees the space.
func fill(t *testing.T, files raftlog.FS, dir string) (free func()) {
	name := filepath.Join(dir, "ballast")
	f, err := files.Open(name, true)
	require.NoError(t, err)
	block := make([]byte, 4096)
	for offset := int64(0); err == nil; offset += int64(len(block)) {
		_, err = f.WriteAt(block, offset)
	}
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.NoError(t, f.Close())
	return func() { require.NoError(t, files.Remove(name)) }
}

// clusterOnFullDisk starts three members, with member 1 as the leader. The listed members share a
// full disk, and the returned function makes room on it. As with onSmallDisk, the test runs again in
// a child process; in the parent, the returned cluster is nil.
func clusterOnFullDisk(t *testing.T, size int, full ...uint64) (c *cluster, free func()) {
	dir := onSmallDisk(t, size)
	if dir == "" {
		return nil, nil
	}
	c = newCluster(t, 3, slowTick, func(cfg *replica.Config) {
		if slices.Contains(full, cfg.ID) {
			cfg.Dir = filepath.Join(dir, fmt.Sprint(cfg.ID))
		}
	})
	ctx := within(t, time.Minute)
	_, err := c.members[1].Do(ctx, largeAdd(0))
	require.NoError(t, err)
	require.NoError(t, c.members[1].Lead(ctx, 1))
	return c, fill(t, raftlog.OS(), dir)
}

// resume frees the disk, and waits until a member accepts commands again.
func resume(t *testing.T, free func(), m *counterMember) {
	t.Helper()
	free()
	require.Eventually(t, func() bool {
		_, err := m.Do(t.Context(), Add{"visits", 1})
		return err == nil
	}, 20*time.Second, 10*time.Millisecond, "there is room again")
}

// largeAdd returns a command with a key of its own, so that the state grows together with the log.
func largeAdd(i int) Add { return Add{Key: fmt.Sprint(i, strings.Repeat("x", 10_000)), By: 1} }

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
			require.Eventually(t, func() bool { _, err = m.Do(ctx, Add{"refused", 1}); return err != nil }, 10*time.Second, time.Millisecond)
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

// No command is lost or applied twice if the disk fills up under load. Here clients write so fast
// that the last file of the log is full before the members begin to refuse commands. The commands
// that they have already accepted must wait for room.
func TestDiskFullDuringManyWrites(t *testing.T) {
	t.Parallel()
	c, free := clusterOnFullDisk(t, 200, 1, 2, 3)
	if c == nil {
		return
	}
	ctx := within(t, 5*time.Minute) // with the race detector, the commands take 20 s on an idle machine
	var clients sync.WaitGroup
	var applied, refused [64]int
	for i := range applied {
		clients.Go(func() {
			for range 3 {
				n, err := c.members[uint64(i%3)+1].Do(ctx, Add{Key: fmt.Sprint(i, strings.Repeat("x", 100_000)), By: 1})
				if err == nil {
					applied[i]++
					assert.Equal(t, applied[i], n)
				} else {
					assert.ErrorIs(t, err, replica.ErrNoEffect)
					assert.ErrorIs(t, err, replica.ErrFull)
					refused[i]++
				}
			}
		})
	}
	time.AfterFunc(time.Second, free)
	clients.Wait()
	for id, m := range c.members {
		require.NoError(t, m.Read(ctx, func(c Counters) {
			for i := range applied {
				assert.Equal(t, applied[i], c[fmt.Sprint(i, strings.Repeat("x", 100_000))], "member %d", id)
			}
		}))
	}
	t.Logf("%v applied, %v refused", applied, refused)
}

// One of three disks is full. Leadership moves to another member, and the cluster accepts commands.
func TestDiskFullOnOneHost(t *testing.T) {
	t.Parallel()
	c, free := clusterOnFullDisk(t, 32, 1)
	if c == nil {
		return
	}
	ctx := within(t, time.Minute)
	var err error
	for i := 0; err == nil; i++ {
		_, err = c.members[1].Do(ctx, largeAdd(i))
	}
	require.ErrorIs(t, err, replica.ErrNoEffect)
	require.ErrorIs(t, err, replica.ErrFull)
	require.ErrorContains(t, err, c.configs[1].Dir)
	assert.True(t, c.members[1].Metrics().LogFull)
	assert.False(t, c.members[2].Metrics().LogFull)
	for i := range 200 {
		_, err := c.members[uint64(i%2)+2].Do(ctx, largeAdd(i))
		require.NoError(t, err)
	}
	assert.NotEqual(t, uint64(1), c.members[2].Status().Leader)
	resume(t, free, c.members[1])
}

// Groups can be removed from a full disk, even if their last writes wait for room.
func TestGroupRemovalFromFullDisk(t *testing.T) {
	t.Parallel()
	dir := onSmallDisk(t, 64)
	if dir == "" {
		return
	}
	h := newHosts(t, 1, slowTick, func(cfg *replica.Config) { cfg.Dir = dir })
	for group := uint64(1); group <= 4; group++ {
		h.start(group, 1)
		h.add(1, group, 1)
	}
	free := fill(t, raftlog.OS(), dir)
	ctx := within(t, 2*time.Second)
	var clients sync.WaitGroup
	for client := range 64 {
		clients.Go(func() {
			for i, err := 0, error(nil); err == nil; i++ {
				_, err = h.members[1][uint64(client%4)+1].Do(ctx, Add{Key: fmt.Sprint(client, i, strings.Repeat("x", 100_000)), By: 1})
			}
		})
	}
	clients.Wait()
	for group := uint64(1); group <= 3; group++ {
		require.NoError(t, h.members[1][group].Close())
		require.NoError(t, h.hosts[1].Remove(group))
	}
	resume(t, free, h.members[1][4])
	h.close(1)
	h.open(1)
	require.Equal(t, []uint64{4}, h.hosts[1].Groups())
	h.start(4, 1)
	h.add(1, 4, 3)
}

// A member with a full disk can be replaced by one on a larger disk.
func TestDiskFullMemberIsReplaced(t *testing.T) {
	t.Parallel()
	c, _ := clusterOnFullDisk(t, 64, 1, 2, 3)
	if c == nil {
		return
	}
	ctx := within(t, 20*time.Second)
	require.NoError(t, c.members[1].Replace(ctx, 3, 4, c.join(4)))
	require.NoError(t, c.members[4].Read(ctx, func(c Counters) { require.NotEmpty(t, c) }))
}
