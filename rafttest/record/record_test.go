package record_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/record"
)

// lone records the leader of a cluster with one member. It returns the member and the recording.
func lone(t *testing.T) (*member, []byte) {
	c := newCluster(t, 1, func(*raft.Config) {})
	m := c.members[0]
	c.settle()
	m.did(record.KindCampaign, m.Campaign())
	c.settle()
	m.did(record.KindPropose, m.Propose([]byte("a command")))
	c.settle()
	require.NoError(t, m.Flush())
	c.requireSame()
	return m, m.file.Bytes()
}

func replay(t *testing.T, file []byte) (steps []record.Step, res record.Result) {
	t.Helper()
	res, err := record.Replay(bytes.NewReader(file), func(s record.Step) { steps = append(steps, s) })
	require.NoError(t, err)
	return steps, res
}

func TestNodeHasMethodsOfRawNode(t *testing.T) {
	node := reflect.TypeFor[*record.Node]()
	raw := reflect.TypeFor[*raft.RawNode]()
	for i := range raw.NumMethod() {
		want := raw.Method(i)
		if want.Name == "Hooks" {
			continue // a replay would lack their effects
		}
		got, found := node.MethodByName(want.Name)
		if !assert.True(t, found, "record.Node has no method %s: is it an input?", want.Name) {
			continue
		}
		strip := func(f reflect.Type) (types []reflect.Type) {
			for k := 1; k < f.NumIn(); k++ {
				types = append(types, f.In(k))
			}
			for k := range f.NumOut() {
				types = append(types, f.Out(k))
			}
			return types
		}
		assert.Equal(t, strip(want.Type), strip(got.Type), want.Name)
	}
}

func TestReadOnlyCallsAreNotRecorded(t *testing.T) {
	m, file := lone(t)
	before := len(file)
	status := m.Status()
	assert.Equal(t, raft.StateLeader, status.RaftState)
	assert.Equal(t, status.BasicStatus, m.BasicStatus())
	m.WithProgress(func(p raft.PeerStatus) { assert.Equal(t, status.Progress[0], p) })
	require.NoError(t, m.CheckInvariants())
	_, err := m.Term(1)
	require.NoError(t, err)

	clone := m.Clone(nil, nil)
	assert.Equal(t, m.Status(), clone.Status())
	require.NoError(t, clone.Propose([]byte("of the clone")))
	_, err = clone.Ready()
	require.NoError(t, err)
	require.NoError(t, m.Flush())
	assert.Equal(t, before, m.file.Len())
}

func TestReplayTruncatedRecording(t *testing.T) {
	_, file := lone(t)
	all, res := replay(t, file)
	require.False(t, res.Truncated)
	most := 0
	for n := 1; n < len(file); n++ {
		steps, res := replay(t, file[:n])
		require.LessOrEqual(t, len(steps), len(all))
		require.GreaterOrEqual(t, len(steps), most)
		if res.Truncated {
			require.Len(t, steps, res.Inputs)
		}
		for i, s := range steps {
			require.Equal(t, all[i].String(), s.String())
		}
		most = len(steps)
	}
}

