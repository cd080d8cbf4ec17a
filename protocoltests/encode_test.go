package protocoltests

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/raftpb"
)

// These tests cover Hooks.AppendState and the encodings of messages. Programs that explore states
// use the encodings to recognize equal states, even if the members have other ids.

// naming gives members new ids: naming[oldID] is the new id.
type naming []uint64

func (n naming) of(id uint64) uint64 { return n[id] }

// message returns a copy of m with the new ids.
func (n naming) message(m *raftpb.Message) *raftpb.Message {
	m = proto.CloneOf(m)
	owner := m.From
	if m.Type == raftpb.MsgReadIndexResp {
		owner = m.To
	}
	m.To, m.From, m.Vote = n[m.To], n[m.From], n[m.Vote]
	switch m.Type {
	case raftpb.MsgReadIndex, raftpb.MsgReadIndexResp:
		binary.BigEndian.PutUint64(m.Entries[0].Data, n[owner])
	case raftpb.MsgSnap:
		cs := m.Snapshot.Metadata.ConfState
		for _, ids := range [][]uint64{cs.Voters, cs.Learners, cs.VotersOutgoing, cs.LearnersNext} {
			for i := range ids {
				ids[i] = n[ids[i]]
			}
		}
	}
	return m
}

// namings are all permutations of three members. Member 4 keeps its id.
var namings = []naming{
	{0, 1, 2, 3, 4}, {0, 1, 3, 2, 4}, {0, 2, 1, 3, 4}, {0, 2, 3, 1, 4}, {0, 3, 1, 2, 4}, {0, 3, 2, 1, 4},
}

// body is a member together with the state of its caller, so that both can be copied.
type body struct {
	rn     *raft.RawNode
	disk   *raft.MemoryStorage
	config raft.Config
	// writes holds the Readys that are not saved yet. applying holds the committed entries from
	// saved Readys that are not applied yet.
	writes   []raft.Ready
	applying []*raftpb.Entry
	applied  uint64
	conf     *raftpb.ConfState
	// acked is the mark of the last saved write. lastRead is the id of the last read.
	acked, lastRead uint64
	// calls counts the calls so far. Two bodies with equal states but different counts have reached
	// that state on different paths.
	calls int
}

func (b *body) restart() (err error) {
	first, _ := b.disk.FirstIndex()
	snap, _ := b.disk.Snapshot()
	b.writes, b.applying, b.applied, b.acked, b.lastRead = nil, nil, first-1, 0, 0
	b.conf = snap.GetMetadata().GetConfState()
	b.config.Storage = b.disk
	b.rn, err = raft.NewRawNode(&b.config)
	return err
}

func (b *body) clone() *body {
	c := *b
	c.disk = b.disk.Clone()
	c.rn = b.rn.Clone(c.disk, nil)
	c.writes, c.applying = slices.Clone(b.writes), slices.Clone(b.applying)
	return &c
}

// state encodes the member and the state of its caller, with the new ids of the members.
func (b *body) state(n naming) []byte {
	s := hooks.Of(b.rn).AppendState(nil, n.of)
	s = fmt.Appendf(s, "|%d %d %d|", len(b.writes), len(b.applying), b.applied)
	conf := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{ConfState: b.conf}}
	s = hooks.AppendCanonicalSnapshot(s, conf, n.of)
	for _, rd := range b.writes {
		s = appendReady(s, n, rd)
	}
	for _, e := range b.applying {
		s = hooks.AppendCanonicalEntry(s, e, n.of)
	}
	hs, _, _ := b.disk.InitialState()
	s = appendHardState(s, n, hs)
	first, _ := b.disk.FirstIndex()
	last, _ := b.disk.LastIndex()
	term, _ := b.disk.Term(first - 1)
	s = fmt.Appendf(s, "|%d %d %d|", first, last, term)
	snap, _ := b.disk.Snapshot()
	s = hooks.AppendCanonicalSnapshot(s, snap, n.of)
	if last >= first {
		ents, _ := b.disk.Entries(first, last+1, raft.NoLimit)
		for _, e := range ents {
			s = hooks.AppendCanonicalEntry(s, e, n.of)
		}
	}
	return s
}

