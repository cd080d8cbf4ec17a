package raftpb

import (
	"bytes"
	"encoding/binary"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// UnmarshalMessage decodes b into m, which must be empty. The result is the same as that of
// proto.Unmarshal, but it avoids protobuf reflection, except for snapshots and for unknown fields
// written by newer versions. m shares no memory with b: the data of all small entries is copied
// into one new slice, and each larger entry gets its own.
func UnmarshalMessage(b []byte, m *Message) error {
	var own []byte
	var slab []Entry
	for rest := b; len(rest) > 0; {
		if slab == nil && rest[0] == tagMessageEntries {
			if count, size := entriesIn(rest); count > 0 {
				own = make([]byte, 0, size)
				slab = make([]Entry, count)
				m.Entries = make([]*Entry, 0, count)
			}
		}
		tag, n := binary.Uvarint(rest)
		v, k := binary.Uvarint(rest[max(n, 0):])
		if n <= 0 || k <= 0 {
			return proto.Unmarshal(b, m) // package proto gives a more helpful error
		}
		rest = rest[n+k:]
		switch {
		case m.setNumber(tag, v):
		case tag == tagMessageEntries && v <= uint64(len(rest)) && len(m.Entries) < len(slab):
			e := &slab[len(m.Entries)]
			if err := UnmarshalEntry(rest[:v], e); err != nil {
				return err
			}
			if n+k+int(v) >= smallEntry {
				e.Data = bytes.Clone(e.Data)
			} else if e.Data != nil {
				own = append(own, e.Data...)
				e.Data = slices.Clip(own[len(own)-len(e.Data):])
			}
			m.Entries = append(m.Entries, e)
			rest = rest[v:]
		case tag == tagMessageContext && v <= uint64(len(rest)):
			m.Context = append([]byte(nil), rest[:v]...)
			rest = rest[v:]
		default: // a snapshot, a field of a later version, or damage
			return proto.Unmarshal(b, m)
		}
	}
	return nil
}

// setNumber sets the field with this tag. It returns false if no numeric field has this tag.
func (m *Message) setNumber(tag, v uint64) bool {
	switch tag {
	case tagMessageType:
		m.Type = MessageType(v)
	case tagMessageTo:
		m.To = v
	case tagMessageFrom:
		m.From = v
	case tagMessageTerm:
		m.Term = v
	case tagMessageLogTerm:
		m.LogTerm = v
	case tagMessageIndex:
		m.Index = v
	case tagMessageCommit:
		m.Commit = v
	case tagMessageReject:
		m.Reject = v != 0
	case tagMessageRejectHint:
		m.RejectHint = v
	case tagMessageVote:
		m.Vote = v
	case tagMessageEpoch:
		m.Epoch = v
	case tagMessageNoAck:
		m.NoAck = v != 0
	case tagMessageFollowerCommit:
		m.FollowerCommit = v != 0
	default:
		return false
	}
	return true
}

// An entry is small if its field has less than smallEntry bytes. From there on, an allocation costs
// little beside the copy, and lets a state machine keep the data without holding those of other
// entries.
const smallEntry = 256

// entriesIn returns the number of entries in b, and the total size of the small ones. Both are 0 if
// b is damaged.
func entriesIn(b []byte) (count, size int) {
	for len(b) > 0 {
		n := entryField(b)
		if n >= smallEntry {
			count++
		} else if n > 0 {
			count, size = count+1, size+n
		} else if _, _, n = protowire.ConsumeField(b); n < 0 {
			return 0, 0
		}
		b = b[n:]
	}
	return count, size
}

// entryField returns the size of the first field in b, or 0 if that field is not an entry.
func entryField(b []byte) int {
	if b[0] != tagMessageEntries {
		return 0
	}
	length, n := binary.Uvarint(b[1:])
	if n <= 0 || length > uint64(len(b)-1-n) {
		return 0
	}
	return 1 + n + int(length)
}

// UnmarshalEntry decodes b into e, which must be empty. The result is the same as that of
// proto.Unmarshal, but it avoids protobuf reflection, except for unknown fields written by newer
// versions. e.Data points into b, so do not modify b afterwards.
func UnmarshalEntry(b []byte, e *Entry) error {
	for rest := b; len(rest) > 0; {
		tag := rest[0]
		v, n := binary.Uvarint(rest[1:])
		if n <= 0 {
			return proto.Unmarshal(b, e) // package proto gives a more helpful error
		}
		rest = rest[1+n:]
		switch {
		case tag == tagEntryType:
			e.Type = EntryType(v)
		case tag == tagEntryTerm:
			e.Term = v
		case tag == tagEntryIndex:
			e.Index = v
		case tag == tagEntryData && v <= uint64(len(rest)):
			e.Data, rest = rest[:v:v], rest[v:]
		default: // a field of a later version, or damage
			return proto.Unmarshal(b, e)
		}
	}
	return nil
}
