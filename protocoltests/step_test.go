package protocoltests

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// decision is one cell of the decisions table: a member's role, and a message's type and term.
type decision struct {
	role string
	// message is the type of the message, with "!" if it refuses something.
	message string
	term    string
}

// stepRoles are the roles that member 1 can have. Members 2 and 3 are voters. A "lone" follower or
// learner knows no leader. For any other follower or learner, the leader is member 2.
var stepRoles = []string{"follower", "lone follower", "learner", "lone learner", "pre-candidate", "candidate", "leader"}

// stepTerms lists how the term of a message can compare with the term of its receiver.
var stepTerms = []string{"none", "lower", "equal", "higher"}

// stepMessages returns all values of decision.message that the table must cover.
func stepMessages() (names []string) {
	for _, kind := range messageTypes() {
		names = append(names, shortName(kind))
	}
	return append(names, "AppResp!", "VoteResp!", "PreVoteResp!", "ReadIndexResp!")
}

func shortName(kind raftpb.MessageType) string { return strings.TrimPrefix(kind.String(), "Msg") }

// messageTypes returns all message types, and some undefined ones.
func messageTypes() []raftpb.MessageType {
	types := []raftpb.MessageType{-1, 19, 20, 21, 22, 24, 99, 101, 1 << 30}
	for number := range raftpb.MessageType_name {
		types = append(types, raftpb.MessageType(number))
	}
	slices.Sort(types)
	return types
}

// member returns a member with the role. Its log begins with 3 entries of term 1. A candidate or
// leader is in term 6, any other member in term 5.
func (d decision) member(t *testing.T) *testMember {
	p := stored{log: []uint64{1, 1, 1}, compacted: 1, term: 5, commit: 2}
	if strings.HasSuffix(d.role, "learner") {
		p.voters, p.learners = []uint64{2, 3}, []uint64{1}
	}
	l := startMember(t, p)
	switch d.role {
	case "follower", "learner":
		// This append makes member 2 the leader, and shows that the logs match.
		l.receive(&raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: 5, Index: 3, LogTerm: 1})
	case "pre-candidate":
		l.become(raft.StatePreCandidate)
	case "candidate":
		l.become(raft.StateCandidate)
	case "leader":
		l.become(raft.StateLeader)
		// Entry 4 is the first of the term, and committed. Entry 5 is not committed.
		l.ackAppends(4, 2)
		require.NoError(t, l.Propose([]byte("five")))
	}
	l.takeSent()
	return l
}

// newMessage returns a valid message with the type and term of d. The sender is member 2. Requests
// for a vote or for a leadership transfer come from member 3.
func (d decision) newMessage(s raft.Status) *raftpb.Message {
	name, refuses := strings.CutSuffix(d.message, "!")
	types := messageTypes()
	kind := types[slices.IndexFunc(types, func(k raftpb.MessageType) bool { return shortName(k) == name })]
	m := &raftpb.Message{Type: kind, To: 1, From: 2, Reject: refuses}
	switch d.term {
	case "lower":
		m.Term = s.Term - 1
	case "equal":
		m.Term = s.Term
	case "higher":
		m.Term = s.Term + 1
	}
	switch kind {
	case raftpb.MsgProp:
		m.Entries = []*raftpb.Entry{{Data: []byte("x")}}
	case raftpb.MsgApp:
		// The append follows the member's last entry, so LogTerm is that entry's term: 1, or on a
		// leader the leader's term. The exception is an append with a lower term than the leader's.
		// Its sender cannot know the leader's entry, and uses LogTerm 1.
		m.Index, m.LogTerm = s.LastIndex, 1
		if s.RaftState == raft.StateLeader && m.Term >= s.Term {
			m.LogTerm = s.Term
		}
		m.Commit = m.Index + 1
		m.Entries = []*raftpb.Entry{{Index: m.Index + 1, Term: m.Term, Data: []byte("x")}}
	case raftpb.MsgAppResp:
		m.Index, m.RejectHint = s.LastIndex, 3
	case raftpb.MsgTransferLeader:
		m.From = 3
	case raftpb.MsgVote, raftpb.MsgPreVote: // the candidate's log is up to date
		m.From, m.Index, m.LogTerm = 3, s.LastIndex, m.Term
	case raftpb.MsgSnap:
		m.Snapshot = snapshotOf(max(m.Term, 1), 9)
	case raftpb.MsgHeartbeat:
		m.Commit = 3
	case raftpb.MsgReadIndex, raftpb.MsgReadIndexResp:
		m.Entries = []*raftpb.Entry{{Data: []byte("key")}}
		m.Epoch = 1
	case raftpb.MsgTimeoutNow:
		m.Epoch = 1
	}
	return m
}

