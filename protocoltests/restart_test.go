package protocoltests

import (
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// These tests start members with an empty storage, or from what they stored before a crash. In
// the simulator, members crash after any part of any write.

// storageOf returns a storage with a snapshot at index 10 of term 2, which names the voters. The
// given entries follow the snapshot.
func storageOf(t *testing.T, hs *raftpb.HardState, voters []uint64, entries ...*raftpb.Entry) *raft.MemoryStorage {
	t.Helper()
	storage := raft.NewMemoryStorage()
	require.NoError(t, storage.Save(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		Index: 10, Term: 2, ConfState: &raftpb.ConfState{Voters: voters},
	}}, entries, hs))
	return storage
}

func command(index, term uint64) *raftpb.Entry {
	return &raftpb.Entry{Index: index, Term: term, Data: []byte("x")}
}

func leaveJoint(index, term uint64) *raftpb.Entry {
	return &raftpb.Entry{Index: index, Term: term, Type: raftpb.EntryConfChangeV2}
}

func TestRestartOrBootstrap(t *testing.T) {
	empty := func() *raft.MemoryStorage { return raft.NewMemoryStorage() }
	used := func() *raft.MemoryStorage {
		return storageOf(t, &raftpb.HardState{Term: 3, Commit: 10}, []uint64{1, 2, 3})
	}
	voted := func() *raft.MemoryStorage {
		storage := raft.NewMemoryStorage()
		storage.SetHardState(&raftpb.HardState{Term: 1})
		return storage
	}
	peers := func(ids ...uint64) (res []raft.Peer) {
		for _, id := range ids {
			res = append(res, raft.Peer{ID: id})
		}
		return res
	}
	const callRestart = "to restart this member, call RestartNode"
	for _, tt := range []struct {
		name    string
		storage func() *raft.MemoryStorage
		peers   []raft.Peer
		want    string // the error
	}{
		{"a new cluster of three", empty, peers(3, 1, 2), ""},
		{"a new cluster of one", empty, peers(1), ""},
		{"a joiner has no peers", empty, nil, "to join a cluster that exists, call RestartNode"},
		{"a used storage with peers", used, peers(1, 2, 3), callRestart},
		{"a used storage without peers", used, nil, callRestart},
		{"a storage with a vote only", voted, peers(1, 2, 3), callRestart},
		{"peers without this member", empty, peers(2, 3), "this member, 1, is not among the peers"},
		{"a peer twice", empty, peers(1, 2, 2), "duplicate peer ID 2"},
		{"a peer without an id", empty, peers(1, 0), "peer ID must not be 0"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			rn, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: tt.storage()})
			require.NoError(t, err)
			before := rn.Status()
			err = rn.Bootstrap(tt.peers)
			n, nodeErr := raft.StartNode(&raft.Config{ID: 1, Storage: tt.storage()}, tt.peers)
			if tt.want == "" {
				require.NoError(t, err)
				require.NoError(t, nodeErr)
				n.Stop()
				require.Error(t, rn.Bootstrap(tt.peers), "a second Bootstrap")
				return
			}
			require.ErrorIs(t, err, raft.ErrConfig)
			require.ErrorContains(t, err, tt.want)
			require.Equal(t, err, nodeErr)
			require.Nil(t, n)
			require.Equal(t, before, rn.Status())
		})
	}
}

// If a crash interrupted the write of Bootstrap, a second Bootstrap completes it. But the second
// call must fail if the member has voted in between.
func TestRestartThenBootstrapAfterInterruptedWrite(t *testing.T) {
	peers := []raft.Peer{{ID: 1}, {ID: 2}, {ID: 3}}
	for _, voted := range []bool{false, true} {
		disk := raft.NewMemoryStorage()
		start := func() *raft.RawNode {
			rn, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: disk})
			require.NoError(t, err)
			return rn
		}
		save := func(rn *raft.RawNode) {
			rd, err := rn.Ready()
			require.NoError(t, err)
			require.NoError(t, disk.Save(nil, rd.Entries, rd.HardState))
		}
		rn := start()
		require.NoError(t, rn.Bootstrap(peers))
		rd, err := rn.Ready()
		require.NoError(t, err)
		require.NoError(t, disk.Append(rd.Entries[:2]))
		rn = start()
		if voted {
			require.NoError(t, rn.Step(&raftpb.Message{Type: raftpb.MsgVote, From: 2, To: 1, Term: 1, Index: 3, LogTerm: 1}))
		}
		save(rn)
		rn = start()
		err = rn.Bootstrap(peers)
		if voted {
			require.ErrorIs(t, err, raft.ErrConfig)
			continue
		}
		require.NoError(t, err)
		save(rn)
		require.Equal(t, uint64(3), start().Status().Commit)
	}
}

