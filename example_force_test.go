package raft_test

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/confchange"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

// forceAlone returns the entries and the HardState that make a stopped member the only one.
// disk and applied are its Config.Storage and Config.Applied.
func forceAlone(id uint64, disk raft.Storage, applied uint64) ([]*raftpb.Entry, *raftpb.HardState, error) {
	hard, conf, errState := disk.InitialState()
	first, errFirst := disk.FirstIndex()
	last, errLast := disk.LastIndex()
	lastTerm, errTerm := disk.Term(last)
	if err := errors.Join(errState, errFirst, errLast, errTerm); err != nil {
		return nil, nil, err
	}
	if last == 0 {
		return nil, nil, errors.New("this member has no data: choose another one")
	}

	// The whole log will be committed, so all its changes count.
	members := slices.Concat(conf.GetVoters(), conf.GetVotersOutgoing(), conf.GetLearners())
	joint := len(conf.GetVotersOutgoing()) > 0
	for next := max(first, applied+1); next <= last; {
		page, err := disk.Entries(next, last+1, 1<<20)
		if err != nil {
			return nil, nil, err
		}
		next += uint64(len(page))
		for _, e := range page {
			if e.Type == raftpb.EntryNormal {
				continue
			}
			decoded, err := raftpb.DecodeConfChange(e)
			if err != nil {
				return nil, nil, err
			}
			cc := decoded.AsV2()
			for _, change := range cc.Changes {
				members = append(members, change.NodeId)
			}
			entersJoint := len(cc.Changes) > 1 || cc.Transition != raftpb.ConfChangeTransitionAuto
			joint = entersJoint || joint && !cc.LeavesJoint()
		}
	}

	var changes []raftpb.ConfChangeI
	if joint {
		changes = append(changes, &raftpb.ConfChangeV2{}) // leaves the joint configuration
	}
	changes = append(changes, &raftpb.ConfChange{Type: raftpb.ConfChangeAddNode, NodeId: id})
	slices.Sort(members)
	for _, other := range slices.Compact(members) {
		if other != id && other != raft.None {
			changes = append(changes, &raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode, NodeId: other})
		}
	}

	term := max(hard.GetTerm(), lastTerm) + 1
	var entries []*raftpb.Entry
	for _, cc := range changes {
		data, err := proto.Marshal(cc)
		if err != nil {
			return nil, nil, err
		}
		last++
		entries = append(entries, &raftpb.Entry{Type: cc.EntryType(), Term: term, Index: last, Data: data})
	}
	// CatchUp is 0, so that the member does not wait for entries that it lacks.
	return entries, &raftpb.HardState{Term: term, Commit: last, Incarnation: hard.GetIncarnation()}, nil
}

const (
	addVoter   = raftpb.ConfChangeAddNode
	addLearner = raftpb.ConfChangeAddLearnerNode
	remove     = raftpb.ConfChangeRemoveNode
)

func simple(kind raftpb.ConfChangeType, id uint64) raftpb.ConfChangeI {
	return &raftpb.ConfChange{Type: kind, NodeId: id}
}

// reshuffle keeps 1, removes 2, demotes 3, and adds the voter 4 and the learner 5.
func reshuffle(transition raftpb.ConfChangeTransition) raftpb.ConfChangeI {
	return &raftpb.ConfChangeV2{Transition: transition, Changes: []*raftpb.ConfChangeSingle{
		{Type: remove, NodeId: 2}, {Type: addLearner, NodeId: 3}, {Type: addVoter, NodeId: 4}, {Type: addLearner, NodeId: 5},
	}}
}

// history is the log of a cluster that began with the voters 1 to 3. A command follows each later change.
type history struct {
	log []*raftpb.Entry
	// confs[i] is the configuration after entry i.
	confs []confchange.Config
}

