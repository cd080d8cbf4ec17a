package record

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"reflect"
	"runtime"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

func TestEveryFieldOfAConfigIsRecorded(t *testing.T) {
	var cfg raft.Config
	v := reflect.ValueOf(&cfg).Elem()
	for i := range v.NumField() {
		switch f := v.Field(i); f.Kind() {
		case reflect.Uint64:
			f.SetUint(uint64(i) + 1<<60)
		case reflect.Int:
			f.SetInt(-int64(i))
		case reflect.Bool:
			f.SetBool(true)
		default:
			require.Contains(t, []string{"Storage", "Rand", "Yield", "CurrentTick", "Logger", "Observer"}, v.Type().Field(i).Name)
		}
	}
	r := newRecorder(io.Discard, true)
	r.start(&cfg, false)
	f := fields{rest: r.buf[blockRoom:]}
	s := f.settings(formatVersion)
	require.NoError(t, f.err)
	assert.Empty(t, f.rest)
	assert.Equal(t, cfg, s.config)
	assert.Equal(t, []bool{true, false, false}, []bool{s.digests, s.storage, s.rand})
	assert.Equal(t, libraryVersion(), s.library)
}

// singleFields returns, for the name of each field, a message in which only this field is set.
func singleFields(empty proto.Message) map[string]proto.Message {
	all := map[string]proto.Message{}
	fields := empty.ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		fd, m := fields.Get(i), empty.ProtoReflect().New()
		switch {
		case fd.IsList() && fd.Kind() == protoreflect.MessageKind:
			m.Mutable(fd).List().AppendMutable()
		case fd.IsList():
			m.Mutable(fd).List().Append(protoreflect.ValueOfUint64(77))
		case fd.Kind() == protoreflect.MessageKind:
			m.Mutable(fd)
		case fd.Kind() == protoreflect.BytesKind:
			m.Set(fd, protoreflect.ValueOfBytes([]byte("77")))
		case fd.Kind() == protoreflect.BoolKind:
			m.Set(fd, protoreflect.ValueOfBool(true))
		case fd.Kind() == protoreflect.EnumKind:
			m.Set(fd, protoreflect.ValueOfEnum(1))
		default:
			m.Set(fd, protoreflect.ValueOfUint64(77))
		}
		all[string(fd.Name())] = m.Interface()
	}
	return all
}

func TestEveryFieldOfAMessageChangesTheDigest(t *testing.T) {
	of := func(m *raftpb.Message) digest { return digest(0).message(m) }
	ofMetadata := func(m *raftpb.SnapshotMetadata) digest {
		return of(&raftpb.Message{Snapshot: &raftpb.Snapshot{Metadata: m}})
	}
	seen := map[digest]string{of(&raftpb.Message{}): "empty", digest(0).hardState(&raftpb.HardState{}): "empty"}
	for _, tt := range []struct {
		part   proto.Message
		digest func(m proto.Message) digest
	}{
		{&raftpb.Message{}, func(m proto.Message) digest { return of(m.(*raftpb.Message)) }},
		{&raftpb.Entry{}, func(m proto.Message) digest {
			return of(&raftpb.Message{Entries: []*raftpb.Entry{m.(*raftpb.Entry)}})
		}},
		{&raftpb.Snapshot{}, func(m proto.Message) digest { return of(&raftpb.Message{Snapshot: m.(*raftpb.Snapshot)}) }},
		{&raftpb.SnapshotMetadata{}, func(m proto.Message) digest { return ofMetadata(m.(*raftpb.SnapshotMetadata)) }},
		{&raftpb.ConfState{}, func(m proto.Message) digest {
			return ofMetadata(&raftpb.SnapshotMetadata{ConfState: m.(*raftpb.ConfState)})
		}},
		{&raftpb.HardState{}, func(m proto.Message) digest { return digest(0).hardState(m.(*raftpb.HardState)) }},
	} {
		for field, m := range singleFields(tt.part) {
			d := tt.digest(m)
			assert.Empty(t, seen[d], "%T: %s has the same digest", m, field)
			seen[d] = fmt.Sprintf("%T: %s", m, field)
		}
	}
	assert.Greater(t, len(seen), 30)
}

