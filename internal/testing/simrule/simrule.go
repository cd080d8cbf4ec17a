// Package simrule names the rules that the simulators of the core and of replica check.
package simrule

// Rule is a property that must hold in every run.
type Rule string

// The rules. Most safety rules are checked after every action, and most liveness rules after the
// faults have ended.
const (
	// ElectionSafety: in each term, at most one member becomes leader, and only once (§5.2).
	ElectionSafety Rule = "election safety"
	// VoteRestriction: a member grants votes and pre-votes only to candidates whose log is at least
	// as up to date as its own (§5.4.1).
	VoteRestriction Rule = "vote restriction"
	// LeaderAppendOnly: a leader never removes or replaces entries of its log (§5.3).
	LeaderAppendOnly Rule = "leader append-only"
	// LogMatching: logs with an entry of the same index and term are equal up to that entry (§5.3).
	LogMatching Rule = "log matching"
	// LeaderCompleteness: a leader's log has all entries committed in earlier terms (§5.4).
	LeaderCompleteness Rule = "leader completeness"
	// StateMachineSafety: if a member has committed or applied an entry at an index, no other
	// member commits or applies a different one there (§5.4.3).
	StateMachineSafety Rule = "state machine safety"
	// CommittedIsDurable: the entries that a leader commits are on the disks of a quorum. The
	// entries that a member applies are on its own disk.
	CommittedIsDurable Rule = "committed is durable"
	// OnlyGrows: the term, the commit index, the applied index and the leader's match index for each
	// follower never decrease.
	OnlyGrows Rule = "only grows"
	// MatchTruth: the leader's match index for a follower is accurate. The follower has all entries up to
	// that index, and all that it acknowledges. These entries are on its disk, and equal to the leader's.
	MatchTruth Rule = "match truth"
	// PromisesAreDurable: a message is sent only after the term, vote or entries that it promises
	// are on disk.
	PromisesAreDurable Rule = "promises are durable"
	// ConfigurationSafety: all members get the same configuration from the same log. Each majority
	// shares a member with each majority of the next configuration. Only one change is in progress
	// at a time (thesis §4.1).
	ConfigurationSafety Rule = "configuration safety"
	// NoConfigGap: a candidate has applied every configuration change that it knows to be committed.
	// Of all the changes in its log, only the last may be unapplied (thesis §4.1).
	NoConfigGap Rule = "no config gap"
	// PreVotePurity: a member that asks for pre-votes, or answers such a request, changes neither
	// its term nor its vote (thesis §9.6).
	PreVotePurity Rule = "pre-vote purity"
	// LeaseExclusivity: while a leader may serve reads by its lease, no member leads a later term,
	// and none can be elected. To prevent an election, a quorum must have promised to grant no
	// votes, and the leader must have told no member to campaign (thesis §6.4.1).
	LeaseExclusivity Rule = "lease exclusivity"
	// ReadsAreFresh: a read sees all entries committed before its request (thesis §6.4).
	ReadsAreFresh Rule = "reads are fresh"
	// ReadsAreConfirmed: without a lease, a leader responds to another member's read request only after a
	// quorum has confirmed its leadership. The leader itself, the requesting member, and the members that
	// have responded to a heartbeat since the request count toward that quorum.
	ReadsAreConfirmed Rule = "reads are confirmed"
	// ReadsAreAnsweredOnce: every read result belongs to a read request that is still pending.
	ReadsAreAnsweredOnce Rule = "reads are answered once"
	// ReadKeysAreNew: a member never uses the same key (the identifier that matches a response to its
	// request) for two read index requests, not even if it was removed and has returned with an empty
	// disk.
	ReadKeysAreNew Rule = "read keys are new"
	// Linearizability: the history of client operations is linearizable, that is, a single server could
	// have given the same responses.
	Linearizability Rule = "linearizability"
	// LeaderIsFollowed: a member that receives a message from the leader of its term becomes that leader's
	// follower (§5.2).
	LeaderIsFollowed Rule = "a leader is followed"
	// Loyalty: a disruptive candidate cannot depose a healthy leader (leader stickiness). With
	// check-quorum, a member that heard from its leader within the minimum election timeout grants no
	// votes, unless that leader asked the candidate to campaign (thesis §4.2.3).
	Loyalty Rule = "who hears a leader is loyal"
	// VotersWait: a member that has voted for another member does not campaign by its own timer
	// within the minimum election timeout (§5.2).
	VotersWait Rule = "voters wait"
	// AnswersFit: responses match their requests. A heartbeat response echoes the Context and Epoch fields
	// of the heartbeat. The epoch (Message.Epoch) is a number by which the leader recognizes messages from
	// before a member's removal. If a member is removed and added again, the leader gives it a new epoch.
	// Once the member knows the new epoch, it ignores messages with the old one.
	AnswersFit Rule = "answers fit"
	// LeaderIsTold: Ready.SoftState notifies the application of each change of leader, and of each change
	// of a member's role.
	LeaderIsTold Rule = "who leads is told"
	// QuorumKeepsLeader: with check-quorum, a leader steps down if it has not heard from a quorum
	// for two election timeouts (thesis §6.2).
	QuorumKeepsLeader Rule = "a quorum keeps the leader"
	// LateTicks: if a member gets several ticks at once, as after a pause, these ticks start no
	// election and make no leader step down. This gives the member time to handle the messages that
	// arrived during the pause.
	LateTicks Rule = "late ticks end no timeout"
	// TransferHoldsProposals: during a transfer of leadership, the leader accepts no proposals and
	// makes none of its own, so that the target can catch up (thesis §3.10).
	TransferHoldsProposals Rule = "transfer holds proposals"
	// BoundProposals: a proposal made with RawNode.ProposeIn(term, ...) is appended only in that
	// term. If the proposer applies an entry of a later term without having applied the proposal,
	// no member ever applies the proposal.
	BoundProposals Rule = "bound proposals"
	// Limits: message sizes, in-flight appends and queues stay within the limits set in raft.Config.
	// A leader holds entries back from a follower only as these limits allow.
	Limits Rule = "limits"
	// BackgroundFetches: with Setup.BackgroundFetch, a running member reads no snapshot itself, and no
	// entries except uncommitted ones when it is elected or commits them. A failed fetch stops the
	// member if it still needs the result, and only then.
	BackgroundFetches Rule = "background fetches"
	// Invariants: RawNode.CheckInvariants finds no fault.
	Invariants Rule = "invariants"
	// NoPanic: no code panics.
	NoPanic Rule = "no panic"
	// NoFalseAlarm: a member with an intact disk starts, and does not stop because of an error.
	NoFalseAlarm Rule = "no false alarm"

	// OneLeader: after faults end, one member leads, and the others follow it.
	OneLeader Rule = "one leader"
	// StableTerms: once a cluster has recovered from faults, its leader and its term do not change.
	StableTerms Rule = "stable terms"
	// JointExits: if a joint configuration should end automatically, the leader proposes its end
	// within a heartbeat interval, and this change is eventually applied.
	JointExits Rule = "joint exits"
	// Convergence: after faults end, all members finally hold and apply the same log.
	Convergence Rule = "convergence"
	// Progress: after faults end, new writes and reads succeed.
	Progress Rule = "progress"
	// Calm: there are no message storms. An idle cluster sends only a few messages per member and tick,
	// and messages do not keep triggering new messages forever.
	Calm Rule = "calm"
	// ReadsAreAnswered: every read gets a result or an error.
	ReadsAreAnswered Rule = "reads are answered"
	// TransfersSucceed: in an idle, healthy cluster, a leadership transfer to a running voter makes it the
	// leader, and the caller learns the result (thesis §3.10). In any cluster, the reported result of a
	// transfer is correct, and only voters get MsgTimeoutNow.
	TransfersSucceed Rule = "transfers succeed"
	// AckedWritesSurvive: no acknowledged command is lost.
	AckedWritesSurvive Rule = "acked writes survive"
)
