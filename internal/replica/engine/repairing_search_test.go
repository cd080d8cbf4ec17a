package engine

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/raftpb"
)

// A leader of term 3 may lack entries of term 2 that were committed in term 4.
func TestMendingSnapshotWaitsForTheTermOfItsSender(t *testing.T) {
	for term, taken := range map[uint64]bool{3: false, 4: true, 5: true} {
		logger := slog.New(slog.DiscardHandler)
		rn, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: raft.NewMemoryStorage(), Logger: logger})
		require.NoError(t, err)
		require.NoError(t, rn.Step(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, To: 1, Term: term}))
		members := &membership.Membership{Conf: &raftpb.ConfState{Voters: []uint64{1, 2, 3}}}
		w := search{offeredIn: 4, file: &base.SnapshotInfo{Index: 9, Term: 2, Members: members}}
		w.commitFile(&node{engine: &Engine{self: 1}, rn: rn, logger: logger})
		require.Equal(t, taken, rn.BasicStatus().Commit == 9, "in term %d", term)
	}
}

// Otherwise the repair would wait for a file that the leader's has replaced on the disk.
func TestMendingGivesUpAFileThatIsReplaced(t *testing.T) {
	for name, replaced := range map[string]bool{"replaced": true, "still there": false} {
		t.Run(name, func(t *testing.T) {
			m := servingFollower(t)
			enterRepair(m)
			m.settle()
			w := &m.g.repairing.work.search
			w.donor, w.offeredIn, w.file = 2, 6, &base.SnapshotInfo{Index: 9, Term: 5, Members: m.g.members}
			m.g.snapshots.received = w.file
			if replaced {
				m.g.snapshots.received = &base.SnapshotInfo{Index: 12, Term: 5, Members: m.g.members}
			}
			m.event(func(*Engine) { m.g.repairing.seek(&m.g.node, &m.g.snapshots) })
			m.step()
			require.Equal(t, replaced, w.file == nil)
			require.Equal(t, replaced, w.donor == raft.None)
		})
	}
}
