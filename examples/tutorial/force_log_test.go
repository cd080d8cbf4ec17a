package main

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// These tests run scanLog and forceAlone on a bare RawNode, also with changes that this program never proposes.

const (
	addVoter   = raftpb.ConfChangeAddNode
	addLearner = raftpb.ConfChangeAddLearnerNode
	removeNode = raftpb.ConfChangeRemoveNode
)

func simple(kind raftpb.ConfChangeType, id uint64) raftpb.ConfChangeI {
	return &raftpb.ConfChange{Type: kind, NodeId: id}
}

// reshuffle keeps 1, removes 2, demotes 3, and adds the voter 4 and the learner 5.
func reshuffle(transition raftpb.ConfChangeTransition) raftpb.ConfChangeI {
	return &raftpb.ConfChangeV2{Transition: transition, Changes: []*raftpb.ConfChangeSingle{
		{Type: removeNode, NodeId: 2}, {Type: addLearner, NodeId: 3}, {Type: addVoter, NodeId: 4}, {Type: addLearner, NodeId: 5},
	}}
}

// history is the log of a cluster that began with the voters 1 to 3. A command follows each later change.
type history struct {
	log []*raftpb.Entry
	// confs[i] is the configuration after entry i.
	confs []*raftpb.ConfState
}

func historyOf(t *testing.T, changes ...raftpb.ConfChangeI) history {
	h := history{confs: []*raftpb.ConfState{nil}}
	add := func(kind raftpb.EntryType, data []byte) {
		h.log = append(h.log, &raftpb.Entry{Type: kind, Term: 4, Index: h.last() + 1, Data: data})
	}
	for i, cc := range append([]raftpb.ConfChangeI{simple(addVoter, 1), simple(addVoter, 2), simple(addVoter, 3)}, changes...) {
		data, err := proto.Marshal(cc)
		require.NoError(t, err)
		add(cc.EntryType(), data)
		if i >= 2 {
			add(raftpb.EntryNormal, fmt.Append(nil, "command ", i))
		}
	}

	rn, err := raft.NewRawNode(&raft.Config{ID: 9, Storage: h.store(t, h.last(), 0, false)})
	require.NoError(t, err)
	rd, err := rn.Ready()
	require.NoError(t, err)
	require.Len(t, rd.CommittedEntries, len(h.log))
	var conf *raftpb.ConfState
	for _, e := range rd.CommittedEntries {
		if cc, err := raftpb.DecodeConfChange(e); err == nil {
			conf, err = rn.ApplyConfChange(cc)
			require.NoError(t, err)
		}
		h.confs = append(h.confs, conf)
	}
	return h
}

func (h history) last() uint64 { return uint64(len(h.log)) }

// store returns the storage of a member that waits for lost entries. A snapshot index of 0 means none.
func (h history) store(t *testing.T, commit, snapshot uint64, compact bool) *raft.MemoryStorage {
	disk := raft.NewMemoryStorage()
	require.NoError(t, disk.Save(nil, h.log, &raftpb.HardState{Term: 4, Vote: 1, Commit: commit, CatchUp: 100}))
	if snapshot > 0 {
		_, err := disk.CreateSnapshot(snapshot, h.confs[snapshot], nil)
		require.NoError(t, err)
		if compact {
			require.NoError(t, disk.Compact(snapshot))
		}
	}
	return disk
}

func forcedRecords(t *testing.T, id uint64, disk raft.Storage, applied uint64) ([]*raftpb.Entry, *raftpb.HardState) {
	end, err := scanLog(disk, applied)
	require.NoError(t, err)
	entries, hard, err := forceAlone(id, hostOf(id), end)
	require.NoError(t, err)
	return entries, hard
}

func forceLog(t *testing.T, id uint64, disk *raft.MemoryStorage, applied uint64) {
	entries, hard := forcedRecords(t, id, disk, applied)
	require.NoError(t, disk.Save(nil, entries, hard))
}

