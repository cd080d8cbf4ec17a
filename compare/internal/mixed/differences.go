package mixed

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// known is an intended difference between the libraries. Its name is the title of a section in
// compare/internal/mixed/README.md, which explains it.
type known struct {
	name string
	is   func(d difference) bool
}

var knownDifferences = []known{
	{"An append that begins before the commit index is accepted completely", difference.readToItsEnd},
	{"An append that only carries a commit index is not answered", func(d difference) bool {
		return d.same(butMessages) && d.got(raftpb.MsgApp) && d.input.message.NoAck && len(d.onlyOurs()) == 0 &&
			grants(d.onlyTheirs(), raftpb.MsgAppResp)
	}},
	{"An acknowledgement of the commit index may name its term", func(d difference) bool {
		if !d.same(butMessages) || !acknowledges(d.onlyOurs(), d.before.commit) || !acknowledges(d.onlyTheirs(), d.before.commit) {
			return false
		}
		plain := proto.CloneOf(d.onlyOurs()[0])
		plain.LogTerm = 0
		return d.input.message.GetCommit() < d.before.commit && alike(plain, d.onlyTheirs()[0])
	}},
	{"A heartbeat commits only after an entry of the leader's term", func(d difference) bool {
		return d.same(butApplied) && d.got(raftpb.MsgHeartbeat) && d.before.lastTerm < d.input.message.Term &&
			d.ours.commit == d.before.commit && d.theirs.commit == d.input.message.Commit
	}},
	{"Messages from a leader of an older term are refused", func(d difference) bool {
		return d.same(butMessages) && (d.got(raftpb.MsgApp) || d.got(raftpb.MsgHeartbeat) || d.got(raftpb.MsgSnap)) &&
			d.input.message.Term < d.before.term && refuses(d.onlyOurs(), raftpb.MsgAppResp) && only(d.onlyTheirs(), raftpb.MsgAppResp)
	}},
	{"A pre-vote while a leader is heard is refused, not ignored", func(d difference) bool {
		return d.same(butMessages) && len(d.onlyTheirs()) == 0 &&
			(d.got(raftpb.MsgPreVote) && refuses(d.onlyOurs(), raftpb.MsgPreVoteResp) ||
				d.got(raftpb.MsgVote) && refuses(d.onlyOurs(), raftpb.MsgVoteResp))
	}},
	{"Vote messages tell which configuration change is committed", difference.learnedFromVotes},
	{"A repeated vote request from the leader is refused", func(d difference) bool {
		return d.same(butMessages) && d.got(raftpb.MsgVote) && d.before.vote == d.input.message.From &&
			d.before.role == followerOf(d.input.message.From) &&
			refuses(d.onlyOurs(), raftpb.MsgVoteResp) && grants(d.onlyTheirs(), raftpb.MsgVoteResp)
	}},
	{"A higher term alone does not reset the election timer", func(d difference) bool {
		return d.same(butRole) && d.input.what == "tick" && d.before.role == followerOf(raft.None) &&
			strings.HasPrefix(d.ours.role, "pre-candidate") && d.theirs.role == d.before.role &&
			all(d.ours.messages, raftpb.MsgPreVote) && len(d.theirs.messages) == 0
	}},
	{"A refused configuration change leaves no entry", func(d difference) bool {
		return d.input.what == "change" && d.ours.equal(d.before) && d.theirs.lastIndex == d.before.lastIndex+1
	}},
	{"A leader repeats MsgTimeoutNow", func(d difference) bool {
		// Ignore empty appends, which are another known difference: see probedAtOtherMoments.
		return d.same(butMessages) && (d.got(raftpb.MsgHeartbeatResp) || d.got(raftpb.MsgAppResp)) && d.to == d.before.transferee &&
			all(withoutProbes(d.onlyOurs()), raftpb.MsgTimeoutNow) && len(withoutProbes(d.onlyTheirs())) == 0
	}},
	{"A forwarded proposal names the member that forwards it", func(d difference) bool {
		return d.same(butMessages) && d.got(raftpb.MsgProp) && all(d.onlyOurs(), raftpb.MsgProp) &&
			slices.EqualFunc(d.onlyOurs(), d.onlyTheirs(), func(a, b *raftpb.Message) bool { return withoutSender(a) == withoutSender(b) })
	}},
	{"A target that cannot campaign answers MsgTimeoutNow", func(d difference) bool {
		return d.same(butMessages) && d.got(raftpb.MsgTimeoutNow) && all(d.onlyOurs(), raftpb.MsgTimeoutNowRefused) && len(d.onlyTheirs()) == 0
	}},
	{"A member that may not campaign forgets a silent leader", func(d difference) bool {
		return d.same(butRole) && d.input.what == "tick" && d.ours.role == followerOf(raft.None) && d.theirs.role == d.before.role &&
			len(d.ours.messages)+len(d.theirs.messages) == 0
	}},
	{"A member that lacks committed entries does not campaign", func(d difference) bool {
		return d.same(butRole) && d.input.what == "tick" && d.ours.role == followerOf(raft.None) &&
			strings.HasPrefix(d.theirs.role, "pre-candidate") && only(d.ours.messages, raftpb.MsgPreVote) && all(d.theirs.messages, raftpb.MsgPreVote)
	}},
	{"A transfer request outlives its term", func(d difference) bool {
		return d.same(butMessages) && d.got(raftpb.MsgTransferLeader) && d.input.message.Term < d.before.term && len(d.onlyTheirs()) == 0
	}},
	{"A new leader leaves a joint configuration at once", func(d difference) bool {
		return d.same(butLog) && d.got(raftpb.MsgVoteResp) && d.before.conf.AutoLeave && d.ours.commit == d.theirs.commit &&
			d.ours.lastIndex == d.theirs.lastIndex+1 && only(d.onlyOurs(), raftpb.MsgApp) && only(d.onlyTheirs(), raftpb.MsgApp)
	}},
	{"A leader without a vote stays until others know", func(d difference) bool {
		d.ours.role = d.theirs.role
		return d.same(butLog) && strings.HasPrefix(d.before.role, "leader") && d.theirs.role == followerOf(raft.None) &&
			d.ours.lastIndex == d.theirs.lastIndex+1 && only(d.onlyOurs(), raftpb.MsgApp) && only(d.onlyTheirs(), raftpb.MsgApp)
	}},
	{"A new leader has one more election timeout for check-quorum", func(d difference) bool {
		return d.same(butRole) && d.input.what == "tick" && d.ours.role == d.before.role && strings.HasPrefix(d.ours.role, "leader") &&
			d.theirs.role == followerOf(raft.None) && only(d.onlyOurs(), raftpb.MsgHeartbeat) && len(d.onlyTheirs()) == 0
	}},
	{"A transfer request does not restart check-quorum", func(d difference) bool {
		return d.same(butRole) && d.input.what == "tick" && d.theirs.role == d.before.role && strings.HasPrefix(d.theirs.role, "leader") &&
			d.ours.role == followerOf(raft.None) && len(d.onlyOurs()) == 0 && only(d.onlyTheirs(), raftpb.MsgHeartbeat)
	}},
	{"A transfer blocks proposals for a full election timeout", func(d difference) bool {
		return d.before.transferee != 0 && (d.input.what == "propose" || d.got(raftpb.MsgProp)) &&
			d.ours.equal(d.before) && d.theirs.lastIndex > d.before.lastIndex
	}},
	{"A leader follows the hint of a rejected append", difference.refusalFollowed},
	{"The first append to a new member begins at the last entry", func(d difference) bool {
		ours, theirs := firstAppend(d.ours.messages), firstAppend(d.theirs.messages)
		return d.onlyAppends() && isMember(d.ours.conf, d.to) && !isMember(d.before.conf, d.to) &&
			ours != nil && theirs != nil && ours.Index > theirs.Index
	}},
	{"Appends may end at another entry", difference.endsElsewhere},
	{"Appends to a probed follower leave at other moments", difference.probedAtOtherMoments},
	{"A probe is repeated without its entries", func(d difference) bool {
		ours, theirs := firstAppend(d.ours.messages), firstAppend(d.theirs.messages)
		return d.onlyAppends() && d.got(raftpb.MsgHeartbeatResp) && d.followers[d.to].probed &&
			ours != nil && theirs != nil && len(ours.Entries) == 0 && len(theirs.Entries) > 0
	}},
	{"An append is repeated once per heartbeat interval", func(d difference) bool {
		return d.onlyAppends() && d.got(raftpb.MsgHeartbeatResp) && len(d.onlyOurs()) == 0
	}},
}