// expect prepares the member for the response m. If the member's role allows it, expect starts the
// read or the transfer that m answers.
func (d decision) expect(l *testMember, m *raftpb.Message) {
	switch {
	case m.Type == raftpb.MsgReadIndexResp && (d.role == "follower" || d.role == "learner"):
		l.startRead()
		m.Entries, m.Index = l.allSent[len(l.allSent)-1].Entries, 3
	case m.Type == raftpb.MsgTimeoutNowRefused && d.role == "leader":
		require.NoError(l.t, l.TransferLeader(2))
	}
	l.takeSent()
}

var stepErrors = map[string]error{
	"local": raft.ErrStepLocalMsg, "malformed": raft.ErrMalformed, "two histories": raft.ErrTwoHistories,
	"proposal dropped": raft.ErrProposalDropped, "transfer failed": raft.ErrTransferFailed,
}

// effects passes the message to the member, and describes what happens.
func (d decision) effects(t *testing.T) string {
	l := d.member(t)
	m := d.newMessage(l.Status())
	d.expect(l, m)
	before := l.Status()
	err := l.step(m)
	var seen []string
	for name, known := range stepErrors {
		if errors.Is(err, known) {
			seen = append(seen, name)
		}
	}
	require.Equal(t, err != nil, len(seen) == 1, "an unknown error: %v", err)
	after := l.Status()
	seen = append(seen, changes(before, after)...)
	if errors.Is(err, raft.ErrTwoHistories) {
		l.saveMark()
	} else {
		l.handle()
	}
	for _, m := range l.newlySent {
		name := shortName(m.Type)
		if m.Reject {
			name += "!"
		}
		seen = append(seen, fmt.Sprintf("%s=>%d", name, m.To))
	}
	for _, r := range l.transfers {
		seen = append(seen, fmt.Sprintf("transfer to %d ended", r.Target))
	}
	for _, s := range l.reads {
		if s.Err != nil {
			seen = append(seen, "read dropped")
			continue
		}
		seen = append(seen, fmt.Sprintf("read at %d", s.Index))
	}
	if len(seen) == 0 {
		require.Equal(t, before, after)
		return "ignored"
	}
	return strings.Join(seen, ", ")
}

func changes(before, after raft.Status) (seen []string) {
	note := func(differs bool, format string, args ...any) {
		if differs {
			seen = append(seen, fmt.Sprintf(format, args...))
		}
	}
	note(after.RaftState != before.RaftState, "%v", after.RaftState)
	note(after.Term != before.Term, "term+%d", after.Term-before.Term)
	note(after.Vote != before.Vote && after.Vote != raft.None, "votes %d", after.Vote)
	note(after.Lead != before.Lead, "leader %d", after.Lead)
	note(after.LastIndex != before.LastIndex, "log %d", after.LastIndex)
	note(after.Commit != before.Commit, "commit %d", after.Commit)
	note(after.LeadTransferee != raft.None && after.LeadTransferee != before.LeadTransferee, "transfer to %d", after.LeadTransferee)
	return seen
}

