package main

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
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
			cfg.state = newState(c.realDir(tt.disk)) // the clones have no database, so they need their snapshot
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
		backup := c.backUp(3)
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

// A forced cluster is the way out if no member is left without the mark.
func TestMembersThatHaveAllLostDataBecomeNewCluster(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		c.requireState(1, "first", 1, 2, 3)
		term := c.members[1].node.Status().Term + 1
		for id, m := range c.members {
			proof := &raftpb.Message{Type: raftpb.MsgHeartbeat, From: id%3 + 1, To: id, Term: term, Commit: 1 << 40}
			require.NoError(c, m.node.Step(c.Context(), proof))
		}
		for id := range c.members {
			require.ErrorIs(c, c.failure(id), raft.ErrDataLoss)
			require.ErrorIs(c, c.restart(id), raft.ErrDataLoss)
		}
		c.forceFrom(c.disks[1])
		c.growAndRequire("first")
	})
}

// Members 1 and 2 start on old copies. Later, their snapshot could overwrite member 3 without an error.
func TestTwoHistoriesStopMemberUntilOperatorChooses(t *testing.T) {
	for _, choice := range []string{"true data", "this member", "the leader"} {
		t.Run(choice, func(t *testing.T) {
			withCluster(t, variant{}, func(c *cluster) {
				synctest.Wait()
				old1, old2 := c.disks[1].Clone(), c.disks[2].Clone() // in this term, so that the other history has a later one
				for range 3 {
					c.mustWrite(3, "key", "true")
				}
				c.requireState(3, "true", 1, 2, 3)
				c.stop(3)
				c.stop(2)
				c.stop(1)
				true1, true2 := c.disks[1], c.disks[2]
				c.disks[1], c.disks[2] = old1, old2
				require.NoError(c, errors.Join(c.restart(1), c.restart(2)))
				for range 6 {
					c.mustWrite(1, "key", "other")
				}
				require.NoError(c, c.restart(3))
				require.ErrorIs(c, c.failure(3), raft.ErrTwoHistories)
				c.fill(1, "other")
				leader := 3 - c.members[1].node.Status().Lead
				c.lead(leader)
				c.disks[3].PowerFailure(nil, 0)
				require.ErrorIs(c, c.restart(3), raft.ErrTwoHistories)

				switch choice {
				case "true data":
					c.stop(1)
					c.stop(2)
					c.disks[1], c.disks[2] = true1, true2
					require.NoError(c, clearTwoHistories(c.members[3].config))
					require.NoError(c, errors.Join(c.restart(1), c.restart(2), c.restart(3)))
					c.requireState(3, "true", 1, 2, 3)
				case "this member":
					c.forceFrom(c.disks[3])
					c.growAndRequire("true")
				case "the leader":
					c.create(4, nil)
					require.NoError(c, c.change(leader, change{add: 4, address: hostOf(4), remove: 3}))
					c.requireState(4, "other", 1, 2, 4)
				}
			})
		})
	}
}

func TestHistoryFileOfEarlierVersionStopsMember(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		c.mustWrite(3, "key", "true")
		c.stop(3)
		require.NoError(c, c.members[3].dir.write(historyFile, func(io.Writer) error { return nil }))
		require.ErrorIs(c, c.restart(3), raft.ErrTwoHistories)
		require.NoError(c, clearTwoHistories(c.members[3].config))
		require.NoError(c, c.restart(3))
		c.requireState(3, "true", 1, 2, 3)
	})
}

func TestDataLossFileOfEarlierVersionStopsMember(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		c.stop(3)
		require.NoError(c, c.members[3].dir.write(dataLossFile, func(io.Writer) error { return nil }))
		require.ErrorIs(c, c.restart(3), raft.ErrDataLoss)
	})
}

