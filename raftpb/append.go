package raftpb

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"
)

// Each field of an encoded Entry begins with one of these tags. A tag holds the number of the field
// and, in the last three bits, the kind of the value: 0 for a varint, 2 for bytes.
const (
	tagEntryType  = 1 << 3
	tagEntryTerm  = 2 << 3
	tagEntryIndex = 3 << 3
	tagEntryData  = 4<<3 | 2
)

// AppendEntry appends the encoding of e to b, and returns the longer slice. It appends EntrySize
// bytes, the same bytes as proto.MarshalOptions.MarshalAppend. It avoids protobuf reflection,
// except for unknown fields written by newer versions.
func AppendEntry(b []byte, e *Entry) []byte {
	if e == nil {
		return b
	}
	if e.Type != EntryNormal {
		b = binary.AppendUvarint(append(b, tagEntryType), uint64(int64(e.Type)))
	}
	if e.Term != 0 {
		b = binary.AppendUvarint(append(b, tagEntryTerm), e.Term)
	}
	if e.Index != 0 {
		b = binary.AppendUvarint(append(b, tagEntryIndex), e.Index)
	}
	if len(e.Data) > 0 {
		b = binary.AppendUvarint(append(b, tagEntryData), uint64(len(e.Data)))
		b = append(b, e.Data...)
	}
	if e.unknownFields != nil {
		b = append(b, e.ProtoReflect().GetUnknown()...)
	}
	return b
}

// These are the tags of the fields of a Message.
const (
	tagMessageType       = 1 << 3
	tagMessageTo         = 2 << 3
	tagMessageFrom       = 3 << 3
	tagMessageTerm       = 4 << 3
	tagMessageLogTerm    = 5 << 3
	tagMessageIndex      = 6 << 3
	tagMessageEntries    = 7<<3 | 2
	tagMessageCommit     = 8 << 3
	tagMessageReject     = 10 << 3
	tagMessageRejectHint = 11 << 3
	tagMessageContext    = 12<<3 | 2
	tagMessageVote       = 13 << 3
	tagMessageEpoch      = 100 << 3
	tagMessageNoAck      = 101 << 3

	tagMessageFollowerCommit = 102 << 3
)

// AppendMessage appends the encoding of m to b, and returns the longer slice. It appends
// MessageSize bytes, the same bytes as proto.MarshalOptions.MarshalAppend. It avoids protobuf
// reflection, except for snapshots and for unknown fields written by newer versions. Only those can
// cause an error.
func AppendMessage(b []byte, m *Message) ([]byte, error) {
	if m.Snapshot != nil || m.unknownFields != nil {
		return proto.MarshalOptions{}.MarshalAppend(b, m)
	}
	b = appendNumber(b, tagMessageType, uint64(int64(m.Type)))
	b = appendNumber(b, tagMessageTo, m.To)
	b = appendNumber(b, tagMessageFrom, m.From)
	b = appendNumber(b, tagMessageTerm, m.Term)
	b = appendNumber(b, tagMessageLogTerm, m.LogTerm)
	b = appendNumber(b, tagMessageIndex, m.Index)
	for _, e := range m.Entries {
		b = binary.AppendUvarint(append(b, tagMessageEntries), uint64(EntrySize(e)))
		b = AppendEntry(b, e)
	}
	b = appendNumber(b, tagMessageCommit, m.Commit)
	b = appendNumber(b, tagMessageReject, number(m.Reject))
	b = appendNumber(b, tagMessageRejectHint, m.RejectHint)
	if len(m.Context) > 0 {
		b = binary.AppendUvarint(append(b, tagMessageContext), uint64(len(m.Context)))
		b = append(b, m.Context...)
	}
	b = appendNumber(b, tagMessageVote, m.Vote)
	b = appendNumber(b, tagMessageEpoch, m.Epoch)
	b = appendNumber(b, tagMessageNoAck, number(m.NoAck))
	return appendNumber(b, tagMessageFollowerCommit, number(m.FollowerCommit)), nil
}

// appendNumber appends a field that holds a number. It appends nothing if the number is 0.
func appendNumber(b []byte, tag, v uint64) []byte {
	if v == 0 {
		return b
	}
	return binary.AppendUvarint(binary.AppendUvarint(b, tag), v)
}

func number(v bool) uint64 {
	if v {
		return 1
	}
	return 0
}