func TestRestartThenBootstrapCompletesOnlyTheSamePeers(t *testing.T) {
	for name, tt := range map[string]struct {
		peers []raft.Peer
		want  error
	}{
		"the same peers":           {[]raft.Peer{{ID: 1}, {ID: 2}, {ID: 3}}, nil},
		"another peer":             {[]raft.Peer{{ID: 1}, {ID: 3}, {ID: 4}}, raft.ErrConfig},
		"fewer peers than entries": {[]raft.Peer{{ID: 1}}, raft.ErrConfig},
	} {
		t.Run(name, func(t *testing.T) {
			l := startJoiner(t)
			require.NoError(t, l.Bootstrap([]raft.Peer{{ID: 1}, {ID: 2}, {ID: 3}}))
			rd, err := l.Ready()
			require.NoError(t, err)
			require.NoError(t, l.disk.Append(rd.Entries[:2]))
			l.restart()
			require.ErrorIs(t, l.Bootstrap(tt.peers), tt.want)
			require.Equal(t, tt.want == nil, l.Status().Commit > 0)
		})
	}
}

func TestRestartBootstrapAfterStep(t *testing.T) {
	for term := uint64(1); term <= 2; term++ {
		rn, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: raft.NewMemoryStorage()})
		require.NoError(t, err)
		require.NoError(t, rn.Step(&raftpb.Message{Type: raftpb.MsgVote, From: 2, To: 1, Term: term}))
		err = rn.Bootstrap([]raft.Peer{{ID: 1}, {ID: 2}})
		if term == 1 { // every new cluster begins in term 1
			require.NoError(t, err)
			continue
		}
		require.ErrorIs(t, err, raft.ErrConfig)
		require.ErrorContains(t, err, "call Bootstrap before Step")
		require.Equal(t, term, rn.BasicStatus().Term)
	}
}

func TestRestartBootstrapGivesEqualLogs(t *testing.T) {
	logOf := func(id uint64, peers []raft.Peer) []*raftpb.Entry {
		rn, err := raft.NewRawNode(&raft.Config{ID: id, Storage: raft.NewMemoryStorage()})
		require.NoError(t, err)
		require.NoError(t, rn.Bootstrap(peers))
		rd, err := rn.Ready()
		require.NoError(t, err)
		require.Equal(t, uint64(len(peers)), rd.HardState.Commit)
		return rd.Entries
	}
	one := logOf(1, []raft.Peer{{ID: 2, Context: []byte("b")}, {ID: 1, Context: []byte("a")}})
	two := logOf(2, []raft.Peer{{ID: 1, Context: []byte("a")}, {ID: 2, Context: []byte("b")}})
	require.Len(t, one, 2)
	for i, e := range one {
		require.Equal(t, e.String(), two[i].String())
		cc, err := raftpb.DecodeConfChange(e)
		require.NoError(t, err)
		require.Equal(t, string(rune('a'+i)), string(cc.AsV2().Context))
	}
}

