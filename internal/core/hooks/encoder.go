package hooks

import (
	"encoding/binary"
	"slices"

	"github.com/raft/raft/raftpb"
)

// AppendCanonicalMessage appends a canonical encoding of m to b. Tools such as model checkers use
// it together with Hooks.AppendState, to recognize cluster states that they have already visited.
//
// As in AppendState, rename maps each member id to the value that stands for it in the encoding.
// That includes the ids in a snapshot's configuration, in a configuration change, and in the key
// that identifies a ReadIndex request. Application data is encoded unchanged.
func AppendCanonicalMessage(b []byte, m *raftpb.Message, rename func(id uint64) uint64) []byte {
	e := Encoder{Out: b, Rename: rename}
	e.Message(m)
	return e.Out
}

// AppendCanonicalEntry is like AppendCanonicalMessage, for an entry.
func AppendCanonicalEntry(b []byte, entry *raftpb.Entry, rename func(id uint64) uint64) []byte {
	e := Encoder{Out: b, Rename: rename}
	e.Entry(entry)
	return e.Out
}

// AppendCanonicalSnapshot is like AppendCanonicalMessage, for a snapshot. nil counts as empty.
func AppendCanonicalSnapshot(b []byte, s *raftpb.Snapshot, rename func(id uint64) uint64) []byte {
	e := Encoder{Out: b, Rename: rename}
	e.Snapshot(s)
	return e.Out
}

// Encoder appends values to Out. Numbers are varints, and lists begin with their length. So it is
// always clear where a value ends, and different values never give the same bytes.
type Encoder struct {
	Out []byte
	// Rename is that of Hooks.AppendState. It may be nil.
	Rename func(id uint64) uint64
}

// Number appends n.
func (e *Encoder) Number(n uint64) { e.Out = binary.AppendUvarint(e.Out, n) }

// Count appends the length of a list.
func (e *Encoder) Count(n int) { e.Number(uint64(n)) }

// Flag appends one byte.
func (e *Encoder) Flag(set bool) {
	if set {
		e.Out = append(e.Out, 1)
	} else {
		e.Out = append(e.Out, 0)
	}
}

// Bytes appends b with its length.
func (e *Encoder) Bytes(b []byte) {
	e.Count(len(b))
	e.Out = append(e.Out, b...)
}

// ID appends a member's name.
func (e *Encoder) ID(id uint64) { e.Number(e.Name(id)) }

// Name returns the name that stands for a member's id. 0 stays 0.
func (e *Encoder) Name(id uint64) uint64 {
	if id == 0 || e.Rename == nil {
		return id
	}
	return e.Rename(id)
}

// IDs appends a set of members, sorted by their names.
func (e *Encoder) IDs(ids []uint64) {
	e.Count(len(ids))
	var array [9]uint64
	names := array[:0]
	for _, id := range ids {
		names = append(names, e.Name(id))
	}
	slices.Sort(names)
	for _, n := range names {
		e.Number(n)
	}
}

// Message appends m: see AppendCanonicalMessage.
func (e *Encoder) Message(m *raftpb.Message) {
	e.Number(uint64(m.GetType()))
	e.ID(m.GetTo())
	e.ID(m.GetFrom())
	e.Number(m.GetTerm())
	e.Number(m.GetLogTerm())
	e.Number(m.GetIndex())
	e.Count(len(m.GetEntries()))
	for _, entry := range m.GetEntries() {
		switch m.GetType() {
		case raftpb.MsgReadIndex:
			e.ReadKey(entry.GetData(), m.GetFrom())
		case raftpb.MsgReadIndexResp:
			e.ReadKey(entry.GetData(), m.GetTo())
		default:
			e.Entry(entry)
		}
	}
	e.Number(m.GetCommit())
	e.Flag(m.GetSnapshot() != nil)
	if m.GetSnapshot() != nil {
		e.Snapshot(m.GetSnapshot())
	}
	e.Flag(m.GetReject())
	e.Number(m.GetRejectHint())
	e.Bytes(m.GetContext())
	e.ID(m.GetVote())
	e.Number(m.GetEpoch())
	e.Flag(m.GetNoAck())
	e.Flag(m.GetFollowerCommit())
}

// ReadKeyBytes is the length of the keys that the core gives its reads.
const ReadKeyBytes = 40

// ReadKey encodes the key of a read. A key begins with the id of the member that asked for the
// read. If that id equals owner, as it usually does, ReadKey leaves the id out. The caller must
// encode the owner's new name separately.
func (e *Encoder) ReadKey(key []byte, owner uint64) {
	own := len(key) == ReadKeyBytes && binary.BigEndian.Uint64(key) == owner
	e.Flag(own)
	if own {
		key = key[8:]
	}
	e.Bytes(key)
}

// Entry appends an entry, and renames the members in a configuration change.
func (e *Encoder) Entry(entry *raftpb.Entry) {
	e.Number(uint64(entry.GetType()))
	e.Number(entry.GetTerm())
	e.Number(entry.GetIndex())
	if entry.GetType() == raftpb.EntryNormal {
		e.Bytes(entry.GetData())
		return
	}
	cc, err := raftpb.DecodeConfChange(entry)
	e.Flag(err == nil)
	if err != nil {
		e.Bytes(entry.GetData())
		return
	}
	if one, ok := cc.(*raftpb.ConfChange); ok {
		e.Number(one.GetId())
	}
	change := cc.AsV2()
	e.Number(uint64(change.GetTransition()))
	e.Count(len(change.GetChanges()))
	for _, single := range change.GetChanges() {
		e.Number(uint64(single.GetType()))
		e.ID(single.GetNodeId())
	}
	e.Bytes(change.GetContext())
}

// Snapshot appends s. nil counts as empty.
func (e *Encoder) Snapshot(s *raftpb.Snapshot) {
	meta := s.GetMetadata()
	e.Number(meta.GetIndex())
	e.Number(meta.GetTerm())
	cs := meta.GetConfState()
	e.IDs(cs.GetVoters())
	e.IDs(cs.GetVotersOutgoing())
	e.IDs(cs.GetLearners())
	e.IDs(cs.GetLearnersNext())
	e.Flag(cs.GetAutoLeave())
	e.Bytes(s.GetData())
}