// do makes the call c, and returns:
//   - outcome: an encoding of the call's effects, with the member ids renamed by n.
//   - sent: the messages of the Ready, if the call takes one. Their ids are not renamed.
func (b *body) do(c call, n naming) (outcome []byte, sent []*raftpb.Message) {
	b.calls++
	var err error
	switch c.kind {
	case "tick":
		b.rn.Tick()
	case "ticks":
		b.rn.TickN(c.number)
	case "propose":
		err = b.rn.Propose(fmt.Appendf(nil, "%d", c.number))
	case "read":
		var id uint64
		if id, err = b.rn.ReadIndex(); err == nil {
			b.lastRead = id
		}
	case "campaign":
		err = b.rn.Campaign()
	case "transfer":
		err = b.rn.TransferLeader(c.member)
	case "unreachable":
		b.rn.ReportUnreachable(c.member)
	case "snapshot sent":
		b.rn.ReportSnapshot(c.member, raft.SnapshotFinish)
	case "add a learner":
		err = b.rn.ProposeConfChange(&raftpb.ConfChange{Type: raftpb.ConfChangeAddLearnerNode, NodeId: 4})
	case "forget the leader":
		err = b.rn.ForgetLeader()
	case "compact":
		b.compact()
	case "restart":
		err = b.restart()
	case "save":
		b.save()
	case "apply":
		b.apply()
	case "ready":
		return b.ready(n)
	case "step":
		if c.m != nil {
			err = b.rn.Step(proto.CloneOf(c.m))
		}
	default:
		panic(c.kind)
	}
	return fmt.Appendf(nil, "%v", err == nil), nil
}

func (b *body) ready(n naming) (outcome []byte, sent []*raftpb.Message) {
	if !b.rn.HasReady() {
		return []byte("no Ready"), nil
	}
	rd, err := b.rn.Ready()
	if err != nil {
		return []byte("stopped"), nil
	}
	b.writes = append(b.writes, rd)
	outcome = appendReady(nil, n, rd)
	outcome = fmt.Appendf(outcome, "mark +%d|", rd.Mark-b.acked)
	if s := rd.SoftState; s != nil {
		outcome = fmt.Appendf(outcome, "%v of %d|", s.RaftState, n[s.Lead])
	}
	for _, s := range rd.ReadStates {
		outcome = fmt.Appendf(outcome, "read -%d at %d %v|", b.lastRead-s.ID, s.Index, s.Err == nil)
	}
	for _, r := range rd.Transfers {
		outcome = fmt.Appendf(outcome, "transfer to %d %v|", n[r.Target], r.Err == nil)
	}
	messages := slices.Clone(rd.Messages)
	slices.SortStableFunc(messages, func(a, b *raftpb.Message) int { return int(n[a.To]) - int(n[b.To]) })
	for _, m := range messages {
		outcome = hooks.AppendCanonicalMessage(outcome, m, n.of)
	}
	return outcome, rd.Messages
}

func (b *body) save() {
	b.store()
	_ = b.rn.AckAppend(b.acked)
}

// store saves the oldest write, but does not acknowledge it.
func (b *body) store() {
	if len(b.writes) == 0 {
		return
	}
	rd := b.writes[0]
	b.writes = b.writes[1:]
	if err := b.disk.Save(rd.Snapshot, rd.Entries, rd.HardState); err != nil {
		panic(err)
	}
	if rd.Snapshot != nil {
		b.applying, b.applied, b.conf = nil, rd.Snapshot.Metadata.Index, rd.Snapshot.Metadata.ConfState
	}
	b.applying = append(slices.Clip(b.applying), rd.CommittedEntries...)
	b.acked = rd.Mark
}

func (b *body) apply() {
	if len(b.applying) > 0 {
		_ = b.applyNext()
	}
	_ = b.rn.AckApply(b.applied)
}

// applyNext applies the next entry. It returns an error if the entry is a configuration change that
// is refused.
func (b *body) applyNext() (err error) {
	e := b.applying[0]
	b.applying, b.applied = b.applying[1:], e.Index
	if cc, invalid := raftpb.DecodeConfChange(e); invalid == nil {
		b.conf, err = b.rn.ApplyConfChange(cc)
	}
	return err
}