// A Ready is written in this order: snapshot, entries, hard state. A crash may come between any
// two of them. The member must be able to start from each such state.
func TestRestartAfterTornWrite(t *testing.T) {
	for _, tt := range []struct {
		name       string
		hs         *raftpb.HardState
		entries    []*raftpb.Entry
		term, vote uint64
		commit     uint64
		termRaised bool
	}{
		{"nothing is torn", &raftpb.HardState{Term: 4, Vote: 2, Commit: 11},
			[]*raftpb.Entry{command(11, 3), command(12, 3)}, 4, 2, 11, false},
		{"a snapshot is committed", &raftpb.HardState{Term: 2, Vote: 3, Commit: 4}, nil, 2, 3, 10, false},
		{"a snapshot raises the term", &raftpb.HardState{Term: 1, Vote: 3, Commit: 4}, nil, 2, 0, 10, true},
		{"a snapshot without any hard state", nil, nil, 2, 0, 10, true},
		{"entries raise the term, without a vote in it", &raftpb.HardState{Term: 2, Vote: 3, Commit: 10},
			[]*raftpb.Entry{command(11, 5), command(12, 6)}, 6, 0, 10, true},
		{"one configuration change may be uncommitted", &raftpb.HardState{Term: 3, Vote: 2, Commit: 10},
			[]*raftpb.Entry{command(11, 3), leaveJoint(12, 3), command(13, 3)}, 3, 2, 10, false},
		{"the first of two changes is committed", &raftpb.HardState{Term: 3, Vote: 2, Commit: 10},
			[]*raftpb.Entry{command(11, 3), leaveJoint(12, 3), command(13, 3), leaveJoint(14, 3), command(15, 3)}, 3, 2, 12, false},
		{"the first two of three changes are committed", &raftpb.HardState{Term: 3, Vote: 2, Commit: 10},
			[]*raftpb.Entry{leaveJoint(11, 3), leaveJoint(12, 3), command(13, 3), leaveJoint(14, 3)}, 3, 2, 12, false},
		{"a commit index after two changes stays", &raftpb.HardState{Term: 3, Vote: 2, Commit: 13},
			[]*raftpb.Entry{leaveJoint(11, 3), leaveJoint(12, 3), command(13, 3)}, 3, 2, 13, false},
		{"a snapshot, entries and changes", &raftpb.HardState{Term: 1, Vote: 2, Commit: 3},
			[]*raftpb.Entry{leaveJoint(11, 3), leaveJoint(12, 7)}, 7, 0, 11, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			storage := storageOf(t, tt.hs, []uint64{1, 2, 3}, tt.entries...)
			rn, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: storage, MaxSizePerMsg: 1})
			require.NoError(t, err)
			require.NoError(t, rn.CheckInvariants())
			s := rn.Status()
			require.Equal(t, tt.term, s.Term)
			require.Equal(t, tt.vote, s.Vote)
			require.Equal(t, tt.commit, s.Commit)
			require.Equal(t, raft.StateFollower, s.RaftState)
			var rd raft.Ready
			if rn.HasReady() {
				rd, err = rn.Ready()
				require.NoError(t, err)
			}
			require.Empty(t, rd.Entries)
			// The Ready must be synced in two cases:
			//   - It has a new term. Messages rely on that term.
			//   - It applies a configuration change. After a restart, the member must still know
			//     that this change is committed.
			appliesChange := slices.ContainsFunc(rd.CommittedEntries, func(e *raftpb.Entry) bool {
				return e.Type != raftpb.EntryNormal
			})
			require.Equal(t, tt.termRaised || appliesChange, rd.MustSync)
			if tt.termRaised || appliesChange || tt.commit != tt.hs.GetCommit() {
				require.Equal(t, tt.term, rd.HardState.GetTerm())
				require.Equal(t, tt.commit, rd.HardState.GetCommit())
			} else {
				require.Nil(t, rd.HardState)
			}
			// The caller may apply the committed entries and then crash again. The member must
			// restart from that state, whether or not the Ready was saved.
			_, err = raft.NewRawNode(&raft.Config{ID: 1, Storage: storage, Applied: s.Commit})
			require.NoError(t, err)
			require.NoError(t, storage.Save(rd.Snapshot, rd.Entries, rd.HardState))
			rn, err = raft.NewRawNode(&raft.Config{ID: 1, Storage: storage, Applied: s.Commit})
			require.NoError(t, err)
			require.False(t, rn.HasReady(), "the stored state needs no further correction")
		})
	}
}

// If the log has two configuration changes, a restarted member must apply the first before it
// campaigns.
//
// A leader proposes a change only after it has applied the previous one. So the second change proves
// that the first is committed, even if a crash has lowered the stored commit index.
func TestRestartAppliesKnownChangeBeforeCampaign(t *testing.T) {
	l := startMember(t, stored{log: []uint64{1}, commit: 1})
	require.NoError(t, l.disk.Append([]*raftpb.Entry{
		changeEntry(t, 2, 1, changeOf(single(addVoter, 4))), {Term: 1, Index: 3}, changeEntry(t, 4, 1, changeOf(single(addVoter, 5))),
	}))
	l.restart()
	assert.Equal(t, uint64(2), l.Status().Commit)
	require.ErrorIs(t, l.Campaign(), raft.ErrCampaignRefused)
	l.handle()
	assert.Equal(t, []uint64{1, 2, 3, 4}, l.Status().Config.Voters)
	require.NoError(t, l.Campaign(), "one unapplied change is allowed")
}

