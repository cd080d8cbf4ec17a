// Package simrule names the rules that the simulators of the core and of replica check.
package simrule

// Rule is a property that must hold in every run.
type Rule string

// The rules. Package rafttest exports them, and says what they mean.
const (
	ElectionSafety         Rule = "election safety"
	VoteRestriction        Rule = "vote restriction"
	LeaderAppendOnly       Rule = "leader append-only"
	LogMatching            Rule = "log matching"
	LeaderCompleteness     Rule = "leader completeness"
	StateMachineSafety     Rule = "state machine safety"
	CommittedIsDurable     Rule = "committed is durable"
	OnlyGrows              Rule = "only grows"
	MatchTruth             Rule = "match truth"
	PromisesAreDurable     Rule = "promises are durable"
	ConfigurationSafety    Rule = "configuration safety"
	NoConfigGap            Rule = "no config gap"
	PreVotePurity          Rule = "pre-vote purity"
	LeaseExclusivity       Rule = "lease exclusivity"
	ReadsAreFresh          Rule = "reads are fresh"
	ReadsAreConfirmed      Rule = "reads are confirmed"
	ReadsAreAnsweredOnce   Rule = "reads are answered once"
	ReadKeysAreNew         Rule = "read keys are new"
	Linearizability        Rule = "linearizability"
	LeaderIsFollowed       Rule = "a leader is followed"
	Loyalty                Rule = "who hears a leader is loyal"
	VotersWait             Rule = "voters wait"
	AnswersFit             Rule = "answers fit"
	LeaderIsTold           Rule = "who leads is told"
	QuorumKeepsLeader      Rule = "a quorum keeps the leader"
	LateTicks              Rule = "late ticks end no timeout"
	TransferHoldsProposals Rule = "transfer holds proposals"
	BoundProposals         Rule = "bound proposals"
	Limits                 Rule = "limits"
	BackgroundFetches      Rule = "background fetches"
	Invariants             Rule = "invariants"
	NoPanic                Rule = "no panic"
	NoFalseAlarm           Rule = "no false alarm"

	OneLeader          Rule = "one leader"
	StableTerms        Rule = "stable terms"
	JointExits         Rule = "joint exits"
	Convergence        Rule = "convergence"
	Progress           Rule = "progress"
	Calm               Rule = "calm"
	ReadsAreAnswered   Rule = "reads are answered"
	TransfersSucceed   Rule = "transfers succeed"
	AckedWritesSurvive Rule = "acked writes survive"
)