func (b *body) compact() {
	if _, err := b.disk.CreateSnapshot(b.applied, b.conf, []byte("state")); err == nil {
		if err := b.disk.Compact(b.applied); err != nil {
			panic(err)
		}
	}
}

func newBody(t require.TestingT, id uint64, change func(*raft.Config)) *body {
	b := &body{disk: raft.NewMemoryStorage(), config: raft.Config{ID: id, ElectionTick: 3, Rand: &dice{next: []int{1}}}}
	change(&b.config)
	b.config.Storage = b.disk
	require.NoError(t, b.disk.ApplySnapshot(snapshotOf(1, 1)))
	b.disk.SetHardState(&raftpb.HardState{Term: 1, Commit: 1})
	require.NoError(t, b.restart())
	return b
}

func appendHardState(s []byte, n naming, hs *raftpb.HardState) []byte {
	return fmt.Appendf(s, "|%d %d %d %d %d|", hs.GetTerm(), n[hs.GetVote()], hs.GetCommit(), hs.GetIncarnation(), hs.GetCatchUp())
}

// appendReady encodes the parts of a Ready that must be saved or applied. The other parts do not
// affect later calls.
func appendReady(s []byte, n naming, rd raft.Ready) []byte {
	s = fmt.Appendf(s, "|%v %d %d %v|", rd.HardState != nil, len(rd.Entries), len(rd.CommittedEntries), rd.MustSync)
	s = appendHardState(s, n, rd.HardState)
	s = hooks.AppendCanonicalSnapshot(s, rd.Snapshot, n.of)
	for _, e := range slices.Concat(rd.Entries, rd.CommittedEntries) {
		s = hooks.AppendCanonicalEntry(s, e, n.of)
	}
	return s
}

// call is one input of a member. Each kind of call uses at most one of the other fields.
type call struct {
	kind   string
	number int
	member uint64
	m      *raftpb.Message
}

// These lists name the kinds of calls. A name that is listed several times is drawn more often.
//   - events: the calls that may happen at any time.
//   - kinds: all events, and the calls that save, apply, take a Ready or deliver a message.
var (
	events = []string{
		"tick", "tick", "tick", "tick", "tick", "tick", "ticks", "propose", "propose", "propose", "read", "read",
		"campaign", "transfer", "unreachable", "snapshot sent", "add a learner", "forget the leader", "compact", "restart",
	}
	kinds = slices.Concat(events, []string{
		"save", "save", "save", "save", "save", "save", "apply", "apply", "apply", "apply",
		"ready", "ready", "ready", "ready", "ready", "ready", "ready", "ready",
		"step", "step", "step", "step", "step", "step", "step", "step", "step", "step", "step", "step", "step", "step",
	})
)

// walks makes random walks through the states of small clusters, and remembers all states of
// members that it reaches.
type walks struct {
	t    require.TestingT
	rng  *rand.Rand
	seen map[string]*body
	// These counters show what the walks have covered:
	//   - met: comparisons of members that reached the same state on different paths.
	//   - renamed: comparisons of members whose states are equal after a change of ids.
	//   - roles: steps in each role.
	met, renamed int
	roles        [4]int
	// Both maps are keyed by the receiver's id. sent has the messages of this walk, in order.
	// delivered says how many of them nextCall has delivered.
	sent      map[uint64][]*raftpb.Message
	delivered map[uint64]int
}

func (w *walks) draw(to uint64, kinds []string) call {
	c := call{kind: kinds[w.rng.IntN(len(kinds))], number: w.rng.IntN(3), member: 1 + w.rng.Uint64N(3)}
	if inbox := w.sent[to]; len(inbox) > 0 {
		// Choose a recent message most of the time, and sometimes an old one.
		c.m = inbox[len(inbox)-1-int(w.rng.ExpFloat64()*3)%len(inbox)]
	}
	return c
}

