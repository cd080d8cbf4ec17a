package engine

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/raftlog"
)

// If a receiver reports the newest snapshot as damaged, the leader must offer the older one. The
// leader must not delete either file, because the receiver may be wrong.
func TestSnapshotRefusedByReceiverIsKept(t *testing.T) {
	first, second := &base.SnapshotInfo{Index: 10}, &base.SnapshotInfo{Index: 20}
	s := snapshots{kept: []*base.SnapshotInfo{first, second}, refused: []uint64{20}}
	assert.Same(t, first, s.newestWhole())
	assert.Same(t, second, s.newest())
}

// A lagging member must take the leader's snapshot, even while it is writing its own.
func TestSnapshotArrivesDuringOwnSnapshot(t *testing.T) {
	m := newEngineMember(t)
	m.g.snapshots.interval = 1
	m.append(3)
	m.runSlow() // the first snapshot is durable
	// The next snapshot is taken when the log has grown by the size of the first one.
	for i := uint64(4); len(m.slow) == 0; i++ {
		m.append(i)
	}
	require.Len(t, m.g.snapshots.kept, 1)
	require.True(t, m.g.snapshots.saving)
	m.offer(1000)
	require.NotEmpty(t, m.batches)
	m.runSlow() // now the member's own snapshot is durable
	require.NoError(t, m.g.err)
	require.EqualValues(t, 1000, m.g.applying.index)
}

// The member must go on if the disk becomes full while the log writes a received snapshot.
func TestSnapshotArrivesWhileTheDiskBecomesFull(t *testing.T) {
	m := newEngineMember(t)
	m.g.snapshots.interval = 1
	for i := uint64(3); len(m.g.snapshots.kept) < 2; i++ {
		m.append(i)
		m.runSlow()
	}
	m.offer(1000)
	require.NotEmpty(t, m.batches)
	m.event(func(e *Engine) { e.SetFull(raftlog.ErrFull) })
	m.step()
	require.NoError(t, m.g.err)
}

// Two snapshots arrive while the state machine is busy. Their files must stay until it has read
// them.
func TestSnapshotArrivesBeforeTheLastOneIsRestored(t *testing.T) {
	m := newEngineMember(t)
	m.append(3)
	m.busy = true // a slow Apply
	m.offer(1000)
	m.settle()
	require.EqualValues(t, 1000, m.g.applying.index)
	m.offer(2000)
	m.settle()
	require.EqualValues(t, 2000, m.g.applying.index)
	var kept []uint64
	for _, e := range m.effects {
		if e, ok := e.(DropSnapshots); ok {
			kept = nil
			for _, info := range e.Keep {
				kept = append(kept, info.Index)
			}
			require.Contains(t, kept, uint64(1000))
		}
	}
	require.Contains(t, kept, uint64(2000))
	m.busy = false
	m.settle()
	require.NoError(t, m.g.err)
}

// A snapshot file that contains the state must not be replaced by one without state, because a
// follower may be receiving the file. Here the member first offers a file with state. Then its disk
// becomes full, which usually triggers a new snapshot.
func TestSnapshotIsNotReplacedByOneWithoutState(t *testing.T) {
	m := newEngineMember(t)
	m.g.snapshots.persistent = true
	m.append(3)
	m.append(4)
	storage := &groupStorage{Group: m.g.log, group: m.g}
	_, err := storage.Snapshot() // package raft asks for a snapshot, because a follower lags
	require.Error(t, err)
	m.event(func(e *Engine) { e.touch(m.g) })
	m.settle()
	m.runSlow()
	offered, err := storage.Snapshot()
	require.NoError(t, err)
	meta := offered.GetMetadata()
	m.event(func(e *Engine) { e.SetFull(raftlog.ErrFull) })
	m.settle()
	require.Empty(t, m.slow)
	require.Equal(t, meta.GetIndex(), m.g.snapshots.newestWhole().Index)
}

// If a snapshot does not fit on the leader's disk, the attempts to write it must become rare, even
// though a follower needs it. Each attempt fills the disk for a while.
func TestSnapshotRetriesBecomeRare(t *testing.T) {
	m := newEngineMember(t)
	m.g.snapshots.persistent = true
	m.saveErr = errors.New("no space left on device")
	m.append(3)
	storage := &groupStorage{Group: m.g.log, group: m.g}
	run := func() {
		for range 1000 {
			_, _ = storage.Snapshot() // package raft asks for it at every answer to a heartbeat
			m.in.Ticked = true
			m.step()
			m.runSlow()
		}
	}
	run()
	require.Greater(t, m.attempts, 2)
	require.Less(t, m.attempts, 10)
	m.saveErr = nil
	run()
	_, err := storage.Snapshot()
	require.NoError(t, err)
}

