package watch

import (
	"fmt"
	"strings"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/trace"
)

// ReadyKind is the kind of the steps that show what a member has made of its inputs.
const ReadyKind trace.Kind = "ready"

// startEntries is the number of entries that a recorder reads from the end of the log, at each start.
const startEntries = 1000

// A Step is something that a member has got or done. It shares no memory with the member.
type Step struct {
	Kind   trace.Kind
	Member uint64
	Text   string
	// State is nil if it has not changed.
	State *trace.State
	// Received is set for trace.Deliver. Text is then the error of Step, if any.
	Received *Message
	Sent     []Message
}

// A Message describes a raftpb.Message.
type Message struct {
	Key      MessageKey
	From, To uint64
	Type     raftpb.MessageType
	Term     uint64
	// Text describes the other fields.
	Text string
}

// A MessageKey is equal for a sent message and its received copy.
type MessageKey struct {
	route
	header, position fact
	entries          uint64
}

func messageOf(m *raftpb.Message) Message {
	key := MessageKey{route: route{from: m.From, to: m.To}, header: headerOf(m)}
	if m.Type == raftpb.MsgApp {
		key.position = positionIn(m, m.Index, m.LogTerm)
	}
	for _, e := range m.Entries {
		key.entries += digestOf(e).hash()
	}
	_, text, _ := strings.Cut(raftpb.DescribeMessage(m), " ") // without the members
	_, text, _ = strings.Cut(text, " ")                       // and the type
	return Message{Key: key, From: m.From, To: m.To, Type: m.Type, Term: m.Term, Text: Clip(text)}
}

// Clip cuts a long text, and says so.
func Clip(text string) string {
	const most = 400
	if len(text) <= most {
		return text
	}
	return fmt.Sprintf("%s… (%d more bytes)", strings.ToValidUTF8(text[:most], ""), len(text)-most)
}

func describeEntries(entries []*raftpb.Entry) []trace.Entry {
	described := make([]trace.Entry, len(entries))
	for i, e := range entries {
		described[i] = trace.Entry{Term: e.GetTerm(), Change: e.GetType() != raftpb.EntryNormal}
		if described[i].Change || len(e.GetData()) > 0 {
			_, described[i].Text, _ = strings.Cut(raftpb.DescribeEntry(e), " ")
		}
	}
	return described
}

// recorder passes the steps of a member to Cluster.Record. It does so before the checks, because a
// breach or a trap may end the run or the process.
type recorder struct {
	*member
	// state has no Log. shown is its value in the last Step.
	state, shown trace.State
	// unsent are the messages of the open offer.
	unsent []Message
	// ackedMark is the last write that was recorded.
	ackedMark uint64
}

// startRecorded is like start. It first records what the Storage has.
func (c *Cluster) startRecorded(s hooks.Start, server Server) *recorder {
	hs := s.HardState
	state := trace.State{
		Up: true, Role: raft.StateFollower.String(), Term: hs.GetTerm(), Vote: hs.GetVote(), Commit: hs.GetCommit(),
		Applied: s.Applied, Config: confOf(s.ConfState).text,
	}
	storage := s.Storage.(raft.Storage)
	bounds, _ := readLog(storage, nil) // the core reports errors
	state.First = max(bounds.first, 1)
	state.Last = bounds.last
	state.Durable = bounds.last
	found := state
	found.LogFrom = max(state.First, state.Last+1-min(state.Last, startEntries))
	found.Log = readEntries(storage, found.LogFrom, state.Last)
	if !server.Crashed() {
		c.Record(Step{Kind: ReadyKind, Member: s.ID, Text: "the core starts", State: &found})
	}
	return &recorder{member: c.start(s, server), state: state, shown: state}
}

// readEntries stops at the first error.
func readEntries(storage raft.Storage, from, through uint64) (log []trace.Entry) {
	for from <= through {
		entries, err := storage.Entries(from, through+1, 1<<20)
		if err != nil || len(entries) == 0 {
			break
		}
		log = append(log, describeEntries(entries)...)
		from += uint64(len(entries))
	}
	return log
}

// record calls describe under the lock, and adds the state to its result. A Step without a Kind is left out.
func (r *recorder) record(describe func() Step) {
	r.lock()
	defer r.unlock()
	s := describe()
	if s.Kind == "" || !r.counts() {
		return
	}
	s.Member = r.id
	r.state.First = max(r.state.First, r.first)
	r.state.Config = r.inForce.text
	if r.state.LogFrom > 0 || !sameState(&r.state, &r.shown) {
		s.State = new(r.state)
	}
	r.state.LogFrom = 0
	r.state.Log = nil
	r.shown = r.state
	if s.Kind != ReadyKind || s.State != nil || len(s.Sent) > 0 {
		r.cluster.Record(s)
	}
}

