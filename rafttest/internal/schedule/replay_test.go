package schedule

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest/internal/coresim"
)

// legalSchedules are correct runs, which the checks of the simulated cluster must accept. Each key
// describes its run. A check that is too strict would reject the last action of the run.
var legalSchedules = map[string]string{
	"a deposed leader transfers leadership to a member whose log was overwritten since": `
members: 5
disable-pre-vote: true
disable-check-quorum: true

timeout 1
write 1 n:1
deliver 1->2 MsgVote
write 2 n:1
deliver 1->3 MsgVote
write 3 n:1
deliver 2->1 MsgVoteResp
deliver 3->1 MsgVoteResp
write 1 n:1
deliver 1->2 MsgApp term:2
write 2 n:1
deliver 2->1 MsgAppResp
timeout 3
write 3 n:1
deliver 3->4 MsgVote
write 4 n:1
deliver 3->5 MsgVote
write 5 n:1
deliver 4->3 MsgVoteResp
deliver 5->3 MsgVoteResp
deliver 3->2 MsgApp term:3
write 2 n:1
transfer 1 to:2
`,
	"a new member crashes before it answers a heartbeat, and votes": `
members: 3
disable-pre-vote: true
lease-reads: true

timeout 1
write 1 n:1
deliver 1->2 MsgVote
write 2 n:1
deliver 2->1 MsgVoteResp
write 1 n:1
deliver 1->2 MsgApp term:2
write 2 n:1
deliver 2->1 MsgAppResp
apply 1 n:1
change 1 auto +4
write 1 n:9
deliver 1->2 MsgApp term:2 index:4 entries:1
write 2 n:1
deliver 2->1 MsgAppResp term:2 index:5
apply 1 n:1
deliver 1->2 MsgApp term:2 index:5 commit:5
apply 2 n:2
start 4
tick 1 n:1
deliver 1->4 MsgHeartbeat
crash 4
restart 4
timeout 2
write 2 n:9
deliver 2->4 MsgVote
write 4 n:1
`,
}

func TestLegalSchedulesBreakNoRule(t *testing.T) {
	for name, text := range legalSchedules {
		t.Run(name, func(t *testing.T) {
			s := parse(t, text)
			out, err := s.Replay()
			require.NoError(t, err)
			require.Nil(t, out.Violation)
			require.Equal(t, len(s.Actions), out.Done, "every action is possible")
		})
	}
}

func TestReplayRefusesTooManyMembers(t *testing.T) {
	_, err := parse(t, "\nmembers: 10\n").Replay()
	require.EqualError(t, err, "rafttest: Options.Setup.Members: must be from 1 to 9, but is 10")
}

func TestReplayStopsInTheMiddle(t *testing.T) {
	s := &Schedule{Actions: slices.Repeat([]coresim.Action{{Kind: coresim.ActTick, Member: 1, N: 1}}, 3*stopEvery)}
	p, err := s.player()
	require.NoError(t, err)
	asked := 0
	p.stop = func() bool { asked++; return asked == 2 }
	out := p.play()
	require.Nil(t, out.Violation)
	require.Equal(t, 2*stopEvery-1, out.Done)
}
