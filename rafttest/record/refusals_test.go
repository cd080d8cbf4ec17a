package record_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/record"
)

// refusals records members that fail in many ways.
func refusals(t *testing.T) []byte {
	r := &refuser{t: t}
	r.refuseConfigurations()
	r.refuseChanges()
	r.refuseAsFollower()
	r.refuseAsLeader()
	r.loseData()
	return r.file.Bytes()
}

type refuser struct {
	t    *testing.T
	file bytes.Buffer
}

func voters(ids ...uint64) *raftpb.ConfState { return &raftpb.ConfState{Voters: ids} }

func snapshotAt(index uint64, cs *raftpb.ConfState) *raftpb.Snapshot {
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: index, Term: 1, ConfState: cs}}
}

func (r *refuser) storage(cs *raftpb.ConfState) *raft.MemoryStorage {
	s := raft.NewMemoryStorage()
	require.NoError(r.t, s.Save(snapshotAt(5, cs), nil, &raftpb.HardState{Term: 1, Commit: 5}))
	return s
}

// start starts member 1. The function that it returns handles all Readys.
func (r *refuser) start(cs *raftpb.ConfState) (*record.Node, func()) {
	s := r.storage(cs)
	n, err := record.New(&raft.Config{ID: 1, Storage: s}, &r.file)
	require.NoError(r.t, err)
	return n, func() {
		for n.HasReady() {
			rd, err := n.Ready()
			require.NoError(r.t, err)
			require.NoError(r.t, s.Save(rd.Snapshot, rd.Entries, rd.HardState))
			n.Advance()
		}
	}
}

func (r *refuser) refuseStart(cfg *raft.Config, want error) {
	_, err := record.New(cfg, &r.file)
	require.ErrorIs(r.t, err, want)
}

func (r *refuser) refuseConfigurations() {
	one, two := []uint64{1}, []uint64{1, 2}
	many := []uint64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 20}
	for _, cs := range []*raftpb.ConfState{
		{Voters: two, Learners: []uint64{2}},
		{Voters: one, VotersOutgoing: one, LearnersNext: []uint64{2}},
		{Voters: two, VotersOutgoing: two, LearnersNext: []uint64{2}},
		{Learners: one},
		{Voters: one, AutoLeave: true},
		{Voters: []uint64{0, 1}},
		{Voters: one, Learners: []uint64{0}},
		{Voters: many},
	} {
		r.refuseStart(&raft.Config{ID: 1, Storage: r.storage(cs)}, raft.ErrConfig)
		n, _ := r.start(voters(1, 2))
		err := n.Step(&raftpb.Message{Type: raftpb.MsgSnap, From: 2, To: 1, Term: 1, Snapshot: snapshotAt(9, cs)})
		require.ErrorIs(r.t, err, raft.ErrMalformed)
	}
	r.refuseStart(&raft.Config{ID: 1, Storage: r.storage(voters(1)), Applied: 9}, raft.ErrConfig)
}

func (r *refuser) refuseChanges() {
	n, _ := r.start(voters(1))
	remove := []*raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeRemoveNode, NodeId: 1}}
	for _, cc := range []raftpb.ConfChangeI{
		&raftpb.ConfChange{Type: raftpb.ConfChangeAddLearnerNode, NodeId: 1, Id: 7, Context: bytes.Repeat([]byte("x"), 100)},
		&raftpb.ConfChange{Type: 9, NodeId: 1},
		&raftpb.ConfChangeV2{},
		&raftpb.ConfChangeV2{Transition: raftpb.ConfChangeTransitionJointExplicit, Changes: remove},
		&raftpb.ConfChangeV2{Transition: raftpb.ConfChangeTransitionJointImplicit, Changes: remove},
		&raftpb.ConfChangeV2{Transition: 9, Changes: remove},
	} {
		_, err := n.ApplyConfChange(cc)
		require.ErrorIs(r.t, err, raft.ErrConfChangeRefused)
	}
}

func (r *refuser) refuseAsFollower() {
	n, _ := r.start(voters(1, 2))
	require.NoError(r.t, n.Step(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, To: 1, Term: 1, Epoch: 2}))
	require.ErrorIs(r.t, n.Step(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, To: 1, Term: 1, Epoch: 1}), raft.ErrMalformed)
	require.ErrorIs(r.t, n.Step(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 3, To: 1, Term: 1}), raft.ErrTwoHistories)
}

func (r *refuser) refuseAsLeader() {
	n, settle := r.start(voters(1))
	require.NoError(r.t, n.Campaign())
	settle()
	require.ErrorIs(r.t, n.TransferLeader(7), raft.ErrTransferFailed)
	require.ErrorIs(r.t, n.AckApply(99), raft.ErrAck)
}

