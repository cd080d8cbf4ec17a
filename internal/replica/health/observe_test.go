package health

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// A host may observe thousands of groups at each tick.
func TestObservingAHealthyGroupAllocatesNothing(t *testing.T) {
	for name, steps := range map[string]string{
		"a leader has no work":           "1",
		"a follower awaits a commit":     "elect 2; Last=11; 1",
		"a new leader has no answer yet": "elect 1; 3.Heard=false 3.Match=0; 1",
	} {
		s := newScript(t, nil)
		s.run(steps)
		assert.Zero(t, testing.AllocsPerRun(10, func() { s.Observe(&s.v) }), name)
	}
}
