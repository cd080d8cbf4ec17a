package restore

import "math"

// View is what a member knows of its group at one moment.
type View struct {
	Now  uint64 // in ticks
	Term uint64
	// Leader is 0 if none is known. Leads is set if it is this member.
	Leader uint64
	Leads  bool
	// These are indexes of this member's log. The state machine has got the entries up to Handed.
	Last, Commit, Handed uint64
	// Sends: large frames of this host are arriving at the leader. Receives is the same for the other direction.
	Sends, Receives bool
}

// Never is the tick at which a machine is due if it waits only for events.
const Never = math.MaxUint64

// roundTicks is the shortest election timeout.
const roundTicks = 10
