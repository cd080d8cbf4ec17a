package recipes

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

func quiet(cfg *replica.Config) { cfg.Logger = slog.New(slog.DiscardHandler) }

func soon(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func do[M replica.Machine[C, R], C, R any](t *testing.T, m *replica.Member[M, C, R], command C) R {
	t.Helper()
	result, err := m.Do(soon(t), command)
	require.NoError(t, err)
	return result
}

// The events that take the state back in time.
const (
	sameCluster = "restore into the same cluster"
	newCluster  = "restore into a new cluster"
	recovery    = "forced recovery"
)

// setback is a cluster that will lose what happens between save and goBack. Tests use the members 1 and 2.
type setback[M replica.Machine[C, R], C, R any] struct {
	*rafttest.Cluster[M, C, R]
	t      *testing.T
	event  string
	create func(string) M
	backup bytes.Buffer
}

// eachSetback runs a test for each event, in virtual time.
func eachSetback[M replica.Machine[C, R], C, R any](t *testing.T, create func(string) M, test func(*testing.T, *setback[M, C, R])) {
	for _, event := range []string{sameCluster, newCluster, recovery} {
		t.Run(event, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				test(t, &setback[M, C, R]{Cluster: rafttest.NewCluster(t, 3, create, quiet), t: t, event: event, create: create})
			})
		})
	}
}

// save takes a backup. For a recovery, it stops the later survivor.
func (s *setback[M, C, R]) save() {
	require.NoError(s.t, s.Member(3).Backup(soon(s.t), &s.backup))
	if s.event == recovery {
		require.NoError(s.t, s.Stop(3))
	}
}

// goBack returns a member of a cluster that has the saved state. It leads.
func (s *setback[M, C, R]) goBack() (m *replica.Member[M, C, R]) {
	time.Sleep(time.Second)
	if s.event != sameCluster {
		s.Wipe(1)
		s.Wipe(2)
	}
	switch s.event {
	case recovery:
		_, err := replica.Recover(s.Dir(3))
		require.NoError(s.t, err)
		s.Start(3)
	case newCluster:
		s.Wipe(3)
		s.Cluster = rafttest.NewCluster(s.t, 3, s.create, quiet)
		fallthrough
	case sameCluster:
		require.NoError(s.t, s.Member(3).Restore(soon(s.t), &s.backup, s.create("")))
	}
	require.NoError(s.t, s.Member(3).Lead(soon(s.t), 3))
	return s.Member(3)
}

// rollout is a cluster whose members run a former release (F, FC) or the present one (M, C).
type rollout[F replica.Machine[FC, R], M replica.Machine[C, R], FC, C, R any] struct {
	newFormer  func() F
	newPresent func() M
	// useFormer gets a member with the former release, and usePresent one with the present release.
	// allUpgraded says that commands may use the new field.
	useFormer  func(*replica.Member[F, FC, R])
	usePresent func(m *replica.Member[M, C, R], allUpgraded bool)
}

// run goes through an upgrade with a member down, a rollback, the whole upgrade, and a new member
// that replays the whole log. After each step, all running members must have the same state.
func (r rollout[F, M, FC, C, R]) run(t *testing.T) {
	n := rafttest.NewNetwork(t, 3, quiet)
	former := func(id uint64) *replica.Member[F, FC, R] { return restart[F, FC, R](t, n, id, r.newFormer()) }
	present := func(id uint64) *replica.Member[M, C, R] { return restart[M, C, R](t, n, id, r.newPresent()) }
	check := func(m *replica.Member[M, C, R], allUpgraded bool) {
		t.Helper()
		r.usePresent(m, allUpgraded)
		require.NoError(t, m.Verify(soon(t)))
	}
	former(1)
	former(3)
	old := former(2)
	r.useFormer(old)
	require.NoError(t, old.Snapshot(soon(t))) // so that the members replay different commands
	r.useFormer(old)

	n.Crash(3)
	first := present(1)
	r.useFormer(old)
	check(first, false)
	check(present(2), false)

	r.useFormer(former(2))
	r.useFormer(former(3))
	check(first, false)

	present(2)
	check(present(3), true)
	added := present(4)
	require.NoError(t, first.Add(soon(t), 4, n.Address(4)))
	check(added, true)
	require.Zero(t, added.Status().Snapshot, "the new member has replayed the whole log")
}

func restart[M replica.Machine[C, R], C, R any](t *testing.T, n *rafttest.Network, id uint64, machine M) (m *replica.Member[M, C, R]) {
	if n.Running(id) {
		require.NoError(t, n.Stop(id))
	}
	require.NoError(t, n.Run(id, func(cfg replica.Config) (_ io.Closer, err error) {
		m, err = replica.Open[M, C, R](t.Context(), cfg, machine)
		return m, err
	}))
	return m
}