// A failed Commit leaves the state behind the snapshot that the log has stored.
func TestDiskErrorDuringCatchUpStopsMember(t *testing.T) {
	for _, failing := range []string{"snapshot", "state"} {
		t.Run(failing, func(t *testing.T) {
			withCluster(t, variant{onDisk: true}, func(c *cluster) {
				c.stop(3)
				c.fill(1, "second")
				cfg := c.config(3, hostOf(3))
				if failing == "state" {
					cfg.state = c.hookAfterStart(3, cfg.state, func() error { return syscall.EIO })
				} else {
					c.setFault(failFileWrites)
				}
				require.NoError(c, c.start(cfg))
				require.ErrorIs(c, c.failure(3), syscall.EIO)
				c.fault.Store(nil)
				require.NoError(c, c.restart(3))
				c.requireState(3, "second", 1, 2, 3)
			})
		})
	}
}

func failFileWrites(id uint64, op memfs.Op) error {
	if id == 3 && strings.Contains(op.Name, partialPrefix) {
		return syscall.EIO
	}
	return nil
}

// hookAfterStart calls hook before each Commit of an entry that the stopped member has not applied yet.
func (c *cluster) hookAfterStart(id uint64, state stateMachine, hook func() error) stateMachine {
	last := c.members[id].applied.Index
	return hookedState{state, func(at position) error {
		if at.Index <= last {
			return nil
		}
		return hook()
	}}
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

func TestTooLargeCommandIsNotRepeated(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		c.restartOn(&links{}, func(cfg *config) { cfg.configure = func(r *raft.Config) { r.MaxProposalSize = 1000 } })
		for _, id := range []uint64{1, 2} {
			began, response := time.Now(), httptest.NewRecorder()
			command := commandToSet("key", strings.Repeat("x", 1000))
			endpoint(c.members[id].write)(response, httptest.NewRequest(http.MethodPost, "/write", bytes.NewReader(command)))
			require.Equal(c, http.StatusBadRequest, response.Code)
			require.Zero(c, time.Since(began))
		}
	})
}

func TestOutcomesWithoutMajority(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		c.stop(2)
		c.stop(3)
		_, err := c.members[1].write(c.deadline(), commandToSet("key", "appended"))
		require.ErrorIs(c, err, errUnknownOutcome)
		_, err = c.members[1].write(c.deadline(), commandToSet("key", "refused"))
		require.ErrorIs(c, err, raft.ErrProposalDropped)
		require.NoError(c, c.restart(2))
		c.requireState(2, "appended", 1, 2, 3)
	})
}

// A write that waits when its member stops or is removed ends at once, but is not refused: it may still be applied.
func TestWaitingWriteHasUnknownOutcome(t *testing.T) {
	for refusal, end := range map[error]func(*member){
		errStopped: func(m *member) { m.stop(nil) },
		errRemoved: func(m *member) { m.refuse(errRemoved) },
	} {
		withCluster(t, variant{}, func(c *cluster) {
			c.stop(2)
			c.stop(3)
			m, began := c.members[1], time.Now()
			time.AfterFunc(tick, func() { end(m) })
			_, err := m.write(c.deadline(), commandToSet("key", "appended"))
			require.ErrorIs(c, err, errUnknownOutcome)
			require.NotErrorIs(c, err, refusal)
			require.Equal(c, tick, time.Since(began))
			_, err = m.write(c.deadline(), commandToSet("key", "refused"))
			require.ErrorIs(c, err, refusal)
			c.stop(1)
			require.NoError(c, c.restart(1))
			require.NoError(c, c.restart(2))
			c.requireState(2, "appended", 1, 2, 3)
		})
	}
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
		m.leadership.Store(&leadership{changed: make(chan struct{})})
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

func TestStopIsVisibleWhileDiskHangs(t *testing.T) {
	for cause, logged := range map[error]bool{syscall.EIO: true, nil: false} {
		withCluster(t, variant{}, func(c *cluster) {
			c.stop(3)
			c.fill(1, "second")
			var log strings.Builder
			cfg := c.config(3, hostOf(3))
			cfg.state = c.hookAfterStart(3, cfg.state, func() error {
				<-c.Context().Done()
				return nil
			})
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
