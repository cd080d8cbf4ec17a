//go:build slow

package admin

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/replica"
)

// A member stays ready for a while after it has lost its leader, but reports no spare.
func TestSpareOfAMemberWithoutALeader(t *testing.T) {
	own := replica.Status{ID: 1}
	v := newView(own, []replica.Status{{ID: 2, Leader: 3, Spare: 1}})
	assert.Equal(t, 1, v.spare(), "another member knows better")

	v = newView(own, []replica.Status{{ID: 2}})
	assert.Zero(t, v.spare())
	assert.Equal(t, ", because no leader is known", whyNoSpare(v.spare(), 3, []uint64{1, 2, 3}, v.reports...))
}

// distant leads three voters, of which member 3 is not ready yet. Their answers to a survey take a round trip.
type distant struct {
	replica.AnyMember
	trip time.Duration
}

func (distant) Status() replica.Status {
	s := replica.Status{ID: 1, Leader: 1, Spare: 1}
	for id := range uint64(3) {
		s.Members = append(s.Members, replica.MemberStatus{ID: id + 1, Voter: true, Active: true})
	}
	return s
}

func (d distant) Survey(ctx context.Context) []replica.Status {
	own := d.Status()
	if notify.Sleep(ctx, d.trip) != nil {
		own.Spare = 0
		return []replica.Status{own}
	}
	return []replica.Status{own, {ID: 2, Leader: 1}, {ID: 3, Leader: 1, Unready: "it is catching up"}}
}

func TestSpareIgnoresASurveyThatWasCutShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for trip := 10 * time.Millisecond; trip < 200*time.Millisecond; trip += 10 * time.Millisecond {
			assert.Equal(t, 1, look(t.Context(), distant{trip: trip}).spare(), "a round trip takes %v", trip)
		}
		assert.Zero(t, look(t.Context(), distant{trip: time.Minute}).spare(), "no survey has got an answer")
	})
}
