package admin

import (
	"strings"
	"testing"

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
