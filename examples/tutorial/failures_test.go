package main

import (
	"log/slog"
	"math"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

func TestStartRefusesWrongDirectory(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		snapshot := c.snapshotPath(3)
		c.stop(2)
		c.stop(3)
		corrupt, empty, missing := c.disks[3].Clone(), c.disks[3].Clone(), c.disks[3].Clone()
		corrupt.Flip(snapshot, 10, 1)
		empty.Truncate(snapshot, 0)
		require.NoError(c, missing.Remove(snapshot))
		for _, tt := range []struct {
			disk    *memfs.FS
			cluster uint64
			want    string
		}{
			{memfs.New(), 1, "not initialized"},
			{c.disks[1], 1, "in use"},
			{c.disks[2], 1, "belongs to member 2 of cluster 1"},
			{c.disks[3], 2, "belongs to member 3 of cluster 1"},
			{corrupt, 1, snapshot + ": the file is corrupt"},
			{empty, 1, snapshot + ": the file is corrupt"},
			{missing, 1, snapshot},
		} {
			cfg := c.config(3, hostOf(3))
			cfg.dir.fs = tt.disk
			cfg.cluster = tt.cluster
			require.ErrorContains(c, c.start(cfg), tt.want)
		}
		require.NoError(c, c.restart(2))
		require.NoError(c, c.restart(3))
		c.requireState(2, "first", 1, 2, 3)
		c.requireState(3, "first", 1, 2, 3)
	})
}

func TestInitializeRefusesUsedDirectory(t *testing.T) {
	dir := directory{fs: memfs.New(), path: filepath.Join("data", "1")}
	require.ErrorContains(t, dir.initialize(identity{ID: 4, Peers: threePeers}), "not among")
	require.NoError(t, dir.initialize(identity{ID: 1}))
	require.ErrorContains(t, dir.initialize(identity{ID: 2}), "already initialized")
	dir.path = "data"
	require.ErrorContains(t, dir.initialize(identity{ID: 1}), "not empty")
}

func TestMemberWithOldBackupStaysDownUntilReplaced(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		c.stop(3)
		backup := c.disks[3].Clone()
		require.NoError(c, c.restart(3))
		c.fill(1, "second")
		c.requireState(3, "second", 1, 2, 3)
		time.Sleep(electionTimeout)
		c.stop(3)
		c.disks[3] = backup
		require.NoError(c, c.restart(3))
		require.ErrorIs(c, c.failure(3), raft.ErrDataLoss)
		backup.PowerFailure(nil, 0)
		require.ErrorIs(c, c.restart(3), raft.ErrDataLoss)

		c.create(4, nil)
		require.NoError(c, c.change(1, change{add: 4, address: hostOf(4), remove: 3}))
		c.requireState(4, "second", 1, 2, 4)
	})
}

func TestOtherFailuresAllowRestart(t *testing.T) {
	dir := directory{fs: memfs.New(), path: "data"}
	require.NoError(t, dir.initialize(identity{ID: 1}))
	for _, cause := range []error{raft.ErrTwoHistories, &raftlog.DamageError{}, syscall.EIO} {
		require.NoError(t, dir.recordDataLoss(cause))
		require.NoError(t, dir.checkUsable())
	}
}

// A failure of the state's file leaves the state behind the snapshot that the log has stored.
func TestDiskErrorDuringCatchUpStopsMember(t *testing.T) {
	for _, tt := range []struct {
		name string
		skip int // files that are written before
	}{{"snapshot", 0}, {"state", 1}} {
		t.Run(tt.name, func(t *testing.T) {
			withCluster(t, variant{onDisk: true}, func(c *cluster) {
				c.stop(3)
				c.fill(1, "second")
				var files sync.Map
				var count atomic.Int64
				c.setFault(func(id uint64, op memfs.Op) error {
					if id != 3 || !strings.Contains(op.Name, partialPrefix) {
						return nil
					}
					if _, seen := files.LoadOrStore(op.Name, true); !seen && int(count.Add(1)) == tt.skip+1 {
						return syscall.EIO
					}
					return nil
				})
				require.NoError(c, c.restart(3))
				require.ErrorIs(c, c.failure(3), syscall.EIO)
				require.NoError(c, c.restart(3))
				c.requireState(3, "second", 1, 2, 3)
			})
		})
	}
}