// nextCall returns the call that handles the member's next piece of work or its next message. If
// there is none, it returns a random event.
func (w *walks) nextCall(b *body) call {
	id := b.config.ID
	switch {
	case b.rn.HasReady():
		return call{kind: "ready"}
	case len(b.writes) > 0:
		return call{kind: "save"}
	case len(b.applying) > 0:
		return call{kind: "apply"}
	case w.delivered[id] < len(w.sent[id]):
		w.delivered[id]++
		return call{kind: "step", m: w.sent[id][w.delivered[id]-1]}
	default:
		return w.draw(id, events)
	}
}

// walk makes one random walk with the given number of steps. It begins with a new cluster.
func (w *walks) walk(steps int, change func(*raft.Config)) {
	w.sent, w.delivered = map[uint64][]*raftpb.Message{}, map[uint64]int{}
	bodies := []*body{newBody(w.t, 1, change), newBody(w.t, 2, change), newBody(w.t, 3, change)}
	faults := w.rng.IntN(6)
	for range steps {
		b := bodies[w.rng.IntN(len(bodies))]
		next := w.nextCall(b)
		if w.rng.IntN(10) < faults {
			next = w.draw(b.config.ID, kinds)
		}
		_, sent := b.do(next, namings[0])
		for _, m := range sent {
			w.sent[m.To] = append(w.sent[m.To], m)
		}
		w.roles[b.rn.BasicStatus().RaftState]++
		w.compareKnown(b)
	}
}

// compareKnown looks up the state of b among the states seen so far, also with renamed ids. It
// compares b with a random sample of the matches. If the state is new, compareKnown remembers it.
func (w *walks) compareKnown(b *body) {
	for i, n := range namings {
		state := string(b.state(n))
		before, known := w.seen[state]
		switch {
		case !known && i == 0:
			w.seen[state] = b.clone()
		case known && i == 0 && before.calls != b.calls && w.rng.IntN(4) == 0:
			w.met++
			w.compare(b, before, n)
		case known && i > 0 && w.rng.IntN(8) == 0:
			w.renamed++
			w.compare(b, before, n)
		}
	}
}

// compare checks that two members in equal states stay equal when they get the same calls. The
// members may use different ids: the naming n maps the ids of member a to those of member b.
func (w *walks) compare(a, b *body, n naming) {
	require.Equal(w.t, a.state(n), b.state(namings[0]), "a clone must not change with its original")
	a, b = a.clone(), b.clone()
	for range 15 {
		c := w.draw(a.config.ID, kinds)
		theirs := c
		theirs.member = n[c.member]
		if c.m != nil {
			theirs.m = n.message(c.m)
		}
		of, _ := a.do(c, n)
		ob, _ := b.do(theirs, namings[0])
		require.Equal(w.t, of, ob, "%v %v", c, n)
		require.Equal(w.t, a.state(n), b.state(namings[0]), "after %v %v", c, n)
		require.NoError(w.t, a.rn.CheckInvariants())
	}
}

const walksEach = 25

// If two members have equal encodings, they must behave equally from then on. It does not matter
// how they reached this state, or which ids they have.
func TestEncodingEqualStatesBehaveEqually(t *testing.T) {
	race.Skip(t)
	for name, change := range map[string]func(*raft.Config){
		"by default":  func(*raft.Config) {},
		"with leases": func(c *raft.Config) { c.LeaseReads, c.LeaseDriftTicks = true, 1 },
		"without protections": func(c *raft.Config) {
			c.DisablePreVote, c.DisableCheckQuorum, c.DisableStepDownOnRemoval = true, true, true
		},
		"with small limits": func(c *raft.Config) {
			c.MaxSizePerMsg, c.MaxInflightMsgs, c.MaxCommittedSizePerReady, c.MaxPendingReads = 8, 2, 8, 2
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := &walks{t: t, rng: rand.New(rand.NewPCG(1, 17)), seen: map[string]*body{}}
			for range walksEach {
				w.walk(150, change)
			}
			t.Logf("%d states; %d reached on two paths, %d equal to others after renaming; steps in each role: %v", len(w.seen), w.met, w.renamed, w.roles)
			for _, n := range []int{w.met, w.renamed, w.roles[raft.StateLeader], w.roles[raft.StateCandidate]} {
				require.Greater(t, n, 100, "the walks cover too few cases")
			}
		})
	}
}