func historyOf(t *testing.T, changes ...raftpb.ConfChangeI) history {
	h := history{confs: []confchange.Config{{}}}
	add := func(kind raftpb.EntryType, data []byte, conf confchange.Config) {
		h.log = append(h.log, &raftpb.Entry{Type: kind, Term: 4, Index: h.last() + 1, Data: data})
		h.confs = append(h.confs, conf)
	}
	for i, cc := range append([]raftpb.ConfChangeI{simple(addVoter, 1), simple(addVoter, 2), simple(addVoter, 3)}, changes...) {
		data, err := proto.Marshal(cc)
		require.NoError(t, err)
		conf, err := h.confs[h.last()].Next(cc.AsV2())
		require.NoError(t, err)
		add(cc.EntryType(), data, conf)
		if i >= 2 {
			add(raftpb.EntryNormal, fmt.Append(nil, "command ", i), conf)
		}
	}
	return h
}

func (h history) last() uint64 { return uint64(len(h.log)) }

// store returns the storage of a member that waits for lost entries. A snapshot index of 0 means none.
func (h history) store(t *testing.T, commit, snapshot uint64, compact bool) *raft.MemoryStorage {
	disk := raft.NewMemoryStorage()
	require.NoError(t, disk.Save(nil, h.log, &raftpb.HardState{Term: 4, Vote: 1, Commit: commit, CatchUp: 100}))
	if snapshot > 0 {
		_, err := disk.CreateSnapshot(snapshot, h.confs[snapshot].ConfState(), nil)
		require.NoError(t, err)
		if compact {
			require.NoError(t, disk.Compact(snapshot))
		}
	}
	return disk
}

type saveFunc func(*raftpb.Snapshot, []*raftpb.Entry, *raftpb.HardState) error

func force(t *testing.T, id uint64, disk raft.Storage, applied uint64, save saveFunc) {
	entries, hard, err := forceAlone(id, disk, applied)
	require.NoError(t, err)
	require.NoError(t, save(nil, entries, hard))
}

