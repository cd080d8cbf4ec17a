package rafttest

import (
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/trace"
)

// Violation describes a broken [Rule]. It is an error.
type Violation struct {
	Rule Rule
	// Detail says which values broke the rule. It may have several lines.
	Detail string
	// Members and Cells identify the members and log entries involved.
	Members []uint64
	Cells   []trace.Cell
}

func (v *Violation) Error() string { return v.internal().Error() }

func violationOf(v *coresim.Violation) *Violation {
	if v == nil {
		return nil
	}
	return &Violation{Rule: v.Rule, Detail: v.Detail, Members: v.Members, Cells: v.Cells}
}

func (v *Violation) internal() *coresim.Violation {
	if v == nil {
		return nil
	}
	return &coresim.Violation{Rule: v.Rule, Detail: v.Detail, Members: v.Members, Cells: v.Cells}
}

// Rule is a property that must hold in every run of the simulator.
//
// A bug in your state machine usually breaks StateMachineSafety, Linearizability or NoPanic. The
// rules of [Watch] and [Program] are in
// https://github.com/raft/raft/blob/main/docs/core/contract.md.
type Rule = simrule.Rule

// The rules of the simulator. Most safety rules are checked after every action, and most liveness
// rules after the faults have ended. Sections are those of the Raft paper, or of Ongaro's thesis.
const (
	// ElectionSafety: in each term, at most one member becomes leader, and only once (§5.2).
	ElectionSafety Rule = simrule.ElectionSafety
	// VoteRestriction: a member grants votes and pre-votes only to candidates whose log is at least
	// as up to date as its own (§5.4.1).
	VoteRestriction Rule = simrule.VoteRestriction
	// LeaderAppendOnly: a leader never removes or replaces entries of its log (§5.3).
	LeaderAppendOnly Rule = simrule.LeaderAppendOnly
	// LogMatching: logs with an entry of the same index and term are equal up to that entry (§5.3).
	LogMatching Rule = simrule.LogMatching
	// LeaderCompleteness: a leader's log has all entries committed in earlier terms (§5.4).
	LeaderCompleteness Rule = simrule.LeaderCompleteness
	// StateMachineSafety: if a member has committed or applied an entry at an index, no other
	// member commits or applies a different one there (§5.4.3).
	StateMachineSafety Rule = simrule.StateMachineSafety
	// CommittedIsDurable: the entries that a leader commits are on the disks of a quorum. The
	// entries that a member applies are on its own disk.
	CommittedIsDurable Rule = simrule.CommittedIsDurable
	// OnlyGrows: the term, the commit index, the applied index and the leader's match index for each
	// follower never decrease.
	OnlyGrows Rule = simrule.OnlyGrows
	// MatchTruth: the leader's match index for a follower is accurate. The follower has all entries up to
	// that index, and all that it acknowledges. These entries are on its disk, and equal to the leader's.
	MatchTruth Rule = simrule.MatchTruth
	// PromisesAreDurable: a message is sent only after the term, vote or entries that it promises
	// are on disk.
	PromisesAreDurable Rule = simrule.PromisesAreDurable
	// ConfigurationSafety: all members get the same configuration from the same log. Each majority
	// shares a member with each majority of the next configuration. Only one change is in progress
	// at a time (thesis §4.1).
	ConfigurationSafety Rule = simrule.ConfigurationSafety
	// NoConfigGap: a candidate has applied every configuration change that it knows to be committed.
	// Of all the changes in its log, only the last may be unapplied (thesis §4.1).
	NoConfigGap Rule = simrule.NoConfigGap
	// PreVotePurity: a member that asks for pre-votes, or answers such a request, changes neither
	// its term nor its vote (thesis §9.6).
	PreVotePurity Rule = simrule.PreVotePurity
	// LeaseExclusivity: while a leader may serve reads by its lease, no member leads a later term,
	// and none can be elected. To prevent an election, a quorum must have promised to grant no
	// votes, and the leader must have told no member to campaign (thesis §6.4.1).
	LeaseExclusivity Rule = simrule.LeaseExclusivity
	// ReadsAreFresh: a read sees all entries committed before its request (thesis §6.4).
	ReadsAreFresh Rule = simrule.ReadsAreFresh
	// ReadsAreConfirmed: without a lease, a leader responds to another member's read request only after a
	// quorum has confirmed its leadership. The leader itself, the requesting member, and the members that
	// have responded to a heartbeat since the request count toward that quorum.
	ReadsAreConfirmed Rule = simrule.ReadsAreConfirmed
	// ReadsAreAnsweredOnce: every read result belongs to a read request that is still pending.
	ReadsAreAnsweredOnce Rule = simrule.ReadsAreAnsweredOnce
	// ReadKeysAreNew: a member never uses the same key (the identifier that matches a response to its
	// request) for two read index requests, not even if it was removed and has returned with an empty
	// disk.
	ReadKeysAreNew Rule = simrule.ReadKeysAreNew
	// Linearizability: the history of client operations is linearizable, that is, a single server could
	// have given the same responses.
	Linearizability Rule = simrule.Linearizability
	// LeaderIsFollowed: a member that receives a message from the leader of its term becomes that leader's
	// follower (§5.2).
	LeaderIsFollowed Rule = simrule.LeaderIsFollowed
	// Loyalty: a disruptive candidate cannot depose a healthy leader (leader stickiness). With
	// check-quorum, a member that heard from its leader within the minimum election timeout grants no
	// votes, unless that leader asked the candidate to campaign (thesis §4.2.3).
	Loyalty Rule = simrule.Loyalty
	// VotersWait: a member that has voted for another member does not campaign by its own timer
	// within the minimum election timeout (§5.2).
	VotersWait Rule = simrule.VotersWait
	// AnswersFit: responses match their requests. A heartbeat response echoes the Context and Epoch fields
	// of the heartbeat. The epoch (Message.Epoch) is a number by which the leader recognizes messages from
	// before a member's removal. If a member is removed and added again, the leader gives it a new epoch.
	// Once the member knows the new epoch, it ignores messages with the old one.
	AnswersFit Rule = simrule.AnswersFit
	// LeaderIsTold: Ready.SoftState notifies the application of each change of leader, and of each change
	// of a member's role.
	LeaderIsTold Rule = simrule.LeaderIsTold
	// QuorumKeepsLeader: with check-quorum, a leader steps down if it has not heard from a quorum
	// for two election timeouts (thesis §6.2).
	QuorumKeepsLeader Rule = simrule.QuorumKeepsLeader
	// LateTicks: if a member gets several ticks at once, as after a pause, these ticks start no
	// election and make no leader step down. This gives the member time to handle the messages that
	// arrived during the pause.
	LateTicks Rule = simrule.LateTicks
	// TransferHoldsProposals: during a transfer of leadership, the leader accepts no proposals and
	// makes none of its own, so that the target can catch up (thesis §3.10).
	TransferHoldsProposals Rule = simrule.TransferHoldsProposals
	// BoundProposals: a proposal made with RawNode.ProposeIn(term, ...) is appended only in that
	// term. If the proposer applies an entry of a later term without having applied the proposal,
	// no member ever applies the proposal.
	BoundProposals Rule = simrule.BoundProposals
	// Limits: message sizes, in-flight appends and queues stay within the limits set in raft.Config.
	// A leader holds entries back from a follower only as these limits allow.
	Limits Rule = simrule.Limits
	// BackgroundFetches: with Setup.BackgroundFetch, a running member reads no snapshot itself, and no
	// entries except uncommitted ones when it is elected or commits them. A failed fetch stops the
	// member if it still needs the result, and only then.
	BackgroundFetches Rule = simrule.BackgroundFetches
	// Invariants: RawNode.CheckInvariants finds no fault.
	Invariants Rule = simrule.Invariants
	// NoPanic: no code panics.
	NoPanic Rule = simrule.NoPanic
	// NoFalseAlarm: a member with an intact disk starts, and does not stop because of an error.
	NoFalseAlarm Rule = simrule.NoFalseAlarm

	// OneLeader: after faults end, one member leads, and the others follow it.
	OneLeader Rule = simrule.OneLeader
	// StableTerms: once a cluster has recovered from faults, its leader and its term do not change.
	StableTerms Rule = simrule.StableTerms
	// JointExits: if a joint configuration should end automatically, the leader proposes its end
	// within a heartbeat interval, and this change is eventually applied.
	JointExits Rule = simrule.JointExits
	// Convergence: after faults end, all members finally hold and apply the same log.
	Convergence Rule = simrule.Convergence
	// Progress: after faults end, new writes and reads succeed.
	Progress Rule = simrule.Progress
	// Calm: there are no message storms. An idle cluster sends only a few messages per member and tick,
	// and messages do not keep triggering new messages forever.
	Calm Rule = simrule.Calm
	// ReadsAreAnswered: every read gets a result or an error.
	ReadsAreAnswered Rule = simrule.ReadsAreAnswered
	// TransfersSucceed: in an idle, healthy cluster, a leadership transfer to a running voter makes it the
	// leader, and the caller learns the result (thesis §3.10). In any cluster, the reported result of a
	// transfer is correct, and only voters get MsgTimeoutNow.
	TransfersSucceed Rule = simrule.TransfersSucceed
	// AckedWritesSurvive: no acknowledged command is lost.
	AckedWritesSurvive Rule = simrule.AckedWritesSurvive
)