// readToItsEnd recognizes this difference: an append begins before the commit index of the
// follower. Our follower stores and acknowledges all entries of the append. A follower with
// etcd's raft stores none, and only acknowledges its own commit index.
func (d difference) readToItsEnd() bool {
	m := d.input.message
	if !d.got(raftpb.MsgApp) || m.Index >= d.before.commit || !d.same(butLog) {
		return false
	}
	end := m.Index + uint64(len(m.Entries))
	held := d.ours.lastIndex == d.before.lastIndex && d.ours.lastTerm == d.before.lastTerm
	taken := d.ours.lastIndex == end && d.ours.lastTerm == termIn(m, end)
	weApplied := d.ours.commit == max(d.before.commit, min(m.Commit, end)) && d.ours.state.index == d.ours.commit
	weAcked := acknowledges(d.ours.messages, max(end, d.before.commit))
	ackOmitted := m.NoAck && len(d.ours.messages) == 0
	theyIgnored := d.theirs.lastIndex == d.before.lastIndex && d.theirs.commit == d.before.commit &&
		acknowledges(d.theirs.messages, d.before.commit)
	return (held || taken) && weApplied && (weAcked || ackOmitted) && theyIgnored
}

// learnedFromVotes recognizes this difference: a vote message shows that a configuration change is
// committed. Our member learns of the commit from that message, applies the change, and may end its
// campaign. etcd's raft does not learn of the commit.
func (d difference) learnedFromVotes() bool {
	m := d.input.message
	if m == nil || m.RejectHint == 0 || d.theirs.commit != d.before.commit {
		return false
	}
	named := m.Commit
	if m.RejectHint == d.before.lastTerm {
		// The message names a committed entry, and our last entry has the same term. So both entries
		// come from one leader, and our log is committed up to the earlier of the two.
		named = min(named, d.before.lastIndex)
	}
	if d.ours.commit != named {
		return false
	}
	if strings.Contains(d.theirs.role, "candidate") && d.ours.role == followerOf(raft.None) {
		// Our member has ended its campaign, but etcd's is still a candidate. Their effects cannot be
		// compared, so check only ours.
		return len(d.ours.messages) == 0 && d.ours.lastIndex == d.before.lastIndex
	}
	if ours := d.onlyOurs(); refuses(ours, raftpb.MsgPreVoteResp) || refuses(ours, raftpb.MsgVoteResp) {
		// etcd's raft ignores the request instead of refusing it. That is another known difference,
		// so the messages are not compared here.
		d.ours.messages = d.theirs.messages
	}
	votes := []raftpb.MessageType{raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp}
	return slices.Contains(votes, m.Type) && d.same(butCommits)
}