// requireLeadsAlone starts a member. It must apply the rest of h, lead alone, and commit a new command.
// It returns the number of changes that ApplyConfChange refused.
func requireLeadsAlone(t *testing.T, h history, cfg raft.Config, disk *raft.MemoryStorage) (refused int) {
	cfg.Storage = disk
	rn, err := raft.NewRawNode(&cfg)
	require.NoError(t, err)
	var applied []*raftpb.Entry
	work := func() {
		for rn.HasReady() {
			rd, err := rn.Ready()
			require.NoError(t, err)
			require.NoError(t, disk.Save(rd.Snapshot, rd.Entries, rd.HardState))
			for _, e := range rd.CommittedEntries {
				applied = append(applied, e)
				if cc, err := raftpb.DecodeConfChange(e); err == nil {
					if _, err := rn.ApplyConfChange(cc); err != nil {
						refused++
					}
				}
			}
			rn.Advance()
		}
	}
	for range 30 {
		rn.Tick()
		work()
	}
	require.Equal(t, raftpb.DescribeConfState(&raftpb.ConfState{Voters: []uint64{cfg.ID}}), raftpb.DescribeConfState(rn.Status().Config))
	require.NoError(t, rn.Propose([]byte("new")))
	work()
	require.Equal(t, "new", string(applied[len(applied)-1].Data))
	for i, e := range h.log[min(cfg.Applied, h.last()):] {
		require.True(t, proto.Equal(e, applied[i]), "entry %d is lost", e.Index)
	}
	require.True(t, slices.IsSortedFunc(applied, func(a, b *raftpb.Entry) int { return int(a.Term) - int(b.Term) }))
	return refused
}

// Each member survives in turn, with each commit index, and with a snapshot at each committed index.
func TestForcedClusterAfterAnyChange(t *testing.T) {
	explicit, leave := reshuffle(raftpb.ConfChangeTransitionJointExplicit), &raftpb.ConfChangeV2{}
	for name, changes := range map[string][]raftpb.ConfChangeI{
		"no change":              nil,
		"learner":                {simple(addLearner, 4)},
		"addition":               {simple(addVoter, 4)},
		"removal":                {simple(removeNode, 1)},
		"demotion":               {simple(addLearner, 1)},
		"cancelled change":       {simple(addVoter, raft.None)},
		"replacement":            {simple(addLearner, 4), simple(addVoter, 4), simple(removeNode, 1)},
		"joint":                  {explicit},
		"joint, AutoLeave":       {reshuffle(raftpb.ConfChangeTransitionJointImplicit)},
		"joint by its size":      {reshuffle(raftpb.ConfChangeTransitionAuto)},
		"joint for one member":   {&raftpb.ConfChangeV2{Transition: raftpb.ConfChangeTransitionJointExplicit, Changes: simple(removeNode, 3).AsV2().Changes}},
		"joint, and left":        {explicit, leave},
		"joint, left, and again": {explicit, leave, explicit},
	} {
		t.Run(name, func(t *testing.T) {
			h := historyOf(t, changes...)
			var at string
			defer func() { t.Log("last case:", at) }()
			for id := uint64(1); id <= 5; id++ {
				for commit := uint64(3); commit <= h.last(); commit++ {
					for snapshot := range commit + 1 {
						at = fmt.Sprintf("member %d, commit %d, snapshot %d", id, commit, snapshot)
						disk := h.store(t, commit, snapshot, id%2 == commit%2)
						forceLog(t, id, disk, snapshot)
						require.Zero(t, requireLeadsAlone(t, h, raft.Config{ID: id, Applied: snapshot}, disk))
					}
				}
			}
		})
	}
}