func TestEveryFieldOfAReadyChangesTheDigest(t *testing.T) {
	ents := []*raftpb.Entry{{Index: 1}}
	different := []raft.Ready{
		{}, {SoftState: &raft.SoftState{}}, {SoftState: &raft.SoftState{Lead: 2}},
		{SoftState: &raft.SoftState{RaftState: raft.StateLeader}}, {HardState: &raftpb.HardState{}}, {Entries: ents},
		{Snapshot: &raftpb.Snapshot{}}, {CommittedEntries: ents},
		{Messages: []*raftpb.Message{{}}}, {Messages: []*raftpb.Message{{Entries: ents}}},
		{ReadStates: []raft.ReadState{{}}}, {ReadStates: []raft.ReadState{{ID: 1}}},
		{ReadStates: []raft.ReadState{{Index: 1}}}, {ReadStates: []raft.ReadState{{Err: io.EOF}}},
		{Transfers: []raft.TransferResult{{}}}, {Transfers: []raft.TransferResult{{Target: 1}}},
		{Transfers: []raft.TransferResult{{Err: io.EOF}}}, {MustSync: true}, {Mark: 1},
	}
	seen := map[digest]bool{digestOfReady(raft.Ready{}, io.EOF): true}
	for _, rd := range different {
		seen[digestOfReady(rd, nil)] = true
	}
	assert.Len(t, seen, len(different)+1)
	assert.Equal(t, 10, reflect.TypeFor[raft.Ready]().NumField(), "a field of Ready is new: add it to the digest")
	assert.NotEqual(t, digest(0).bytes([]byte("ab")), digest(0).bytes([]byte("ab\x00")))
	assert.NotEqual(t, digest(0).bytes([]byte("12345678")), digest(0).bytes([]byte("12345679")))
}

func TestEveryBitOfDataChangesTheDigest(t *testing.T) {
	for n := range 50 {
		data := make([]byte, n)
		seen := map[digest]bool{digest(0).bytes(data): true}
		for bit := range 8 * n {
			data[bit/8] ^= 1 << (bit % 8)
			seen[digest(0).bytes(data)] = true
			data[bit/8] ^= 1 << (bit % 8)
		}
		require.Len(t, seen, 8*n+1)
	}
}

func TestEveryKindHasAName(t *testing.T) {
	for k := KindStart; k < numKinds; k++ {
		assert.NotEmpty(t, kindNames[k])
		assert.NotEmpty(t, traceKinds[k])
	}
	assert.Equal(t, "Step", KindStep.String())
	assert.Equal(t, "record 200", Kind(200).String())
}

// framed returns a recording that consists of these records.
func framed(records []byte) []byte {
	b := append([]byte(magic), formatVersion)
	b = binary.AppendUvarint(b, uint64(len(records)))
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(records, castagnoli))
	return append(b, records...)
}

func TestWrongLengthCostsNoMemory(t *testing.T) {
	file := binary.AppendUvarint(append([]byte(magic), formatVersion), maxBlock)
	file = append(file, "sum.and a few bytes"...)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	res, err := Replay(bytes.NewReader(file), nil)
	runtime.ReadMemStats(&after)
	require.NoError(t, err)
	assert.True(t, res.Truncated)
	assert.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(1<<20))
}

func TestReplayInvalidRecords(t *testing.T) {
	start := func() []byte {
		r := newRecorder(io.Discard, true)
		r.begin(KindStart)
		r.start(&raft.Config{ID: 1}, false)
		return r.buf[blockRoom:]
	}
	for _, tt := range []struct {
		name    string
		records []byte
		want    string
	}{
		{"an unknown kind", []byte{200}, "record 200 is unknown"},
		{"an answer of the storage before the start", []byte{byte(recFirstIndex), 0, 1}, "unexpected record"},
		{"a call before the start", []byte{byte(KindCampaign)}, "unexpected record"},
		{"a start that is cut short", start()[:5], "cut short"},
		{"unknown settings", append([]byte{byte(KindStart), 0xff, 0x7f}, start()[2:]...), "unknown settings"},
		{"no ticks", append(start(), byte(KindTick), 0), "0 ticks"},
		{"too many ticks", append(start(), byte(KindTick), 0xff, 0x7f), "16383 ticks"},
		{"an unknown form of a change", append(start(), byte(KindApplyConfChange), 3), "unknown version"},
		{"an invalid message", append(start(), byte(KindStep), 1, 0xff), "proto"},
		{"a message that is cut short", append(start(), byte(KindStep), 100, 0), "a length of 100"},
		{"a nil entry beyond the last entry", append(start(), byte(recStepNil), 0, 7), "there is no entry 7"},
		{"a digest that is cut short", append(start(), byte(recDigest), 1, 2), "a digest is cut short"},
		{"an invalid boolean", append(start(), byte(recSnapshot), 0, 2), "not a boolean"},
		{"a number that is too large", append(start(), append([]byte{byte(KindTransferLeader)},
			bytes.Repeat([]byte{0xff}, 11)...)...), "too large"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			in := newReader(bytes.NewReader(framed(tt.records)))
			var err error
			for err == nil {
				_, err = in.next()
			}
			if err == io.EOF {
				_, err = Replay(bytes.NewReader(framed(tt.records)), nil)
			}
			require.ErrorIs(t, err, ErrFormat)
			require.ErrorContains(t, err, tt.want)
		})
	}
}