func TestSnapshotIntervalWithManyGroups(t *testing.T) {
	e := testEngine()
	for _, tt := range []struct {
		groups               int
		workers              uint64
		configured, interval int64
	}{
		{1, 1, 8 << 20, 8 << 20},
		{128, 1, 8 << 20, 8 << 20},
		{512, 2, 8 << 20, 1 << 20},
		{10_000, 1, 8 << 20, minInterval},
		{10_000, 1, 1000, 1000},
	} {
		e.order, e.cfg.Workers = make([]*Group, tt.groups), tt.workers
		require.Equal(t, tt.interval, e.snapshotInterval(tt.configured), "%+v", tt)
	}
}

// Even if snapshots are very slow, as with a low Config.SnapshotRate, only a few more than
// mostSaving may run at once. Each running snapshot needs memory for a copy of a state.
func TestSlowSnapshotsDoNotFillTheMemory(t *testing.T) {
	e := testEngine()
	for range 1000 {
		g := &Group{node: node{engine: e}, snapshots: snapshots{interval: 1, logged: 2}}
		g.group = g
		g.saveSnapshot()
	}
	require.Equal(t, mostSaving, e.snapshots.saving)
	for range 36_000 {
		e.Step(&Input{Ticked: true})
	}
	require.Greater(t, e.snapshots.saving, mostSaving)
	require.Less(t, e.snapshots.saving, 2*mostSaving)
}

// After a restart, the state on disk may be ahead of the entries that were handed out. The receiver
// of a snapshot at that index would apply entries twice.
func TestSnapshotWaitsUntilLogReachesStateOnDisk(t *testing.T) {
	m := newEngineMember(t)
	m.append(3)
	s := &m.g.snapshots
	s.persistent, s.wanted, s.stateAt = true, true, 5
	m.append(4)
	require.Empty(t, m.slow)
	m.append(5)
	require.Len(t, m.slow, 1)
	require.EqualValues(t, 5, m.slow[0].Index)
}

// The leader may ask this member to rest before its next tick.
func TestFailedSnapshotKeepsTheGroupAwake(t *testing.T) {
	m := newEngineMember(t)
	m.append(3)
	for range 2 {
		m.in.Ticked = true
		m.settle()
	}
	require.False(t, m.g.health.Busy(m.engine.now))
	m.g.snapshots.wanted = true
	m.saveErr = errors.New("the disk is broken")
	m.append(4)
	m.runSlow()
	require.Equal(t, 1, m.attempts)
	require.True(t, m.g.health.Busy(m.engine.now))
}

// A snapshot without the state does not show that one with the state would fit.
func TestSnapshotWithoutTheStateEndsOnlyFailuresOfItsKind(t *testing.T) {
	stateless, whole := &base.SnapshotInfo{Stateless: true}, &base.SnapshotInfo{}
	for name, tt := range map[string]struct {
		failed []*base.SnapshotInfo
		ends   bool
	}{
		"of its kind":       {[]*base.SnapshotInfo{stateless, stateless}, true},
		"a whole one first": {[]*base.SnapshotInfo{whole, stateless}, false},
		"a whole one last":  {[]*base.SnapshotInfo{stateless, whole}, false},
	} {
		var f failure
		for _, info := range tt.failed {
			f.triedToSave(info, 1, errors.New("the disk is broken"))
		}
		f.triedToSave(stateless, 2, nil)
		assert.Equal(t, tt.ends, f.sign(2) == 0, name)
	}
}

// The replacement of a deleted file has the index of the newest snapshot. Commands stay refused until it is written.
func TestFailedReplacementOfAMissingSnapshotIsNotForgotten(t *testing.T) {
	m := newEngineMember(t)
	m.append(3)
	s := &m.g.snapshots
	s.persistent, s.missing, s.kept = true, true, []*base.SnapshotInfo{{Index: 3, Stateless: true}}
	m.saveErr = errors.New("the disk is broken")
	for range 200 {
		m.in.Ticked = true
		m.step()
		if m.attempts > 0 {
			require.Error(t, s.staysMissing())
		}
		m.runSlow()
		m.step()
	}
	require.Greater(t, m.attempts, 1)
	require.Less(t, m.attempts, 6)
}

func TestSnapshotThatIsSavedLate(t *testing.T) {
	for name, tt := range map[string]struct {
		newest, want base.SnapshotInfo
	}{
		"a newer one was received":       {base.SnapshotInfo{Index: 9}, base.SnapshotInfo{Index: 9}},
		"one without state at its index": {base.SnapshotInfo{Index: 3, Stateless: true}, base.SnapshotInfo{Index: 3}},
	} {
		m := newEngineMember(t)
		m.append(3)
		m.g.snapshots.kept, m.g.snapshots.refused = []*base.SnapshotInfo{&tt.newest}, []uint64{3, 9}
		m.engine.Saved(m.g, &base.SnapshotInfo{Index: 3}, nil)
		assert.Equal(t, []*base.SnapshotInfo{&tt.want}, m.g.snapshots.kept, name)
		assert.Equal(t, []uint64{9}, m.g.snapshots.refused, name)
	}
}
