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
	for name, tt := range map[string]struct {
		fetchingFor, readingFor uint64
		want                    bool
	}{
		"no read":                           {0, 0, false},
		"a short read":                      {round - 1, round - 1, false},
		"a long read":                       {round, round, true},
		"a long queue on a working disk":    {5 * HangTicks, HangTicks - 1, true},
		"a disk that has ceased to deliver": {HangTicks, HangTicks, false},
	} {
		v := View{Own: Work{ReadingFor: tt.readingFor}}
		m := &Member{ID: 2, Host: &Host{}, Heard: true, FetchingFor: tt.fetchingFor, Next: 1}
		v.Voters, v.Members = []uint64{1, 2}, []Member{*m}
		assert.Equal(t, tt.want, v.awaitsSlowRead(m), name)
		assert.Equal(t, !tt.want, new(State).awaitsEntries(&v, m), "%s: whether the leader suspects its links", name)
	}
}
