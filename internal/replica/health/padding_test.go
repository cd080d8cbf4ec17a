package health

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestHostKeepsOnlyTheLastRecentPaddingOfEachSender(t *testing.T) {
	var h Host
	h.ReachedBy(2, 100)
	h.ReachedBy(3, 110)
	h.ReachedBy(3, 100+stuckTicks)
	assert.Equal(t, []reach{{id: 3, at: 100 + stuckTicks}}, h.reached)
}

func TestOnlyPaddingOfAFollowerThatComplainsChoosesTheHeir(t *testing.T) {
	for signs, want := range map[string]int{"Unanswered": 1, "Isolated": 0} {
		s := newScript(t, nil)
		s.run("reaches 3 2; says 3 " + signs)
		assert.Equal(t, want, s.complainersReaching(&s.v, s.v.Member(2)), signs)
	}
}

func TestOthersElectWithoutThisMember(t *testing.T) {
	for steps, want := range map[string]bool{"": true, "says 3 Isolated": false} {
		s := newScript(t, nil)
		s.run(steps)
		assert.Equal(t, want, s.othersCanElect(&s.v), steps)
	}
}