// requireLeadsAlone starts a member. It must apply the rest of h, lead alone, and commit a new command.
// It returns the number of changes that ApplyConfChange refused.
func requireLeadsAlone(t *testing.T, h history, cfg raft.Config, save saveFunc) (refused int) {
	rn, err := raft.NewRawNode(&cfg)
	require.NoError(t, err)
	var applied []*raftpb.Entry
	work := func() {
		for rn.HasReady() {
			rd, err := rn.Ready()
			require.NoError(t, err)
			require.NoError(t, save(rd.Snapshot, rd.Entries, rd.HardState))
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
func TestForcedClusterOfTheManual(t *testing.T) {
	explicit, leave := reshuffle(raftpb.ConfChangeTransitionJointExplicit), &raftpb.ConfChangeV2{}
	for name, changes := range map[string][]raftpb.ConfChangeI{
		"no change":              nil,
		"learner":                {simple(addLearner, 4)},
		"addition":               {simple(addVoter, 4)},
		"removal":                {simple(remove, 1)},
		"demotion":               {simple(addLearner, 1)},
		"cancelled change":       {simple(addVoter, raft.None)},
		"replacement":            {simple(addLearner, 4), simple(addVoter, 4), simple(remove, 1)},
		"joint":                  {explicit},
		"joint, AutoLeave":       {reshuffle(raftpb.ConfChangeTransitionJointImplicit)},
		"joint by its size":      {reshuffle(raftpb.ConfChangeTransitionAuto)},
		"joint for one member":   {&raftpb.ConfChangeV2{Transition: raftpb.ConfChangeTransitionJointExplicit, Changes: simple(remove, 3).AsV2().Changes}},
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
						force(t, id, disk, snapshot, disk.Save)
						require.Zero(t, requireLeadsAlone(t, h, raft.Config{ID: id, Storage: disk, Applied: snapshot}, disk.Save))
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
			cfg.ID, cfg.Storage = 2, disk
			force(t, cfg.ID, disk, 0, disk.Save)
			require.Zero(t, requireLeadsAlone(t, h, cfg, disk.Save))
			require.Zero(t, requireLeadsAlone(t, h, cfg, disk.Save))

			cfg.Applied, _ = disk.LastIndex()
			_, err := disk.CreateSnapshot(cfg.Applied, &raftpb.ConfState{Voters: []uint64{cfg.ID}}, nil)
			require.NoError(t, err)
			require.Zero(t, requireLeadsAlone(t, h, cfg, disk.Save))
		})
	}
}

// A storage without atomic writes may keep only the first entries of the recipe, and no HardState.
func TestForcedClusterAfterPartialWrite(t *testing.T) {
	h := historyOf(t, reshuffle(raftpb.ConfChangeTransitionJointExplicit))
	for id := uint64(1); id <= 5; id++ {
		entries, _, err := forceAlone(id, h.store(t, 4, 0, false), 0)
		require.NoError(t, err)
		for kept := range len(entries) + 1 {
			disk := h.store(t, 4, 0, false)
			require.NoError(t, disk.Append(entries[:kept]))
			force(t, id, disk, 0, disk.Save)
			require.Zero(t, requireLeadsAlone(t, h, raft.Config{ID: id, Storage: disk}, disk.Save))
		}
	}
}

// The power fails in the recipe's write, or just after it. In both cases, the operator follows the recipe again.
func TestForcedClusterOnRaftlogAfterPowerFailure(t *testing.T) {
	h := historyOf(t, reshuffle(raftpb.ConfChangeTransitionJointExplicit))
	for steps, completed := 0, false; !completed; steps++ {
		fs := memfs.New()
		open := func() (*raftlog.Log, saveFunc) {
			log, err := raftlog.Open("log", raftlog.Options{FS: fs, FileSize: 64 << 10, Synchronous: true, Logger: slog.New(slog.DiscardHandler)})
			require.NoError(t, err)
			return log, func(snap *raftpb.Snapshot, entries []*raftpb.Entry, hard *raftpb.HardState) error {
				var batch raftlog.Batch
				if err := batch.Save(log.Group(1), snap, entries, hard); err != nil || batch.Size() == 0 {
					return err
				}
				return log.Write(&batch)
			}
		}
		log, save := open()
		require.NoError(t, save(nil, h.log, &raftpb.HardState{Term: 4, Commit: 4}))
		entries, hard, err := forceAlone(5, log.Group(1), 0)
		require.NoError(t, err)
		failAt := fs.Ops() + 1 + steps
		fs.Fault = func(op memfs.Op) error {
			if op.Number == failAt {
				return memfs.ErrPower
			}
			return nil
		}
		completed = save(nil, entries, hard) == nil
		require.True(t, steps > 0 || !completed, "the first write must fail")
		fs.PowerFailure(nil, 0)
		_ = log.Close() // it has lost its files
		fs.Fault = nil

		log, save = open()
		force(t, 5, log.Group(1), 0, save)
		require.Zero(t, requireLeadsAlone(t, h, raft.Config{ID: 5, Storage: log.Group(1)}, save))
		require.NoError(t, log.Close())
	}
}

// An earlier attempt has only appended removals, which a joint configuration refuses.
func TestForcedClusterAfterRefusedRemoval(t *testing.T) {
	h := historyOf(t, reshuffle(raftpb.ConfChangeTransitionJointExplicit))
	disk := h.store(t, h.last(), 0, false)
	data, err := proto.Marshal(simple(remove, 4))
	require.NoError(t, err)
	require.NoError(t, disk.Append([]*raftpb.Entry{{Type: raftpb.EntryConfChange, Term: 4, Index: h.last() + 1, Data: data}}))
	force(t, 1, disk, 0, disk.Save)
	require.Equal(t, 1, requireLeadsAlone(t, h, raft.Config{ID: 1, Storage: disk}, disk.Save))
}

// A crash has lost the HardState that came with the last entries.
func TestForcedClusterContinuesTermAndIncarnation(t *testing.T) {
	disk := historyOf(t).store(t, 3, 0, false)
	disk.SetHardState(&raftpb.HardState{Term: 2, Vote: 3, Commit: 3, Incarnation: 7})
	_, hard, err := forceAlone(1, disk, 0)
	require.NoError(t, err)
	require.Equal(t, []uint64{5, raft.None, 7}, []uint64{hard.Term, hard.Vote, hard.Incarnation})
}

func TestForcedClusterNeedsData(t *testing.T) {
	_, _, err := forceAlone(1, raft.NewMemoryStorage(), 0)
	require.ErrorContains(t, err, "no data")
}