func TestTooLargeRecordEndsRecording(t *testing.T) {
	r := newRecorder(io.Discard, true)
	r.buf = append(r.buf, make([]byte, maxBlock+1)...)
	r.flush()
	require.ErrorContains(t, r.err, "too large")
}

func TestReplayedMemberCanBeInspected(t *testing.T) {
	var file bytes.Buffer
	storage := raft.NewMemoryStorage()
	require.NoError(t, storage.Save(nil, []*raftpb.Entry{{Term: 1, Index: 1}, {Term: 2, Index: 2}}, &raftpb.HardState{Term: 2}))
	n, err := New(&raft.Config{ID: 1, Storage: storage}, &file)
	require.NoError(t, err)
	term, err := n.Term(1)
	require.NoError(t, err)
	require.Equal(t, uint64(1), term)
	require.NoError(t, n.Flush())
	looked := 0
	_, err = Replay(&file, func(s Step) {
		looked++
		_, err := s.Node.Term(1)
		require.ErrorIs(t, err, errNotRecorded)
		term, err := s.Node.Term(2)
		require.NoError(t, err)
		require.Equal(t, uint64(2), term)
	})
	require.NoError(t, err)
	require.Equal(t, 1, looked)
}

func TestInputsAreDescribed(t *testing.T) {
	for want, in := range map[string]Input{
		"NewRawNode of member 3":        {Kind: KindStart, Config: &raft.Config{ID: 3}},
		"Bootstrap [1 2]":               {Kind: KindBootstrap, Peers: []raft.Peer{{ID: 1}, {ID: 2}}},
		"Tick 7":                        {Kind: KindTick, Ticks: 7},
		`Propose "x"`:                   {Kind: KindPropose, Data: []byte("x")},
		"Propose empty":                 {Kind: KindPropose},
		"ProposeConfChange [+4]":        {Kind: KindProposeConfChange, Change: &raftpb.ConfChange{NodeId: 4}},
		`ProposeIn 3 "x"`:               {Kind: KindProposeIn, Term: 3, Data: []byte("x")},
		"ProposeConfChangeIn 3 [+4]":    {Kind: KindProposeConfChangeIn, Term: 3, Change: &raftpb.ConfChange{NodeId: 4}},
		"ApplyConfChange nil":           {Kind: KindApplyConfChange},
		"Step 1->2 MsgHeartbeat term:3": {Kind: KindStep, Message: &raftpb.Message{Type: raftpb.MsgHeartbeat, From: 1, To: 2, Term: 3}},
		"AckAppend 5":                   {Kind: KindAckAppend, Mark: 5},
		"AckApply 6":                    {Kind: KindAckApply, Index: 6},
		"TransferLeader 2":              {Kind: KindTransferLeader, Member: 2},
		"ReportSnapshot 2 finish":       {Kind: KindReportSnapshot, Member: 2, Snapshot: raft.SnapshotFinish},
		"ReportSnapshot 2 failure":      {Kind: KindReportSnapshot, Member: 2, Snapshot: raft.SnapshotFailure},
		"ReportSnapshot 2 status 9":     {Kind: KindReportSnapshot, Member: 2, Snapshot: 9},
		"Advance":                       {Kind: KindAdvance},
		"Skip 3":                        {Kind: KindSkip, Ticks: 3},
		"TakeAcks":                      {Kind: KindTakeAcks},
	} {
		assert.Equal(t, want, in.String())
	}
}
