package admin

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/replica"
)

func TestAdviceReplacesNoDivergedMemberWithoutAnIntactState(t *testing.T) {
	for cause, says := range map[base.Cause]string{
		base.CauseAwaitsSnapshot: "replace no member yet",
		base.CauseDiskFull:       "hardware, replace the member",
	} {
		var reports []replica.Status
		for id := range uint64(3) {
			reports = append(reports, replica.Status{ID: id + 1, Leader: 1, Term: 2, Members: []replica.MemberStatus{
				{ID: 1, Address: "a", Voter: true, Diverged: true},
				{ID: 2, Address: "b", Voter: true, Diverged: true},
				{ID: 3, Address: "c", Voter: true, Unfit: true, Trouble: string(cause), TroubleCause: cause},
			}})
		}
		require.Contains(t, strings.Join(newView(reports[0], reports).describe().Advice, " "), says)
	}
}

// Member 2 is in a dispute, and so may be the leader.
func TestAdviceInADisputeFitsTheThirdMember(t *testing.T) {
	const start, noDonor = "Start any voter that is down", "none is sent while the states differ"
	lagging := replica.MemberStatus{Unfit: true, Trouble: "it waits for a snapshot", TroubleCause: base.CauseAwaitsSnapshot}
	for name, tt := range map[string]struct {
		leaderMarked, down     bool
		saysStart, saysNoDonor bool
	}{
		"it is down":                 {leaderMarked: true, down: true, saysStart: true},
		"it needs a snapshot":        {leaderMarked: true, saysNoDonor: true},
		"the leader may send it one": {},
	} {
		third, running := lagging, uint64(3)
		if tt.down {
			third, running = replica.MemberStatus{Silent: time.Minute}, 2
		}
		third.ID, third.Address, third.Voter = 3, "c", true
		var reports []replica.Status
		for id := range running {
			reports = append(reports, replica.Status{ID: id + 1, Leader: 1, Term: 2, Members: []replica.MemberStatus{
				{ID: 1, Address: "a", Voter: true, Disputed: tt.leaderMarked},
				{ID: 2, Address: "b", Voter: true, Disputed: true},
				third,
			}})
		}
		advice := strings.Join(newView(reports[0], reports).describe().Advice, " ")
		require.Equal(t, tt.saysStart, strings.Contains(advice, start), "%s: %s", name, advice)
		require.Equal(t, tt.saysNoDonor, strings.Contains(advice, noDonor), "%s: %s", name, advice)
	}
}