func TestForcedClusterRestarts(t *testing.T) {
	h := historyOf(t, reshuffle(raftpb.ConfChangeTransitionJointImplicit))
	for name, cfg := range map[string]raft.Config{
		"defaults":     {},
		"leases":       {LeaseReads: true},
		"leaders stay": {DisableStepDownOnRemoval: true},
	} {
		t.Run(name, func(t *testing.T) {
			disk := h.store(t, 4, 0, false)
			cfg.ID = 2
			forceLog(t, cfg.ID, disk, 0)
			require.Zero(t, requireLeadsAlone(t, h, cfg, disk))
			require.Zero(t, requireLeadsAlone(t, h, cfg, disk))

			cfg.Applied, _ = disk.LastIndex()
			_, err := disk.CreateSnapshot(cfg.Applied, &raftpb.ConfState{Voters: []uint64{cfg.ID}}, nil)
			require.NoError(t, err)
			require.Zero(t, requireLeadsAlone(t, h, cfg, disk))
		})
	}
}

// A storage without atomic writes may keep only the first entries of the recipe, and no HardState.
func TestForcedClusterAfterPartialWrite(t *testing.T) {
	h := historyOf(t, reshuffle(raftpb.ConfChangeTransitionJointExplicit))
	for id := uint64(1); id <= 5; id++ {
		entries, _ := forcedRecords(t, id, h.store(t, 4, 0, false), 0)
		for kept := range len(entries) + 1 {
			disk := h.store(t, 4, 0, false)
			require.NoError(t, disk.Append(entries[:kept]))
			forceLog(t, id, disk, 0)
			require.Zero(t, requireLeadsAlone(t, h, raft.Config{ID: id}, disk))
		}
	}
}

// An earlier attempt has only appended removals, which a joint configuration refuses.
func TestForcedClusterAfterRefusedRemoval(t *testing.T) {
	h := historyOf(t, reshuffle(raftpb.ConfChangeTransitionJointExplicit))
	disk := h.store(t, h.last(), 0, false)
	data, err := proto.Marshal(simple(removeNode, 4))
	require.NoError(t, err)
	require.NoError(t, disk.Append([]*raftpb.Entry{{Type: raftpb.EntryConfChange, Term: 4, Index: h.last() + 1, Data: data}}))
	forceLog(t, 1, disk, 0)
	require.Equal(t, 1, requireLeadsAlone(t, h, raft.Config{ID: 1}, disk))
}

// A crash has lost the HardState that came with the last entries.
func TestForcedClusterContinuesTermAndIncarnation(t *testing.T) {
	disk := historyOf(t).store(t, 3, 0, false)
	disk.SetHardState(&raftpb.HardState{Term: 2, Vote: 3, Commit: 3, Incarnation: 7})
	_, hard := forcedRecords(t, 1, disk, 0)
	require.Equal(t, []uint64{5, raft.None, 7}, []uint64{hard.Term, hard.Vote, hard.Incarnation})
}

func TestForcedClusterNeedsData(t *testing.T) {
	_, err := scanLog(raft.NewMemoryStorage(), 0)
	require.ErrorContains(t, err, "no data")
}

// Entries of term 2 have come back after those of term 4 that replaced them.
func TestForcedClusterLeavesOutReplacedTail(t *testing.T) {
	h := historyOf(t, simple(addLearner, 4))
	for snapshot := range h.last() + 1 {
		disk := h.store(t, h.last(), snapshot, true)
		for i := range uint64(9) { // more than forceAlone appends
			require.NoError(t, disk.Append([]*raftpb.Entry{{Term: 2, Index: h.last() + 1 + i, Data: []byte("replaced")}}))
		}
		disk.SetHardState(&raftpb.HardState{Term: 4, Commit: h.last() + 1})
		_, err := scanLog(disk, snapshot)
		require.ErrorContains(t, err, "lower term")

		disk.SetHardState(&raftpb.HardState{Term: 4, Commit: h.last()})
		forceLog(t, 1, disk, snapshot)
		term, err := disk.Term(h.last() + 1)
		require.NoError(t, err)
		require.EqualValues(t, 5, term)
		require.Zero(t, requireLeadsAlone(t, h, raft.Config{ID: 1, Applied: snapshot}, disk))
	}
}
