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

func TestAwaitsRead(t *testing.T) {
	const now = 10 * hangTicks
	for name, tt := range map[string]struct {
		fetchingFor, fetchedAt uint64
		want                   bool
	}{
		"no read":                           {0, now, false},
		"a short read":                      {round - 1, now, false},
		"a long read":                       {round, 0, true},
		"a long queue on a working disk":    {5 * hangTicks, now - hangTicks + 1, true},
		"a disk that has ceased to deliver": {hangTicks, now - hangTicks, false},
	} {
		v := View{Now: now, Own: Work{FetchedAt: tt.fetchedAt}}
		m := &Member{ID: 2, Host: &Host{}, Heard: true, FetchingFor: tt.fetchingFor}
		assert.Equal(t, tt.want, v.awaitsRead(m), name)
		assert.Equal(t, !tt.want, new(State).awaitsEntries(&v, m), "%s: whether the leader suspects its links", name)
	}
}