func TestReplayInvalidRecording(t *testing.T) {
	_, file := lone(t)
	damaged := func(change func(b []byte) []byte) []byte { return change(slices.Clone(file)) }
	for _, tt := range []struct {
		name string
		file []byte
		want string
	}{
		{"an empty file", nil, "the recording is empty"},
		{"a text", []byte("2026-01-01 became leader term=3"), "not the beginning of a recording"},
		{"a recording of a later version", damaged(func(b []byte) []byte { b[8] = 9; return b }), "version 9"},
		{"a changed bit", damaged(func(b []byte) []byte { b[len(b)-1] ^= 1; return b }), "checksum"},
		{"other data after the recording", damaged(func(b []byte) []byte { return append(b, "more text"...) }), ""},
		{"zeros after the recording", damaged(func(b []byte) []byte { return append(b, make([]byte, 20)...) }),
			"not the beginning of a recording"},
		{"a length of more than 64 bits", damaged(func(b []byte) []byte {
			return append(b, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff)
		}), "the length of a block"},
		{"a length that is too large", damaged(func(b []byte) []byte {
			return append(b, 0xff, 0xff, 0xff, 0xff, 0x0f)
		}), "is larger than"},
		{"no start of the member", append(slices.Clone(file[:9]), file[9+block(file[9:]):]...),
			"unexpected record"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			res, err := record.Replay(bytes.NewReader(tt.file), nil)
			if tt.want == "" {
				require.True(t, err != nil || res.Truncated)
				return
			}
			require.ErrorIs(t, err, record.ErrFormat)
			require.ErrorContains(t, err, tt.want)
		})
	}
}

// block returns the size of the first block in b: one byte for the length of the records, four for
// their checksum, and the records. The records must take less than 128 bytes.
func block(b []byte) int { return 1 + 4 + int(b[0]) }

func TestConsecutiveTicksShareRecord(t *testing.T) {
	var file bytes.Buffer
	n, err := record.New(&raft.Config{ID: 1, Storage: raft.NewMemoryStorage()}, &file)
	require.NoError(t, err)
	for range 8 {
		n.Tick() // too few ticks to start an election; an election would draw a random number
	}
	require.NoError(t, n.Flush())
	before := file.Len()
	for range 100_000 {
		n.Tick()
	}
	require.NoError(t, n.Flush())
	assert.Less(t, file.Len()-before, 2000)
	_, res := replay(t, file.Bytes())
	assert.Less(t, res.Inputs, 500)
}

// termless is a storage whose method Term always returns err.
type termless struct {
	*raft.MemoryStorage
	err error
}

func (s termless) Term(uint64) (uint64, error) { return 0, s.err }

func TestFailedStartIsRecorded(t *testing.T) {
	for _, tt := range []struct {
		name string
		cfg  raft.Config
		want error
	}{
		{"without a storage", raft.Config{ID: 1}, raft.ErrConfig},
		{"without an id", raft.Config{Storage: raft.NewMemoryStorage()}, raft.ErrConfig},
		{"with a negative number", raft.Config{ID: 1, Storage: raft.NewMemoryStorage(), HeartbeatTick: -3}, raft.ErrConfig},
		{"with a storage that returns an error of raft", raft.Config{ID: 1, Storage: termless{
			raft.NewMemoryStorage(), fmt.Errorf("disk: %w", raft.ErrUnavailable),
		}}, raft.ErrUnavailable},
		{"with a storage that returns another error", raft.Config{ID: 1, Storage: termless{
			raft.NewMemoryStorage(), io.ErrNoProgress,
		}}, io.ErrNoProgress},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var file bytes.Buffer
			n, err := record.New(&tt.cfg, &file)
			require.ErrorIs(t, err, tt.want)
			require.Nil(t, n)
			steps, _ := replay(t, file.Bytes())
			require.Len(t, steps, 1)
			require.EqualError(t, steps[0].Err, err.Error())
			require.Nil(t, steps[0].Node)
			if !errors.Is(err, io.ErrNoProgress) {
				require.ErrorIs(t, steps[0].Err, tt.want)
			}
		})
	}
	_, err := record.New(nil, io.Discard)
	require.ErrorIs(t, err, raft.ErrConfig)
}

