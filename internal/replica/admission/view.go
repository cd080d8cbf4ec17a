package admission

import "time"

// Machine describes the state machine of this member at one moment.
type Machine struct {
	Cost
	// Now is the present time on a steady clock. All moments in this package are on that clock.
	Now time.Duration
	// Index is the last entry that the machine has finished. Its last batch has ended at EndedAt.
	Index   uint64
	EndedAt time.Duration
	// A machine on disk finishes the entries up to Taken with its next Commit. It began with them at TakenAt.
	// Taken is 0 for a machine in memory.
	Taken   uint64
	TakenAt time.Duration
}

// View has the facts that the engine supplies.
type View struct {
	Machine
	Commit uint64
	// Proposed counts the proposals of this member that are not committed, and Waiting its calls that are not proposed.
	Proposed, Waiting int
	// Deferred of the waiting calls come after all pressing ones.
	Deferred int
	// ProposedAt is the time of the oldest of these proposals.
	ProposedAt time.Duration
	Members    int
	// Works is false while commands wait for a leader, or for the replay of the log.
	Works bool
}

// MostTime stands in for any longer timeout, so that no product overflows.
const MostTime = 100_000 * time.Second

// Command describes a command that waits.
type Command struct {
	// Timeout is the time from its arrival to its deadline, or 0 if it has none. Left is what remains of that.
	Timeout, Left time.Duration
	// Age is about the time since its arrival.
	Age time.Duration
	// No later command overtakes a Kept one. A round refuses it only if it Blocks one with a later deadline.
	Kept, Blocks bool
	// MayLeave says that its caller may cancel it at any time.
	MayLeave bool
	Rank     Rank
}

func (c Command) held() time.Duration { return c.Timeout - c.Left }

// Verdict says what to do with a command.
type Verdict uint8

// The verdicts. After a Hold, a round proposes no further command.
const (
	Propose Verdict = iota
	Hold
	Refuse
)
