package admin_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

// The snapshot keeps the wrong state.
func TestDivergedMemberStaysUnreadyAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.machine(3).Total++
		require.ErrorIs(t, c.Member(1).Verify(t.Context()), replica.ErrDiverged)
		require.NoError(t, c.Member(3).Snapshot(t.Context()))
		require.NoError(t, c.Stop(3))
		c.Start(3)
		time.Sleep(3 * time.Second)
		require.Equal(t, admin.StateDiverged, memberAt(t, c.on(3).status(), c.Address(3)).State)
		require.Contains(t, c.on(3).get("ready").Body.String(), "another state")

		c.machine(3).Total--
		require.NoError(t, c.Member(1).Verify(t.Context()))
		c.on(3).await("ready", http.StatusOK, "ok")
	})
}

func TestAdviceReplacesNoMemberIfAllStatesDiffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.machine(2).Total++
		c.machine(3).Total--
		require.ErrorIs(t, c.Member(1).Verify(t.Context()), replica.ErrDiverged)
		s := c.on(1).status()
		require.Equal(t, admin.Critical, s.Level)
		require.Len(t, s.Advice, 1)
		require.Contains(t, s.Advice[0], "replica.Digester")
	})
}

// plain is a sum without a Digester.
type plain struct{ replica.Machine[int, int] }

func TestDifferentBytesAloneAreNoEmergency(t *testing.T) {
	for name, totals := range map[string][]int{"one differs": {0, 0, 1}, "all differ": {1, 2, 3}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := rafttest.NewCluster(t, 3, func(string) plain { return plain{newSum("")} })
				for i, total := range totals {
					require.NoError(t, c.Member(uint64(i+1)).Read(t.Context(), func(p plain) { p.Machine.(*sum).Total = total }))
				}
				require.ErrorIs(t, c.Member(1).Verify(t.Context()), replica.ErrDiverged)
				time.Sleep(3 * time.Second)
				get := func(route string) *httptest.ResponseRecorder {
					w := httptest.NewRecorder()
					admin.Handler(c.Member(3), admin.Options{}).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost/raft/"+route, nil))
					return w
				}
				require.Equal(t, "ok\n", get("ready").Body.String())
				s := decode[admin.Status](t, get("status"), http.StatusOK)
				require.Equal(t, admin.OK, s.Level, "a rolling upgrade must go on")
				require.True(t, memberAt(t, s, c.Address(3)).Differs)
				require.Len(t, s.Advice, 1)
				require.Contains(t, s.Advice[0], "replica.Digester")
				require.NotRegexp(t, "(?i)replace|restore", s.Advice[0])
			})
		})
	}
}

func TestDifferentBytesLeaveAHostOK(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := rafttest.NewNetwork(t, 3)
		var host *replica.Host
		var m *replica.Member[plain, int, int]
		for id := uint64(1); id <= 3; id++ {
			machine := newSum("")
			machine.Total = int(id)
			host = network.StartHost(id)
			var err error
			m, err = replica.Start(t.Context(), host, replica.Group{ID: 1}, plain{machine})
			require.NoError(t, err)
		}
		time.Sleep(5 * time.Second)
		require.ErrorIs(t, m.Verify(t.Context()), replica.ErrDiverged)
		time.Sleep(3 * time.Second)
		s := client{t, admin.Handler(host, withToken)}.status()
		require.Equal(t, admin.OK, s.Level, s.Summary)
		require.Equal(t, admin.Totals{Groups: 1, OK: 1}, *s.Totals)
		require.Contains(t, strings.Join(s.Advice, " "), "replica.Digester")
	})
}

// fill fills the disk of a member.
func fill(t *testing.T, n *rafttest.Network, server uint64) {
	f, err := n.Disk(server).Open(filepath.Join(n.Dir(server), "ballast"), true)
	require.NoError(t, err)
	for offset := int64(0); err == nil; offset += 4096 {
		_, err = f.WriteAt(make([]byte, 4096), offset)
	}
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.NoError(t, f.Close())
}

// sink is a state machine that ignores large commands.
type sink struct{ sum }

func (*sink) Apply([]byte) int { return 0 }

func TestStatusCountsFullDisks(t *testing.T) {
	for _, test := range []struct {
		name    string
		full    []uint64
		level   admin.Level
		summary string
	}{
		{"one", []uint64{3}, admin.Warning, "the cluster tolerates no further failure"},
		{"a majority", []uint64{2, 3}, admin.Critical, "commands are refused"},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := rafttest.NewCluster(t, 3, func(string) *sink { return &sink{} })
				for _, server := range test.full {
					require.NoError(t, c.Stop(server))
					c.Disk(server).Capacity = 16 << 20
					c.Start(server)
				}
				require.NoError(t, c.Member(1).Lead(t.Context(), 1))
				time.Sleep(time.Second)
				for _, server := range test.full {
					fill(t, c.Network, server)
				}
				for i := 0; !c.Member(3).Metrics().LogFull || len(test.full) > 1 && !c.Member(2).Metrics().LogFull; i++ {
					time.Sleep(10 * time.Millisecond)
					_, err := c.Member(1).Do(t.Context(), make([]byte, 32<<10))
					require.True(t, i < 2000 && (err == nil || errors.Is(err, replica.ErrFull)), "command %d: %v", i, err)
				}
				time.Sleep(300 * time.Millisecond)
				_, err := c.Member(1).Do(t.Context(), nil)
				require.Equal(t, test.level == admin.Critical, errors.Is(err, replica.ErrFull), err)
				s := client{t, admin.Handler(c.Member(1), withToken)}.status()
				require.Equal(t, test.level, s.Level, "%+v", s)
				require.Contains(t, s.Summary, test.summary)
				require.Contains(t, strings.Join(s.Advice, " "), "make room")
				require.NotZero(t, s.Leader)
			})
		})
	}
}

