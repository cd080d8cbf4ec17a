package main

import (
	"io"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// heldState writes no snapshot until release is closed.
type heldState struct {
	stateMachine
	release chan struct{}
	writing chan struct{} // full from Freeze until Snapshot returns
}

func (s heldState) Freeze() error {
	s.writing <- struct{}{}
	return s.stateMachine.Freeze()
}

func (s heldState) Snapshot(w io.Writer) error {
	defer func() { <-s.writing }()
	<-s.release
	return s.stateMachine.Snapshot(w)
}

func (s heldState) Restore(r io.Reader) error {
	if len(s.writing) > 0 {
		panic("Restore overlaps Snapshot")
	}
	return s.stateMachine.Restore(r)
}

func (s heldState) Close() error { return closeState(s.stateMachine) }

func holdSnapshots(release chan struct{}) func(*config) {
	return func(cfg *config) { cfg.state = heldState{cfg.state, release, make(chan struct{}, 1)} }
}

func (c *cluster) requireOneSnapshot(id uint64) {
	c.Helper()
	synctest.Wait()
	names, err := c.disks[id].List("data")
	require.NoError(c, err)
	require.ElementsMatch(c, []string{logDir, filepath.Base(c.snapshotPath(id))}, names)
}

func TestSnapshotLacksWritesThatPassIt(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		release := make(chan struct{})
		c.restartOn(&links{}, holdSnapshots(release))
		c.fill(1, "before")
		c.mustWrite(1, "key", "during")
		old := c.snapshotIndex(1)
		close(release)
		c.requireOneSnapshot(1)
		require.Greater(c, c.snapshotIndex(1), old)

		state := newState(c.TempDir())
		orPanic(state.Load())
		defer closeState(state)
		file := orPanic(c.members[1].dir.open(snapshotFile(c.snapshotIndex(1))))
		defer file.Close()
		require.NoError(c, state.Commit(orPanic(decodeState(file, state))))
		require.Equal(c, "before", valueIn(orPanic(state.Query(questionFor("key")))))
	})
}

func TestReceivedSnapshotReplacesOwn(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		release := make(chan struct{})
		var l links
		c.restartOn(&l, func(cfg *config) {
			if cfg.id == 3 {
				holdSnapshots(release)(cfg)
			}
		})
		c.fill(1, "before")
		l[1][3].loses.Store(true)
		c.fill(1, "missed")
		l[1][3].reset()
		time.Sleep(4 * electionTimeout)
		require.Equal(c, c.snapshotIndex(1), c.snapshotIndex(3))
		close(release)
		c.requireState(3, "missed", 1, 2, 3)
		c.requireOneSnapshot(3)
		c.stop(3)
		require.NoError(c, c.restart(3))
		c.requireState(3, "missed", 1, 2, 3)
	})
}

func TestSnapshotIsDueBySize(t *testing.T) {
	const every = 100
	for name, tt := range map[string]struct {
		entries               uint64
		logSize, snapshotSize int64
		want                  bool
	}{
		"a small state, few entries":       {every - 1, 5000, 10, false},
		"a small state, enough entries":    {every, 5000, 10, true},
		"a small state, few large entries": {1, largeLog, 10, true},
		"a large state, a smaller log":     {100 * every, 2 * largeLog, 3 * largeLog, false},
		"a large state, an equal log":      {every, 3 * largeLog, 3 * largeLog, true},
	} {
		m := member{logSize: tt.logSize, snapshotSize: tt.snapshotSize}
		m.snapshotEvery, m.applied.Index = every, tt.entries
		require.Equal(t, tt.want, m.snapshotIsDue(), name)
	}
	withCluster(t, variant{}, func(c *cluster) {
		large := strings.Repeat("x", 20_000)
		c.mustWrite(1, "large", large)
		c.fill(1, "second")
		index := c.snapshotIndex(1)
		c.fill(1, "third")
		require.Equal(c, index, c.snapshotIndex(1))
		c.fill(1, large)
		require.Greater(c, c.snapshotIndex(1), index)
	})
}

// A member may die after it has received a snapshot, and before its log names that.
func TestUnusedSnapshotsAreRemoved(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		c.requireOneSnapshot(3)
		c.stop(3)
		for _, name := range []string{snapshotFile(1), snapshotFile(1000), partialPrefix + "1"} {
			require.NoError(c, c.members[3].dir.write(name, func(io.Writer) error { return nil }))
		}
		require.NoError(c, c.restart(3))
		c.requireState(3, "first", 1, 2, 3)
		c.requireOneSnapshot(3)
	})
}