// refusalFollowed recognizes this difference: after a rejected append, our leader continues at the
// index that the follower has named. After several rejections, it may continue at a lower index.
// etcd's raft may instead start over from the last acknowledged index.
func (d difference) refusalFollowed() bool {
	if !d.onlyAppends() || !d.got(raftpb.MsgAppResp) || !d.input.message.Reject {
		return false
	}
	refusal, acked := d.input.message, d.followers[d.to].acked
	if next := firstAppend(d.ours.messages); next != nil {
		return next.Type == raftpb.MsgApp && next.Index <= max(refusal.RejectHint, acked)
	}
	return refusal.Index <= acked
}

// endsElsewhere reports whether both members sent appends that begin at the same index but differ in
// length. Our append may have:
//   - fewer entries, because it stops at the last entry in the storage. The entries that are only in
//     memory follow in another append.
//   - more entries, because we encode an empty entry in fewer bytes, so more fit in a message.
func (d difference) endsElsewhere() bool {
	ours, theirs := firstAppend(d.onlyOurs()), firstAppend(d.onlyTheirs())
	if !d.onlyAppends() || ours == nil || theirs == nil || ours.Index != theirs.Index || len(ours.Entries) == 0 {
		return false
	}
	const emptyFieldSize = 2 // a tag and a zero
	theirSize := 0           // the size of our entries in the encoding of etcd's raft
	for _, e := range ours.Entries {
		theirSize += proto.Size(e)
		if len(e.Data) == 0 {
			theirSize += emptyFieldSize
		}
	}
	oursIsShorter := len(ours.Entries) < len(theirs.Entries)
	tooLargeForThem := len(theirs.Entries) > 0 && theirSize > maxSizePerMsg
	return oursIsShorter || tooLargeForThem
}

