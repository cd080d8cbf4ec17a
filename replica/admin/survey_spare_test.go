//go:build slow

package admin

import (
	"testing"

	"github.com/stretchr/testify/assert"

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
