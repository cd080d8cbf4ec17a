package former

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/replica"
)

// A leader of an older version may have replicated these reasons. Never adapt them to the code.
func TestReleasedReasonsDelayNoRetry(t *testing.T) {
	status := replica.Status{Members: []replica.MemberStatus{{ID: 1}}}
	for why, delays := range map[string]bool{
		"the switch needs room":                 false,
		"a member has failed during the switch": false,
		"any other failure":                     true,
	} {
		assert.Equal(t, delays, newSetback(why, status).delays(status), why)
	}
}