func (r *refuser) loseData() {
	s := r.storage(voters(1, 2))
	s.SetHardState(&raftpb.HardState{Term: 1, Commit: 9})
	r.refuseStart(&raft.Config{ID: 1, Storage: s}, raft.ErrDataLoss)

	n, _ := r.start(voters(1, 2))
	err := n.Step(&raftpb.Message{Type: raftpb.MsgApp, From: 2, To: 1, Term: 3, LogTerm: 2, Index: 5})
	require.ErrorIs(r.t, err, raft.ErrDataLoss)
	rd, err := n.Ready()
	require.NoError(r.t, err)
	require.True(r.t, rd.HardState.TwoHistories)
	n.Advance()
	_, err = n.Ready()
	require.ErrorIs(r.t, err, raft.ErrDataLoss)

	s.SetHardState(rd.HardState)
	r.refuseStart(&raft.Config{ID: 1, Storage: s}, raft.ErrTwoHistories)
}

// Each file was recorded by the function refusals, in the release that its name gives. Releases 0.4
// to 0.8 record the same bytes. These releases handed out no mark of two histories, so their last input differs.
func TestReplayOfErrorsOfEachRelease(t *testing.T) {
	present, err := record.Replay(bytes.NewReader(refusals(t)), nil)
	require.NoError(t, err)
	for _, release := range []string{"0.1", "0.3", "0.8", "0.9", "0.12"} {
		t.Run(release, func(t *testing.T) {
			file, err := os.ReadFile(filepath.Join("testdata", "former", "refusals-"+release+".raftrec"))
			require.NoError(t, err)
			res, err := record.Replay(bytes.NewReader(file), nil)
			require.ErrorContains(t, err, "the Ready differs")
			require.Equal(t, present.Lives-1, res.Lives, "all but the start with the mark")
			tr, _ := record.Trace(bytes.NewReader(file)) // with the same error
			require.Nil(t, tr.Violation)
		})
	}
}

// failedRequests records Readys that report a failed transfer and a failed read.
func failedRequests(t *testing.T) []byte {
	return recordLeader(t, func(l *recordedLeader) {
		require.NoError(t, l.node.TransferLeader(2))
		require.NoError(t, l.node.TransferLeader(1))
		handle(l.node, l.disk)
		_, err := l.node.ReadIndex()
		require.NoError(t, err)
		require.NoError(t, l.node.Step(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, To: 1, Term: 3}))
		handle(l.node, l.disk)
	})
}

// Release 0.12 has recorded failedRequests, with other texts of both errors.
func TestReplayOfRewordedErrorsInReadys(t *testing.T) {
	old, err := os.ReadFile(filepath.Join("testdata", "former", "requests-0.12.raftrec"))
	require.NoError(t, err)
	for _, file := range [][]byte{old, failedRequests(t)} {
		var errs []error
		_, err := record.Replay(bytes.NewReader(file), func(s record.Step) {
			for _, transfer := range s.Ready.Transfers {
				errs = append(errs, transfer.Err)
			}
			for _, read := range s.Ready.ReadStates {
				errs = append(errs, read.Err)
			}
		})
		require.NoError(t, err)
		require.Len(t, errs, 2)
		require.ErrorIs(t, errs[0], raft.ErrTransferFailed)
		require.ErrorIs(t, errs[1], raft.ErrReadDropped)

		tr, err := record.Trace(bytes.NewReader(file))
		require.NoError(t, err)
		require.Nil(t, tr.Violation)
	}
}

// Release 0.14 has recorded a start without Applied on a compacted log, and ten ticks. It read no snapshot.
func TestReplayOfStartThatReadNoSnapshot(t *testing.T) {
	file, err := os.ReadFile(filepath.Join("testdata", "former", "compacted-0.14.raftrec"))
	require.NoError(t, err)
	_, err = record.Replay(bytes.NewReader(file), func(s record.Step) { require.NoError(t, s.Err) })
	require.NoError(t, err)

	r := &refuser{t: t}
	s := raft.NewMemoryStorage()
	require.NoError(t, s.Save(snapshotAt(2, voters(1)), []*raftpb.Entry{{Index: 3, Term: 1}}, nil))
	_, err = s.CreateSnapshot(3, nil, nil)
	require.NoError(t, err)
	r.refuseStart(&raft.Config{ID: 1, Storage: s}, raft.ErrConfig)
	_, err = record.Replay(&r.file, func(s record.Step) { require.ErrorIs(t, s.Err, raft.ErrConfig) })
	require.NoError(t, err)
}
