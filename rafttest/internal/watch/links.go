package watch

import (
	"fmt"
	"strings"

	"github.com/raft/raft/raftpb"
)

// keptFacts limits the memory of a link.
const keptFacts = 8192

type route struct{ from, to uint64 }

// link compares the messages that one member has got for another with those that arrive. It outlives restarts,
// as messages do.
type link struct {
	sent map[fact]struct{}
	// Facts of terms below checkedFrom may have been forgotten.
	checkedFrom uint64
	lastTerm    uint64

	// proposals counts the copies of each forwarded entry that have not arrived.
	proposals map[uint64]int
	// forgotten counts those that were dropped from the map. Each excuses one repetition.
	forgotten int

	// missing counts the messages of each type that were sent since the last one arrived.
	missing map[raftpb.MessageType]int
}

func (c *Cluster) link(from, to uint64) *link {
	r := route{from: from, to: to}
	if c.links[r] == nil {
		c.links[r] = &link{sent: map[fact]struct{}{}, proposals: map[uint64]int{}, missing: map[raftpb.MessageType]int{}}
	}
	return c.links[r]
}

// A fact is something that a message tells its receiver. Most messages have one. An append has several, because a
// transport may merge or split appends. Epoch, NoAck and FollowerCommit are left out, because the core works without them.
type fact struct {
	kind   raftpb.MessageType
	part   part
	fields [len(fieldNames)]uint64
}

type part uint8

const (
	partHeader   part = iota
	partPosition      // the leader's log has this index with this term
	partEntry
)

const (
	fieldTerm = iota
	fieldLogTerm
	fieldIndex
	fieldCommit
	fieldReject
	fieldRejectHint
	fieldData
)

var fieldNames = [...]string{"Term", "LogTerm", "Index", "Commit", "Reject", "RejectHint", "Context"}

func headerOf(m *raftpb.Message) fact {
	f := fact{kind: m.Type}
	f.fields[fieldTerm] = m.Term
	if m.Type == raftpb.MsgSnap { // the caller may replace it by a newer one
		return f
	}
	f.fields[fieldCommit] = m.Commit
	if m.Type == raftpb.MsgApp {
		return f
	}
	f.fields[fieldLogTerm] = m.LogTerm
	f.fields[fieldIndex] = m.Index
	f.fields[fieldRejectHint] = m.RejectHint
	f.fields[fieldData] = checksum(m.Context)
	if m.Reject {
		f.fields[fieldReject] = 1
	}
	return f
}

func positionIn(m *raftpb.Message, index, term uint64) fact {
	f := fact{kind: m.Type, part: partPosition}
	f.fields[fieldTerm] = m.Term
	f.fields[fieldIndex] = index
	f.fields[fieldLogTerm] = term
	return f
}

func entryIn(m *raftpb.Message, d digest) fact {
	f := fact{kind: m.Type, part: partEntry}
	f.fields[fieldTerm] = m.Term
	f.fields[fieldData] = d.hash()
	return f
}

func factsOf(m *raftpb.Message, entries []digest) []fact {
	facts := append(make([]fact, 0, 2+2*len(entries)), headerOf(m))
	if m.Type == raftpb.MsgApp {
		facts = append(facts, positionIn(m, m.Index, m.LogTerm))
	}
	for _, d := range entries {
		facts = append(facts, entryIn(m, d))
		if m.Type == raftpb.MsgApp {
			facts = append(facts, positionIn(m, d.index, d.term))
		}
	}
	return facts
}

func (l *link) send(m *raftpb.Message, entries []digest) {
	l.missing[m.Type]++
	l.lastTerm = max(l.lastTerm, m.Term)
	if len(l.sent) >= keptFacts {
		clear(l.sent)
		l.checkedFrom = l.lastTerm + 1
	}
	if m.Term >= l.checkedFrom {
		for _, f := range factsOf(m, entries) {
			l.sent[f] = struct{}{}
		}
	}
	if m.Type != raftpb.MsgProp {
		return
	}
	if len(l.proposals) >= keptFacts {
		for _, copies := range l.proposals {
			l.forgotten += copies
		}
		clear(l.proposals)
	}
	for _, d := range entries {
		l.proposals[d.hash()]++
	}
}

// arrive ends a series of losses. An empty append does not, because it passes any limit on the size.
func (l *link) arrive(m *raftpb.Message) {
	if m.Type == raftpb.MsgApp && len(m.Entries) == 0 {
		l.missing[m.Type] = max(0, l.missing[m.Type]-1)
		return
	}
	delete(l.missing, m.Type)
}

// change says how a message differs from all that were sent, or returns "".
func (l *link) change(m *raftpb.Message, entries []digest) string {
	if m.Term < l.checkedFrom {
		return ""
	}
	for _, f := range factsOf(m, entries) {
		if _, sent := l.sent[f]; !sent {
			return l.describeChange(f)
		}
	}
	return ""
}

func (l *link) describeChange(got fact) string {
	if got.part == partEntry {
		return "its Entries differ from those sent (or their memory changed before they were sent: rule ReadOnlyData)"
	}
	var closest []string
	for sent := range l.sent {
		if sent.kind != got.kind || sent.part != got.part {
			continue
		}
		if names := differences(sent, got); closest == nil || len(names) < len(closest) {
			closest = names
		}
	}
	if closest == nil {
		return fmt.Sprintf("the sender has sent no %v to this member (or has restarted without Watch)", got.kind)
	}
	return "the most similar message that was sent differs in " + strings.Join(closest, " and ")
}

func differences(a, b fact) (names []string) {
	for i, name := range fieldNames {
		if a.fields[i] != b.fields[i] {
			names = append(names, name)
		}
	}
	return names
}

// receiveProposal counts a forwarded entry, and reports whether it has arrived more often than it was sent.
func (l *link) receiveProposal(d digest) (repeated bool) {
	switch copies, known := l.proposals[d.hash()]; {
	case !known:
	case copies > 0:
		l.proposals[d.hash()]--
	case l.forgotten > 0:
		l.forgotten--
	default:
		return true
	}
	return false
}