func TestReplayKeepsStorageErrors(t *testing.T) {
	storage := newShaky()
	cs := &raftpb.ConfState{Voters: []uint64{1}}
	require.NoError(t, storage.ApplySnapshot(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{ConfState: cs}}))
	require.NoError(t, storage.Save(nil, []*raftpb.Entry{{Term: 1, Index: 1, Data: []byte("x")}}, &raftpb.HardState{Term: 1, Commit: 1}))
	for _, kind := range []error{
		raft.ErrCompacted, raft.ErrUnavailable, raft.ErrSnapshotTemporarilyUnavailable, raft.ErrSnapOutOfDate, raft.ErrDataLoss,
	} {
		storage.fail = sound
		var file bytes.Buffer
		n, err := record.New(&raft.Config{ID: 1, Storage: storage}, &file)
		require.NoError(t, err)
		storage.fail = func() error { return fmt.Errorf("of the disk: %w", kind) }
		_, want := n.Ready()
		require.ErrorIs(t, want, kind)
		steps, _ := replay(t, file.Bytes())
		got := steps[len(steps)-1].Err
		require.EqualError(t, got, want.Error())
		require.ErrorIs(t, got, kind)
		if kind != raft.ErrUnavailable {
			require.NotErrorIs(t, got, raft.ErrUnavailable)
		}
	}
}

func TestPanicIsRecorded(t *testing.T) {
	for _, tt := range []struct {
		name  string
		panic func(n *record.Node)
		want  string
	}{
		{"of the core", func(n *record.Node) { _ = n.ProposeConfChange(nil) }, "nil pointer"},
		{"of the storage", func(n *record.Node) { _, _ = n.Ready() }, "the Storage or the Rand panicked"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			storage := newShaky()
			var file bytes.Buffer
			n, err := record.New(&raft.Config{ID: 1, Storage: storage}, &file)
			require.NoError(t, err)
			require.NoError(t, n.Bootstrap([]raft.Peer{{ID: 1}}))
			rd, err := n.Ready()
			require.NoError(t, err)
			require.NoError(t, storage.Save(nil, rd.Entries, rd.HardState))
			n.Advance()
			if tt.name == "of the storage" {
				// Restart, so that the next Ready must read the committed entries from the storage.
				n, err = record.New(&raft.Config{ID: 1, Storage: storage}, &file)
				require.NoError(t, err)
			}
			storage.fail = func() error { panic("out of luck") }
			require.Panics(t, func() { tt.panic(n) })
			steps, res := replay(t, file.Bytes())
			require.False(t, res.Truncated)
			require.Contains(t, steps[len(steps)-1].Panic, tt.want)
		})
	}
}

// fussy is a writer that fails after a given number of writes.
type fussy struct{ left int }

var errFull = errors.New("the disk is full")

func (w *fussy) Write(p []byte) (int, error) {
	if w.left == 0 {
		return 0, errFull
	}
	w.left--
	return len(p), nil
}

func TestWriteErrorDoesNotStopMember(t *testing.T) {
	for left := range 4 {
		w := &fussy{left: left}
		n, err := record.New(&raft.Config{ID: 1, Storage: raft.NewMemoryStorage()}, w)
		require.NoError(t, err)
		require.NoError(t, n.Bootstrap([]raft.Peer{{ID: 1}}))
		for range 10 {
			_, err := n.Ready()
			require.NoError(t, err)
			n.Tick()
		}
		require.ErrorIs(t, n.Err(), errFull)
		require.ErrorIs(t, n.Flush(), errFull)
		require.Zero(t, w.left)
	}
}

// electing returns a recording of a member that gets 15 ticks. The parameter timeout is the random
// part of the member's election timeout.
func electing(t *testing.T, timeout fixed) []byte {
	var file bytes.Buffer
	storage := raft.NewMemoryStorage()
	cs := &raftpb.ConfState{Voters: []uint64{1, 2}}
	require.NoError(t, storage.ApplySnapshot(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{ConfState: cs}}))
	n, err := record.New(&raft.Config{ID: 1, Storage: storage, Rand: timeout}, &file)
	require.NoError(t, err)
	for range 15 {
		n.Tick()
	}
	_, err = n.Ready()
	require.NoError(t, err)
	return file.Bytes()
}

// differing returns a recording whose replay differs: the replayed member campaigns earlier than
// the recorded one.
func differing(t *testing.T) []byte { return graft(electing(t, 0), electing(t, 9)) }

