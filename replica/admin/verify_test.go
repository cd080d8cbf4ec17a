package admin_test

import (
	"context"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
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

// delayed is a connection whose writes take some time.
type delayed struct {
	net.Conn
	delay *atomic.Int64
}

func (d delayed) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(d.delay.Load()))
	return d.Conn.Write(b)
}

// Member 3 gets the sum of member 2 late. So it still knows only the last comparison when member 1 has the new result.
func TestEqualStatesEndTheDivergence(t *testing.T) {
	for name, test := range map[string]struct{ tick, delay time.Duration }{
		"within the time of a survey": {50 * time.Millisecond, 200 * time.Millisecond},
		"after it":                    {time.Second, 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var delay atomic.Int64
				c := newCluster(t, func(cfg *replica.Config) {
					dial, from, slow := cfg.Dial, cfg.ID, cfg.Members[3]
					cfg.Tick = test.tick
					cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
						conn, err := dial(ctx, address)
						if err == nil && from == 2 && address == slow {
							conn = delayed{conn, &delay}
						}
						return conn, err
					}
				})
				time.Sleep(100 * test.tick)
				c.machine(3).Total++
				require.ErrorIs(t, c.Member(1).Verify(t.Context()), replica.ErrDiverged)
				synctest.Wait()
				c.machine(3).Total--
				delay.Store(int64(test.delay))
				message := c.on(1).post("verify", admin.Change{})
				require.NotContains(t, message, "diverged")
				if test.delay < time.Second {
					require.Equal(t, "The states of the members are equal.", message)
					require.Equal(t, admin.OK, c.on(1).status().Level)
				}
				delay.Store(0)
				time.Sleep(2 * test.delay)
			})
		})
	}
}

// slowSum finishes no digest while slow is set.
type slowSum struct {
	*sum
	slow *atomic.Bool
}

func (s slowSum) Digest() (func(replica.DigestWriter) error, error) {
	write, err := s.sum.Digest()
	return func(w replica.DigestWriter) error {
		for s.slow.Load() {
			time.Sleep(time.Second)
		}
		return write(w)
	}, err
}

func TestEqualStatesDoNotClearAMemberThatWasLeftOut(t *testing.T) {
	for name, restart := range map[string]bool{"asked at once": false, "asked after its restart": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := rafttest.NewCluster(t, 3, func(string) slowSum { return slowSum{newSum(""), new(atomic.Bool)} })
				var third slowSum
				require.NoError(t, c.Member(3).Read(t.Context(), func(s slowSum) { s.Total++; third = s }))
				require.ErrorIs(t, c.Member(1).Verify(t.Context()), replica.ErrDiverged)
				synctest.Wait()
				third.slow.Store(true)
				defer third.slow.Store(false)
				if restart {
					require.NoError(t, c.Stop(1))
					c.Start(1)
				}
				require.Contains(t, client{t, admin.Handler(c.Member(1), withToken)}.post("verify", admin.Change{}),
					"Member "+c.Address(3)+" is diverged, and may have been left out")
			})
		})
	}
}

// Member 3 skips the comparison, which so mostly ends before the restarted member has learned of the last one.
func TestEqualStatesNameAMemberThatOnlyOthersKnowAsDiverged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, func(string) slowSum { return slowSum{newSum(""), new(atomic.Bool)} },
			func(cfg *replica.Config) { cfg.Tick, cfg.Priority = 500*time.Millisecond, -int(cfg.ID) })
		time.Sleep(100 * time.Second)
		var third slowSum
		require.NoError(t, c.Member(3).Read(t.Context(), func(s slowSum) { s.Total++; third = s }))
		require.ErrorIs(t, c.Member(1).Verify(t.Context()), replica.ErrDiverged)
		synctest.Wait()
		third.slow.Store(true)
		defer third.slow.Store(false)
		for range 2 { // a member computes no more digests at a time
			require.NoError(t, c.Member(1).Verify(t.Context()))
		}
		require.NoError(t, c.Member(2).Snapshot(t.Context()))
		require.NoError(t, c.Stop(2))
		message := client{t, admin.Handler(c.Start(2), withToken)}.post("verify", admin.Change{})
		if c.Member(2).Status().Members[2].Diverged {
			require.Regexp(t, "Member "+c.Address(3)+" (is diverged, and )?may have been left out", message)
		} else {
			require.Contains(t, message, "Member "+c.Address(3)+" may have been left out")
		}
	})
}
