package admin_test

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

func (c client) reserveStop() {
	require.Equal(c.t, "ok\n", c.get("ok-to-stop?wait=1m").Body.String())
}

// Member 1 leads. One of the members 1 and 2 reserves a stop, and the other asks for the change.
func TestReservedStopCountsInChanges(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	type run struct {
		cluster
		*replica.Member[*sum, int, int]
		ctx   context.Context
		stops uint64
	}
	const refusal = "has allowed to stop"
	remove := func(r run) error { return r.Remove(r.ctx, 3) }
	replace := func(r run, options ...replica.ChangeOption) error {
		r.Start(4)
		return r.Replace(r.ctx, 3, 4, r.Address(4), options...)
	}
	for name, test := range map[string]struct {
		change func(run) error
		says   string
	}{
		"remove": {remove, refusal},
		"demote": {func(r run) error { return r.Add(r.ctx, 3, r.Address(3), replica.NonVoter) }, refusal},
		"under the next leader": {func(r run) error {
			require.NoError(r.t, r.Lead(r.ctx, 3))
			return remove(r)
		}, refusal},
		"just before the expiry": {func(r run) error { time.Sleep(59 * time.Second); return remove(r) }, refusal},
		"after the expiry":       {func(r run) error { time.Sleep(61 * time.Second); return remove(r) }, ""},
		"after the restart": {func(r run) error {
			require.NoError(r.t, r.Stop(r.stops))
			r.Start(r.stops)
			time.Sleep(2 * time.Second)
			return remove(r)
		}, ""},
		"force":                  {func(r run) error { return r.Remove(r.ctx, 3, replica.Force) }, ""},
		"remove that member":     {func(r run) error { return r.Remove(r.ctx, r.stops) }, ""},
		"replace":                {func(r run) error { return replace(r) }, ""},
		"replace a failed voter": {func(r run) error { r.Kill(3); time.Sleep(2 * time.Second); return replace(r) }, ""},
		"replace by a non-voter": {func(r run) error {
			brief, cancel := context.WithTimeout(r.ctx, 10*time.Second)
			defer cancel()
			r.ctx = brief
			err := replace(r, replica.NonVoter)
			require.Len(r.t, r.Status().Members, 4)
			time.Sleep(time.Minute)
			require.Len(r.t, r.Status().Members, 3, "the leader goes on after the expiry")
			return err
		}, "reserved stop"},
	} {
		for _, variant := range tier.Size([]uint64{0, 3}, []uint64{0, 1, 2, 3}) {
			stops, rests := 1+variant%2, variant >= 2
			t.Run(fmt.Sprintf("%s/stops=%d,rests=%v", name, stops, rests), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newCluster(t, func(cfg *replica.Config) { cfg.Quiesce = rests })
					ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
					defer cancel()
					time.Sleep(2 * time.Second)
					c.on(stops).reserveStop()
					if err := test.change(run{c, c.Member(3 - stops), ctx, stops}); test.says == "" {
						require.NoError(t, err)
					} else {
						require.ErrorContains(t, err, test.says)
					}
				})
			})
		}
	}
}

func TestReservedStopShowsInTheStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		time.Sleep(2 * time.Second)
		c.on(2).reserveStop()
		for id := uint64(1); id <= 3; id++ {
			s := c.on(id).status()
			require.Equal(t, admin.OK, s.Level, "a rolling upgrade goes on")
			require.Zero(t, s.Spare)
			require.Contains(t, fmt.Sprint(s.Advice), "reserved for "+c.Address(2))
			require.Regexp(t, `replica_voters_spare\S* 0`, c.on(id).get("metrics").Body.String())
		}
		time.Sleep(61 * time.Second)
		for id := uint64(1); id <= 3; id++ {
			require.Equal(t, 1, c.on(id).status().Spare)
		}
	})
}

func TestRefusedStopBarsNoChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.Kill(3)
		go c.on(2).get("ok-to-stop?wait=1m")
		for range 100 {
			time.Sleep(50 * time.Millisecond)
			require.Empty(t, c.Member(1).Status().Notice)
		}
		require.NoError(t, c.Member(1).Remove(t.Context(), 3))
	})
}

func TestReservedStopCountsInAllGroups(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(8)) // for several workers
	synctest.Test(t, func(t *testing.T) {
		const groups = 12
		network := rafttest.NewNetwork(t, 3)
		first, second := startHost(t, network, 1, groups), startHost(t, network, 2, groups)
		startHost(t, network, 3, groups)
		time.Sleep(20 * time.Second)
		client{t, admin.Handler(second, withToken)}.reserveStop()
		require.Equal(t, []int{groups, 0}, []int{first.Metrics().Resting, first.Metrics().Spare})
		require.Contains(t, client{t, admin.Handler(first, withToken)}.get("status").Body.String(), "reserved for "+network.Address(2))
		for group := range uint64(groups) {
			require.ErrorContains(t, memberOf(first, group+1).Remove(t.Context(), 3), "has allowed to stop")
		}
		require.NoError(t, network.Stop(2))
		startHost(t, network, 2, groups)
		time.Sleep(3 * time.Second)
		require.NoError(t, memberOf(first, 1).Remove(t.Context(), 3))
	})
}

func TestStopAndRemovalNeverBothSucceed(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for _, stops := range []uint64{1, 2} {
		for lead := -100 * time.Millisecond; lead <= 500*time.Millisecond; lead += 50 * time.Millisecond {
			t.Run(fmt.Sprintf("stops=%d,lead=%v", stops, lead), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c, removal := newCluster(t), make(chan error, 1)
					time.Sleep(2 * time.Second)
					for id := range uint64(3) {
						c.SlowDisk(id+1, 150*time.Millisecond)
					}
					time.AfterFunc(time.Second-lead, func() { removal <- c.Member(1).Remove(t.Context(), 3) })
					time.Sleep(time.Second)
					answer, err := c.on(stops).get("ok-to-stop?wait=1s").Body.String(), <-removal
					require.NotEqual(t, answer == "ok\n", err == nil, "ok-to-stop: %s Remove: %v", answer, err)
				})
			})
		}
	}
}

func TestReservedStopSurvivesFaults(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, f := range map[string]func(cluster){
		"stop":    func(c cluster) { _ = c.Stop(2) },
		"kill":    func(c cluster) { c.Kill(2) },
		"cut":     func(c cluster) { c.CutOff(2); time.Sleep(3 * time.Second); c.Heal() },
		"restart": func(c cluster) { c.Kill(1); c.Start(1) },
		"both":    func(c cluster) { c.Kill(1); c.Kill(3); c.Start(1); c.Start(3) },
	} {
		for i, d := range []time.Duration{0, 0, 1000, 1000} {
			t.Run(fmt.Sprint(name, i), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newCluster(t, func(cfg *replica.Config) { cfg.Quiesce = i%2 == 1 })
					time.Sleep(5 * time.Second)
					c.on(2).reserveStop()
					f(c)
					time.Sleep(d * time.Millisecond)
					require.Error(t, c.Member(1).Remove(t.Context(), 3))
					require.NotEqual(t, "ok\n", c.on(3).get("ok-to-stop?wait=3s").Body.String())
				})
			})
		}
	}
}
