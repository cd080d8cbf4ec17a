package raftpb

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"
)

// requireSameAsProto checks that this package decodes, encodes and measures the message b as
// package proto does. It returns false if b is not a message.
func requireSameAsProto(t require.TestingT, b []byte) (valid bool) {
	var want, got Message
	own := bytes.Clone(b)
	err, gotErr := proto.Unmarshal(b, &want), UnmarshalMessage(own, &got)
	require.Equal(t, err == nil, gotErr == nil, "%x: package proto returns %v, UnmarshalMessage %v", b, err, gotErr)
	if err != nil {
		return false
	}
	clear(own) // got must not refer to these bytes
	require.True(t, proto.Equal(&want, &got), "package proto decodes %v, UnmarshalMessage %v", &want, &got)
	encoded, err := proto.Marshal(&want)
	require.NoError(t, err)
	appended, err := AppendMessage([]byte{}, &got)
	require.NoError(t, err)
	require.Equal(t, encoded, appended)
	require.Equal(t, len(encoded), MessageSize(&got))
	for _, e := range got.Entries {
		encoded, err := proto.Marshal(e)
		require.NoError(t, err)
		require.Equal(t, encoded, AppendEntry([]byte{}, e))
		require.Equal(t, len(encoded), EntrySize(e))
	}
	require.NotContains(t, DescribeMessage(&got), "\n")
	return true
}

func TestUnmarshalMessage(t *testing.T) {
	later := "f83f 07" // a field of a later version
	for _, tt := range []struct {
		name, hex string
		valid     bool
	}{
		{"an empty message", "", true},
		{"no entry", "08 03 10 01", true},
		{"one entry", "08 03 3a 04 10 02 18 03", true},
		{"entries between other fields", "08 03 3a 04 10 02 18 03 3a 07 10 02 18 04 22 01 78 40 05", true},
		{"entries with another field between them", "3a 02 18 03 08 03 3a 02 18 04", true},
		{"empty entries", "3a 00 3a 00 3a 00", true},
		{"empty data", "3a 02 22 00 3a 02 22 00", true},
		{"repeated data fields", "3a 05 22 01 78 22 00 3a 06 22 01 78 22 01 79", true},
		{"fields of later versions", "3a 05 10 02" + later + "3a 05 18 04" + later + later, true},
		{"a type beyond 32 bits", "3a 07 08 81 80 80 80 80 01 3a 00", true},
		{"a tag that is longer than necessary", "3a 03 90 00 02 3a 00", true},
		{"a field of an entry with another wire type", "3a 03 12 01 00 3a 02 18 01", true},
		{"entries with another wire type", "38 01 38 02", true},
		{"an entry whose tag is longer than necessary", "3a 02 18 03 ba 00 02 18 04", true},
		{"a snapshot", "08 07 3a 00 4a 02 12 00", true},
		{"a repeated context", "62 01 61 62 00 10 02", true},
		{"repeated fields", "10 02 50 01 10 03 50 00", true},
		{"a bool encoded as 7", "50 07", true},

		{"a truncated entry", "3a 00 3a 04 10 02", false},
		{"truncated data", "3a 00 3a 03 22 05 78", false},
		{"a truncated number", "3a 00 3a 02 10 80", false},
		{"a number of more than 64 bits", "3a 00 3a 0c 10 ff ff ff ff ff ff ff ff ff ff 01", false},
		{"a field with number 0", "3a 00 3a 02 00 01", false},
		{"a truncated field after an entry", "3a 00 3a 00 08", false},
		{"a truncated context", "62 05 61", false},
		{"a truncated tag", "10 02 80", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			require.Equal(t, tt.valid, requireSameAsProto(t, wire(t, tt.hex)))
		})
	}
}

// drawFields draws an encoding that is almost correct. The fields may be in any order,
// repeated, unknown, or of a wrong kind, and sometimes the end is missing. Fields that hold
// messages are made in the same way.
func drawFields(t *rapid.T, depth int) (b []byte) {
	for range rapid.IntRange(0, 6).Draw(t, "fields") {
		num := rapid.SampledFrom([]protowire.Number{1, 2, 3, 4, 5, 6, 7, 7, 7, 8, 9, 10, 11, 12, 13, 14, 100, 101, 200}).Draw(t, "number")
		if depth > 0 {
			num = num%4 + 1
		}
		holds := depth == 0 && (num == 7 || num == 9)
		isBytes := holds || num == 12 || depth > 0 && num == 4
		if rapid.IntRange(0, 19).Draw(t, "another kind") == 0 {
			isBytes = !isBytes
		}
		start := len(b)
		if isBytes {
			b = protowire.AppendTag(b, num, protowire.BytesType)
		} else {
			b = protowire.AppendTag(b, num, protowire.VarintType)
		}
		if rapid.IntRange(0, 19).Draw(t, "a longer tag") == 0 && len(b)-start == 1 {
			b = append(append(b[:start], b[start]|0x80), 0)
		}
		switch {
		case !isBytes:
			b = protowire.AppendVarint(b, drawUint(t, "value"))
		case holds:
			b = protowire.AppendBytes(b, drawFields(t, depth+1))
		default:
			b = protowire.AppendBytes(b, drawBytes(t, "bytes"))
		}
	}
	if rapid.IntRange(0, 19).Draw(t, "cut off") == 0 {
		b = b[:rapid.IntRange(0, len(b)).Draw(t, "at")]
	}
	return b
}

func TestUnmarshalMessageModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) { requireSameAsProto(t, drawFields(t, 0)) })
}

func FuzzUnmarshalMessage(f *testing.F) {
	for _, m := range []*Message{
		{},
		{Type: MsgApp, To: 1, From: 2, Term: 3, LogTerm: 2, Index: 1, Commit: 1, Entries: []*Entry{
			{Term: 3, Index: 2, Data: []byte("x")},
			{Type: EntryConfChange, Term: 3, Index: 3, Data: []byte{0x18, 4}},
			{Type: EntryConfChangeV2, Term: 3, Index: 4, Data: []byte{0x12, 2, 0x10, 4}},
		}},
		{Type: MsgSnap, Snapshot: &Snapshot{Metadata: &SnapshotMetadata{ConfState: &ConfState{Voters: []uint64{1}}}}},
	} {
		b, err := proto.Marshal(m)
		require.NoError(f, err)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) { requireSameAsProto(t, b) })
}

// Appending bytes to the data of one entry must not overwrite the data of the next entry.
func TestUnmarshalEntryDataHasNoCapacity(t *testing.T) {
	b, err := proto.Marshal(&Message{Entries: []*Entry{{Data: []byte("a")}, {Data: []byte("b")}}})
	require.NoError(t, err)
	var m Message
	require.NoError(t, UnmarshalMessage(b, &m))
	_ = append(m.Entries[0].Data, "xxxxxxxx"...)
	require.Equal(t, "b", string(m.Entries[1].Data))
}
