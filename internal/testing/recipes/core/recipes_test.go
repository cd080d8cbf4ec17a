package core

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

// withAndWithout runs a recipe, and a control that omits one step and must come to harm.
func withAndWithout(t *testing.T, step string, test func(t *testing.T, with bool)) {
	t.Run("with "+step, func(t *testing.T) { test(t, true) })
	t.Run("without "+step, func(t *testing.T) { test(t, false) })
}

// Member 3 dies while the group gets no ticks. Demoting member 2 would then cost the majority.
func TestRecipeDemoteInIdleGroup(t *testing.T) {
	withAndWithout(t, "ticks before the check", func(t *testing.T, with bool) {
		d, one, _, three := deploy(t, raft.Config{})
		three.down = true
		if with {
			d.tick(4)
		}
		if slices.Contains(responding(one.Status(), 3), 3) {
			require.NoError(t, one.ProposeConfChange(simple(raftpb.ConfChangeAddLearnerNode, 2)))
		}
		d.write("b")
		require.Equal(t, with, one.state == "ab")
	})
}

func TestRecipeDemoteLeader(t *testing.T) {
	d, one, two, _ := deploy(t, raft.Config{})
	require.NoError(t, one.TransferLeader(2))
	d.tick(4)
	require.Subset(t, responding(two.Status(), 3), []uint64{2, 3})
	d.change(simple(raftpb.ConfChangeAddLearnerNode, 1))
	one.down = true
	d.requireDurable("a", 2, 3)
}

type appliedStorage struct {
	raft.Storage
	index uint64
}

func (s appliedStorage) AppliedIndex() (uint64, error) { return s.index, nil }

func TestRecipeRejectChange(t *testing.T) {
	for _, cc := range []raftpb.ConfChangeI{
		simple(raftpb.ConfChangeAddNode, 4),
		&raftpb.ConfChangeV2{Transition: raftpb.ConfChangeTransitionJointExplicit, Changes: []*raftpb.ConfChangeSingle{{NodeId: 4}}},
	} {
		d, _, _, three := deploy(t, raft.Config{})
		d.replaceChangesBy(&raftpb.ConfChange{})
		d.change(cc)
		for _, s := range d.servers {
			require.NoError(t, s.snapshot())
			s.reboot()
			s.startOn(appliedStorage{s.group, s.applied})
		}
		d.write("b")
		require.Equal(t, "ab", three.state)
		require.Equal(t, "voters:[1 2 3]", raftpb.DescribeConfState(three.Status().Config))
	}
}

// A new member loses power between saving a snapshot and restoring it.
func TestRecipeAppliedStorage(t *testing.T) {
	withAndWithout(t, "a restore at start", func(t *testing.T, with bool) {
		d, one, _, _ := deploy(t, raft.Config{})
		d.change(simple(raftpb.ConfChangeAddLearnerNode, 4))
		one.snapshotAndCompact()
		four := d.startEmpty(4)
		d.tick(3)
		four.reboot()
		if !with {
			four.restore(nil)
		}
		four.startOn(appliedStorage{four.group, four.applied})
		d.write("b")
		require.Equal(t, with, four.state == "ab")
	})
}

func TestRecipeReuseID(t *testing.T) {
	d, one, _, three := deploy(t, raft.Config{})
	var delayed []*raftpb.Message
	d.send = func(m *raftpb.Message) {
		if m.From == 3 {
			delayed = append(delayed, proto.CloneOf(m))
		}
		d.deliver(m)
	}
	d.write("b")
	d.change(simple(raftpb.ConfChangeRemoveNode, 3))
	three.down = true
	d.send = d.deliver
	successor := d.startEmpty(3)
	successor.down = true // so that the former owner's acknowledgements arrive first
	d.change(simple(raftpb.ConfChangeAddLearnerNode, 3))
	for _, m := range delayed {
		d.deliver(m)
	}
	require.NotContains(t, responding(one.Status(), 3), uint64(3))
	successor.down = false
	d.tick(3)
	d.change(simple(raftpb.ConfChangeAddNode, 3))
	one.down = true
	d.requireDurable("ab", 1, 2, 3)
}

// Members 1 and 2 start on outdated copies, and overwrite an entry that member 3 has committed.
func TestRecipeTwoHistories(t *testing.T) {
	for _, choice := range []string{"true data", "the leader"} {
		t.Run(choice, func(t *testing.T) {
			d, one, two, three := deploy(t, raft.Config{})
			copy1, copy2 := one.fs.Clone(), two.fs.Clone()
			d.write("b")
			true1, true2 := one.fs, two.fs
			three.down = true
			one.fs, two.fs = copy1, copy2
			one.restart()
			two.restart()
			d.write("X")
			three.restart()
			d.tick(30)
			require.ErrorIs(t, three.err, raft.ErrTwoHistories)
			three.reboot()
			_, err := raft.NewRawNode(&raft.Config{ID: 3, Storage: three.group})
			require.ErrorIs(t, err, raft.ErrTwoHistories)
			switch choice {
			case "true data":
				one.fs, two.fs = true1, true2
				one.restart()
				two.restart()
				require.NoError(t, raft.ClearTwoHistories(three.group, func(hard *raftpb.HardState) error { return three.save(nil, nil, hard) }))
				three.restart()
				d.requireDurable("ab", 1, 2, 3)
			case "the leader":
				d.add(4, three)
				d.requireDurable("aX", 1, 2, 4)
			}
		})
	}
}