// graft joins the first block of one recording and the later blocks of another.
func graft(begins, goesOn []byte) []byte {
	n, m := 9+block(begins[9:]), 9+block(goesOn[9:])
	return slices.Concat(begins[:n], goesOn[m:])
}

func TestReplayReturnsFirstDifference(t *testing.T) {
	_, err := record.Replay(bytes.NewReader(differing(t)), nil)
	var diff *record.DifferenceError
	require.ErrorAs(t, err, &diff)
	assert.Equal(t, record.KindTick, diff.Step.Kind)
	assert.ErrorContains(t, err, "input 2, Tick 15: the member asks for IntN(10); when it was recorded, it did not")

	_, err = record.Replay(bytes.NewReader(graft(electing(t, 9), electing(t, 0))), nil)
	require.ErrorAs(t, err, &diff)
	assert.ErrorContains(t, err, "no error; when it was recorded, it asked for IntN(10)")

	steps := 0
	_, err = record.Replay(bytes.NewReader(differing(t)), func(s record.Step) { steps++ })
	require.Error(t, err)
	assert.Equal(t, 2, steps, "the visit function gets the step that differs")
}

// fixed is a Rand that always returns the same number.
type fixed int

func (f fixed) IntN(int) int { return int(f) }

// durable is a storage that reports its whole log as applied.
type durable struct{ *raft.MemoryStorage }

func (s durable) AppliedIndex() (uint64, error) { return s.LastIndex() }

func (s durable) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	hs, _, err := s.MemoryStorage.InitialState()
	return hs, &raftpb.ConfState{Voters: []uint64{1}}, err
}

// A replay must know that the applied index came from the storage, and not from Config.Applied.
//
// Here the stored configuration lacks an applied change (entry 2). The core accepts this only if the
// storage reports the applied index. The member must start when it is recorded, and in the replay.
func TestAppliedIndexOfStorageIsRecorded(t *testing.T) {
	storage := raft.NewMemoryStorage()
	require.NoError(t, storage.Append([]*raftpb.Entry{
		{Term: 1, Index: 1, Type: raftpb.EntryConfChange, Data: []byte{0x18, 1}}, // adds member 1
		{Term: 1, Index: 2, Type: raftpb.EntryConfChange, Data: []byte{0x18, 2}},
	}))
	storage.SetHardState(&raftpb.HardState{Term: 1, Commit: 2})
	var file bytes.Buffer
	node, err := record.New(&raft.Config{ID: 1, Storage: durable{storage}}, &file)
	require.NoError(t, err)
	require.Equal(t, uint64(2), node.Status().Applied)
	require.NoError(t, node.Campaign())
	_, err = node.Ready()
	require.NoError(t, err)
	require.NoError(t, node.Flush())
	steps, _ := replay(t, file.Bytes())
	require.NotEmpty(t, steps)

	// Config.Applied, in contrast, must not point past a change that the stored configuration lacks.
	// record.New must return the same error as raft.NewRawNode.
	cfg := raft.Config{ID: 1, Storage: durable{storage}, Applied: 2}
	_, want := raft.NewRawNode(&cfg)
	require.ErrorIs(t, want, raft.ErrConfig)
	_, err = record.New(&cfg, &file)
	require.EqualError(t, err, want.Error())
}

// The inputs that led to the messages of TakeAcks must be written before TakeAcks returns, because
// the program may be killed right after it has sent these messages.
func TestTakeAcksWritesRecording(t *testing.T) {
	var file bytes.Buffer
	node, err := record.New(&raft.Config{ID: 1, Storage: raft.NewMemoryStorage()}, &file)
	require.NoError(t, err)
	written := file.Len()
	node.Tick()
	require.Len(t, file.Bytes(), written)
	node.TakeAcks()
	require.Greater(t, file.Len(), written)
}