func TestLeaderDoesNotSendCorruptSnapshot(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		c.stop(3)
		c.fill(1, "second")
		c.disks[1].Flip(c.snapshotPath(1), 10, 1)
		require.NoError(c, c.restart(3))
		require.ErrorContains(c, c.failure(1), "corrupt")
		c.requireState(3, "second", 1, 2, 3)
	})
}

func TestOldSnapshotsAreRemoved(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		names, err := c.disks[1].List("data")
		require.NoError(c, err)
		require.ElementsMatch(c, []string{logDir, filepath.Base(c.snapshotPath(1))}, names)
	})
}

func TestOutcomesWithoutMajority(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		c.stop(2)
		c.stop(3)
		_, err := c.members[1].write(c.deadline(), []byte("key=appended"))
		require.ErrorIs(c, err, errUnknownOutcome)
		_, err = c.members[1].write(c.deadline(), []byte("key=refused"))
		require.ErrorIs(c, err, raft.ErrProposalDropped)
		require.NoError(c, c.restart(2))
		c.requireState(2, "appended", 1, 2, 3)
	})
}

func TestCloseHandsOverLeadership(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		c.stop(1)
		synctest.Wait()
		require.Contains(c, []uint64{2, 3}, c.members[2].node.Status().Lead)
	})
}

func TestHeartbeatsDoNotQueueForBusyWorker(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		c.stop(3) // its transport now drops all messages
		node, err := raft.RestartNode(&raft.Config{ID: 3, Storage: raft.NewMemoryStorage()})
		require.NoError(c, err)
		defer node.Stop()
		m := &member{node: node, transport: c.members[3].transport, running: c.Context()}
		worker := make(chan []raft.Ready)
		go func() { _ = m.loop(worker) }()
		heartbeat := func(term uint64) {
			require.NoError(c, node.Step(c.Context(), &raftpb.Message{Type: raftpb.MsgHeartbeat, From: 1, To: 3, Term: term}))
			synctest.Wait()
		}
		heartbeat(2)
		queue := <-worker
		node.AckAppend(queue[len(queue)-1].Mark)
		for range 100 {
			heartbeat(2)
		}
		heartbeat(3)
		require.Equal(c, 1, len(<-worker), "only the new term needs the worker")
	})
}

func TestRestartWithAnotherSnapshotInterval(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		for _, every := range []uint64{1, 40, math.MaxUint64, 2} {
			c.stop(3)
			cfg := c.config(3, hostOf(3))
			cfg.snapshotEvery = every
			require.NoError(c, c.start(cfg))
			c.fill(3, "second")
		}
		c.stop(3)
	})
}

// hangingState hangs in Commit until the test ends.
type hangingState struct {
	stateMachine
	release <-chan struct{}
}

func (s hangingState) Commit(position) error {
	<-s.release
	return nil
}

func TestStopIsVisibleWhileDiskHangs(t *testing.T) {
	for cause, logged := range map[error]bool{syscall.EIO: true, nil: false} {
		withCluster(t, variant{}, func(c *cluster) {
			c.stop(3)
			c.fill(1, "second")
			var log strings.Builder
			cfg := c.config(3, hostOf(3))
			cfg.state = hangingState{cfg.state, c.Context().Done()}
			cfg.logger = slog.New(slog.NewTextHandler(&log, nil))
			require.NoError(c, c.start(cfg))
			time.Sleep(4 * electionTimeout)
			c.members[3].stop(cause)
			synctest.Wait()
			require.Equal(c, logged, strings.Contains(log.String(), "the member is stopping"))
			_, err := c.dial(c.deadline(), hostOf(3))
			require.ErrorIs(c, err, syscall.ECONNREFUSED)
		})
	}
}
