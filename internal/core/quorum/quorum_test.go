package quorum

import (
	"fmt"
	"math"
	"math/bits"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// maxVoters is small, because the tests look at all subsets of voters.
const maxVoters = 9

func TestMajority(t *testing.T) {
	for n, want := range []int{1, 1, 2, 2, 3, 3, 4, 4, 5, 5} {
		assert.Equal(t, want, Majority(n), "of %d", n)
		if n > 0 {
			assert.Greater(t, 2*Majority(n), n, "two majorities of %d overlap", n)
			assert.LessOrEqual(t, 2*(Majority(n)-1), n, "two smaller sets of %d voters need not overlap", n)
		}
	}
}

// committedModel returns the highest index that all members of some majority have stored.
func committedModel(acked []uint64) uint64 {
	if len(acked) == 0 {
		return math.MaxUint64
	}
	var best uint64
	for set := range uint(1) << len(acked) {
		if bits.OnesCount(set)*2 <= len(acked) {
			continue
		}
		least := uint64(math.MaxUint64)
		for i, index := range acked {
			if set&(1<<i) != 0 {
				least = min(least, index)
			}
		}
		best = max(best, least)
	}
	return best
}

func TestCommittedModel(t *testing.T) {
	// Draw many small numbers, so that some indexes are equal. Also draw numbers of any size.
	index := rapid.OneOf(rapid.Uint64Range(0, 5), rapid.Uint64())
	rapid.Check(t, func(t *rapid.T) {
		acked := rapid.SliceOfN(index, 0, maxVoters).Draw(t, "acked")
		got := slices.Clone(acked)
		require.Equal(t, committedModel(acked), Committed(got))
		slices.Sort(acked)
		require.Equal(t, acked, got, "Committed only sorts its argument")
	})
}

// voteModel follows the definition: the vote is decided if all possible answers of the missing
// voters lead to the same result.
func voteModel(granted, rejected, voters int) VoteResult {
	won, lost := false, false
	missing := voters - granted - rejected
	for more := range missing + 1 {
		if (granted+more)*2 > voters || voters == 0 {
			won = true
		} else {
			lost = true
		}
	}
	switch {
	case won && lost:
		return VotePending
	case won:
		return VoteWon
	default:
		return VoteLost
	}
}

func TestVoteModel(t *testing.T) {
	for voters := range maxVoters + 1 {
		for granted := range voters + 1 {
			for rejected := range voters - granted + 1 {
				require.Equal(t, voteModel(granted, rejected, voters), Vote(granted, rejected, voters),
					"%d granted and %d rejected of %d", granted, rejected, voters)
			}
		}
	}
}

func TestJointVote(t *testing.T) {
	all := []VoteResult{VoteLost, VotePending, VoteWon}
	for _, in := range all {
		for _, out := range all {
			result := JointVote(in, out)
			assert.Equal(t, in == VoteLost || out == VoteLost, result == VoteLost, "%d and %d", in, out)
			assert.Equal(t, in == VoteWon && out == VoteWon, result == VoteWon, "%d and %d", in, out)
		}
	}
	assert.Zero(t, VotePending, "the zero value is a pending vote")
}

func TestQuorumAllocatesNothing(t *testing.T) {
	match := [maxVoters]uint64{5, 9, 1, 7, 3, 8, 2, 6, 4}
	var sum uint64
	allocs := testing.AllocsPerRun(100, func() {
		acked := match
		sum += Committed(acked[:])
		sum += uint64(JointVote(Vote(2, 1, 5), Vote(3, 0, 5)))
	})
	assert.Zero(t, allocs)
	assert.NotZero(t, sum)
}

func BenchmarkCommitted(b *testing.B) {
	match := [maxVoters]uint64{5, 9, 1, 7, 3, 8, 2, 6, 4}
	for _, n := range []int{3, 5, maxVoters} {
		b.Run(fmt.Sprintf("of %d", n), func(b *testing.B) {
			for b.Loop() {
				acked := match
				Committed(acked[:n])
			}
		})
	}
}