// Member 3 starts on the wrong data. The mark stays with that data, and not with its id.
func TestRecipeDataLoss(t *testing.T) {
	for _, wrong := range []string{"an older copy", "an unmounted volume"} {
		for _, remedy := range []string{"true data", "a new id"} {
			t.Run(wrong+"/"+remedy, func(t *testing.T) {
				d, _, _, three := deploy(t, raft.Config{})
				wrongData := memfs.New()
				if wrong == "an older copy" {
					wrongData = three.fs.Clone()
				}
				d.write("b")
				trueData := three.fs
				three.fs = wrongData
				three.restart()
				d.tick(3)
				require.ErrorIs(t, three.err, raft.ErrDataLoss)
				three.reboot()
				_, err := raft.NewRawNode(&raft.Config{ID: 3, Storage: three.group})
				require.ErrorIs(t, err, raft.ErrDataLoss)
				if remedy == "true data" {
					three.fs = trueData
					three.restart()
					d.requireDurable("ab", 1, 2, 3)
				} else {
					d.add(4, three)
					d.requireDurable("ab", 1, 2, 4)
				}
			})
		}
	}
}

func TestRecipeFullDisk(t *testing.T) {
	d, one, _, _ := deploy(t, raft.Config{})
	require.NoError(t, one.snapshot())
	stored := one.applied
	d.write("b")
	one.fs.Capacity = 300 << 10
	for one.log.Full() == nil {
		d.write(strings.Repeat(" ", 4000))
	}
	var tooLarge raftlog.Batch
	require.NoError(t, tooLarge.CreateSnapshot(one.group, one.applied, one.conf, make([]byte, 200<<10)))
	require.ErrorIs(t, one.log.Write(&tooLarge), raftlog.ErrFull)
	require.ErrorIs(t, one.snapshot(), raft.ErrSnapOutOfDate)
	one.compact(stored)
	d.requireDurable("ab", 1, 2, 3)

	require.Error(t, one.log.MakeRoom())
	one.snapshotAndCompact()
	require.NoError(t, one.log.MakeRoom())
	d.requireDurable("ab.", 1, 2, 3)
}

// The log is compacted beyond its snapshot, but the member still has its state.
func TestRecipeRepairCompaction(t *testing.T) {
	d, one, _, three := deploy(t, raft.Config{})
	three.down = true
	d.write("b")
	one.compact(one.applied)
	three.down = false
	d.tick(30)
	require.Equal(t, "a", three.state)
	require.NoError(t, one.snapshot())
	d.tick(30)
	require.Equal(t, "ab", three.state)
	d.requireDurable("ab", 1, 2, 3)
}

// The leader goes on writing and taking snapshots during a transfer, whose message is the caller's own.
func TestRecipeSlowSnapshotTransfer(t *testing.T) {
	withAndWithout(t, "keeping later entries", func(t *testing.T, with bool) {
		d, one, _, three := deploy(t, raft.Config{})
		three.down = true
		d.write("b")
		one.snapshotAndCompact()
		var transfers []*raftpb.Message
		d.send = func(m *raftpb.Message) {
			if m.Type == raftpb.MsgSnap {
				transfers = append(transfers, m)
			} else {
				d.deliver(m)
			}
		}
		three.restart()
		d.write("c")
		require.Len(t, transfers, 1)
		require.NoError(t, one.snapshot())
		newer, err := one.group.Snapshot()
		require.NoError(t, err)

		d.write("d")
		require.NoError(t, one.snapshot())
		limit := one.applied
		for _, p := range one.Status().Progress {
			if with && p.PendingSnapshot > 0 {
				limit = min(limit, p.PendingSnapshot)
			}
		}
		if first, _ := one.group.FirstIndex(); limit >= first {
			one.compact(limit)
		}
		m := transfers[0]
		d.deliver(&raftpb.Message{
			Type: raftpb.MsgSnap, Snapshot: newer,
			To: m.To, From: m.From, Term: m.Term, Epoch: m.Epoch, Commit: m.Commit,
		})
		d.tick(3)
		require.Equal(t, with, three.state == "abcd")
	})
}

