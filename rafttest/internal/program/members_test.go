package program_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest/internal/program"
)

// TestContractClaims has this bug for one size and seed. The twins are in TestProgramPassesCorrectCallers.
func TestProgramFindsAMemberThatCannotAnswerANewLeader(t *testing.T) {
	tier.Long(t)
	for _, members := range []int{3, 4, 7} {
		t.Run(fmt.Sprint(members, " members"), func(t *testing.T) {
			cfg := callerWith(nil, "sends only to known members")
			cfg.Members = members
			for _, seed := range tier.Seeds(3) {
				cfg.Seed = 2 * seed
				want := fmt.Sprintf(`(?s)^violation of rule Recovery.*`+
					`Possible cause: your code breaks rule DeliverEventually: member \d has missed the addition of member %d`, members+1)
				assert.Regexp(t, want, program.Run(t, cfg).Failure, "seed %d", cfg.Seed)
			}
		})
	}
}
