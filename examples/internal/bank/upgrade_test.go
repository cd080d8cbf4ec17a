package bank

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// site is a cluster whose servers may run different releases.
type site struct {
	*rafttest.Network
	t *testing.T
}

// deploy restarts a server with a state machine, and lets the cluster settle.
func deploy[M replica.Machine[C, bool], C any](s site, id, version uint64, machine M) (member *replica.Member[M, C, bool]) {
	if s.Running(id) {
		s.Kill(id)
	}
	err := s.Run(id, func(cfg replica.Config) (_ io.Closer, err error) {
		cfg.Version = version
		member, err = replica.Open[M, C, bool](s.t.Context(), cfg, machine)
		return member, err
	})
	require.NoError(s.t, err)
	settle()
	return member
}

func settle() { time.Sleep(5 * time.Second) }

func (s site) old(id uint64) *replica.Member[oldBank, oldCommand, bool] {
	return deploy[oldBank, oldCommand](s, id, 1, oldBank{})
}

func (s site) current(id uint64) *Member { return deploy[*Bank, Command](s, id, Version, New()) }

func (s site) later(id uint64) *replica.Member[laterBank, laterCommand, bool] {
	return deploy[laterBank, laterCommand](s, id, Version, laterBank{New()})
}

// onOldRelease runs a test on three members of release 1. Account "a" is overdrawn to -25. Each member has
// one snapshot, of another moment, and the whole log.
func onOldRelease(t *testing.T, test func(*testing.T, site)) {
	synctest.Test(t, func(t *testing.T) {
		s := site{rafttest.NewNetwork(t, 3), t}
		for _, m := range []*replica.Member[oldBank, oldCommand, bool]{s.old(1), s.old(2), s.old(3)} {
			_, err := m.Do(t.Context(), oldCommand{Account: "a", Amount: -10})
			require.NoError(t, err)
			require.NoError(t, m.Snapshot(t.Context()))
		}
		_, err := s.old(1).Do(t.Context(), oldCommand{Account: "a", Bonus: 5})
		require.NoError(t, err)
		test(t, s)
	})
}

func (s site) upgradeAll() (all []*Member) {
	all = []*Member{s.current(1), s.current(2), s.current(3)}
	require.NoError(s.t, Enable(s.t.Context(), all[0]))
	return all
}

func (s site) pay(m *Member, account string, amount, fee int) bool {
	s.t.Helper()
	paid, err := Pay(s.t.Context(), m, account, amount, fee)
	require.NoError(s.t, err)
	return paid
}

func (s site) expect(want map[string]int, members ...*Member) {
	s.t.Helper()
	for _, m := range members {
		require.NoError(s.t, m.Read(s.t.Context(), func(b *Bank) { assert.Equal(s.t, want, b.Balances) }))
	}
}

func TestRollingUpgradeWhileMemberIsDown(t *testing.T) {
	onOldRelease(t, func(t *testing.T, s site) {
		s.Kill(3)
		one, two := s.current(1), s.current(2)
		require.Error(t, Enable(t.Context(), one))
		_, err := Pay(t.Context(), one, "a", 1, 1)
		require.ErrorContains(t, err, "not enabled")
		require.True(t, s.pay(one, "a", 5, 0), "the old rules still apply")

		late := s.old(3)
		require.NoError(t, late.Read(t.Context(), func(b oldBank) { assert.Equal(t, -30, b["a"]) }))
		require.Error(t, Enable(t.Context(), one))
		three := s.current(3)
		require.NoError(t, Enable(t.Context(), one))
		require.False(t, s.pay(two, "a", 5, 0))
		require.True(t, s.pay(two, "b", -10, 1))
		s.expect(map[string]int{"a": -30, "b": 9}, one, two, three)

		s.Kill(3)
		one = s.current(1)
		require.Zero(t, one.Version())
		require.True(t, s.pay(one, "b", 1, 1), "the state has the switch")
		s.expect(map[string]int{"a": -30, "b": 7}, one, two, s.current(3))
	})
}

func TestRollbackBeforeEnable(t *testing.T) {
	onOldRelease(t, func(t *testing.T, s site) {
		for _, m := range []*Member{s.current(1), s.current(2), s.current(3)} {
			s.pay(m, "a", 5, 0)
			require.NoError(t, m.Snapshot(t.Context()))
		}
		for id := range uint64(3) {
			require.NoError(t, s.old(id+1).Read(t.Context(), func(b oldBank) { assert.Equal(t, -40, b["a"]) }))
		}
	})
}

// The old release stops instead of serving another state, and the right one starts again.
func TestRollbackAfterEnable(t *testing.T) {
	for name, snapshots := range map[string]int{"from the log": 0, "from a snapshot": 1, "from two snapshots": 2} {
		t.Run(name, func(t *testing.T) {
			onOldRelease(t, func(t *testing.T, s site) {
				all := s.upgradeAll()
				for range snapshots {
					require.False(t, s.pay(all[2], "a", 5, 0))
					require.NoError(t, all[2].Snapshot(t.Context()))
				}
				s.Kill(3)
				err := s.Run(3, func(cfg replica.Config) (io.Closer, error) {
					return replica.Open(t.Context(), cfg, oldBank{})
				})
				settle()
				require.False(t, s.Running(3), "the start returned %v", err)
				s.expect(map[string]int{"a": -25}, s.current(3))
			})
		})
	}
}

