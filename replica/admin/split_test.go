package admin_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

func TestRecoveredMemberAndItsFormerClusterAreBothCritical(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, test := range map[string]struct {
		meanwhile func(c cluster) // while member 1 is down
		former    []uint64
	}{
		"the former members return": {former: []uint64{2, 3}},
		"one of them returns":       {former: []uint64{3}},
		"its log names none of them": {former: []uint64{4, 5}, meanwhile: func(c cluster) {
			for id := uint64(4); id <= 5; id++ {
				c.Start(id)
				require.NoError(c.t, c.Member(id-1).Add(c.t.Context(), id, c.Address(id)))
			}
			for id := uint64(2); id <= 3; id++ {
				require.NoError(c.t, c.Member(4).Remove(c.t.Context(), id))
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				if c.Kill(1); test.meanwhile != nil {
					test.meanwhile(c)
				}
				for _, id := range append([]uint64{2, 3}, test.former...) {
					c.Kill(id)
				}
				_, err := replica.Recover(c.Dir(1))
				require.NoError(t, err)
				c.Start(1)
				c.do(1)
				for _, id := range test.former {
					c.Start(id)
				}
				for range 20 {
					time.Sleep(3 * time.Second)
					for _, id := range append([]uint64{1}, test.former...) {
						s := c.on(id).status()
						assert.Equal(t, admin.Critical, s.Level)
						assert.Contains(t, s.Summary, "Two clusters exist")
						assert.Contains(t, s.Split, "was recovered")
						assert.Contains(t, strings.Join(s.Advice, " "), "keep their directories")
						assert.NotRegexp(t, "(?i)replace|empty|delete", s.Advice)
						assert.Regexp(t, `replica_split\S* 1`, c.on(id).get("metrics").Body.String())
					}
				}
				if test.meanwhile == nil {
					assert.Contains(t, memberAt(t, c.on(3).status(), c.Address(1)).Problem, "it was recovered")
				}
				for _, id := range test.former {
					c.Kill(id)
				}
				c.on(1).await("status", http.StatusOK, `"ok"`)
			})
		})
	}
}

func TestNewMemberWithAnExpelledIDIsNoSecondCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.Kill(1)
		c.Wipe(2)
		c.Wipe(3)
		_, err := replica.Recover(c.Dir(1))
		require.NoError(t, err)
		c.Start(1)
		<-c.Start(2).Done()
		require.Empty(t, c.Member(1).Status().Split)
		c.Kill(2)
	})
}
