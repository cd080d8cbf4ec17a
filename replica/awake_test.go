package replica

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replicasim"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

// A leader that refuses all commands must still send heartbeats, or its followers elect another
// leader. A busy group gets no ticks, because its entries do the job of heartbeats. But a refused
// command produces no entry, so it must not make the group count as busy.
func TestTicksWhileCommandsAreRefused(t *testing.T) {
	machines, err := Simulated[*sum, []byte, uint64](func(string) *sum { return &sum{} })
	require.NoError(t, err)
	var hosts []*simulatedHost
	var members []*simulatedMember
	for id := range uint64(3) {
		h, err := machines.NewHost(replicasim.HostOptions{
			ID: id + 1, DirID: testDirOf(id + 1), FS: memfs.New(), Rests: true, Neighbour: &replicasim.Neighbour{First: 1},
			Dial: func(address string) replicasim.Host { return hosts[address[len("a:")]-'1'] },
		})
		require.NoError(t, err)
		m, err := h.Start(replicasim.MemberOptions{
			Group: 1, Members: map[uint64]string{1: "a:1", 2: "a:2", 3: "a:3"}, SnapshotBytes: 1 << 40, Random: rand.New(rand.NewPCG(id, 2)),
		})
		require.NoError(t, err)
		hosts, members = append(hosts, h.(*simulatedHost)), append(members, m.(*simulatedMember))
	}
	tick := func() {
		for range 12 {
			for i, h := range hosts {
				for _, f := range h.Step() {
					require.NoError(t, hosts[f.To-1].Receive(f.Connection, append([]byte(nil), f.Bytes...)))
				}
				if h.BeginWrite() {
					require.NoError(t, h.EndWrite(time.Millisecond))
				}
				if members[i].Jobs(replicasim.Apply) > 0 {
					require.NoError(t, members[i].Run(replicasim.Apply))
				}
			}
		}
		for _, h := range hosts {
			h.Tick()
		}
	}
	for range 60 {
		tick()
	}
	for _, h := range hosts {
		h.event(func(e *engine) { e.setFull(raftlog.ErrFull) })
	}
	term, refused := members[0].group.rn.BasicStatus().Term, 0
	for range 400 {
		for _, m := range members {
			if m.group.leads {
				_, err := m.Do(make([]byte, 3))
				require.NoError(t, err)
				refused++
			}
		}
		tick()
	}
	assert.GreaterOrEqual(t, refused, 400)
	assert.Equal(t, term, members[0].group.rn.BasicStatus().Term)
}

// newLeaderAtRest returns a leader whose group rests, and a function that lets one tick pass.
func newLeaderAtRest(t *testing.T) (m *engineMember, tick func()) {
	m = newEngineMember(t, typed[uint64](&sum{}), 1<<40)
	m.engine.rests = true
	m.append(3)
	m.lead()
	m.in.frames = append(m.in.frames, frame{from: 2, kind: frameMessage, message: &raftpb.Message{
		Type: raftpb.MsgAppResp, From: 2, To: 1, Term: 6, Index: m.g.rn.BasicStatus().LastIndex,
	}})
	tick = func() {
		m.in.ticked = true
		m.in.frames = append(m.in.frames, frame{from: 2, kind: frameAlive, numbers: numbers{2: aliveShares}})
		m.settle()
	}
	for range 5 * electionTicks {
		tick()
	}
	require.True(t, m.g.resting)
	return m, tick
}

// After a long rest, a handover must still get a whole election timeout. The ticks that passed
// during the rest must not count towards that timeout.
func TestLeaderAtRestHandsOver(t *testing.T) {
	m, tick := newLeaderAtRest(t)
	m.event(func(e *engine) { e.transfer(m.g, 2) })
	for range electionTicks - 1 {
		tick()
		require.EqualValues(t, 2, m.g.rn.BasicStatus().LeadTransferee)
	}
}

// A leader that has just been deposed must not let its group rest. A resting member gets no ticks,
// so it could not campaign if the candidate fails. Here the vote request and a tick arrive in the
// same step.
func TestLeaderThatIsDeposedDoesNotRest(t *testing.T) {
	m, tick := newLeaderAtRest(t)
	m.in.frames = append(m.in.frames, frame{from: 2, kind: frameMessage, message: &raftpb.Message{
		Type: raftpb.MsgVote, From: 2, To: 1, Term: 7, Index: m.g.rn.BasicStatus().LastIndex, LogTerm: 6, Context: []byte("CampaignTransfer"),
	}})
	tick()
	require.EqualValues(t, 7, m.g.rn.BasicStatus().Term)
	require.False(t, m.g.resting)
}

// A member must not forget its new leader when the old leader's host falls silent. Here the new
// leader's first heartbeat arrives in the same step in which the old leader's host becomes silent.
func TestLeaderIsKeptWhenTheLastOneIsSilent(t *testing.T) {
	members := map[uint64]string{1: "a:1", 2: "a:2", 3: "a:3"}
	m := startEngineMember(t, typed[uint64](&sum{}), 1<<40, members, members)
	m.settle()
	m.engine.rests = true
	m.receive(&raftpb.Message{Type: raftpb.MsgApp, Index: 3, LogTerm: 1, Commit: 4, Entries: []*raftpb.Entry{{Term: 5, Index: 4}}})
	m.settle()
	m.receive(&raftpb.Message{Type: raftpb.MsgApp, Index: 4, LogTerm: 5, Commit: 4, NoAck: true})
	m.in.frames[0].kind = frameRest
	m.settle()
	require.True(t, m.g.resting)
	for range silentAfter - 1 {
		m.in.ticked = true
		m.settle()
	}
	require.False(t, m.engine.neighbour[2].silent)
	m.in.ticked = true
	m.in.frames = []frame{{from: 3, kind: frameMessage, message: &raftpb.Message{Type: raftpb.MsgHeartbeat, From: 3, To: 1, Term: 6}}}
	m.settle()
	require.True(t, m.engine.neighbour[2].silent)
	require.EqualValues(t, 3, m.g.lead)
}
