package schedule

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/simtest"
)

func TestWithoutMemberRenamesTheOthers(t *testing.T) {
	s := parse(t, `
impaired: 2 down, 3 mute
members: 3

timeout 1
deliver 1->2 MsgVote term:2 logterm:1 index:3 digest:7
deliver 1->3 MsgVote term:2 logterm:1 index:3 digest:7
start 4
transfer 1 to:2
transfer 1 to:3
change 1 joint +4 -2
change 1 auto -2
tick 0 n:1
`)
	require.Equal(t, parse(t, `
impaired: 2 mute
members: 2

timeout 1
deliver 1->2 MsgVote term:2 logterm:1 index:2
start 3
transfer 1 to:2
change 1 joint +3
tick 0 n:1
`).String(), s.withoutMember(2).String())
}

func TestMergedCombinesTicksOfOneMember(t *testing.T) {
	s := parse(t, `

tick 1 n:1
tick 2 n:1
tick 1 n:2
deliver 1->2 MsgHeartbeat term:1
tick 1 n:1
tick 2 n:1
tick 0 n:1
tick 1 n:1
`)
	require.Equal(t, parse(t, `

tick 1 n:4
tick 2 n:1
deliver 1->2 MsgHeartbeat term:1
tick 2 n:1
tick 0 n:1
tick 1 n:1
`).String(), s.merged().String())
}

func TestReplayLimitsWritesAndApplies(t *testing.T) {
	s := parse(t, `
members: 1

timeout 1
write 1 n:9
write 1 n:2
propose 1 op:1/1 data:"ka=1"
write 1 n:9
apply 1 n:7
apply 1
`)
	require.Equal(t, parse(t, `
members: 1

timeout 1
write 1 n:1
write 1 n:1
propose 1 op:1/1 data:"ka=1"
write 1 n:2
apply 1 n:2
`).String(), (&shrinker{ctx: t.Context()}).performed(s).String())
}

func TestInStepAdvancesAllClocksTogether(t *testing.T) {
	s := parse(t, `
breaks: "lease exclusivity"
lease-reads: true

tick 1 n:1
tick 2 n:3
pause 2
tick 1 n:2
resume 2 n:2
`)
	require.Equal(t, recordedTime, s.relyOnClocks())
	steps := s.inStep()
	require.Len(t, steps, 4)
	require.Equal(t, parse(t, `
breaks: "lease exclusivity"
lease-reads: true

tick 0 n:1
pause 2
tick 0 n:2
resume 2
`).String(), steps[0].String())
}

func TestShrinkAdoptsAShorterScheduleOfASimilarRun(t *testing.T) {
	short := parse(t, `
breaks: "no panic"
members: 1

timeout 1
write 1 n:1
propose 1 op:0/1 data:"ka=3"
write 1 n:1
write 1 n:1
apply 1 n:9
`)
	short.Setup.NewStateMachine = simtest.NewTouchy
	long := short.clone()
	needless := slices.Repeat([]coresim.Action{{Kind: coresim.ActCampaign, Member: 1}}, 2*maxWithoutSiblings)
	long.Actions = slices.Insert(long.Actions, 2, needless...)
	runs := 0
	long.similar = func(context.Context, *Schedule, uint64, bool, func(int)) *Schedule {
		runs++
		return []*Schedule{nil, short}[runs-1]
	}
	sh := &shrinker{ctx: t.Context(), best: long, clocks: long.relyOnClocks(), budget: siblingsBudget}
	require.True(t, sh.begin())
	sh.siblings()
	require.Equal(t, 2, runs)
	require.Less(t, len(sh.best.Actions), maxWithoutSiblings)
	require.True(t, Fails(sh.best, nil))
	require.NotNil(t, sh.best.similar)
}
