package admin_test

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

func TestStatusSaysWhyNoFailureIsTolerated(t *testing.T) {
	type run struct {
		*rafttest.Network
		second client
		// delay slows the connections from member 3 to member 2. The last one that was dialed is the one for commands.
		delay   atomic.Int64
		last    atomic.Value
		refuses atomic.Bool
	}
	for name, test := range map[string]struct {
		members     int
		event       func(*run)
		group, host string // the ends of the summaries
	}{
		"all is well":     {3, func(*run) {}, "tolerates 1 failure", ""},
		"one voter":       {1, func(*run) {}, "no failure, because it has only one voter", ""},
		"two voters":      {2, func(*run) {}, "no failure, because it has only two voters", ""},
		"a failed voter":  {3, func(r *run) { r.Kill(3) }, "tolerates no further failure", ""},
		"a reserved stop": {3, func(r *run) { r.second.reserveStop() }, "no failure, because a member has reserved a stop", ""},
		"a reserved stop, and a failed voter": {5, func(r *run) { r.second.reserveStop(); r.Kill(3) },
			"no further failure, because a member has reserved a stop", ""},
		"two followers have no contact": {3, func(r *run) { r.delay.Store(int64(4 * time.Second)) },
			"because member member-2 has no contact with member member-3", "or the membership is changing"},
		"no contact, and a failed voter": {5, func(r *run) { r.Kill(5); r.delay.Store(int64(4 * time.Second)) },
			"because member member-2 has no contact with member member-3", "or the membership is changing"},
		"one of two connections": {3, func(r *run) { r.refuses.Store(true); _ = r.last.Load().(net.Conn).Close() },
			"no failure, because a connection between two voters is missing, as just after a restart, or drops large packets, or the membership is changing",
			"tolerates 1 failure"}, // a host asks no others
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &run{Network: rafttest.NewNetwork(t, test.members)}
				var hosts []client
				for id := range uint64(test.members) {
					host := r.StartHost(id+1, func(cfg *replica.Config) {
						dial := cfg.Dial
						cfg.Priority = -int(id)
						cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
							if cfg.ID != 3 || address != r.Address(2) {
								return dial(ctx, address)
							} else if r.refuses.Load() {
								return nil, errors.New("refused")
							}
							conn, err := dial(ctx, address)
							if err != nil {
								return nil, err
							}
							r.last.Store(conn)
							return delayed{conn, &r.delay}, nil
						}
					})
					_, err := replica.Start(t.Context(), host, replica.Group{ID: 1}, newSum(""))
					require.NoError(t, err)
					hosts = append(hosts, client{t, admin.Handler(host, withToken)})
				}
				time.Sleep(20 * time.Second)
				r.second = hosts[min(1, len(hosts)-1)]
				test.event(r)
				time.Sleep(2 * time.Second)
				for route, want := range map[string]string{"status?group=1": test.group, "status": cmp.Or(test.host, test.group)} {
					s := decode[admin.Status](t, hosts[0].get(route), http.StatusOK)
					assert.True(t, strings.HasSuffix(s.Summary, want), "%s: %s", route, s.Summary)
				}
				r.delay.Store(0)
				time.Sleep(5 * time.Second)
			})
		})
	}
}