// curl -o saves the refusal of a backup like a backup.
func TestRestoreRefusesSavedError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		saved := client{t, admin.Handler(c.Member(1), admin.Options{})}.get("backup").Body.String()
		options := withToken
		options.Restore = func(ctx context.Context, _ uint64, r io.Reader) error { return c.Member(1).Restore(ctx, r, newSum("")) }
		client{t, admin.Handler(c.Member(1), options)}.send(http.MethodPost, "restore", saved)
		require.Equal(t, 1, c.do(0))
	})
}

func TestMoveRefusesAddressOfRunningMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		w := c.on(1).send(http.MethodPost, "move", fmt.Sprintf(`{"member": "3", "address": %q}`, c.Address(2)))
		time.Sleep(5 * time.Second)
		require.NotEqual(t, http.StatusOK, w.Code, "%+v", c.on(1).status().Summary)
	})
}

func TestRemovedMemberAdvisesNoRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.on(1).post("remove", admin.Change{Member: "3"})
		for range 10 {
			time.Sleep(500 * time.Millisecond)
			require.NotContains(t, strings.Join(c.on(3).status().Advice, " "), "raftctl recover")
		}
	})
}

func TestHostIsCriticalIfMostDisksAreFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := rafttest.NewNetwork(t, 3)
		var hosts []*replica.Host
		var members []*replica.Member[*sink, []byte, int]
		for id := uint64(1); id <= 3; id++ {
			network.Disk(id).Capacity = 16 << 20
			host := network.StartHost(id, func(cfg *replica.Config) { cfg.Logger = quiet })
			m, err := replica.Start(t.Context(), host, replica.Group{ID: 1}, &sink{})
			require.NoError(t, err)
			hosts, members = append(hosts, host), append(members, m)
		}
		time.Sleep(5 * time.Second)
		require.NoError(t, members[0].Lead(t.Context(), 1))
		time.Sleep(time.Second)
		fill(t, network, 2)
		fill(t, network, 3)
		var err error
		for i := 0; i < 2000 && err == nil; i++ {
			time.Sleep(10 * time.Millisecond)
			_, err = members[0].Do(t.Context(), make([]byte, 32<<10))
		}
		require.ErrorIs(t, err, replica.ErrFull)
		s := client{t, admin.Handler(hosts[0], withToken)}.status()
		require.Equal(t, admin.Critical, s.Level, s.Summary)
	})
}

// A script that restarts one member after the other relies on the level.
func TestStatusIsNotOKRightAfterAFailure(t *testing.T) {
	for name, fault := range map[string]func(cluster, uint64){"kill": cluster.Kill, "cut off": func(c cluster, id uint64) { c.CutOff(id) }} {
		for _, victim := range []uint64{1, 3} {
			t.Run(fmt.Sprint(name, " ", victim), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newCluster(t)
					fault(c, victim)
					for range 5 {
						s := c.on(2).status()
						require.NotEqual(t, admin.OK, s.Level, "%+v", s)
					}
				})
			})
		}
	}
}

func TestExpelledMemberAdvisesNoRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		for server := range uint64(3) {
			c.Kill(server + 1)
		}
		_, err := replica.Recover(c.Dir(1))
		require.NoError(t, err)
		c.Start(1)
		c.Start(2)
		time.Sleep(5 * time.Second)
		advice := strings.Join(c.on(2).status().Advice, " ")
		require.Contains(t, advice, "two clusters exist")
		require.NotContains(t, advice, "raftctl recover")
	})
}

func TestFailedSnapshotIsNamedOnceAndAdvisedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const fact = "it cannot write a snapshot"
		c := newCluster(t)
		c.machine(3).failure = errors.New("no quota")
		require.Error(t, c.Member(3).Snapshot(t.Context()))
		time.Sleep(time.Second)
		s := c.on(1).status()
		m := memberAt(t, s, c.Address(3))
		require.Contains(t, m.Problem, fact)
		require.Equal(t, []string{"its state machine's message: no quota"}, m.Warnings)
		require.Equal(t, 1, strings.Count(strings.Join(s.Advice, " "), fact), s.Advice)
		require.Contains(t, strings.Join(s.Advice, " "), "see its log", "the remedy stays")
	})
}
