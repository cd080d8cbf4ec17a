package storagetest

import (
	"bytes"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftpb"
)

// maxNumber is the highest term that the core accepts.
const maxNumber = 1 << 62

// run returns successive entries with these terms. The first entry has the given index. The data of
// each entry name its index and term.
func run(first uint64, terms ...uint64) []*raftpb.Entry {
	var entries []*raftpb.Entry
	for i, term := range terms {
		index := first + uint64(i)
		entries = append(entries, &raftpb.Entry{
			Index: index,
			Term:  term,
			Data:  fmt.Appendf(nil, "entry %d of term %d", index, term),
		})
	}
	return entries
}

// batch returns count entries of one term. Each has some bytes of padding after its usual data.
func batch(first, term uint64, count, padding int) []*raftpb.Entry {
	entries := run(first, slices.Repeat([]uint64{term}, count)...)
	for _, e := range entries {
		e.Data = append(e.Data, bytes.Repeat([]byte{'.'}, padding)...)
	}
	return entries
}

// confChange returns the entry of a well-formed change that has no effect, because it names no member.
func confChange(index, term uint64, context []byte) *raftpb.Entry {
	data, _ := proto.Marshal(&raftpb.ConfChange{Context: context}) // it has no field that can fail
	return &raftpb.Entry{Index: index, Term: term, Type: raftpb.EntryConfChange, Data: data}
}

func hardState(term, commit uint64) *raftpb.HardState {
	return &raftpb.HardState{Term: term, Vote: 1, Commit: commit}
}

// appending returns the Save of entries, and of a hard state with the term of the last entry.
func appending(entries []*raftpb.Entry, commit uint64) write {
	return write{entries: entries, hs: hardState(entries[len(entries)-1].GetTerm(), commit)}
}

func snapshot(index, term uint64) *raftpb.Snapshot {
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		Index:     index,
		Term:      term,
		ConfState: &raftpb.ConfState{Voters: []uint64{1, 2, 3}},
	}}
}

// confAt returns a different configuration for each index, with all fields set.
func confAt(index uint64) *raftpb.ConfState {
	return &raftpb.ConfState{
		Voters:         []uint64{1, 2, 9, 100 + index},
		Learners:       []uint64{4, 1 << 40},
		VotersOutgoing: []uint64{1, 3},
		LearnersNext:   []uint64{3},
		AutoLeave:      true,
	}
}

// The sizes of snapshot data, in bytes.
const (
	smallData = 100
	largeData = 1<<20 + 1
)

func snapshotData(index uint64, size int) []byte {
	part := fmt.Appendf(nil, "state at %d\n\x00\xff", index)
	return bytes.Repeat(part, size/len(part)+1)[:size]
}

// equalOrEmpty compares messages. nil equals an empty message.
func equalOrEmpty(a, b proto.Message) bool {
	return proto.Equal(a, b) || proto.Size(a) == 0 && proto.Size(b) == 0
}

// sameConf compares configurations. The order of the ids does not matter.
func sameConf(a, b *raftpb.ConfState) bool {
	same := func(a, b []uint64) bool {
		return slices.Equal(a, b) || slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
	}
	return same(a.GetVoters(), b.GetVoters()) &&
		same(a.GetLearners(), b.GetLearners()) &&
		same(a.GetVotersOutgoing(), b.GetVotersOutgoing()) &&
		same(a.GetLearnersNext(), b.GetLearnersNext()) &&
		a.GetAutoLeave() == b.GetAutoLeave()
}

func brief(e *raftpb.Entry) string {
	data := e.GetData()
	return fmt.Sprintf("%v %d of term %d, %d bytes %q", e.GetType(), e.GetIndex(), e.GetTerm(), len(data), data[:min(len(data), 40)])
}

func briefData(data []byte) string { return fmt.Sprintf("%.30q (%d bytes)", data, len(data)) }

func describeSnapshot(snap *raftpb.Snapshot) string {
	if snap == nil {
		return "no snapshot"
	}
	return fmt.Sprintf("snapshot at %d of term %d with %d bytes", snap.GetMetadata().GetIndex(), snap.GetMetadata().GetTerm(), len(snap.Data))
}

func describeEntries(entries []*raftpb.Entry) string {
	if len(entries) == 0 {
		return "no entries"
	}
	first := entries[0]
	last := entries[len(entries)-1]
	if len(entries) > 20 {
		return fmt.Sprintf("entries %d-%d of terms [%d ... %d]", first.GetIndex(), last.GetIndex(), first.GetTerm(), last.GetTerm())
	}
	var terms []uint64
	for _, e := range entries {
		terms = append(terms, e.GetTerm())
	}
	return fmt.Sprintf("entries %d-%d of terms %v", first.GetIndex(), last.GetIndex(), terms)
}

func describeHardState(hs *raftpb.HardState) string {
	if proto.Size(hs) == 0 {
		return "no HardState"
	}
	return fmt.Sprintf("{Term:%d Vote:%d Commit:%d Incarnation:%d CatchUp:%d}", hs.Term, hs.Vote, hs.Commit, hs.Incarnation, hs.CatchUp)
}
