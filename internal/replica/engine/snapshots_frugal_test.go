package engine

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/raftpb"
)

// bePinner makes this the member of a replica.Pinner, with so many free bytes on its disk.
func (m *engineMember) bePinner(free int64) {
	m.g.snapshots.frugal = frugalIf(true)
	m.engine.cfg.Free = func() (int64, bool) { return free, true }
}

// A fetch may delete a file first, but never one that the member could still need.
func TestFrugalFetchDiscardsOnlyAUselessFile(t *testing.T) {
	const plenty, little = 1 << 40, littleRoom
	received := func(s *snapshots, file *base.SnapshotInfo) { s.received = file }
	kept := func(s *snapshots, file *base.SnapshotInfo) { s.kept = []*base.SnapshotInfo{file} }
	for name, tt := range map[string]struct {
		store            func(*snapshots, *base.SnapshotInfo)
		index            uint64
		free             int64
		corrupt          bool
		fetches, deletes bool
	}{
		"received, but not installed":  {received, 50, plenty, false, true, true},
		"received, and committed":      {received, 3, plenty, false, true, false},
		"kept, and about to be shed":   {kept, 3, little, false, false, false},
		"kept by a corrupt member":     {kept, 3, little, true, true, false},
		"received by a corrupt member": {received, 50, little, true, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			m := servingFollower(t)
			if tt.corrupt {
				enterRepair(m)
				m.settle()
			}
			m.bePinner(tt.free)
			file := &base.SnapshotInfo{Index: tt.index, Term: 5, Members: m.g.members, Size: 200}
			tt.store(&m.g.snapshots, file)
			require.Equal(t, tt.fetches, m.announce(5, 100) != nil)
			deleted := false
			for _, e := range m.effects {
				if e, ok := e.(FetchSnapshot); ok {
					deleted = e.Discard == file
				}
			}
			assert.Equal(t, tt.deletes, deleted)
		})
	}
}

// A pin holds disk space. So a follower that reads nothing cannot keep it, once there is a newer state.
func TestFrugalLeaderUnpinsAStateThatIsNotRead(t *testing.T) {
	for name, newer := range map[string]bool{"with a newer state": true, "without one": false} {
		t.Run(name, func(t *testing.T) {
			m := newRetainingLeader(t)
			index := m.beginTransfer()
			m.g.snapshots.interval = 1 << 40
			if newer {
				m.commit(1, 2)
			}
			m.bePinner(1 << 40)
			pinned := m.g.snapshots.newest()
			require.Equal(t, index, pinned.Index)
			pinned.Pinned = true
			m.g.snapshots.kept = []*base.SnapshotInfo{pinned}
			m.g.snapshots.frugal.readAt = m.engine.now
			m.event(func(*Engine) { m.g.shed() })
			m.settle()
			require.Equal(t, index, m.offered())

			m.engine.now += holdTicks
			m.event(func(*Engine) { m.g.shed() })
			m.answer(&raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: 2})
			assert.Equal(t, newer, m.g.snapshots.wasShed(index))
			assert.Equal(t, newer, m.offered() == 0, "the transfer ends with the pin")
		})
	}
}

func TestFrugalLeaderKeepsLessLogWithLittleDiskSpace(t *testing.T) {
	for free, most := range map[int64]int64{littleRoom: 64 << 20, littleRoom - 1: littleRoom} {
		m := servingLeader(t)
		m.g.snapshots.interval = 1 << 20
		m.bePinner(free)
		assert.Equal(t, most, m.g.retention.mostRetained(&m.g.node, &m.g.snapshots))
	}
}
