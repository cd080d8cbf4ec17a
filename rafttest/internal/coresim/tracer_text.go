package coresim

import (
	"fmt"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/cli/advice"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/trace"
)

var traceKinds = [...]trace.Kind{
	ActTick: trace.Tick, ActLate: trace.Tick, ActTimeout: trace.Tick, ActDeliver: trace.Deliver, ActDrop: trace.Drop,
	ActDuplicate: trace.Duplicate, ActWrite: trace.Write, ActApply: trace.Apply, ActCrash: trace.Crash,
	ActPause: trace.Pause, ActResume: trace.Resume, ActRestart: trace.Restart, ActStart: trace.Start,
	ActStop: trace.Stop, ActLose: trace.Disk, ActCorrupt: trace.Disk, ActPropose: trace.Propose, ActRead: trace.Read,
	ActChange: trace.Change, ActTransfer: trace.Transfer, ActCampaign: trace.Campaign, ActForget: trace.Campaign,
	ActCompact: trace.Compact, ActUnreachable: trace.Report, ActSnapshotDone: trace.Report,
	ActSnapshotFailed: trace.Report, ActStepDown: trace.Campaign, ActWithdraw: trace.Campaign, ActPermitAll: trace.Report,
	ActExcuseDisk: trace.Report, ActProlongTransfer: trace.Transfer, ActRemember: trace.Disk, ActCommitKnown: trace.Report,
	ActFetch: trace.Disk, ActFetched: trace.Disk, ActFetchFailed: trace.Disk,
}

func decimal(n uint64) string { return strconv.FormatUint(n, 10) }

// describe formats the details of an action, such as its number of ticks, but not its kind.
func (t *tracer) describe(a *Action) string {
	switch a.Kind {
	case ActTick:
		return advice.PlainCount(a.N, "tick")
	case ActLate, ActResume:
		return advice.PlainCount(a.N, "tick") + " at once"
	case ActTimeout:
		return "ticks until its role or term changes"
	case ActWrite:
		return advice.PlainCount(a.N, "write")
	case ActApply:
		return t.describeBatch(a.Member)
	case ActFetch:
		return "reads " + t.fetchOf(a)
	case ActFetched:
		return "has fetched " + t.fetchOf(a)
	case ActFetchFailed:
		return "fails to fetch " + t.fetchOf(a)
	case ActCrash:
		return advice.PlainCount(a.N, "unit") + " of its unfinished writes reached the disk"
	case ActRestart:
		if a.N&RestartOtherPreVote != 0 {
			return "with the opposite setting of pre-vote"
		}
		if a.N&RestartEmpty != 0 {
			return "with an empty disk"
		}
	case ActLose:
		return "the disk is lost"
	case ActCorrupt:
		return "entry " + decimal(a.N) + " is damaged"
	case ActPropose, ActRead:
		if a.N == 1 {
			return describeData(a.Data) + " for this term only"
		}
		return describeData(a.Data)
	case ActChange:
		return raftpb.DescribeConfChange(a.Change)
	case ActTransfer:
		return "to " + decimal(a.Target)
	case ActForget:
		return "forget the leader"
	case ActCompact:
		if a.N == 1 {
			return "1 entry kept before the snapshot"
		}
		return decimal(a.N) + " entries kept before the snapshot"
	case ActUnreachable:
		return decimal(a.Target) + " may be unreachable"
	case ActSnapshotDone:
		return "the snapshot for " + decimal(a.Target) + " arrived"
	case ActSnapshotFailed:
		return "the snapshot for " + decimal(a.Target) + " failed"
	case ActPermitAll:
		return "permit the whole log to " + decimal(a.Target)
	case ActStepDown, ActWithdraw, ActExcuseDisk, ActProlongTransfer, ActRemember, ActCommitKnown:
		return a.Kind.String()
	}
	return ""
}

func (t *tracer) describeBatch(id uint64) string {
	m := t.c.Member(id)
	if m == nil || len(m.Batches) == 0 {
		return ""
	}
	b := m.Batches[0]
	if b.Snapshot != nil {
		return "the snapshot of " + decimal(b.Snapshot.GetMetadata().GetIndex()) + " entries"
	}
	return fmt.Sprintf("entries %d to %d", b.Entries[0].GetIndex(), b.Entries[len(b.Entries)-1].GetIndex())
}

// fetchOf describes the Fetch that an action selects.
func (t *tracer) fetchOf(a *Action) string {
	m := t.c.Member(a.Member)
	if m == nil || m.fetchOf(a) < 0 {
		return ""
	}
	return describeFetch(m.Fetches[m.fetchOf(a)].Fetch)
}

func describeData(data []byte) string {
	op, rest, ok := RequestOf(data)
	if !ok {
		return ""
	}
	return fmt.Sprintf("%s (client %d, %d)", showable(rest), op.Client, op.Number)
}

