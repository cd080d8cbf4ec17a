package raftpb

import (
	"bytes"
	"math"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"pgregory.net/rapid"
)

func drawUint(t *rapid.T, label string) uint64 {
	// Shift the number, so that 0 and varints of every length are drawn often.
	return rapid.Uint64().Draw(t, label) >> rapid.IntRange(0, 64).Draw(t, label+" shift")
}

func drawBytes(t *rapid.T, label string) []byte {
	if rapid.IntRange(0, 9).Draw(t, label+" is long") == 0 {
		return make([]byte, rapid.SampledFrom([]int{127, 128, 16383, 16384}).Draw(t, label+" length"))
	}
	b := rapid.SliceOfN(rapid.Byte(), 0, 40).Draw(t, label)
	if len(b) == 0 {
		return nil
	}
	return b
}

func set(m *Message, f protoreflect.FieldDescriptor) {
	switch r := m.ProtoReflect(); {
	case f.IsList():
		m.Entries = []*Entry{{Term: 1 << 40, Index: 1, Data: []byte("x")}, {}, {Type: EntryConfChange}}
	case f.Kind() == protoreflect.MessageKind:
		m.Snapshot = &Snapshot{Metadata: &SnapshotMetadata{Index: 300}}
	case f.Kind() == protoreflect.BytesKind:
		r.Set(f, protoreflect.ValueOfBytes(bytes.Repeat([]byte("c"), 200)))
	case f.Kind() == protoreflect.EnumKind:
		r.Set(f, protoreflect.ValueOfEnum(-1))
	case f.Kind() == protoreflect.BoolKind:
		r.Set(f, protoreflect.ValueOfBool(true))
	default:
		r.Set(f, protoreflect.ValueOfUint64(1<<63|uint64(f.Number())))
	}
}

// The test sets every field of a Message, so it fails if AppendMessage forgets a newly added field.
func TestAppendMessage(t *testing.T) {
	before := []byte("before")
	full := &Message{}
	check := func(m *Message) {
		t.Helper()
		want, err := proto.MarshalOptions{}.MarshalAppend(before, m)
		require.NoError(t, err)
		got, err := AppendMessage(before, m)
		require.NoError(t, err)
		require.Equal(t, want, got, "%v", m)
		require.True(t, requireSameAsProto(t, got[len(before):]))
	}
	require.Empty(t, AppendEntry(nil, nil))
	require.Zero(t, EntrySize(nil))
	fields := full.ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		for _, one := range []*Message{{}, full} {
			set(one, fields.Get(i))
			check(one)
			one.Snapshot = nil // AppendMessage has its own code only for messages without a snapshot
			check(one)
		}
	}
}

func TestVarintSizeGrowsEverySevenBits(t *testing.T) {
	for bits := range 64 {
		v := uint64(1) << bits
		assert.Equal(t, bits/7+1, varintSize(v), "2^%d", bits)
		assert.Equal(t, max(1, (bits+6)/7), varintSize(v-1), "2^%d-1", bits)
	}
	assert.Equal(t, 10, varintSize(math.MaxUint64))
}

func TestEntrySizeAllocatesNothing(t *testing.T) {
	entries := []*Entry{{Term: 3, Index: 300, Data: make([]byte, 64)}, {Type: EntryConfChange, Term: 3, Index: 301}}
	size := 0
	assert.Zero(t, testing.AllocsPerRun(100, func() { size = EntriesSize(entries) }))
	assert.Equal(t, 71+7, size)
}

func TestLocalAndResponseMessages(t *testing.T) {
	var local, responses []string
	for n := range int32(256) {
		if typ := MessageType(n); IsLocalMsg(typ) {
			local = append(local, typ.String())
		}
		if typ := MessageType(n); IsResponseMsg(typ) {
			responses = append(responses, typ.String())
		}
	}
	assert.Equal(t, []string{
		"MsgHup", "MsgBeat", "MsgUnreachable", "MsgSnapStatus", "MsgCheckQuorum", "MsgForgetLeader",
	}, local)
	assert.Equal(t, []string{
		"MsgAppResp", "MsgVoteResp", "MsgHeartbeatResp", "MsgReadIndexResp", "MsgPreVoteResp", "MsgTimeoutNowRefused",
	}, responses)
	assert.False(t, IsLocalMsg(-1))
	assert.False(t, IsResponseMsg(-1))
}

func TestDecodeConfChange(t *testing.T) {
	for _, cc := range []ConfChangeI{
		&ConfChange{Id: 4, Type: ConfChangeRemoveNode, NodeId: 2, Context: []byte("c")},
		&ConfChangeV2{Transition: 2, Changes: []*ConfChangeSingle{{Type: 9, NodeId: 1}, {}}, Context: []byte("c")},
	} {
		got, err := DecodeConfChange(&Entry{Type: cc.EntryType(), Data: encoded(t, cc)})
		require.NoError(t, err)
		require.True(t, proto.Equal(cc, got))
	}
}

func TestDecodeConfChangeErrors(t *testing.T) {
	_, err := DecodeConfChange(&Entry{Index: 7, Data: []byte("x")})
	assert.EqualError(t, err, "raftpb: entry 7 of type EntryNormal carries no configuration change")
	for _, typ := range []EntryType{EntryConfChange, EntryConfChangeV2} {
		_, err = DecodeConfChange(&Entry{Type: typ, Index: 7, Data: []byte{0xff}})
		assert.ErrorContains(t, err, "raftpb: cannot decode the configuration change in entry 7: ")
	}
}