// swapped gives members new ids: 1 becomes 3, 2 becomes 1 and 3 becomes 2.
func swapped(id uint64) uint64 { return []uint64{0, 3, 1, 2, 4, 5, 6, 7}[id] }

// altered returns copies of m. Each differs in one field, possibly of a nested message.
func altered(m proto.Message) map[string]proto.Message {
	res := map[string]proto.Message{}
	fields := m.ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		alter := func(suffix string, change func(protoreflect.Message)) {
			copied := proto.Clone(m)
			change(copied.ProtoReflect())
			res[string(field.Name())+suffix] = copied
		}
		old := m.ProtoReflect().Get(field)
		switch {
		case field.IsList():
			alter(" is shorter", func(c protoreflect.Message) { list := c.Mutable(field).List(); list.Truncate(list.Len() - 1) })
			if field.Kind() == protoreflect.MessageKind {
				for name, inner := range altered(old.List().Get(0).Message().Interface()) {
					alter("."+name, func(c protoreflect.Message) {
						c.Mutable(field).List().Set(0, protoreflect.ValueOfMessage(inner.ProtoReflect()))
					})
				}
			}
		case field.Kind() == protoreflect.MessageKind:
			alter(" is missing", func(c protoreflect.Message) { c.Clear(field) })
			for name, inner := range altered(old.Message().Interface()) {
				alter("."+name, func(c protoreflect.Message) { c.Set(field, protoreflect.ValueOfMessage(inner.ProtoReflect())) })
			}
		case field.Kind() == protoreflect.Uint64Kind:
			alter("", func(c protoreflect.Message) { c.Set(field, protoreflect.ValueOfUint64(old.Uint()+1)) })
		case field.Kind() == protoreflect.EnumKind:
			alter("", func(c protoreflect.Message) { c.Set(field, protoreflect.ValueOfEnum(old.Enum()+1)) })
		case field.Kind() == protoreflect.BoolKind:
			alter("", func(c protoreflect.Message) { c.Set(field, protoreflect.ValueOfBool(!old.Bool())) })
		case field.Kind() == protoreflect.BytesKind:
			alter("", func(c protoreflect.Message) { c.Set(field, protoreflect.ValueOfBytes([]byte("other"))) })
		default:
			panic("no alteration for " + string(field.FullName()))
		}
	}
	return res
}

func full(t *testing.T, change proto.Message) *raftpb.Message {
	data, err := proto.Marshal(change)
	require.NoError(t, err)
	kind := raftpb.EntryConfChange
	if _, ok := change.(*raftpb.ConfChangeV2); ok {
		kind = raftpb.EntryConfChangeV2
	}
	return &raftpb.Message{
		Type: raftpb.MsgApp, To: 2, From: 1, Term: 5, LogTerm: 4, Index: 9, Commit: 8, Reject: true, RejectHint: 7,
		Context: []byte("context"), Vote: 1, Epoch: 2, NoAck: true,
		Entries: []*raftpb.Entry{{Type: kind, Term: 5, Index: 10, Data: data}, {Term: 5, Index: 11, Data: []byte("x")}},
		Snapshot: &raftpb.Snapshot{Data: []byte("state"), Metadata: &raftpb.SnapshotMetadata{
			Index: 3, Term: 2, ConfState: &raftpb.ConfState{
				Voters: []uint64{1, 2}, Learners: []uint64{4}, VotersOutgoing: []uint64{3}, LearnersNext: []uint64{3},
			},
		}},
	}
}

var (
	oneChange  = &raftpb.ConfChange{Id: 4, Type: raftpb.ConfChangeAddNode, NodeId: 3, Context: []byte("context")}
	twoChanges = &raftpb.ConfChangeV2{
		Transition: raftpb.ConfChangeTransitionJointExplicit,
		Changes:    []*raftpb.ConfChangeSingle{{NodeId: 1}, {Type: raftpb.ConfChangeRemoveNode, NodeId: 2}},
		Context:    []byte("context"),
	}
)