// decisions lists the effects of each message on each role. A line has four results: for a message
// without a term, with a lower term than the member, with the same term, and with a higher one.
//   - "local" and "malformed" are errors without an effect.
//   - "ignored" means no effect and no error.
//   - "X=>2" is a message of type X to member 2. "X!=>2" is such a message with Reject set.
const decisions = `
-1, 19, 20, 21, 22, 24, 99, 101, 1073741824
  others                       | malformed                  | malformed                  | malformed                                              | malformed
Hup, Beat, Unreachable, SnapStatus, CheckQuorum, ForgetLeader
  others                       | local                      | local                      | local                                                  | local
Prop
  follower, learner            | Prop=>2                    | proposal dropped           | Prop=>2                                                | proposal dropped
  leader                       | log 6, App=>2              | proposal dropped           | log 6, App=>2                                          | proposal dropped
  others                       | proposal dropped           | proposal dropped           | proposal dropped                                       | proposal dropped
App
  follower, learner            | malformed                  | AppResp!=>2                | log 4, commit 4, AppResp=>2                            | term+1, log 4, commit 4, AppResp=>2
  lone follower, lone learner  | malformed                  | AppResp!=>2                | leader 2, log 4, commit 4, AppResp=>2                  | term+1, leader 2, log 4, commit 4, AppResp=>2
  pre-candidate, candidate     | malformed                  | AppResp!=>2                | follower, leader 2, log 4, commit 4, AppResp=>2        | follower, term+1, leader 2, log 4, commit 4, AppResp=>2
  leader                       | malformed                  | AppResp!=>2                | two histories                                          | follower, term+1, leader 2, log 6, commit 6, AppResp=>2
AppResp
  follower, learner            | malformed                  | ignored                    | ignored                                                | term+1, leader 0
  lone follower, lone learner  | malformed                  | ignored                    | ignored                                                | term+1
  pre-candidate, candidate     | malformed                  | ignored                    | ignored                                                | follower, term+1
  leader                       | malformed                  | ignored                    | commit 5, App=>2                                       | follower, term+1, leader 0
Vote
  follower, learner, leader    | malformed                  | VoteResp!=>3               | VoteResp!=>3                                           | ignored
  lone follower, lone learner  | malformed                  | VoteResp!=>3               | votes 3, VoteResp=>3                                   | term+1, votes 3, VoteResp=>3
  pre-candidate                | malformed                  | VoteResp!=>3               | votes 3, VoteResp=>3                                   | follower, term+1, votes 3, VoteResp=>3
  candidate                    | malformed                  | VoteResp!=>3               | VoteResp!=>3                                           | follower, term+1, votes 3, VoteResp=>3
VoteResp
  follower, learner            | malformed                  | ignored                    | ignored                                                | term+1, leader 0
  lone follower, lone learner  | malformed                  | ignored                    | ignored                                                | term+1
  pre-candidate                | malformed                  | ignored                    | ignored                                                | follower, term+1
  candidate                    | malformed                  | ignored                    | leader, leader 1, log 4, App=>2, App=>3                | follower, term+1
  leader                       | malformed                  | ignored                    | ignored                                                | follower, term+1, leader 0
Snap
  follower, learner            | malformed                  | AppResp!=>2                | log 9, commit 9, AppResp=>2                            | term+1, log 9, commit 9, AppResp=>2
  lone follower, lone learner  | malformed                  | AppResp!=>2                | leader 2, log 9, commit 9, AppResp=>2                  | term+1, leader 2, log 9, commit 9, AppResp=>2
  pre-candidate, candidate     | malformed                  | AppResp!=>2                | follower, leader 2, log 9, commit 9, AppResp=>2        | follower, term+1, leader 2, log 9, commit 9, AppResp=>2
  leader                       | malformed                  | AppResp!=>2                | two histories                                          | follower, term+1, leader 2, log 9, commit 9, AppResp=>2
Heartbeat
  follower, learner            | malformed                  | AppResp!=>2                | HeartbeatResp=>2                                       | term+1, HeartbeatResp=>2
  lone follower, lone learner  | malformed                  | AppResp!=>2                | leader 2, HeartbeatResp=>2                             | term+1, leader 2, HeartbeatResp=>2
  pre-candidate, candidate     | malformed                  | AppResp!=>2                | follower, leader 2, HeartbeatResp=>2                   | follower, term+1, leader 2, HeartbeatResp=>2
  leader                       | malformed                  | AppResp!=>2                | two histories                                          | follower, term+1, leader 2, HeartbeatResp=>2
HeartbeatResp
  follower, learner            | malformed                  | ignored                    | ignored                                                | term+1, leader 0
  lone follower, lone learner  | malformed                  | ignored                    | ignored                                                | term+1
  pre-candidate, candidate     | malformed                  | ignored                    | ignored                                                | follower, term+1
  leader                       | malformed                  | ignored                    | App=>2                                                 | follower, term+1, leader 0
TransferLeader
  follower, learner            | TransferLeader=>2          | TransferLeader=>2          | TransferLeader=>2                                      | TransferLeader=>2
  leader                       | transfer to 3, App=>3      | transfer to 3, App=>3      | transfer to 3, App=>3                                  | transfer to 3, App=>3
  others                       | transfer failed            | transfer failed            | transfer failed                                        | transfer failed
TimeoutNow
  follower                     | malformed                  | ignored                    | candidate, term+1, votes 1, leader 0, Vote=>2, Vote=>3 | candidate, term+2, votes 1, leader 0, Vote=>2, Vote=>3
  lone follower, pre-candidate | malformed                  | ignored                    | candidate, term+1, votes 1, Vote=>2, Vote=>3           | candidate, term+2, votes 1, Vote=>2, Vote=>3
  learner                      | malformed                  | ignored                    | TimeoutNowRefused=>2                                   | term+1, leader 0, TimeoutNowRefused=>2
  lone learner                 | malformed                  | ignored                    | TimeoutNowRefused=>2                                   | term+1, TimeoutNowRefused=>2
  candidate                    | malformed                  | ignored                    | term+1, Vote=>2, Vote=>3                               | term+2, Vote=>2, Vote=>3
  leader                       | malformed                  | ignored                    | ignored                                                | candidate, term+2, leader 0, Vote=>2, Vote=>3
ReadIndex
  leader                       | Heartbeat=>2, Heartbeat=>3 | Heartbeat=>2, Heartbeat=>3 | Heartbeat=>2, Heartbeat=>3                             | Heartbeat=>2, Heartbeat=>3
  others                       | ReadIndexResp!=>2          | ReadIndexResp!=>2          | ReadIndexResp!=>2                                      | ReadIndexResp!=>2
ReadIndexResp
  follower, learner            | malformed                  | ignored                    | read at 3                                              | term+1, leader 0, read dropped
  lone follower, lone learner  | malformed                  | ignored                    | ignored                                                | term+1
  pre-candidate, candidate     | malformed                  | ignored                    | ignored                                                | follower, term+1
  leader                       | malformed                  | ignored                    | ignored                                                | follower, term+1, leader 0
PreVote
  follower, learner, leader    | malformed                  | PreVoteResp!=>3            | PreVoteResp!=>3                                        | PreVoteResp!=>3
  candidate                    | malformed                  | PreVoteResp!=>3            | PreVoteResp!=>3                                        | PreVoteResp=>3
  others                       | malformed                  | PreVoteResp!=>3            | PreVoteResp=>3                                         | PreVoteResp=>3
PreVoteResp
  pre-candidate                | malformed                  | ignored                    | ignored                                                | candidate, term+1, votes 1, Vote=>2, Vote=>3
  others                       | malformed                  | ignored                    | ignored                                                | ignored
TimeoutNowRefused
  follower, learner            | malformed                  | ignored                    | ignored                                                | term+1, leader 0
  lone follower, lone learner  | malformed                  | ignored                    | ignored                                                | term+1
  pre-candidate, candidate     | malformed                  | ignored                    | ignored                                                | follower, term+1
  leader                       | malformed                  | ignored                    | transfer to 2 ended                                    | follower, term+1, leader 0
AppResp!
  follower, learner            | malformed                  | ignored                    | ignored                                                | term+1, leader 0
  lone follower, lone learner  | malformed                  | ignored                    | ignored                                                | term+1
  pre-candidate, candidate     | malformed                  | ignored                    | ignored                                                | follower, term+1
  leader                       | malformed                  | ignored                    | App=>2                                                 | follower, term+1, leader 0
VoteResp!
  follower, learner            | malformed                  | ignored                    | ignored                                                | term+1, leader 0
  lone follower, lone learner  | malformed                  | ignored                    | ignored                                                | term+1
  pre-candidate, candidate     | malformed                  | ignored                    | ignored                                                | follower, term+1
  leader                       | malformed                  | ignored                    | ignored                                                | follower, term+1, leader 0
PreVoteResp!
  follower, learner            | malformed                  | ignored                    | ignored                                                | term+1, leader 0
  lone follower, lone learner  | malformed                  | ignored                    | ignored                                                | term+1
  pre-candidate, candidate     | malformed                  | ignored                    | ignored                                                | follower, term+1
  leader                       | malformed                  | ignored                    | ignored                                                | follower, term+1, leader 0
ReadIndexResp!
  follower, learner            | malformed                  | ignored                    | read dropped                                           | term+1, leader 0, read dropped
  lone follower, lone learner  | malformed                  | ignored                    | ignored                                                | term+1
  pre-candidate, candidate     | malformed                  | ignored                    | ignored                                                | follower, term+1
  leader                       | malformed                  | ignored                    | ignored                                                | follower, term+1, leader 0
`

