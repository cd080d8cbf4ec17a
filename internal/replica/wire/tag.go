package wire

import (
	"encoding/binary"

	"github.com/raft/raft/raftpb"
)

// Each command in the log begins with a tag. The tag holds the id of the member that proposed the
// command, and a number that this member uses for no other command in the log.
type Tag struct{ Origin, Seq uint64 }

// TagSize is the size of a tag in bytes.
const TagSize = 16

// Put writes the tag to the beginning of b.
func (t Tag) Put(b []byte) {
	binary.LittleEndian.PutUint64(b, t.Origin)
	binary.LittleEndian.PutUint64(b[8:], t.Seq)
}

// ReadTag returns the tag at the beginning of data. If data are too short, the result is zero.
func ReadTag(data []byte) Tag {
	if len(data) < TagSize {
		return Tag{}
	}
	return Tag{Origin: binary.LittleEndian.Uint64(data), Seq: binary.LittleEndian.Uint64(data[8:])}
}

// strictSeq is set in Tag.Seq if the command shows which fields its sender has used. Earlier
// versions of this package write all fields, and start their numbers below strictSeq. Their
// commands may hold fields that the program has dropped since. They ignore the bit when they read.
const strictSeq = 1 << 63

// enumsSeq is set too if the sender knows all values of the command's protobuf enums. Release 0.14 does not check that.
// It starts its numbers with this bit clear, and ignores it when it reads.
const enumsSeq = 1 << 62

// FirstSeq turns a random number into the number of a process's first proposal. It leaves room, so
// that the numbers never overflow.
func FirstSeq(random uint64) uint64 { return strictSeq | enumsSeq | random>>3 }

// Strict reports whether a member must know all fields of the command with this tag.
func (t Tag) Strict() bool { return t.Seq&strictSeq != 0 }

// StrictEnums reports whether it must also know all their enum values.
func (t Tag) StrictEnums() bool { return t.Strict() && t.Seq&enumsSeq != 0 }

// TagOf returns the tag of a proposal, which names the member that proposed it. If the proposal
// has no tag, the result is zero.
func TagOf(e *raftpb.Entry) Tag {
	if e.Type == raftpb.EntryNormal {
		return ReadTag(e.Data)
	}
	cc, err := raftpb.DecodeConfChange(e)
	if err != nil {
		return Tag{}
	}
	return ReadTag(cc.AsV2().GetContext())
}

// CommandIn returns an entry's command without its tag. For an empty entry, the result is empty.
func CommandIn(e *raftpb.Entry) []byte {
	return e.Data[min(TagSize, len(e.Data)):]
}
