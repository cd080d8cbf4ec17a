package admin_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

const planted = "/var/planted:7000"

// described is a member with a given status. It has stopped if it has an error.
type described struct {
	replica.AnyMember
	status replica.Status
	err    error
}

func (d described) Status() replica.Status { return d.status }
func (d described) Err() error             { return d.err }

func (d described) Done() <-chan struct{} {
	done := make(chan struct{})
	if d.err != nil {
		close(done)
	}
	return done
}

func TestReadyNamesTheFactWithoutTheText(t *testing.T) {
	type own = []replica.MemberStatus
	for says, member := range map[string]described{
		"after a failure":       {err: errors.New(planted)},
		"was removed":           {err: fmt.Errorf("%w: %s", replica.ErrRemoved, planted)},
		"check its volume":      {status: replica.Status{NeedsBootstrap: true, Waiting: planted}},
		"not joined":            {status: replica.Status{Waiting: planted}},
		"removed from":          {status: replica.Status{Removed: true}},
		"two clusters":          {status: replica.Status{Split: planted}},
		"another state":         {status: replica.Status{Members: own{{Diverged: true}}}},
		"take a backup":         {status: replica.Status{FilesMissing: true, Members: own{{Full: true}}}},
		"disk space":            {status: replica.Status{Members: own{{Full: true, Unfit: true}}}},
		"unhealthy":             {status: replica.Status{Members: own{{Unfit: true, Trouble: planted}}}},
		"no leader":             {},
		"member is catching up": {status: replica.Status{Leader: 2}},
	} {
		member.status.Unready = planted
		for _, options := range []admin.Options{{}, withToken, {Private: true}} {
			c := client{t, admin.Handler(member, options)}
			w := c.get("ready")
			assert.Equal(t, http.StatusServiceUnavailable, w.Code, says)
			assert.Contains(t, w.Body.String(), says)
			assert.Contains(t, base.Causes(), base.Cause(w.Header().Get("Raft-Cause")), says)
			assert.NotRegexp(t, `planted|[/0-9]`, w.Body.String()+c.get("health").Body.String(), says)
		}
	}
}

// brokenSum cannot apply a command.
type brokenSum struct{ *sum }

func (brokenSum) Apply(int) int { panic(planted) }

func TestProbesAndMetricsOfAFailedGroupHoldNoFreeText(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := rafttest.NewNetwork(t, 1)
		host := startHost(t, network, 1, 0)
		m, err := replica.Start(t.Context(), host, replica.Group{ID: 1}, brokenSum{newSum("")})
		require.NoError(t, err)
		_, err = m.Do(t.Context(), 1)
		require.Error(t, err)
		<-m.Done()
		synctest.Wait()
		refuse := func(*http.Request) error { return errors.New(planted) }
		for _, options := range []admin.Options{{}, withToken, {Private: true, Authorize: refuse}} {
			c := client{t, admin.Handler(host, options)}
			for route, status := range map[string]int{
				"health": 503, "ready": 503, "ok-to-stop": 200, "health?group=1": 503, "ready?group=1": 503, "ok-to-stop?group=1": 503,
				"ready?group=planted": 400, "ok-to-stop?wait=planted": 400, "health?%planted": 400, "ready?leader": 400, "ready?group=2": 404,
				"metrics": 200, "metrics?group=1": 503, "metrics?group=planted": 400,
			} {
				if options.Private && strings.HasPrefix(route, "metrics") {
					status = http.StatusForbidden
				}
				w := c.get(route)
				assert.Equal(t, status, w.Code, route)
				for _, text := range []string{"planted", "%pl", network.Address(1), host.Status()[0].Stopped} {
					assert.NotContains(t, w.Body.String(), text, route)
				}
			}
		}
	})
}