func parseDecisions(t *testing.T) map[decision]string {
	res := map[decision]string{}
	var messages, undecided []string
	for line := range strings.Lines(strings.Trim(decisions, "\n")) {
		if !strings.HasPrefix(line, " ") {
			messages, undecided = strings.Split(strings.TrimSpace(line), ", "), slices.Clone(stepRoles)
			continue
		}
		cells := strings.Split(line, "|")
		require.Len(t, cells, 1+len(stepTerms), line)
		roles := slices.Clone(undecided)
		if list := strings.TrimSpace(cells[0]); list != "others" {
			roles = strings.Split(list, ", ")
		}
		for _, role := range roles {
			require.Contains(t, undecided, role, "unknown, or decided twice: %v", messages)
			undecided = slices.DeleteFunc(undecided, func(r string) bool { return r == role })
			for i, term := range stepTerms {
				for _, message := range messages {
					res[decision{role: role, message: message, term: term}] = strings.TrimSpace(cells[1+i])
				}
			}
		}
	}
	return res
}

func TestStepTable(t *testing.T) {
	want := parseDecisions(t)
	for _, message := range stepMessages() {
		for _, role := range stepRoles {
			t.Run(message+" to a "+role, func(t *testing.T) {
				for _, term := range stepTerms {
					d := decision{role: role, message: message, term: term}
					require.Contains(t, want, d, "missing in the table")
					require.Equal(t, want[d], d.effects(t), "term of the message: %s", term)
					delete(want, d)
				}
			})
		}
	}
	require.Empty(t, want, "unknown roles or messages in the table")
}