// An idle leader is deposed without knowing it, and then gets a read: its own, or a learner's.
func TestRecipeSkipWithLeases(t *testing.T) {
	withAndWithout(t, "Skip", func(t *testing.T, with bool) {
		for _, id := range []int{1, 4} {
			d, one, two, three := deploy(t, raft.Config{LeaseReads: true})
			four := d.startEmpty(4)
			d.change(simple(raftpb.ConfChangeAddLearnerNode, 4))
			one.down, four.down = true, true
			d.tick(100)
			d.write("b")
			one.down, four.down = false, false
			two.down, three.down = true, true
			if with {
				one.Skip(100)
			}
			reader := d.servers[id-1]
			_, err := reader.ReadIndex()
			require.NoError(t, err)
			d.settle()
			stale := slices.ContainsFunc(reader.reads, func(r raft.ReadState) bool { return r.Err == nil })
			require.Equal(t, !with, stale, "member %d", id)
		}
	})
}

// repairedStorage is the wrapper of docs/upgrading.md#repair-a-stored-confstate.
type repairedStorage struct {
	raft.Storage
	applied, faulty uint64
	conf            *raftpb.ConfState
}

var errOtherIndex = errors.New("the ConfState belongs to another index")

func (s repairedStorage) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	if s.applied != s.faulty {
		return nil, nil, errOtherIndex
	}
	hard, _, err := s.Storage.InitialState()
	return hard, s.conf, err
}

func (s repairedStorage) Snapshot() (*raftpb.Snapshot, error) {
	snap, err := s.Storage.Snapshot()
	if err == nil && snap.Metadata.Index == s.faulty {
		snap = proto.CloneOf(snap)
		snap.Metadata.ConfState = s.conf
	}
	return snap, err
}

// The repair needs a commit, which needs a lagging member, which needs the faulty snapshot.
func TestRecipeRepairConfState(t *testing.T) {
	for name, wrong := range map[string]*raftpb.ConfState{"wrong": {Voters: []uint64{1, 2}}, "missing": nil} {
		t.Run(name, func(t *testing.T) {
			d, one, two, three := deploy(t, raft.Config{})
			three.down = true
			d.write("b")
			right, faulty := one.conf, one.applied
			one.conf = wrong
			one.snapshotAndCompact()
			two.down = true
			three.restart()
			for _, command := range []string{"c", "d"} { // a crash interrupts the first attempt
				one.reboot()
				one.conf = right
				one.startOn(repairedStorage{one.group, one.applied, faulty, right})
				d.write(command)
			}
			var b raftlog.Batch
			require.NoError(t, b.RepairConfState(one.group, faulty, right)) // raftlog stands in for a storage that checks nothing
			require.NoError(t, one.log.Write(&b))
			require.NoError(t, one.snapshot())
			one.reboot()
			_, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: repairedStorage{one.group, one.applied, faulty, right}})
			require.ErrorIs(t, err, errOtherIndex)
			d.requireDurable("abcd", 1, 2, 3)
		})
	}
}

// All members have stored wrong voters, so raftlog refuses their next snapshots.
func TestRecipeRepairConfStateInRaftlog(t *testing.T) {
	d, one, _, _ := deploy(t, raft.Config{})
	right, faulty := one.conf, one.applied
	for _, s := range d.servers {
		s.conf = &raftpb.ConfState{Voters: []uint64{1, 2}}
		s.snapshotAndCompact()
		s.conf = right
	}
	d.write("b")
	for _, s := range d.servers {
		require.ErrorIs(t, s.snapshot(), raft.ErrConfig)
		s.reboot()
		var b raftlog.Batch
		require.NoError(t, b.RepairConfState(s.group, faulty, right))
		require.NoError(t, s.log.Write(&b))
		s.restart()
	}
	d.write("c")
	for _, s := range d.servers {
		s.snapshotAndCompact()
	}
	d.requireDurable("abc", 1, 2, 3)
}

// The majority has a wrong state, also in its snapshots.
func TestRecipeRepairState(t *testing.T) {
	d, one, two, three := deploy(t, raft.Config{})
	one.state, two.state = "wrong", "wrong"
	for _, s := range d.servers {
		s.snapshotAndCompact()
	}
	require.NoError(t, one.TransferLeader(3))
	d.write("b")
	require.NoError(t, three.snapshot())
	d.add(4, one)
	d.add(5, two)
	d.requireDurable("ab", 3, 4, 5)
}

// A change with node id 0 changes no member, but still enters a joint configuration.
func TestRecipeLeaveRejectedJointChange(t *testing.T) {
	d, one, _, _ := deploy(t, raft.Config{})
	d.replaceChangesBy(&raftpb.ConfChangeV2{Transition: raftpb.ConfChangeTransitionJointExplicit, Changes: []*raftpb.ConfChangeSingle{{}}})
	joint := &raftpb.ConfChangeV2{Transition: raftpb.ConfChangeTransitionJointExplicit, Changes: []*raftpb.ConfChangeSingle{{NodeId: 4}}}
	require.NoError(t, one.ProposeConfChange(joint))
	d.tick(3)
	require.NotEmpty(t, one.Status().Config.VotersOutgoing)
	d.change(&raftpb.ConfChangeV2{})
	d.replaceChangesBy(&raftpb.ConfChange{}) // the corrected program replays both changes
	d.requireDurable("a", 1, 2, 3)
	require.Empty(t, one.Status().Config.VotersOutgoing)
}
