package admin_test

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

// Member 2 is asked at once after the event.
func TestOKToStop(t *testing.T) {
	for _, test := range []struct {
		name   string
		event  func(c cluster)
		status int
		says   string
	}{
		{"all is well", func(cluster) {}, http.StatusOK, "ok"},
		{"a follower is killed", func(c cluster) { c.Kill(3) }, http.StatusServiceUnavailable, "member-3"},
		{"a follower has lost power", func(c cluster) { c.Crash(3) }, http.StatusServiceUnavailable, "member-3"},
		{"the leader is cut off", func(c cluster) { c.CutOff(1) }, http.StatusServiceUnavailable, "member-1"},
		{"a disk hangs since the last command", func(c cluster) {
			c.SlowDisk(3, time.Hour)
			c.do(1)
			synctest.Wait()
		}, http.StatusServiceUnavailable, "member-3"},
		{"a disk hangs in an idle cluster", func(c cluster) { c.SlowDisk(3, time.Hour) }, http.StatusServiceUnavailable, "member-3"},
		{"its own disk hangs", func(c cluster) { c.SlowDisk(2, time.Hour) }, http.StatusOK, "ok"},
		{"a disk is slow", func(c cluster) { c.SlowDisk(3, 700*time.Millisecond) }, http.StatusOK, "ok"},
		{"all disks are slow", func(c cluster) {
			for id := range uint64(3) {
				c.SlowDisk(id+1, 2*time.Second)
			}
		}, http.StatusOK, "ok"},
		{"a member loses power while a disk is slow", func(c cluster) {
			c.SlowDisk(1, 3*time.Second)
			time.AfterFunc(time.Second, func() { c.Crash(3) })
		}, http.StatusServiceUnavailable, "member-3"},
		{"two voters are left", func(c cluster) { c.on(2).post("remove", admin.Change{Member: "3"}) }, http.StatusServiceUnavailable, "1 of 2 voters"},
		{"it has no vote", func(c cluster) {
			c.on(2).post("add", admin.Change{Member: "2", NonVoter: true})
			time.Sleep(time.Second)
		}, http.StatusOK, "ok"},
		{"it has ended", func(c cluster) { c.Kill(3); c.Kill(2) }, http.StatusOK, "ok"},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				time.Sleep(2 * time.Second)
				test.event(c)
				w := c.on(2).get("ok-to-stop")
				require.Equal(t, test.status, w.Code, w.Body)
				if why := c.on(2).status().MustStay; test.status == http.StatusOK {
					require.Equal(t, test.says+"\n", w.Body.String())
					require.Empty(t, why)
				} else {
					require.Contains(t, why, test.says)
				}
			})
		})
	}
}

func TestSpareOfAnIdleCluster(t *testing.T) {
	for name, test := range map[string]struct {
		fault         func(c cluster)
		plain, tested int
	}{
		"a disk is slow":            {func(c cluster) { c.SlowDisk(3, 700*time.Millisecond) }, 1, 1},
		"a disk hangs":              {func(c cluster) { c.SlowDisk(3, time.Hour) }, 1, 0},
		"the own disk hangs":        {func(c cluster) { c.SlowDisk(2, time.Hour) }, 1, 0},
		"large packets are dropped": {func(c cluster) { c.DropLarge(3) }, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				time.Sleep(2 * time.Second)
				test.fault(c)
				assert.Equal(t, test.plain, c.on(2).status().Spare)
				assert.Equal(t, test.tested, decode[admin.Status](t, c.on(2).get("status?survey=true"), http.StatusOK).Spare)
			})
		})
	}
}

func TestOKToStopAddsNoEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		time.Sleep(2 * time.Second)
		last := c.Member(1).Status().LastIndex
		stranger := client{t, admin.Handler(c.Member(2), admin.Options{Private: true})}
		for range 20 {
			require.Equal(t, "ok\n", stranger.get("ok-to-stop").Body.String())
		}
		require.Equal(t, last, c.Member(1).Status().LastIndex)
	})
}

func TestOKToStopCountsAMemberThatTrails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		time.Sleep(2 * time.Second)
		c.SlowDisk(3, 150*time.Millisecond)
		for range 20 {
			c.do(1)
			c.do(1)
			require.Equal(t, "ok\n", c.on(1).get("ok-to-stop").Body.String())
		}
	})
}

func TestOKToStopWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.Kill(3)
		time.Sleep(2 * time.Second)
		for _, route := range []string{"ok-to-stop?wait=", "ok-to-stop?timeout="} {
			began := time.Now()
			require.Equal(t, http.StatusServiceUnavailable, c.on(2).get(route+"20s").Code)
			require.Equal(t, 20*time.Second, time.Since(began))
			require.Equal(t, http.StatusBadRequest, c.on(2).get(route+"20").Code)
		}
		stranger := client{t, admin.Handler(c.Member(2), admin.Options{Private: true})}
		require.Equal(t, http.StatusServiceUnavailable, stranger.get("ok-to-stop").Code)
		require.Contains(t, c.on(2).mustStay(), c.Address(3))
		back := time.Now().Add(time.Minute)
		time.AfterFunc(time.Minute, func() { c.Start(3) })
		require.Equal(t, "ok\n", stranger.get("ok-to-stop?wait=1h").Body.String())
		require.WithinRange(t, time.Now(), back, back.Add(3*time.Second))
	})
}