func TestStepRefusesMalformedMessages(t *testing.T) {
	withoutVoters := snapshotOf(1, 5)
	withoutVoters.Metadata.ConfState = nil
	for says, m := range map[string]*raftpb.Message{
		"a proposed entry is nil":     {Type: raftpb.MsgProp, Entries: []*raftpb.Entry{nil}},
		"has the unknown type 7":      {Type: raftpb.MsgProp, Entries: []*raftpb.Entry{{Type: 7}}},
		"must have no entries":        {Type: raftpb.MsgApp, Term: 1, Index: 1, LogTerm: 1, FollowerCommit: true, Entries: entries(2, 1)},
		"LogTerm (1) must equal Term": {Type: raftpb.MsgApp, Term: 2, Index: 1, LogTerm: 1, FollowerCommit: true},
		"ConfState has no voters":     {Type: raftpb.MsgSnap, Term: 1, Snapshot: withoutVoters},
	} {
		t.Run(says, func(t *testing.T) {
			l := startMember(t, stored{log: []uint64{1}, config: followerCommit})
			l.handle()
			m.From = 2
			before := l.BasicStatus()
			err := l.Step(m)
			require.ErrorIs(t, err, raft.ErrMalformed)
			require.ErrorContains(t, err, says)
			require.Empty(t, l.takeSent())
			require.Equal(t, before, l.BasicStatus())
		})
	}
}