func sameState(a, b *trace.State) bool {
	numbers := func(s *trace.State) [8]uint64 {
		return [...]uint64{s.Term, s.Vote, s.Lead, s.Commit, s.Applied, s.First, s.Last, s.Durable}
	}
	return numbers(a) == numbers(b) && a.Role == b.Role && a.Config == b.Config
}

func (r *recorder) Resumed(applied uint64) {
	r.record(func() Step {
		r.state.Applied = applied
		r.state.Commit = max(r.state.Commit, applied)
		return Step{Kind: ReadyKind}
	})
	r.member.Resumed(applied)
}

func (r *recorder) Ticked(ticks int) {
	r.record(func() Step { return Step{Kind: trace.Tick} })
	r.member.Ticked(ticks)
}

func (r *recorder) Stepped(msg *raftpb.Message, err error) {
	if msg != nil {
		s := Step{Kind: trace.Deliver, Received: new(messageOf(msg))}
		if err != nil {
			s.Text = Clip(err.Error())
		}
		r.record(func() Step { return s })
	}
	r.member.Stepped(msg, err)
}

// Offered describes the messages at once, because the caller may change them before Taken.
func (r *recorder) Offered(rd hooks.Ready) {
	r.record(func() Step {
		r.unsent = r.unsent[:shared(r.offer.Messages, rd.Messages)]
		for _, msg := range rd.Messages[len(r.unsent):] {
			r.unsent = append(r.unsent, r.sentMessage(msg))
		}
		r.follow(&rd)
		return Step{Kind: ReadyKind}
	})
	r.member.Offered(rd)
}

func (r *recorder) sentMessage(msg *raftpb.Message) Message {
	sent := messageOf(msg)
	sent.From = r.id // that of MsgTransferLeader is the target
	return sent
}

// follow updates the state by an offer.
func (r *recorder) follow(rd *hooks.Ready) {
	s := &r.state
	s.Role = rd.Role
	s.Lead = rd.Lead
	if hs := rd.HardState; hs != nil {
		s.Term, s.Vote, s.Commit = hs.Term, hs.Vote, hs.Commit
	}
	if rd.Snapshot != nil && rd.Snapshot != r.offer.Snapshot {
		s.Last = rd.Snapshot.GetMetadata().GetIndex()
		s.First = s.Last + 1
		s.LogFrom = s.First
	}
	if entries := added(r.offer.Entries, rd.Entries); len(entries) > 0 {
		s.Last = entries[len(entries)-1].Index
		s.LogFrom = entries[0].Index
		s.Log = describeEntries(entries)
	}
	if s.LogFrom > 0 {
		s.Durable = min(s.Durable, s.LogFrom-1)
	}
}

func (r *recorder) Taken() {
	r.record(func() Step {
		s := Step{Kind: ReadyKind, Sent: r.unsent}
		r.unsent = nil
		return s
	})
	r.member.Taken()
}

func (r *recorder) AcksTaken(acks []*raftpb.Message) {
	s := Step{Kind: ReadyKind}
	for _, ack := range acks {
		s.Sent = append(s.Sent, r.sentMessage(ack))
	}
	r.record(func() Step { return s })
	r.member.AcksTaken(acks)
}

func (r *recorder) AckQueued(mark uint64) {
	r.recordAck(mark)
	r.member.AckQueued(mark)
}

func (r *recorder) AppendAcked(mark uint64) {
	r.recordAck(mark)
	r.member.AppendAcked(mark)
}

// recordAck records each write with MustSync once.
func (r *recorder) recordAck(mark uint64) {
	r.record(func() Step {
		if mark == hooks.AllTaken {
			mark = r.takenMark
		}
		n := r.writes.count(mark)
		if n == 0 || mark > max(r.takenMark, r.offer.Mark) || r.writes.pending[n-1].mark <= r.ackedMark {
			return Step{}
		}
		done := r.writes.pending[n-1]
		r.ackedMark = done.mark
		r.state.Durable = done.result.last
		return Step{Kind: trace.Write, Text: "acknowledged"}
	})
}

func (r *recorder) ApplyAcked(index uint64) {
	r.record(func() Step {
		if index <= r.state.Applied {
			return Step{}
		}
		r.state.Applied = index
		return Step{Kind: trace.Apply, Text: "acknowledged"}
	})
	r.member.ApplyAcked(index)
}

func (r *recorder) ConfChanged(change raftpb.ConfChangeI, result *raftpb.ConfState) {
	s := Step{Kind: trace.Apply, Text: "ApplyConfChange"}
	r.record(func() Step { return s })
	r.member.ConfChanged(change, result)
	r.record(func() Step { return Step{Kind: ReadyKind} })
}

func (r *recorder) SnapshotReported(to uint64) {
	r.record(func() Step { return Step{Kind: trace.Report, Text: fmt.Sprint("ReportSnapshot for member ", to)} })
	r.member.SnapshotReported(to)
}