func TestRestartApplied(t *testing.T) {
	for _, tt := range []struct {
		name    string
		applied uint64
		refusal string
		// first is the index of the first entry that is applied again, or 0 if there is none.
		first uint64
	}{
		{"0 means the snapshot", 0, "", 11},
		{"the snapshot", 10, "", 11},
		{"after the snapshot", 12, "", 13},
		{"the commit index", 13, "", 0},
		{"before the snapshot", 9, "Applied (9) must be at least FirstIndex()-1 (10)", 0},
		{"after the commit index", 14, "Applied (14) must be at most the stored commit index (13)", 0},
		{"after the last entry", 99, "Applied (99) must be at most the stored commit index (13)", 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			storage := storageOf(t, &raftpb.HardState{Term: 3, Commit: 13}, []uint64{1},
				command(11, 3), command(12, 3), command(13, 3), command(14, 3))
			rn, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: storage, Applied: tt.applied})
			if tt.refusal != "" {
				require.ErrorIs(t, err, raft.ErrConfig)
				require.ErrorContains(t, err, tt.refusal)
				return
			}
			require.NoError(t, err)
			if tt.first == 0 {
				require.False(t, rn.HasReady())
				return
			}
			rd, err := rn.Ready()
			require.NoError(t, err)
			require.Equal(t, tt.first, rd.CommittedEntries[0].Index)
			require.Len(t, rd.CommittedEntries, int(13-tt.first+1))
		})
	}
}

// grown returns a storage with a snapshot at index 10, in which 1 is the only voter. After the
// snapshot, the log has entries that add the voters 2 and 3, and a command. InitialState returns
// the given voters, as if the caller had stored them after ApplyConfChange.
func grown(t *testing.T, voters []uint64) *fakeStorage {
	s := fake(storageOf(t, &raftpb.HardState{Term: 3, Commit: 13}, []uint64{1},
		changeEntry(t, 11, 3, changeOf(single(addVoter, 2))), changeEntry(t, 12, 3, changeOf(single(addVoter, 3))),
		command(13, 3)))
	s.OnInitialState = func() (*raftpb.HardState, *raftpb.ConfState, error) {
		hs, _, err := s.MemoryStorage.InitialState()
		return hs, &raftpb.ConfState{Voters: voters}, err
	}
	return s
}

func TestRestartConfigurationMatchesApplied(t *testing.T) {
	for _, tt := range []struct {
		name    string
		voters  []uint64
		applied uint64
		want    string // the error
	}{
		{"the snapshot's configuration, nothing is applied", []uint64{1}, 0, ""},
		{"the last configuration", []uint64{1, 2, 3}, 13, ""},
		{"the configuration at the applied index", []uint64{1, 2}, 11, ""},
		{"two changes are missing", []uint64{1}, 13, "returned the ConfState voters:[1], which is older than entry 12 (the change [+3]), although Applied is 13"},
		{"one change is missing", []uint64{1, 2}, 12, "returned the ConfState voters:[1 2], which is older than entry 12 (the change [+3]), although Applied is 12"},
		{"no configuration", nil, 0, "entries up to index 10 are applied, but InitialState returned no voters"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: grown(t, tt.voters), Applied: tt.applied})
			if tt.want == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorIs(t, err, raft.ErrConfig)
			require.ErrorContains(t, err, tt.want)
		})
	}
}

// A member must not start if any applied change is missing from its stored configuration. Checking
// only the last change is not enough.
//
// Here the last change just ends a joint configuration, and fits the stored one. But the change
// before it adds voters 2 and 3, which are missing.
func TestRestartConfigurationLacksOlderChange(t *testing.T) {
	s := storageOf(t, &raftpb.HardState{Term: 3, Commit: 12}, []uint64{1},
		changeEntry(t, 11, 3, changeOf(single(addVoter, 2), single(addVoter, 3))), leaveJoint(12, 3))
	_, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: s, Applied: 12})
	require.ErrorIs(t, err, raft.ErrConfig)
	require.ErrorContains(t, err, "returned the ConfState voters:[1], which is older than entry 11 (the change [+2 +3]), although Applied is 12")
}

// reporting is a storage that reports the applied index of a durable state machine.
type reporting struct {
	*fakeStorage
	applied uint64
	err     error
}

func (s reporting) AppliedIndex() (uint64, error) { return s.applied, s.err }

