package admin_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

func TestDigestIsACauseIfVersionsDiffer(t *testing.T) {
	for name, test := range map[string]struct {
		version uint64 // of member 3
		off     int    // what its state lacks
		blamed  bool
	}{
		"both differ":         {2, 1, true},
		"only the states":     {1, 1, false},
		"only their versions": {2, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := rafttest.NewNetwork(t, 3)
				var hosts []*replica.Host
				for id := uint64(1); id <= 3; id++ {
					machine, version := newSum(""), uint64(1)
					if id == 3 {
						machine.Total, version = -test.off, test.version
					}
					host := network.StartHost(id, func(cfg *replica.Config) { cfg.Version = version })
					_, err := replica.Start(t.Context(), host, replica.Group{ID: 1}, machine)
					require.NoError(t, err)
					hosts = append(hosts, host)
				}
				time.Sleep(5 * time.Second)
				for _, host := range hosts {
					c := client{t, admin.Handler(host, withToken)}
					answers := []string{c.send(http.MethodPost, "verify?group=1", "{}").Body.String()}
					for _, route := range []string{"status", "status?group=1"} {
						advice := decode[admin.Status](t, c.get(route), http.StatusOK).Advice
						answers = append(answers, strings.Join(advice[:min(1, len(advice))], ""))
					}
					for _, answer := range answers {
						require.Equal(t, test.blamed, strings.Contains(answer, "Digest writes"), answer)
					}
				}
			})
		})
	}
}
