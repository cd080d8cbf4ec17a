package health

import "slices"

// View is what a member knows of its group at one moment.
type View struct {
	Now, Self, Term uint64
	// Leader is 0 if none is known. It has had this value since the tick LeaderSince.
	Leader, LeaderSince uint64
	// ListensSince is the tick at which the leader has changed, or the group has woken.
	ListensSince uint64
	// HandsOver: this leader waits for another member to take over.
	HandsOver bool
	// Last and Commit are indexes of this member's log.
	Last, Commit uint64
	// Outgoing are the former voters in a joint configuration.
	Voters, Outgoing []uint64
	// Members include this one, unless it has not applied its addition.
	Members []Member
	Own     Work
	// Surveyed: all members have just been asked, so Member.Answer is set for those that run.
	Surveyed bool
}

// Member holds the facts about one member.
type Member struct {
	ID   uint64
	Host *Host
	// Joining: it is being added. Replaced: another member is about to take its place.
	Joining, Replaced bool
	// Outvoted: its state, or at least its bytes, differ from those of most members.
	Outvoted bool
	// Heard: it was heard within an election timeout, at the tick HeardAt, and does not miss this host. A follower hears only its leader, and no member itself.
	Heard   bool
	HeardAt uint64
	// Only a leader knows how far the member has stored the log, which entry it gets next, and whether it needs a snapshot.
	Match, Next   uint64
	NeedsSnapshot bool
	// Fetching: this leader waits for its own disk to read the member's next entries. FetchingFor is the age of that request.
	Fetching    bool
	FetchingFor uint64
	// Untested: it was asked to show that its disk or its link works, and has not yet. FailedTest: the time for that is over.
	Untested, FailedTest bool

	// The remaining fields are set only to answer people, because equal inputs of an engine may give other values.

	// Down: this host cannot connect to the member. Undialed: nor has it done so since its start, or one lane fails.
	Down, Undialed bool
	Answer         *Answer
}

// Work holds the facts about the work of this member.
type Work struct {
	// WritingFor is how long the present write has taken. SlowWrites counts the slow ones in a row, if they are recent.
	WritingFor uint64
	SlowWrites int
	// Stored is the last durable entry of its log.
	Stored uint64
	// ReadingFor is how long a read of old entries has run, or has waited in a queue that does not move. It may be
	// from an earlier term.
	ReadingFor uint64
	// Change is the last entry that may change the members. The View includes the changes up to the entry Handed.
	Change, Handed uint64
	// Committed counts the bytes of committed entries. InFlight is the most that a follower has not acknowledged.
	Committed, InFlight uint64
	// Steps grows while the machine works on a batch of entries, or reads a snapshot.
	Steps uint64
	// Saving: a snapshot is being taken. Saved changes while that advances.
	Saving bool
	Saved  uint64
	// CopiesAt is the index of that snapshot, if another member waits for it.
	CopiesAt uint64
	// Failed holds NoSnapshot, NoState and Damaged.
	Failed Signs
	// LostRounds counts how often in a row the proposals of this follower were lost, or not acknowledged.
	LostRounds int
	// LosesPiece: a piece of this follower's restore does not reach the leader.
	LosesPiece bool
}

func (v *View) leads() bool { return v.Leader == v.Self }

// Member returns the member with this id, or nil.
func (v *View) Member(id uint64) *Member {
	for i := range v.Members {
		if v.Members[i].ID == id {
			return &v.Members[i]
		}
	}
	return nil
}

// all yields all members, and others all but this one.
func (v *View) all(yield func(*Member) bool) {
	for i := range v.Members {
		if !yield(&v.Members[i]) {
			return
		}
	}
}

func (v *View) others(yield func(*Member) bool) {
	v.all(func(m *Member) bool { return m.ID == v.Self || yield(m) })
}

func (v *View) votes(id uint64) bool {
	return slices.Contains(v.Voters, id) || slices.Contains(v.Outgoing, id)
}

// margin returns by how many the chosen voters exceed a majority, in the worse half of a joint configuration. It is
// negative if they are no majority.
func (v *View) margin(chosen func(*Member) bool) int {
	margin := v.marginOf(v.Voters, chosen)
	if len(v.Outgoing) > 0 {
		return min(margin, v.marginOf(v.Outgoing, chosen))
	}
	return margin
}

func (v *View) marginOf(voters []uint64, chosen func(*Member) bool) int {
	n := 0
	for _, id := range voters {
		if m := v.Member(id); m != nil && chosen(m) {
			n++
		}
	}
	return n - (len(voters)/2 + 1)
}

// HearsMajority reports whether a majority of the voters is on hosts that are not silent.
func (v *View) HearsMajority() bool {
	return v.margin(func(m *Member) bool { return !m.Host.Silent() }) >= 0
}
