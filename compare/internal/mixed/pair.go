package mixed

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// pair acts as one member of a cluster, but runs two: one of each library. Both get the same inputs,
// and their effects are compared. One of the two is the speaker: only its messages are sent.
type pair struct {
	id      uint64
	out     outside
	our     *host
	their   *host
	ourSays *recorder
	theySay *recorder
	weSpeak bool
	// The field before holds the state that both members had before the last input.
	before   effects
	input    input
	differed func(difference)
	// compacted maps the index of each compacted entry to its term. The checks need these terms,
	// because an append of this library may begin at a compacted entry.
	compacted map[uint64]uint64
	// followers holds what our member has learned as a leader about the other members.
	followers map[uint64]follower
}

// follower is what a leader knows about another member.
type follower struct {
	term uint64
	// acked is the last acknowledged entry.
	acked uint64
	// probed means that the leader has sent an empty append to find the end of the follower's log,
	// and has no answer yet.
	probed bool
}

// difference is an input with different effects on the two members of a pair.
type difference struct {
	input                input
	before, ours, theirs effects
	// followers holds what our member has learned as a leader about the other members.
	followers map[uint64]follower
	// The field to is the receiver of the messages that differ. difference.parts sets it.
	to uint64
}

func (d difference) String() string {
	return fmt.Sprintf("after %v\nbefore: %v\nours:   %v\ntheirs: %v", d.input, d.before, d.ours, d.theirs)
}

// effects is the visible state of a member after an input.
type effects struct {
	// messages are the sent messages, sorted by receiver, and then by the time of sending.
	messages                                []*raftpb.Message
	role                                    string
	term, vote, commit, lastIndex, lastTerm uint64
	state                                   state
	conf                                    *raftpb.ConfState
	// transferee is the target of a leadership transfer. No peer sees it, so it is not compared.
	transferee uint64
}

func (e effects) String() string {
	var texts []string
	for _, m := range e.messages {
		texts = append(texts, raftpb.DescribeMessage(m))
	}
	conf := raftpb.DescribeConfState(e.conf)
	return fmt.Sprintf("%s term:%d vote:%d commit:%d last:%d/%d state:%v conf:%s transferee:%d messages:%q",
		e.role, e.term, e.vote, e.commit, e.lastTerm, e.lastIndex, e.state, conf, e.transferee, texts)
}

// recorder records the outputs of a member.
type recorder struct {
	envelopes []envelope
	state     state
}

func (r *recorder) send(m envelope)                              { r.envelopes = append(r.envelopes, m) }
func (r *recorder) applied(_ uint64, s state)                    { r.state = s }
func (r *recorder) configured(uint64, uint64, *raftpb.ConfState) {}
func (r *recorder) answered(uint64, uint64, uint64)              {} // a pair ignores reads: see pair.take

// atOnce is a Rand that always gives the shortest election timeout. etcd's raft gets the same
// timeout from a random source that returns only zeros.
type atOnce struct{}

func (atOnce) IntN(int) int { return 0 }

func newPair(id uint64, voters []uint64, out outside, weSpeak bool, differed func(difference)) (*pair, error) {
	p := &pair{
		id: id, out: out, ourSays: &recorder{}, theySay: &recorder{}, weSpeak: weSpeak, differed: differed,
		compacted: map[uint64]uint64{}, followers: map[uint64]follower{},
	}
	var ourErr, theirErr error
	p.our, ourErr = newOurs(id, voters, p.ourSays, false, func() raft.Rand { return atOnce{} })
	p.their, theirErr = newTheirs(id, voters, p.theySay)
	return p, errors.Join(ourErr, theirErr)
}

// take passes an input to both members, but ignores reads. A read causes heartbeats, in which each
// library puts its own context. Only the speaker's heartbeats are sent, so all answers would carry
// the speaker's context. The other member of the pair could not use these answers.
func (p *pair) take(in input) error {
	if in.what == "read" || in.message.GetType() == raftpb.MsgReadIndex {
		return nil
	}
	if in.what == "compact" {
		p.rememberTerms()
	}
	p.input = in
	p.ourSays.envelopes = nil
	p.before = p.our.effects(p.ourSays)
	return errors.Join(p.our.take(in), p.their.take(in))
}