func TestHostMustStayForOneGroup(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const groups = 300 // more than are surveyed together
		network := rafttest.NewNetwork(t, 3)
		first, third := startHost(t, network, 1, groups), startHost(t, network, 3, groups)
		startHost(t, network, 2, groups)
		time.Sleep(20 * time.Second)
		c := client{t, admin.Handler(first, withToken)}
		require.Equal(t, "ok\n", c.get("ok-to-stop").Body.String())
		require.Equal(t, []int{groups, 1}, []int{first.Metrics().Resting, first.Metrics().Spare}, "asking wakes no group")
		network.SlowDisk(3, time.Hour)
		require.Contains(t, c.mustStay(), "its disk hangs")
		network.SlowDisk(3, 0)
		c.await("ok-to-stop", http.StatusOK, "ok")
		require.NoError(t, memberOf(third, 299).Close())
		require.Contains(t, c.mustStay(), "needed in group 299")
		require.Equal(t, "ok\n", c.get("ok-to-stop?group=7").Body.String())
		require.Equal(t, "ok\n", client{t, admin.Handler(third, withToken)}.get("ok-to-stop").Body.String())
	})
}

func TestTwoVotersAreAWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.on(1).post("remove", admin.Change{Member: "3"})
		s := c.on(1).status()
		require.Equal(t, admin.Warning, s.Level)
		require.Contains(t, s.Advice[len(s.Advice)-1], "add a third")
	})
}

// heldConn writes nothing before a time.
type heldConn struct {
	net.Conn
	until *atomic.Int64
}

func (c heldConn) Write(b []byte) (int, error) {
	time.Sleep(time.Until(time.Unix(0, c.until.Load())))
	return c.Conn.Write(b)
}

func TestOneLateAnswerRaisesNoAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var until atomic.Int64
		c := newCluster(t, func(cfg *replica.Config) {
			if dial := cfg.Dial; cfg.ID == 3 {
				cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
					conn, err := dial(ctx, address)
					if err != nil {
						return nil, err
					}
					return heldConn{conn, &until}, nil
				}
			}
		})
		for route, want := range map[string]string{"status": `"level": "ok"`, "ok-to-stop": "ok\n"} {
			time.Sleep(2 * time.Second)
			until.Store(time.Now().Add(700 * time.Millisecond).UnixNano())
			require.Contains(t, c.on(1).get(route).Body.String(), want)
		}
	})
}

func TestMetricsShowAHangingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := rafttest.NewNetwork(t, 3)
		first, third := startHost(t, network, 1, 1), startHost(t, network, 3, 1)
		startHost(t, network, 2, 1)
		time.Sleep(5 * time.Second)
		network.SlowDisk(3, time.Hour)
		_, err := memberOf(first, 1).Do(t.Context(), 1)
		require.NoError(t, err)
		time.Sleep(20 * time.Second)
		for _, route := range []string{"metrics", "metrics?group=1"} {
			for host, lines := range map[*replica.Host][]string{
				first: {`voters_spare{.*} 0`, `peer_unfit{.*peer="3"} 1`, `peer_up{.*peer="3"} 1`, `peer_unfit{.*peer="2"} 0`, `troubled{.*} 0`},
				third: {`troubled{.*} 1`, `(groups_unready{.*} 1|ready{.*} 0)`},
			} {
				for _, line := range lines {
					require.Regexp(t, "replica_"+line, client{t, admin.Handler(host, withToken)}.get(route).Body.String())
				}
			}
		}
	})
}

func TestOKToStopLetsOneWaitingMemberGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, answers := newCluster(t), make(chan time.Time)
		for id := range uint64(2) {
			go func() {
				assert.Equal(t, "ok\n", c.on(id+1).get("ok-to-stop?wait=2m").Body.String())
				answers <- time.Now()
			}()
		}
		first := <-answers
		assert.Contains(t, c.on(3).mustStay(), "has been allowed to stop")
		assert.InDelta(t, 60, (<-answers).Sub(first).Seconds(), 1, "the first one has not stopped after all")
	})
}

func TestHostBecomesReadyBesideAGroupThatTheOthersHaveRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := rafttest.NewNetwork(t, 3)
		others := []*replica.Host{startHost(t, network, 1, 2), startHost(t, network, 2, 2)}
		startHost(t, network, 3, 2)
		time.Sleep(5 * time.Second)
		require.NoError(t, network.Stop(3))
		for _, h := range others {
			require.NoError(t, memberOf(h, 1).Close())
			require.NoError(t, h.Remove(1))
		}
		c := client{t, admin.Handler(startHost(t, network, 3, 2), withToken)}
		time.Sleep(5 * time.Second)
		require.Contains(t, c.get("ready").Body.String(), "waiting for")
		time.Sleep(time.Minute)
		require.Equal(t, "ok\n", c.get("ready").Body.String())
		require.Equal(t, "ok\n", c.get("ok-to-stop").Body.String())
	})
}
