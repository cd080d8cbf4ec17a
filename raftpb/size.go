package raftpb

import (
	"math/bits"

	"google.golang.org/protobuf/proto"
)

// EntrySize returns the encoded size of e in bytes, the same as proto.Size. All limits for entries
// use this size. EntrySize allocates no memory. It uses reflection only for unknown fields written
// by newer versions.
func EntrySize(e *Entry) int {
	if e == nil {
		return 0
	}
	size := 0
	if e.unknownFields != nil {
		size = len(e.ProtoReflect().GetUnknown())
	}
	if e.Type != EntryNormal {
		// An enum is encoded as a signed number. A negative number takes ten bytes.
		size += 1 + varintSize(uint64(int64(e.Type)))
	}
	if e.Term != 0 {
		size += 1 + varintSize(e.Term)
	}
	if e.Index != 0 {
		size += 1 + varintSize(e.Index)
	}
	if n := len(e.Data); n > 0 {
		size += bytesSize(n)
	}
	return size
}

// EntriesSize returns the sum of the sizes of entries, in bytes.
func EntriesSize(entries []*Entry) int {
	size := 0
	for _, e := range entries {
		size += EntrySize(e)
	}
	return size
}

// MessageSize returns the encoded size of m in bytes, the same as proto.Size. It uses reflection
// only for snapshots and for unknown fields written by newer versions.
func MessageSize(m *Message) int {
	if m.Snapshot != nil || m.unknownFields != nil {
		return proto.Size(m)
	}
	size := 0
	for _, f := range [...]struct{ tag, v uint64 }{
		{tagMessageType, uint64(int64(m.Type))},
		{tagMessageTo, m.To},
		{tagMessageFrom, m.From},
		{tagMessageTerm, m.Term},
		{tagMessageLogTerm, m.LogTerm},
		{tagMessageIndex, m.Index},
		{tagMessageCommit, m.Commit},
		{tagMessageReject, number(m.Reject)},
		{tagMessageRejectHint, m.RejectHint},
		{tagMessageVote, m.Vote},
		{tagMessageEpoch, m.Epoch},
		{tagMessageNoAck, number(m.NoAck)},
		{tagMessageFollowerCommit, number(m.FollowerCommit)},
	} {
		if f.v != 0 {
			size += varintSize(f.tag) + varintSize(f.v)
		}
	}
	for _, e := range m.Entries {
		size += bytesSize(EntrySize(e))
	}
	if n := len(m.Context); n > 0 {
		size += bytesSize(n)
	}
	return size
}

// bytesSize returns the encoded size of a field with n bytes. The field's number must be below 16.
func bytesSize(n int) int { return 1 + varintSize(uint64(n)) + n }

// varintSize returns the number of bytes in the varint for v. Each byte holds 7 bits. For up to 64
// bits, multiplying by 9/64 gives the same result as dividing by 7, and is faster.
func varintSize(v uint64) int { return int(9*uint(bits.Len64(v))+64) / 64 }
