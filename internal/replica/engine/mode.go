package engine

import "github.com/raft/raft/internal/replica/belonging"

// mode says what a member is doing. It is a set, because several of these can hold at once: a new member may find its
// state damaged, and be removed before it is repaired. The mode is not stored, so it cannot disagree with the parts.
type mode uint16

const (
	modeEnrolling  mode = 1 << iota // package belonging gives the member no part in Raft
	modeBeingAdded                  // it takes part, but Config.Peers is still adding it
	modeRepairing                   // its state is damaged (repairing.go)
	modeRestoring                   // a backup passes through the log (restores.go)
	modeRefusing                    // it gives its program no answers (refusing.go)
	modeLeaving                     // it was removed, but may still be needed for a vote
	modeHalted                      // it has lost data, and ends when that is stored (losses.go)
	modeEnded                       // the engine has forgotten it

	modeServing mode = 0 // none of them, so it permits everything
	withoutRaft      = modeEnrolling | modeHalted | modeEnded
)

// action is something that not every mode permits.
type action uint8

const (
	takeCalls         action = iota // otherwise new and waiting calls fail
	takeOperatorCalls               // the same for backups, changes of the members and the like
	serveCalls                      // otherwise commands and reads wait
	proposeOwnCalls                 // otherwise commands and changes wait
	proposeForOthers                // append forwarded commands and pieces
	proposeMarkers                  // begin a comparison of the states
	takeFrames
	takeTicks
	runRaft // tick package raft, and handle its Readys
	beginToRest
	leadProgram    // tell the program that this member leads, and take calls that are bound to that
	sendRequests   // ask for a handover, or for the end of a restore
	balanceLeaders // give the leadership to a host that leads fewer groups
	useState       // save or send a snapshot, or report what is applied
)

// forbiddenIn says which modes forbid each action. An action within another, such as runRaft, needs both rows.
//
// Each row has a case in TestModeDecidesWhatHappensToACall or TestModeForbidsAnAction that fails if the row is empty.
// Other code enforces parts of some rows too:
//   - takeFrames, takeTicks: Engine.end removes an ended group from the lists that get frames and ticks.
//   - beginToRest: Group.waitsForNothing also waits for a restore, and for a damaged member's health report to expire.
var forbiddenIn = [...]mode{
	takeCalls:         modeLeaving | modeEnded,
	takeOperatorCalls: modeLeaving | modeEnded | modeRepairing,
	serveCalls:        withoutRaft | modeBeingAdded | modeRepairing,
	proposeOwnCalls:   withoutRaft | modeBeingAdded | modeRepairing | modeRestoring,
	proposeForOthers:  modeRepairing,
	proposeMarkers:    modeRestoring,
	takeFrames:        modeHalted | modeEnded,
	takeTicks:         modeHalted | modeEnded,
	runRaft:           withoutRaft,
	beginToRest:       modeRepairing | modeRestoring,
	leadProgram:       modeRepairing | modeRefusing,
	sendRequests:      modeEnrolling | modeEnded,
	balanceLeaders:    modeRestoring,
	useState:          modeRepairing,
}

// may reports whether the present mode permits an action.
func (n *node) may(a action) bool { return !n.group.in(forbiddenIn[a]) }

// in reports whether any of these modes holds.
func (g *Group) in(m mode) bool {
	return m&modeEnded != 0 && g.err != nil ||
		m&modeHalted != 0 && g.engine.losses.of(g) != nil ||
		m&modeEnrolling != 0 && !g.belonging.TakesPart() ||
		m&modeLeaving != 0 && g.belonging.Phase() == belonging.Leaving ||
		m&modeBeingAdded != 0 && g.belonging.IsBeingAdded() ||
		m&modeRepairing != 0 && g.repairing.work != nil ||
		m&modeRefusing != 0 && g.refusal() != nil ||
		m&modeRestoring != 0 && g.restores.holdsProposals(&g.node)
}

// mode returns all modes that hold.
func (g *Group) mode() mode {
	all := modeServing
	for m := modeEnrolling; m <= modeEnded; m <<= 1 {
		if g.in(m) {
			all |= m
		}
	}
	return all
}