func TestRestartAppliedIndexOfStorage(t *testing.T) {
	storage := reporting{grown(t, []uint64{1, 2, 3}), 12, nil}
	rn, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: storage})
	require.NoError(t, err)
	rd, err := rn.Ready()
	require.NoError(t, err)
	require.Len(t, rd.CommittedEntries, 1)
	assert.Equal(t, uint64(13), rd.CommittedEntries[0].Index)

	rn, err = raft.NewRawNode(&raft.Config{ID: 1, Storage: storage, Applied: 13})
	require.NoError(t, err)
	assert.False(t, rn.HasReady(), "Config.Applied takes precedence")
	_, err = raft.NewRawNode(&raft.Config{ID: 1, Storage: reporting{grown(t, []uint64{1}), 10, nil}, Applied: 13})
	require.ErrorIs(t, err, raft.ErrConfig, "the stored configuration is older than Config.Applied")

	storage.err = errors.New("unreadable")
	_, err = raft.NewRawNode(&raft.Config{ID: 1, Storage: storage})
	require.ErrorIs(t, err, storage.err)
}

// If the application has rejected the last configuration change, the member can restart only if the
// storage reports AppliedIndex. The application rejects a change by passing an empty one to
// ApplyConfChange. The stored configuration then lacks a change that is in the log, and so looks
// outdated.
func TestRestartAfterRejectedChange(t *testing.T) {
	storage := grown(t, []uint64{1, 2})
	_, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: storage, Applied: 13})
	require.ErrorContains(t, err, "if the application rejected that change, implement AppliedStorage")
	rn, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: reporting{storage, 13, nil}})
	require.NoError(t, err)
	assert.Equal(t, []uint64{1, 2}, rn.Status().Config.Voters)
}

// A member must not use an incomplete first configuration, even if a vote request says that a later
// entry is committed.
//
// Bootstrap writes one entry for each member. Here a crash interrupted that write, and the log has
// only the entry that adds member 1.
func TestRestartIgnoresPartialConfiguration(t *testing.T) {
	whole := startJoiner(t)
	require.NoError(t, whole.Bootstrap([]raft.Peer{{ID: 1}, {ID: 2}, {ID: 3}}))
	rd, err := whole.Ready()
	require.NoError(t, err)
	l := startJoiner(t)
	require.NoError(t, l.disk.Save(nil, rd.Entries[:1], nil))
	l.restart()
	l.receive(&raftpb.Message{Type: raftpb.MsgPreVote, From: 2, Term: 2, Index: 3, LogTerm: 1, Commit: 3, RejectHint: 1})
	assert.Empty(t, l.Status().Config.Voters)
	assert.Empty(t, l.ticks(40))
	l.receive(&raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: 2, Index: 1, LogTerm: 1, Entries: rd.Entries[1:], Commit: 3})
	assert.Equal(t, []uint64{1, 2, 3}, l.Status().Config.Voters)
}

// A member must not elect itself while it catches up, even after a restart. Here the member was
// removed, lost its disk, and was added again with the same id. So far it has received only an old
// configuration, in which it is the only voter.
func TestRestartWhileCatchingUp(t *testing.T) {
	for name, m := range map[string]*raftpb.Message{
		"with the first entry": {Type: raftpb.MsgApp, Entries: []*raftpb.Entry{changeEntry(t, 1, 1, changeOf(single(addVoter, 1)))}},
		"with an old snapshot": {Type: raftpb.MsgSnap, Snapshot: &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
			Index: 1, Term: 1, ConfState: &raftpb.ConfState{Voters: []uint64{1}},
		}}},
	} {
		t.Run(name, func(t *testing.T) {
			l := startJoiner(t)
			m.From, m.Term, m.Commit = 3, 6, 20
			l.receive(m)
			require.Equal(t, []uint64{1}, l.Status().Config.Voters)
			for range 2 {
				require.ErrorIs(t, l.Campaign(), raft.ErrCampaignRefused)
				l.ticks(50)
				require.Equal(t, raft.StateFollower, l.Status().RaftState)
				l.restart()
				l.handle()
			}
			l.receive(&raftpb.Message{
				Type: raftpb.MsgApp, From: 3, Term: 6, Index: 1, LogTerm: 1, Entries: entries(2, terms(6, 19, 7)...), Commit: 20,
			})
			require.NoError(t, l.Campaign(), "it has caught up")
		})
	}
}

// A member must set CatchUp from the commit index of a MsgSnap, even if it already has the snapshot.
//
// Here the snapshot was stored, but a crash lost CatchUp. Without CatchUp, the member would campaign
// although it lacks committed entries.
func TestRestartCatchUpComesWithRepeatedSnapshot(t *testing.T) {
	snapshot := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: 1, Term: 1, ConfState: &raftpb.ConfState{Voters: []uint64{1}}}}
	l := startJoiner(t)
	require.NoError(t, l.disk.Save(snapshot, nil, nil))
	l.restart()
	l.receive(&raftpb.Message{Type: raftpb.MsgSnap, From: 3, Term: 6, Snapshot: snapshot, Commit: 20})
	l.ticks(50)
	assert.Equal(t, raft.StateFollower, l.Status().RaftState)
}

