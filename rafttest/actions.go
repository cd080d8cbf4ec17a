package rafttest

import "github.com/raft/raft/rafttest/internal/coresim"

// The kinds of actions. The comments refer to the fields of an [Action].
const (
	// ActTick advances the clock of Member by N ticks, one by one. If Member is 0, it advances all
	// clocks in turn.
	ActTick ActionKind = coresim.ActTick
	// ActLate advances the clock of Member by N ticks at once, as after a pause (TickN).
	ActLate ActionKind = coresim.ActLate
	// ActTimeout gives Member ticks until its role or term changes, but at most 3*ElectionTick of
	// them. A leader gets only one tick.
	ActTimeout ActionKind = coresim.ActTimeout
	// ActDeliver delivers Message to its receiver.
	ActDeliver ActionKind = coresim.ActDeliver
	// ActDrop drops Message.
	ActDrop ActionKind = coresim.ActDrop
	// ActDuplicate duplicates Message in the network, so that it can be delivered twice.
	ActDuplicate ActionKind = coresim.ActDuplicate
	// ActWrite completes the N oldest pending writes of Member, and so makes them durable.
	ActWrite ActionKind = coresim.ActWrite
	// ActApply applies the N oldest batches of committed entries at Member; 0 means one.
	ActApply ActionKind = coresim.ActApply
	// ActCrash crashes Member partway through its pending writes. Each snapshot, entry and hard state in
	// them counts as one unit. The first N units reach the disk, and the rest are lost.
	ActCrash ActionKind = coresim.ActCrash
	// ActPause suspends Member until ActResume, ActCrash or ActStop. ActResume ends the pause, and
	// advances the clock of Member at once by all ticks that it has missed, and N more.
	ActPause  ActionKind = coresim.ActPause
	ActResume ActionKind = coresim.ActResume
	// ActRestart restarts Member from its disk. N is a bit mask of options. With the value 1, the member
	// runs with the opposite of Setup.DisablePreVote, and without Setup.FollowerCommit, until its next
	// restart. With the value 2, its disk is erased first, which is allowed only for a removed member.
	ActRestart ActionKind = coresim.ActRestart
	// ActStart starts Member for the first time, with an empty disk.
	ActStart ActionKind = coresim.ActStart
	// ActStop stops Member because it was removed from the configuration.
	ActStop ActionKind = coresim.ActStop
	// ActLose destroys the disk of Member, which must be down. This id is never started again.
	ActLose ActionKind = coresim.ActLose
	// ActCorrupt corrupts the entry at index N on the disk of Member. Reading the entry then fails.
	ActCorrupt ActionKind = coresim.ActCorrupt
	// ActPropose proposes Data at Member. If N is 1, the proposal is valid only in Member's current term,
	// as with RawNode.ProposeIn.
	ActPropose ActionKind = coresim.ActPropose
	// ActRead asks Member for a linearizable read. Data is passed to StateMachine.Query.
	ActRead ActionKind = coresim.ActRead
	// ActChange proposes the configuration change Change at Member. If N is 1, the proposal is valid only
	// in Member's current term, as with RawNode.ProposeConfChangeIn.
	ActChange ActionKind = coresim.ActChange
	// ActTransfer asks Member for a transfer of leadership to Target.
	ActTransfer ActionKind = coresim.ActTransfer
	// ActCampaign tells Member to campaign.
	ActCampaign ActionKind = coresim.ActCampaign
	// ActForget tells Member to forget its leader.
	ActForget ActionKind = coresim.ActForget
	// ActCompact takes a snapshot of the applied state of Member, and compacts its log. The last N
	// entries that the snapshot covers stay in the log.
	ActCompact ActionKind = coresim.ActCompact
	// ActUnreachable tells Member that messages to Target may be lost.
	ActUnreachable ActionKind = coresim.ActUnreachable
	// ActSnapshotDone and ActSnapshotFailed tell Member the outcome of its snapshot for Target.
	ActSnapshotDone   ActionKind = coresim.ActSnapshotDone
	ActSnapshotFailed ActionKind = coresim.ActSnapshotFailed
)
