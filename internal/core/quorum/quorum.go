// Package quorum counts majorities. A joint configuration (Raft §6) has two halves: the incoming
// and the outgoing voters. A decision needs a majority of each half. A half without voters agrees
// to everything, so a configuration that is not joint simply has an empty outgoing half.
//
// The functions have no side effects, and allocate no memory.
package quorum

import "math"

// Majority returns how many of n ≥ 0 voters are a majority. Any two majorities share a voter.
func Majority(n int) int { return n/2 + 1 }

// Committed returns the highest index that a majority of one half has stored. acked holds the last
// stored index of each voter, in any order; Committed sorts it. The commit index is the lower of
// the results for the two halves. For an empty half, Committed returns math.MaxUint64, so that the
// other half decides.
//
// acked is usually so short that callers keep it in a [9]uint64 on their stack. For so few
// elements, insertion sort is fastest.
func Committed(acked []uint64) uint64 {
	n := len(acked)
	if n == 0 {
		return math.MaxUint64
	}
	for i := 1; i < n; i++ {
		for j := i; j > 0 && acked[j] < acked[j-1]; j-- {
			acked[j], acked[j-1] = acked[j-1], acked[j]
		}
	}
	// Majority(n) elements are at least as high as this one.
	return acked[n-Majority(n)]
}

// VoteResult is the state of an election or another vote. In a joint configuration, the lower
// result of the two halves decides.
type VoteResult int8

const (
	// VoteLost means that a majority of granted votes is no longer possible.
	VoteLost VoteResult = iota - 1
	// VotePending means that the missing votes will decide.
	VotePending
	// VoteWon means that a majority has granted its votes.
	VoteWon
)

// Vote returns the result in one half, from the numbers of granted and rejected votes and the
// number of all voters. A half without voters has won.
func Vote(granted, rejected, voters int) VoteResult {
	switch need := Majority(voters); {
	case voters == 0, granted >= need:
		return VoteWon
	case voters-rejected < need:
		return VoteLost
	default:
		return VotePending
	}
}

// JointVote combines the results of both halves. The vote is lost if either half has lost it, and
// won if both have won it.
func JointVote(in, out VoteResult) VoteResult { return min(in, out) }
