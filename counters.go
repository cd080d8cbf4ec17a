package raft

// Counters counts events on one member. All counts begin at 0 when the member starts, and only
// grow.
type Counters struct {
	// Elections counts the elections that this member has begun, each in a new term. A pre-vote is
	// not an election.
	Elections uint64
	// LeaderChanges counts how often this member has learned of a leader other than the last one
	// that it knew. That includes the first leader, and this member itself.
	LeaderChanges uint64
	// DroppedProposals counts the proposals that this member has refused with ErrProposalDropped,
	// also those that a follower had forwarded. It has a key only for the reasons that have
	// occurred. It cannot count proposals that were lost later, on the network or in a change of
	// leader.
	DroppedProposals map[DropReason]uint64
	// RejectedAppends counts the appends that followers have rejected while this member led,
	// because their logs did not match.
	RejectedAppends uint64
	// SnapshotsSent counts the snapshots that this member has queued for followers, whether or not
	// they have arrived.
	SnapshotsSent uint64
	// StorageReads counts the results of Storage.Entries and Storage.Snapshot that this member has
	// got, also through a Fetch. StorageReadBytes is the size of the Data in these entries and
	// snapshots.
	StorageReads, StorageReadBytes uint64
}

// counters holds the values of Counters, except for the two in raftLog. They never affect the
// protocol.
type counters struct {
	elections, leaderChanges       uint64
	rejectedAppends, snapshotsSent uint64
	// dropped[i] is the count for the reason DropNoLeader+i.
	dropped [DropTooLarge - DropNoLeader + 1]uint64
	// lastLead is the last leader that this member knew.
	lastLead uint64
}

func (c *counters) countLeader(lead uint64) {
	if lead != c.lastLead {
		c.lastLead = lead
		c.leaderChanges++
	}
}

// countDropped counts this many proposals if err says that they were dropped. It returns err.
func (c *counters) countDropped(err error, proposals int) error {
	if drop, ok := err.(*ProposalDroppedError); ok {
		c.dropped[drop.Reason-DropNoLeader] += uint64(proposals)
	}
	return err
}

func (r *raft) exportCounters() Counters {
	c := Counters{
		Elections:        r.counters.elections,
		LeaderChanges:    r.counters.leaderChanges,
		RejectedAppends:  r.counters.rejectedAppends,
		SnapshotsSent:    r.counters.snapshotsSent,
		StorageReads:     r.log.reads,
		StorageReadBytes: r.log.readBytes,
	}
	for i, n := range r.counters.dropped {
		c.addDropped(DropNoLeader+DropReason(i), n)
	}
	return c
}

func (c *Counters) addDropped(reason DropReason, n uint64) {
	if n == 0 {
		return
	}
	if c.DroppedProposals == nil {
		c.DroppedProposals = map[DropReason]uint64{}
	}
	c.DroppedProposals[reason] += n
}