// rememberTerms stores the terms of the applied entries, before a compaction removes them.
func (p *pair) rememberTerms() {
	for i := p.ourSays.state.index; ; i-- {
		term, err := p.our.disk.Term(i)
		if err != nil {
			return // the entries up to i are already compacted
		}
		p.compacted[i] = term
	}
}

func (p *pair) check() error { return p.our.check() }

func (p *pair) view() view {
	if p.weSpeak {
		return p.our.view()
	}
	return p.their.view()
}

// work handles the Readys of both members, and compares the effects. It sends the messages of only
// one member: ours if p.weSpeak is set, otherwise theirs.
func (p *pair) work(crash crashPoint) error {
	p.ourSays.envelopes, p.theySay.envelopes = nil, nil
	// Clear p.input afterwards. pair.take does not set it for a read, so the next read would otherwise
	// be mistaken for the current input.
	defer func() { p.input = input{} }()
	if err := errors.Join(p.our.work(crash), p.their.work(crash)); err != nil {
		return err
	}
	if crash == noCrash {
		if err := p.compareEffects(); err != nil {
			return err
		}
	}
	said := p.theySay
	if p.weSpeak {
		said = p.ourSays
	}
	for _, e := range said.envelopes {
		p.out.send(e)
	}
	p.out.applied(p.id, said.state)
	return nil
}

// compareEffects checks what both members have done with the last input, and reports a difference to p.differed.
func (p *pair) compareEffects() error {
	d := difference{
		input: p.input, before: p.before, ours: p.our.effects(p.ourSays), theirs: p.their.effects(p.theySay),
		followers: p.followers,
	}
	if err := errors.Join(p.checkAppends(d), p.checkAcks(d)); err != nil {
		return fmt.Errorf("%w\n%v", err, d)
	}
	p.note(d)
	if d.ours.equal(d.theirs) {
		return nil
	}
	p.differed(d)
	// Restart both members, so that later differences do not depend on this one.
	return errors.Join(p.our.restart(), p.their.restart())
}

// note updates p.followers from the message that our member received, and the appends that it sent.
func (p *pair) note(d difference) {
	of := func(id uint64) follower {
		if f := p.followers[id]; f.term == d.ours.term {
			return f
		}
		return follower{term: d.ours.term}
	}
	gotAnswer := d.got(raftpb.MsgAppResp) || d.got(raftpb.MsgHeartbeatResp)
	if m := d.input.message; gotAnswer && m.Term == d.ours.term {
		f := of(m.From)
		f.probed = false
		if !m.Reject {
			f.acked = max(f.acked, m.Index)
		}
		p.followers[m.From] = f
	}
	for _, m := range p.ourSays.appends() {
		f := of(m.To)
		f.probed = len(m.Entries) == 0 && !m.NoAck
		p.followers[m.To] = f
	}
}

func (e effects) equal(o effects) bool {
	return slices.EqualFunc(e.messages, o.messages, alike) && e.role == o.role && e.term == o.term && e.vote == o.vote &&
		e.commit == o.commit && e.lastIndex == o.lastIndex && e.lastTerm == o.lastTerm && e.state == o.state &&
		proto.Equal(e.conf, o.conf)
}

// alike reports whether two messages have the same meaning. The bytes of a configuration change may
// differ between the libraries, because only etcd's raft encodes zero fields.
func alike(a, b *raftpb.Message) bool {
	return raftpb.DescribeMessage(a) == raftpb.DescribeMessage(b)
}

// said returns the sent messages, sorted by receiver. It clears the fields that etcd's raft lacks.
func (r *recorder) said() (messages []*raftpb.Message) {
	sorted := slices.Clone(r.envelopes)
	slices.SortStableFunc(sorted, func(a, b envelope) int { return int(a.to) - int(b.to) })
	for _, e := range sorted {
		m := e.message()
		m.Epoch, m.NoAck = 0, false
		switch m.Type {
		case raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp, raftpb.MsgSnap:
			m.Commit, m.RejectHint = 0, 0 // etcd's raft does not set these fields in these messages
		}
		if m.Type == raftpb.MsgHeartbeat && len(m.Context) > 0 {
			m.Context = []byte("a read")
		}
		messages = append(messages, m)
	}
	return messages
}