// A follower must store CatchUp again together with its first entries.
//
// The follower first stores CatchUp when it rejects an append. That write need not be synced, so a
// crash may lose it. A write with entries is always synced.
func TestRestartCatchUpIsStoredWithEntries(t *testing.T) {
	l := startJoiner(t)
	l.receive(&raftpb.Message{Type: raftpb.MsgApp, From: 3, Term: 6, Index: 10, LogTerm: 6, Commit: 20})
	require.Equal(t, uint64(20), l.hard.CatchUp)
	l.hard = nil
	l.receive(&raftpb.Message{Type: raftpb.MsgApp, From: 3, Term: 6, Entries: entries(1, 1), Commit: 0})
	require.NotNil(t, l.hard)
	assert.Equal(t, uint64(20), l.hard.CatchUp)
}

// Entry 2 has term 3, and is committed.
func TestRestartIgnoresATailOfALowerTerm(t *testing.T) {
	for _, tt := range []struct {
		name      string
		tail      []uint64
		compacted uint64
		ignored   bool
	}{
		{"after a snapshot", []uint64{2, 2}, 2, true},
		{"after a committed entry", []uint64{2, 2}, 1, true},
		{"it ends with a higher term", []uint64{2, 4}, 2, true},
		{"a real tail of the same term", []uint64{3, 3}, 2, false},
		{"a real tail of a higher term", []uint64{4, 4}, 2, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var logged errorLog
			l := startMember(t, stored{log: append([]uint64{1, 3}, tt.tail...), compacted: tt.compacted, commit: 2, config: logged.config})
			require.Equal(t, tt.ignored, l.Status().LastIndex == 2)
			require.Equal(t, tt.ignored, logged.count("lower term") == 1)

			l.receive(&raftpb.Message{Type: raftpb.MsgVote, From: 2, Term: 5, LogTerm: 2, Index: 9})
			require.Equal(t, raft.None, l.Status().Vote, "that log lacks a committed entry")

			l.become(raft.StateLeader).ackAppends(l.Status().LastIndex, 2)
			require.EqualValues(t, 6, l.applied[len(l.applied)-1].Term)
			for _, e := range l.applied {
				require.NotEqualValues(t, 2, e.Term)
			}
			require.IsNonDecreasing(t, l.terms(), "the next write replaces the tail")
		})
	}
}

func TestRestartRefusesACommittedTailOfALowerTerm(t *testing.T) {
	var logged errorLog
	cfg := &raft.Config{ID: 1}
	logged.config(cfg)
	disk := raft.NewMemoryStorage()
	require.NoError(t, disk.Save(snapshotOf(3, 8), entries(9, 2, 2), &raftpb.HardState{Term: 3, Commit: 9}))
	cfg.Storage = disk
	_, err := raft.NewRawNode(cfg)
	require.ErrorIs(t, err, raft.ErrDataLoss)
	require.Equal(t, 1, logged.count("lower term"))

	disk.SetHardState(&raftpb.HardState{Term: 2, Commit: 9})
	_, err = raft.NewRawNode(cfg)
	require.NoError(t, err, "no member stores such a state: a program has made it up")

	require.NoError(t, disk.Save(nil, entries(11, 4), &raftpb.HardState{Term: 4, Commit: 11}))
	_, err = raft.NewRawNode(cfg)
	require.ErrorIs(t, err, raft.ErrDataLoss, "a forced cluster has committed the tail")

	// This is the way out for a program that has made up such a log.
	madeUp := raft.NewMemoryStorage()
	require.NoError(t, madeUp.Save(snapshotOf(3, 8), entries(9, 2, 2, 4), &raftpb.HardState{Term: 4, Commit: 11}))
	_, err = madeUp.CreateSnapshot(11, snapshotOf(3, 8).Metadata.ConfState, nil)
	require.NoError(t, err)
	require.NoError(t, madeUp.Compact(11))
	_, err = raft.NewRawNode(&raft.Config{ID: 1, Storage: madeUp, Applied: 11})
	require.NoError(t, err)

	require.NoError(t, disk.Save(nil, entries(9, 3, 3, 4), nil))
	_, err = raft.NewRawNode(cfg)
	require.NoError(t, err)
}