func TestEncodingOfEveryField(t *testing.T) {
	for _, change := range []proto.Message{oneChange, twoChanges} {
		m := full(t, change)
		before := hooks.AppendCanonicalMessage(nil, m, nil)
		require.Equal(t, before, hooks.AppendCanonicalMessage(nil, proto.CloneOf(m), nil))
		for name, other := range altered(m) {
			require.NotEqual(t, before, hooks.AppendCanonicalMessage(nil, other.(*raftpb.Message), nil), name)
		}
		for name, other := range altered(change) {
			require.NotEqual(t, before, hooks.AppendCanonicalMessage(nil, full(t, other), nil), name)
		}
	}
}

func TestEncodingRenamesMembers(t *testing.T) {
	renamed := full(t, &raftpb.ConfChangeV2{
		Transition: raftpb.ConfChangeTransitionJointExplicit,
		Changes:    []*raftpb.ConfChangeSingle{{NodeId: 3}, {Type: raftpb.ConfChangeRemoveNode, NodeId: 1}},
		Context:    []byte("context"),
	})
	renamed.To, renamed.From, renamed.Vote = 1, 3, 3
	cs := renamed.Snapshot.Metadata.ConfState
	cs.Voters, cs.VotersOutgoing, cs.LearnersNext = []uint64{3, 1}, []uint64{2}, []uint64{2}
	m := full(t, twoChanges)
	require.Equal(t, hooks.AppendCanonicalMessage(nil, renamed, nil), hooks.AppendCanonicalMessage(nil, m, swapped))
	for i, entry := range m.Entries {
		require.Equal(t, hooks.AppendCanonicalEntry(nil, renamed.Entries[i], nil), hooks.AppendCanonicalEntry(nil, entry, swapped))
	}
	require.Equal(t, hooks.AppendCanonicalSnapshot(nil, renamed.Snapshot, nil),
		hooks.AppendCanonicalSnapshot(nil, m.Snapshot, swapped))
	require.Equal(t, hooks.AppendCanonicalSnapshot(nil, &raftpb.Snapshot{}, nil), hooks.AppendCanonicalSnapshot(nil, nil, nil))
}

func TestEncodingOfInvalidChange(t *testing.T) {
	broken := func(data string) []byte {
		return hooks.AppendCanonicalEntry(nil, &raftpb.Entry{Type: raftpb.EntryConfChange, Data: []byte(data)}, swapped)
	}
	require.Equal(t, broken("\xff1"), broken("\xff1"))
	require.NotEqual(t, broken("\xff1"), broken("\xff2"))
}

// The key of a read contains the id of the asking member. The encoding must rename this id, too.
func TestEncodingRenamesReadKeys(t *testing.T) {
	ask := func(id uint64, lead uint64) *raftpb.Message {
		disk := raft.NewMemoryStorage()
		require.NoError(t, disk.ApplySnapshot(snapshotOf(1, 1)))
		rn, err := raft.NewRawNode(&raft.Config{ID: id, Storage: disk})
		require.NoError(t, err)
		require.NoError(t, rn.Step(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: lead, To: id, Term: 2}))
		_, err = rn.ReadIndex()
		require.NoError(t, err)
		for rn.HasReady() {
			rd, err := rn.Ready()
			require.NoError(t, err)
			rn.Advance()
			for _, m := range rd.Messages {
				if m.Type == raftpb.MsgReadIndex {
					return m
				}
			}
		}
		t.Fatal("no read request")
		return nil
	}
	answer := func(m *raftpb.Message) *raftpb.Message {
		return &raftpb.Message{Type: raftpb.MsgReadIndexResp, From: m.To, To: m.From, Term: 2, Entries: m.Entries}
	}
	one, three := ask(1, 2), ask(3, 1)
	require.NotEqual(t, one.Entries[0].Data, three.Entries[0].Data)
	require.Equal(t, hooks.AppendCanonicalMessage(nil, three, nil), hooks.AppendCanonicalMessage(nil, one, swapped))
	require.Equal(t, hooks.AppendCanonicalMessage(nil, answer(three), nil),
		hooks.AppendCanonicalMessage(nil, answer(one), swapped))
	foreign := answer(one)
	foreign.Entries = three.Entries
	require.NotEqual(t, hooks.AppendCanonicalMessage(nil, foreign, nil), hooks.AppendCanonicalMessage(nil, answer(one), nil))
}
