package coresim

import (
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// Member holds the RawNode, the disk and the state machine of a member, and what the checks
// remember of it.
type Member struct {
	ID     uint64
	Node   *raft.RawNode // nil if the member is down
	Disk   *disk
	starts uint64

	machine sessions
	// Batches hold the committed entries and snapshots that wait to be applied.
	Batches []Batch
	// Applied is the index of the last applied entry, and Config is the configuration at this
	// index.
	Applied uint64
	Config  *raftpb.ConfState
	// ackDue: the member has applied entries, and has not acknowledged them to the library yet.
	ackDue bool
	// Fetches are the open fetches, oldest first. fetchCount is the OpenFetch.Number of the latest one.
	Fetches    []OpenFetch
	fetchCount uint64

	// Started: the member was started at least once.
	// Removed: it was stopped because it was removed from the configuration.
	// Lost: it can never start again, for example because its disk is lost.
	Started, Removed, Lost bool
	// RemovedAt is the index of the cluster's newest configuration at the time when this member was
	// stopped. It is 0 if that configuration still contained the member.
	RemovedAt uint64
	// emptiedAt is the Packet.Number of the cluster's latest message at the time when this member
	// returned with an empty disk. It is 0 if that has never happened.
	emptiedAt uint64
	// emptiedAfter is the value that RemovedAt had at that time.
	emptiedAfter uint64
	// erased is the hard state that the disk had before.
	erased *raftpb.HardState
	// keys are the keys of the read requests that the member has sent since its first start.
	keys map[string]struct{}
	// leaderEpoch is the term and the epoch in the last message from a leader. A restart resets it.
	leaderEpoch membership

	// bound holds the member's commands from RawNode.ProposeIn whose outcome is not known yet.
	bound []bound
	// Reads are the member's reads that wait for an index, or for the state machine to reach it.
	Reads []read
	seen  seen
	// acks are the member's acknowledgements to leaders. Restarts do not reset them.
	acks []Ack
	// votes are the votes that the member has granted. Restarts do not reset them.
	votes []sentVote
	// ticks counts the member's ticks since its first start. Restarts do not reset it.
	ticks uint64
	// unanswered are the heartbeats that the member has received and not answered yet.
	unanswered []heartbeat
	// answered is set if the member has answered a heartbeat. heardAt is the tick at which the
	// latest answered heartbeat arrived.
	answered bool
	heardAt  uint64
	// transferredTo is the last member to which this one has transferred leadership.
	transferredTo uint64
	// Impaired is a fault of the member that remains when the other members recover.
	Impaired Impairment
	timing   timing
	// Paused: the member is suspended. MissedTicks is the number of ticks that it has missed in this
	// pause. Only an ActTick for all members (Member 0) adds to MissedTicks.
	Paused      bool
	MissedTicks int
}

// fit reports whether the member is an acceptable leader at the end of a run. It must be healthy, or
// have a stalled disk on which its whole log is already durable.
func (m *Member) fit() bool {
	return m.Healthy() || (m.Up() && m.Impaired == Stalled && m.seen.status.Durable == m.seen.status.LastIndex)
}

// Impairment is a fault of a member that remains when the other members recover.
type Impairment uint8

// The impairments.
const (
	Unimpaired Impairment = iota
	// Down: the member is not restarted.
	Down
	// Deaf: the member does not receive messages. Mute: the messages that it sends are lost.
	Deaf
	Mute
	// Stalled: the member's writes never end.
	Stalled
	// Impairments is the number of these values.
	Impairments
)

// Batch is a snapshot or a range of entries that waits to be applied.
type Batch struct {
	Snapshot *raftpb.Snapshot
	Entries  []*raftpb.Entry
}

// ChangesConfig reports whether the batch changes the configuration.
func (b *Batch) ChangesConfig() bool {
	return b.Snapshot != nil || slices.ContainsFunc(b.Entries, func(e *raftpb.Entry) bool {
		return e.GetType() != raftpb.EntryNormal
	})
}

type read struct {
	id       uint64
	op       Request
	question []byte
	// floor is the highest index that any member knew to be committed when the read began.
	floor uint64
	// index is the read index, or 0 if it is not known yet. The read is served when the state
	// machine reaches this index.
	index uint64
}

// Status returns the status of the member after the last action.
func (m *Member) Status() raft.BasicStatus { return m.seen.status }

// Up reports whether the member runs.
func (m *Member) Up() bool { return m != nil && m.Node != nil }

func (m *Member) leadsIn(term uint64) bool {
	return m.Up() && m.seen.status.RaftState == raft.StateLeader && m.seen.status.Term == term
}

// Healthy reports whether the member is up and has no impairment.
func (m *Member) Healthy() bool { return m.Up() && m.Impaired == Unimpaired }

// Sound reports whether the disk is neither lost nor damaged.
func (m *Member) Sound() bool { return !m.Lost && m.Disk.corrupt == 0 }

// InConfig reports whether a configuration contains a member, in any role.
func InConfig(cs *raftpb.ConfState, id uint64) bool {
	return slices.Contains(cs.GetVoters(), id) || slices.Contains(cs.GetVotersOutgoing(), id) ||
		slices.Contains(cs.GetLearners(), id)
}

// ImpairmentNames are the names of the impairments in the text of a schedule.
var ImpairmentNames = [...]string{Down: "down", Deaf: "deaf", Mute: "mute", Stalled: "stalled"}