// showable returns plain text unchanged, and everything else quoted.
func showable(b []byte) string {
	quoted := fmt.Sprintf("%q", b)
	if plain := quoted[1 : len(quoted)-1]; plain == string(b) && len(b) > 0 {
		return plain
	}
	return quoted
}

func (o *clientOp) describeAnswer() string {
	what := "write"
	if o.read {
		what = "read"
	}
	text := fmt.Sprintf("%s %s of client %d: ", what, showable(o.data), o.op.Client)
	switch {
	case o.op.Number == 0:
		return text + "refused"
	case o.until == open:
		return text + "no answer"
	case o.read || len(o.answer) > 0:
		return text + showable(o.answer)
	default:
		return text + "done"
	}
}

// describeMessage formats a message. It omits the type, the sender, the receiver, and the identifiers
// of client operations.
func describeMessage(m *raftpb.Message) string {
	shown := proto.CloneOf(m)
	for _, e := range shown.Entries {
		if _, command, ok := RequestOf(e.Data); ok && e.Type == raftpb.EntryNormal {
			e.Data = command
		}
	}
	if shown.Snapshot != nil {
		shown.Snapshot.Data = nil
	}
	_, text, _ := strings.Cut(raftpb.DescribeMessage(shown), " ") // cut off sender and receiver
	_, text, _ = strings.Cut(text, " ")                           // cut off the type
	return text
}

// shownState is a member's state and log, as the trace last showed them.
type shownState struct {
	shownFields
	log []*raftpb.Entry
}

type shownFields struct {
	shown, up, paused bool
	basic             raft.BasicStatus
	applied, first    uint64
	disk              position
	conf              *raftpb.ConfState
}

func (s *shownState) end() uint64 { return s.first + uint64(len(s.log)) }

// wasDown reports whether the trace last showed the member as down, or has not shown it yet.
func (t *tracer) wasDown(m *Member) bool {
	return uint64(len(t.shown)) < m.ID || !t.shown[m.ID-1].up
}

// state returns a member's state, with only the changed part of its log. It returns nil if nothing
// has changed since the last call.
func (t *tracer) state(m *Member) *trace.State {
	for uint64(len(t.shown)) < m.ID {
		t.shown = append(t.shown, shownState{shownFields: shownFields{first: 1}})
	}
	was, now := &t.shown[m.ID-1], shownState{}
	now.shown = true
	now.up = m.Up()
	now.paused = m.Paused
	now.applied = m.Applied
	now.conf = m.Config
	now.first, now.log = m.Log()
	now.disk = position{Index: m.Disk.Last(), term: m.Disk.DurableTerm()}
	if m.Up() {
		now.basic = m.Node.BasicStatus()
	}
	from := max(was.first, now.first)
	for from < min(was.end(), now.end()) && was.log[from-was.first] == now.log[from-now.first] {
		from++
	}
	changed := from < max(was.end(), now.end())
	if !changed && now.shownFields == was.shownFields {
		return nil
	}
	s := m.describe(&now)
	if changed {
		s.LogFrom = from
		s.Log = showEntries(now.log[min(from, now.end())-now.first:])
	}
	*was = now
	return s
}

func (m *Member) describe(now *shownState) *trace.State {
	s := &trace.State{
		Up: now.up, Paused: now.paused, First: now.first, Last: now.end() - 1, Term: now.disk.term, Vote: m.Disk.vote(),
		Durable: now.disk.Index,
	}
	if b := &now.basic; now.up {
		s.Role = b.RaftState.String()
		s.Term = b.Term
		s.Vote = b.Vote
		s.Lead = b.Lead
		s.Commit = b.Commit
		s.Applied = now.applied
		s.Durable = b.Durable
		s.Config = raftpb.DescribeConfState(now.conf)
	}
	return s
}

func showEntries(log []*raftpb.Entry) []trace.Entry {
	shown := make([]trace.Entry, 0, len(log))
	for _, e := range log {
		s := trace.Entry{Term: e.GetTerm()}
		if cc, err := raftpb.DecodeConfChange(e); err == nil && e.GetType() != raftpb.EntryNormal {
			s.Change = true
			s.Text = raftpb.DescribeConfChange(cc)
		} else if _, command, ok := RequestOf(e.GetData()); ok {
			s.Text = showable(command)
		}
		shown = append(shown, s)
	}
	return shown
}

// Log returns the log of a member, pending writes included, and the index of its first entry.
func (m *Member) Log() (first uint64, log []*raftpb.Entry) {
	d := m.Disk
	first, log = d.Start.Index+1, d.entries
	for i := range d.Writes {
		w := &d.Writes[i]
		if w.snapshot != nil {
			first = w.snapshot.GetMetadata().GetIndex() + 1
			log = nil
		}
		if len(w.entries) > 0 {
			keep := w.entries[0].GetIndex() - first
			log = append(log[:keep:keep], w.entries...)
		}
	}
	return first, log
}