// probedAtOtherMoments recognizes differences in how the leaders probe a follower. A probe is an
// empty append. Either leader may send probes that the other does not. Our leader may also:
//   - send an additional snapshot,
//   - send a probe instead of a snapshot, or
//   - send nothing while it waits for the answer to a probe.
func (d difference) probedAtOtherMoments() bool {
	if !d.onlyAppends() {
		return false
	}
	ours, theirs := withoutProbes(d.onlyOurs()), withoutProbes(d.onlyTheirs())
	switch {
	case len(theirs) == 0:
		return only(ours, raftpb.MsgSnap)
	case all(theirs, raftpb.MsgSnap):
		return len(ours) == 0 && len(d.onlyOurs()) > 0
	}
	return len(d.ours.messages) == 0 && d.followers[d.to].probed
}

// knownAs returns the names of the known differences that explain all of d, or nil.
func knownAs(d difference) (names []string) {
	for _, part := range d.parts() {
		i := slices.IndexFunc(knownDifferences, func(k known) bool { return k.is(part) })
		if i < 0 {
			return nil
		}
		names = append(names, knownDifferences[i].name)
	}
	return names
}

// parts returns a separate difference for each receiver, if only messages differ.
func (d difference) parts() (parts []difference) {
	if !d.same(butMessages) {
		return []difference{d}
	}
	for id := range uint64(maxMembers + 1) {
		part := d
		part.to = id
		part.ours.messages = to(id, d.ours.messages)
		part.theirs.messages = to(id, d.theirs.messages)
		if !part.ours.equal(part.theirs) {
			parts = append(parts, part)
		}
	}
	return parts
}

func to(id uint64, messages []*raftpb.Message) []*raftpb.Message {
	return slices.DeleteFunc(slices.Clone(messages), func(m *raftpb.Message) bool { return m.To != id })
}

// onlyOurs and onlyTheirs return the messages that only one of the members has sent.
func (d difference) onlyOurs() []*raftpb.Message   { return less(d.ours.messages, d.theirs.messages) }
func (d difference) onlyTheirs() []*raftpb.Message { return less(d.theirs.messages, d.ours.messages) }

// less returns the multiset difference a - b: each message in b cancels one matching message in a.
func less(a, b []*raftpb.Message) []*raftpb.Message {
	rest := slices.Clone(a)
	for _, x := range b {
		if i := slices.IndexFunc(rest, func(m *raftpb.Message) bool { return alike(m, x) }); i >= 0 {
			rest = slices.Delete(rest, i, i+1)
		}
	}
	return rest
}

// same reports whether the input had the same effects on both members. Before the comparison, the
// given function removes those effects that may differ.
func (d difference) same(but func(*effects)) bool {
	but(&d.ours)
	but(&d.theirs)
	return d.ours.equal(d.theirs)
}

func butMessages(e *effects) { e.messages = nil }

func butRole(e *effects) { e.messages, e.role = nil, "" }

func butApplied(e *effects) { e.commit, e.state, e.conf = 0, state{}, nil }

