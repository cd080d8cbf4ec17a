package engine

import (
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/comparison"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

func TestDefaultComparisonWaitsForTheLastRelease(t *testing.T) {
	for name, tt := range map[string]struct{ byDefault, current, compares bool }{
		"all run this release":  {byDefault: true, current: true, compares: true},
		"one runs the last":     {byDefault: true},
		"the program has asked": {compares: true},
	} {
		t.Run(name, func(t *testing.T) {
			m := servingLeader(t)
			cfg, other := &m.engine.cfg, testRemote(2)
			cfg.VerifyTicks, cfg.Tick, cfg.VerifyByDefault = 3, hour, tt.byDefault
			cfg.Clock = func() int64 { return int64(100 * hour) }
			m.g.verifying.digester, m.g.verifying.since = true, 1
			other.Current = tt.current
			m.engine.greeted(other)
			before := m.g.rn.BasicStatus().LastIndex
			m.g.verifyIfDue()
			assert.Equal(t, tt.compares, m.g.rn.BasicStatus().LastIndex > before)
		})
	}
}

// tellMark lets member 2 report that a member has diverged.
func (m *engineMember) tellMark(id uint64) {
	mark := comparison.Finding{Index: 2, Sums: 3, Mark: comparison.Diverged, Outvoted: true}
	m.deliver(wire.Frame{Kind: wire.FrameReport, Data: comparison.Report{Findings: map[uint64]comparison.Finding{id: mark}}.Encode()})
}

func hasEffect[E Effect](m *engineMember) bool {
	return slices.ContainsFunc(m.effects, func(e Effect) bool { _, is := e.(E); return is })
}

func TestFindingsAreStoredAgainAfterAFailure(t *testing.T) {
	for _, fails := range []bool{false, true} {
		m := servingFollower(t)
		m.tellMark(1)
		require.True(t, hasEffect[StoreFindings](m))
		m.effects = nil
		if fails {
			m.event(func(e *Engine) { e.FindingsNotStored(m.g, io.ErrShortWrite) })
		}
		for range ElectionTicks {
			m.in.Ticked = true
			m.step()
		}
		assert.Equal(t, fails, hasEffect[StoreFindings](m))
	}
}

// A diverged leader of the last release offers its snapshot if no other member can lead.
func TestSnapshotOfAMarkedLeaderIsNotFetched(t *testing.T) {
	for _, marked := range []bool{false, true} {
		m := servingFollower(t)
		if marked {
			m.tellMark(2)
		}
		meta := &raftpb.SnapshotMetadata{Index: 100, Term: 6, ConfState: m.g.members.Conf}
		m.deliver(wire.Frame{Kind: wire.FrameMessage, Message: &raftpb.Message{
			Type: raftpb.MsgSnap, From: 2, To: 1, Term: 6, Snapshot: &raftpb.Snapshot{Metadata: meta},
		}})
		assert.Equal(t, !marked, hasEffect[FetchSnapshot](m))
	}
}