func TestNewMemberReplaysWholeLog(t *testing.T) {
	onOldRelease(t, func(t *testing.T, s site) {
		all := s.upgradeAll()
		require.False(t, s.pay(all[0], "a", 5, 0))
		joined := s.current(4)
		require.NoError(t, all[0].Add(t.Context(), 4, s.Address(4)))
		s.expect(map[string]int{"a": -25}, append(all, joined)...)
		require.Zero(t, joined.Status().Snapshot)
	})
}

func TestRestoreOfOlderBackupUndoesEnable(t *testing.T) {
	onOldRelease(t, func(t *testing.T, s site) {
		var backup bytes.Buffer
		require.NoError(t, s.old(1).Backup(t.Context(), &backup))
		all := s.upgradeAll()
		require.NoError(t, all[0].Restore(t.Context(), &backup, New()))
		_, err := Pay(t.Context(), all[1], "b", -10, 1)
		require.ErrorContains(t, err, "not enabled")
		require.NoError(t, Enable(t.Context(), all[0]))
		require.True(t, s.pay(all[1], "b", -10, 1))
		s.expect(map[string]int{"a": -25, "b": 9}, all...)
	})
}

func TestRetireField(t *testing.T) {
	onOldRelease(t, func(t *testing.T, s site) {
		all := s.upgradeAll()
		lastUse := all[0].Status().Applied
		snapshot := func(m *Member) {
			s.pay(m, "b", -1, 0)
			require.NoError(t, m.Snapshot(t.Context()))
			settle()
		}
		for _, m := range all {
			snapshot(m)
		}
		require.False(t, mayRetire(t.Context(), all[0], lastUse), "each has a newer snapshot, but still the old commands")
		snapshot(all[0])
		snapshot(all[1])
		s.Kill(3)
		require.False(t, mayRetire(t.Context(), all[0], lastUse), "a member is down")
		snapshot(s.current(3))
		require.True(t, mayRetire(t.Context(), all[0], lastUse))

		members := []*replica.Member[laterBank, laterCommand, bool]{s.later(1), s.later(2), s.later(3), s.later(4)}
		require.NoError(t, members[0].Add(t.Context(), 4, s.Address(4)))
		for _, m := range members {
			var got map[string]int
			require.NoError(t, m.Read(t.Context(), func(b laterBank) { got = maps.Clone(b.Balances) }))
			assert.Equal(t, map[string]int{"a": -25, "b": 6}, got)
		}
	})
}

func TestNewClusterNeedsSwitchAfterOldRulesAreDeleted(t *testing.T) {
	for name, tc := range map[string]struct {
		enable bool
		want   map[string]int
	}{
		"with the switch":                     {true, map[string]int{}},
		"without it, a rollback changes data": {false, map[string]int{"a": -5}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := site{rafttest.NewNetwork(t, 1), t}
				m := deploy[strictBank, Command](s, 1, Version, strictBank{New()})
				if tc.enable {
					_, err := m.Do(t.Context(), Command{Enable: Version})
					require.NoError(t, err)
				}
				paid, err := m.Do(t.Context(), Command{Account: "a", Amount: -5})
				require.NoError(t, err)
				require.False(t, paid)
				s.expect(tc.want, s.current(1))
			})
		})
	}
}

// A later version may change the rules without a new field, so this one must not pass its switch.
func TestLaterSwitchStopsThisVersion(t *testing.T) {
	assert.Panics(t, func() { New().Apply(Command{Enable: Version + 1}) })
	write, err := (&Bank{Enabled: Version + 1}).Snapshot()
	require.NoError(t, err)
	var snapshot bytes.Buffer
	require.NoError(t, write(&snapshot))
	assert.ErrorContains(t, New().Restore(&snapshot), "upgrade this member")
}

// The members compare their states after each step of a rolling upgrade.
func TestDigestDuringUpgrade(t *testing.T) {
	type release func(s site, id uint64) replica.AnyMember
	current := func(s site, id uint64) replica.AnyMember { return s.current(id) }
	none := func(s site, id uint64) replica.AnyMember {
		return deploy[noDigest, Command](s, id, Version, noDigest{New()})
	}
	other := func(always bool) release {
		return func(s site, id uint64) replica.AnyMember {
			return deploy[otherDigest, Command](s, id, Version, otherDigest{New(), always})
		}
	}
	for name, tc := range map[string]struct {
		releases []release
		alarm    bool
	}{
		"a new field":                      {[]release{current}, false},
		"another form after the switch":    {[]release{other(false)}, false},
		"another form at once":             {[]release{other(true)}, true},
		"a release without Digest between": {[]release{none, other(true)}, false},
	} {
		t.Run(name, func(t *testing.T) {
			onOldRelease(t, func(t *testing.T, s site) {
				alarm := false
				var m replica.AnyMember
				for _, upgrade := range tc.releases {
					for id := range uint64(3) {
						m = upgrade(s, id+1)
						alarm = errors.Is(m.Verify(t.Context()), replica.ErrDiverged) || alarm
					}
				}
				assert.Equal(t, tc.alarm, alarm)
				if m, ok := m.(*replica.Member[otherDigest, Command, bool]); ok {
					_, err := m.Do(t.Context(), Command{Enable: Version})
					require.NoError(t, err)
				}
				assert.NoError(t, m.Verify(t.Context()))
			})
		})
	}
}