// butCommits removes the applied state and all commit indexes, including those in messages.
func butCommits(e *effects) {
	butApplied(e)
	e.messages = slices.Clone(e.messages)
	for i, m := range e.messages {
		e.messages[i] = proto.CloneOf(m)
		e.messages[i].Commit = 0
	}
}

func butLog(e *effects) {
	butApplied(e)
	e.messages, e.lastIndex, e.lastTerm = nil, 0, 0
}

func (d difference) got(t raftpb.MessageType) bool {
	return d.input.message != nil && d.input.message.Type == t
}

func followerOf(leader uint64) string { return fmt.Sprintf("follower of %d", leader) }

// all reports whether there is at least one message, and all have this type.
func all(messages []*raftpb.Message, t raftpb.MessageType) bool {
	return len(messages) > 0 && only(messages, t)
}

// only reports whether all messages have one of these types.
func only(messages []*raftpb.Message, types ...raftpb.MessageType) bool {
	return !slices.ContainsFunc(messages, func(m *raftpb.Message) bool { return !slices.Contains(types, m.Type) })
}

// grants reports whether the only message is an answer of this type that grants the request.
// refuses does the same for a refusal.
func grants(messages []*raftpb.Message, t raftpb.MessageType) bool {
	return len(messages) == 1 && messages[0].Type == t && !messages[0].Reject
}

func refuses(messages []*raftpb.Message, t raftpb.MessageType) bool {
	return len(messages) == 1 && messages[0].Type == t && messages[0].Reject
}

func acknowledges(messages []*raftpb.Message, index uint64) bool {
	return grants(messages, raftpb.MsgAppResp) && messages[0].Index == index
}

func withoutSender(m *raftpb.Message) string {
	_, text, _ := strings.Cut(raftpb.DescribeMessage(m), "->")
	return text
}

// onlyAppends reports whether the members differ only in their appends and snapshots.
func (d difference) onlyAppends() bool {
	return d.same(butMessages) && only(d.onlyOurs(), raftpb.MsgApp, raftpb.MsgSnap) && only(d.onlyTheirs(), raftpb.MsgApp, raftpb.MsgSnap)
}

// firstAppend returns the first append or snapshot, or nil.
func firstAppend(messages []*raftpb.Message) *raftpb.Message {
	for _, m := range messages {
		if m.Type == raftpb.MsgApp || m.Type == raftpb.MsgSnap {
			return m
		}
	}
	return nil
}

// withoutProbes returns all messages except empty appends.
func withoutProbes(messages []*raftpb.Message) []*raftpb.Message {
	return slices.DeleteFunc(slices.Clone(messages), func(m *raftpb.Message) bool { return m.Type == raftpb.MsgApp && len(m.Entries) == 0 })
}

// runPair runs a cluster of three voters. One of them is a pair: a member of each library, with the
// same inputs. The function alter may change the pair before the run. runPair returns how often each
// known difference has occurred, by name, or an error for an unknown difference.
//
// The caller must make crypto/rand.Reader return only zeros. etcd's raft draws its election timeouts
// from that reader, and with zeros it gets the same timeouts as our member.
func runPair(seed uint64, alter func(*pair)) (seen map[string]int, err error) {
	ours := 1 + int(seed%2)
	c, err := newCluster(seed, ours, 3-ours, &Seen{})
	if err != nil {
		return nil, err
	}
	seen = map[string]int{}
	parted := false
	weSpeak := seed/2%2 == 0
	p, err := newPair(1, []uint64{1, 2, 3}, c, weSpeak, func(d difference) {
		names := knownAs(d)
		if len(names) == 0 {
			c.fail("unknown difference: %v", d)
		}
		for _, name := range names {
			seen[name]++
		}
		parted = parted || !d.same(butMessages)
	})
	if err != nil {
		return nil, err
	}
	alter(p)
	c.members[1].member = p
	for i := 0; i < steps && c.violation == nil && !parted; i++ {
		c.step()
	}
	if c.violation != nil {
		return seen, fmt.Errorf("seed %d: %w", seed, c.violation)
	}
	return seen, nil
}
