package admin_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

func TestAdviceOnStallIsGivenOnce(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for _, test := range []struct {
		name, route string
		stalled     int
	}{
		{"one member", "status?group=1", 1}, {"all members", "status?group=1", 3}, {"one host", "status", 1}, {"all hosts", "status", 3},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const groups = 4
				network := rafttest.NewNetwork(t, 3)
				hosts := []*replica.Host{startHost(t, network, 1, groups), startHost(t, network, 2, groups), startHost(t, network, 3, groups)}
				time.Sleep(time.Minute) // a member that is still catching up gets other advice
				for group := uint64(1); group <= groups; group++ {
					for _, host := range hosts[:test.stalled] {
						require.NoError(t, memberOf(host, group).Read(t.Context(), func(s *sum) { s.delay.Store(int64(time.Minute)) }))
					}
					go func() { _, _ = memberOf(hosts[2], group).Do(t.Context(), 1) }()
					time.Sleep(time.Second) // so that the texts of the groups differ
				}
				time.Sleep(30 * time.Second)
				s := decode[admin.Status](t, client{t, admin.Handler(hosts[0], withToken)}.get(test.route), http.StatusOK)
				time.Sleep(5 * time.Minute)
				advice := strings.Join(s.Advice, "\n")
				t.Log(advice)
				require.Equal(t, 1, strings.Count(advice, "correct the program"))
				require.Equal(t, 1, strings.Count(advice, "its state machine has stalled"))
				require.Equal(t, test.stalled == 3, strings.Contains(advice, "problem affects the whole"))
				require.Equal(t, test.stalled == 1, strings.Contains(advice, "replace"))
				for id := range uint64(test.stalled) {
					require.Contains(t, advice, network.Address(id+1))
				}
			})
		})
	}
}
