package admin_test

import (
	"fmt"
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

func (c cluster) machine(server uint64) (machine *sum) {
	require.NoError(c.t, c.Member(server).Read(replica.AllowDiverged(c.t.Context()), func(s *sum) { machine = s }))
	return machine
}

// Member 2, a follower, is asked about member 3.
func TestStatusOnFollower(t *testing.T) {
	for _, test := range []struct {
		name                     string
		fault                    func(c cluster)
		level                    admin.Level
		spare                    int
		state                    admin.State
		summary, problem, advice string
	}{
		{"all is well", func(cluster) {}, admin.OK, 1, admin.StateUp, "; the cluster tolerates 1 failure", "", ""},
		{"killed", func(c cluster) { c.Kill(3) }, admin.Warning, 0, admin.StateSilent, "does not answer; member member-1 leads", "start that member", "with a new id"},
		{"cut off", func(c cluster) { c.CutOff(3) }, admin.Warning, 0, admin.StateSilent, "the cluster tolerates no further failure", "answer", "Start member"},
		{"no majority", func(c cluster) { c.Kill(1); c.Kill(3) }, admin.Critical, -1, admin.StateSilent, "No leader; members", "start that member", "raftctl recover"},
		{"diverged", func(c cluster) {
			c.machine(3).Total++
			e := decode[admin.Error](c.t, c.on(2).send(http.MethodPost, "verify", ""), http.StatusConflict)
			require.Equal(c.t, admin.CodeDiverged, e.Code)
			require.Contains(c.t, e.Message, c.Address(3))
			c.on(3).await("ready", http.StatusServiceUnavailable, "another state")
		}, admin.Critical, 1, admin.StateDiverged, "the states differ", "state differed", "replace the member"},
		{"lagging", func(c cluster) {
			slow := c.machine(3)
			slow.delay.Store(int64(50 * time.Millisecond))
			c.t.Cleanup(func() { slow.delay.Store(0) })
			for range 11_000 {
				c.Member(1).Submit(c.t.Context(), 1)
			}
			c.do(0)
		}, admin.Warning, 1, admin.StateLagging, "leads", "entries behind", "Restart no other member"},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				test.fault(c)
				time.Sleep(2 * time.Second)
				s := c.on(2).status()
				m := memberAt(t, s, c.Address(3))
				require.Equal(t, []any{test.level, test.spare, test.state}, []any{s.Level, s.Spare, m.State}, "%+v", s)
				require.Contains(t, s.Summary, test.summary)
				require.Contains(t, m.Problem, test.problem)
				require.Contains(t, strings.Join(s.Advice, " "), test.advice)
				require.Equal(t, test.level == admin.OK, len(s.Advice) == 0)
				require.Equal(t, test.state == admin.StateSilent, m.Log == nil)
				require.NotNil(t, memberAt(t, s, c.Address(2)).Log)
				if test.spare >= 0 {
					require.Equal(t, admin.RoleLeader, memberAt(t, s, c.Address(1)).Role)
				}
			})
		})
	}
}

func TestProbesDuringFoundingAndFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := cluster{rafttest.NewCluster(t, 0, newSum, rafttest.Peers(3)), t}
		c.Start(1)
		first := c.on(1)
		first.await("ready", http.StatusServiceUnavailable, "has not joined a cluster yet")
		first.await("status", http.StatusOK, "A new cluster needs all its Peers")
		require.Equal(t, http.StatusOK, first.get("health").Code)
		require.Contains(t, first.status().Advice[0], c.Address(3))
		c.Start(2)
		c.Start(3)
		first.await("status", http.StatusOK, "the cluster tolerates 1 failure")
		leader := c.Leader()
		for server := range uint64(3) {
			c.on(server+1).await("ready", http.StatusOK, "ok")
			require.Equal(t, server+1 == leader, c.on(server+1).get("ready?leader").Code == http.StatusOK)
		}
		c.Kill(2)
		c.Kill(3)
		first.await("ready", http.StatusServiceUnavailable, "no leader")
		require.Equal(t, http.StatusOK, first.get("health").Code, "a restart would not help")
		require.NoError(t, c.Stop(1))
		first.await("health", http.StatusServiceUnavailable, "closed")
		require.Equal(t, "This member has stopped", first.status().Summary)
	})
}

// A rolling restart must not go on while a member knows its leader, but still applies what it has missed.
func TestReadyWaitsForCatchUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.Kill(3)
		for range 200 {
			c.do(1)
		}
		m, err := c.Open(3, func(dir string) *sum {
			s := newSum(dir)
			s.delay.Store(int64(50 * time.Millisecond))
			return s
		})
		require.NoError(t, err)
		c.on(3).await("ready", http.StatusServiceUnavailable, "catching up")
		began := time.Now()
		require.Equal(t, http.StatusServiceUnavailable, c.on(3).get("ready").Code)
		require.Less(t, time.Since(began), time.Second)
		c.on(3).await("ready", http.StatusOK, "ok")
		require.Equal(t, c.Member(1).Status().Committed, m.Status().Applied)
	})
}

func TestHostShowsTroubleFirstAndIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups = 20
		network := rafttest.NewNetwork(t, 3)
		host := startHost(t, network, 1, groups)
		c := client{t, admin.Handler(host, withToken)}
		c.await("ready", http.StatusServiceUnavailable, "no group of this host has a leader")
		startHost(t, network, 2, groups)
		startHost(t, network, 3, groups)
		c.await("status", http.StatusOK, "20 groups, none in trouble; the weakest group tolerates 1 failure")
		c.await("ready", http.StatusOK, "ok")
		time.Sleep(10 * time.Second)
		resting := host.Metrics().Resting
		require.Equal(t, admin.OK, decode[admin.Status](t, c.get("status?group=7"), http.StatusOK).Level)
		require.Equal(t, admin.OK, c.status().Level)
		require.Equal(t, []int{groups, groups}, []int{resting, host.Metrics().Resting}, "watching wakes no group")

		require.NoError(t, memberOf(host, 13).Close())
		network.Kill(3)
		c.await("status", http.StatusOK, "Start host "+network.Address(3))
		c.await("status", http.StatusOK, "20 groups, 1 critical, 19 with warnings; the weakest group tolerates no further failure")
		all := decode[admin.Groups](t, c.get("groups?limit=2"), http.StatusOK)
		require.Equal(t, "13 critical, 1 warning", fmt.Sprint(all.Groups[0].Group, " ", all.Groups[0].Level, ", ", all.Groups[1].Group, " ", all.Groups[1].Level))
		require.Equal(t, admin.StateSilent, memberAt(t, all.Status, network.Address(3)).State)
		require.Contains(t, all.Advice[1], "Start host "+network.Address(3))
		require.Len(t, decode[admin.Groups](t, c.get("groups?offset=18"), http.StatusOK).Groups, 2)
		require.Empty(t, decode[admin.Groups](t, c.get("groups?offset=18446744073709551615"), http.StatusOK).Groups)
		require.Equal(t, http.StatusOK, c.get("ready").Code, "one group does not take the host out of service")
		c.await("ready?group=13", http.StatusServiceUnavailable, "does not run")
		c.await("status?group=99", http.StatusNotFound, "no group 99")
		c.await("backup", http.StatusBadRequest, "group=N")
		c.await("metrics", http.StatusOK, "replica_groups_running")

		startHost(t, network, 4, groups)
		change := fmt.Sprintf(`{"member": %q, "id": 4, "address": %q}`, network.Address(3), network.Address(4))
		decode[admin.Error](t, c.send(http.MethodPost, "replace", strings.Replace(change, network.Address(3), "33", 1)), http.StatusNotFound)
		e := decode[admin.Error](t, c.send(http.MethodPost, "replace", change), http.StatusGatewayTimeout)
		require.Contains(t, e.Message, "1 of 20 groups")
		_, err := replica.Start(t.Context(), host, replica.Group{ID: 13}, newSum(""))
		require.NoError(t, err)
		c.await("status", http.StatusOK, network.Address(3))
		decode[admin.Result](t, c.send(http.MethodPost, "replace", change), http.StatusOK)
		c.await("status", http.StatusOK, "none in trouble")
		require.Equal(t, groups, memberAt(t, c.status(), network.Address(4)).Groups)
		require.NoError(t, network.Stop(1))
		c.await("health", http.StatusServiceUnavailable, "closed")
	})
}

func TestHostIsReadyWhenAllGroupsHaveCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := rafttest.NewNetwork(t, 3)
		first := startHost(t, network, 1, 3)
		startHost(t, network, 2, 3)
		client{t, admin.Handler(startHost(t, network, 3, 3), withToken)}.await("status", http.StatusOK, "none in trouble")
		network.Kill(3)
		for range 200 {
			_, err := memberOf(first, 3).Do(t.Context(), 1)
			require.NoError(t, err)
		}
		host := startHost(t, network, 3, 2)
		c := client{t, admin.Handler(host, withToken)}
		c.await("ready", http.StatusServiceUnavailable, "waiting for groups to start")
		c.await("status", http.StatusOK, "group 3 (not started)")
		slow := newSum("")
		slow.delay.Store(int64(50 * time.Millisecond))
		m, err := replica.Start(t.Context(), host, replica.Group{ID: 3}, slow)
		require.NoError(t, err)
		c.await("ready", http.StatusOK, "ok")
		require.Greater(t, m.Status().Applied, uint64(200))
	})
}

func TestStatusPromisesNoReplacementWithoutAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, rafttest.Peers(3))
		c.Wipe(2)
		c.Wipe(3)
		c.Start(2)
		time.Sleep(5 * time.Second)
		s := c.on(1).status()
		require.Zero(t, s.Leader)
		require.Contains(t, memberAt(t, s, c.Address(2)).Problem, "only while a majority")
	})
}

func TestStatusShowsVersionsWhileTheyDiffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		for i, want := range [][]string{{"7", "0", "0"}, {"7", "7", "0"}, {"", "", ""}} {
			require.NoError(t, c.Stop(uint64(i+1)))
			c.Start(uint64(i+1), func(cfg *replica.Config) { cfg.Version = 7 })
			time.Sleep(5 * time.Second)
			s := c.on(2).status()
			require.Equal(t, want, []string{s.Members[0].Version, s.Members[1].Version, s.Members[2].Version})
			require.Equal(t, i < 2, strings.HasSuffix(s.Summary, "versions 0 and 7"), s.Summary)
			require.Equal(t, admin.OK, s.Level)
		}
	})
}
