//go:build slow

package recipes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

func startGroups(ctx context.Context, cfg replica.Config, members map[uint64]*counterMember) (*replica.Host, error) {
	host, err := replica.NewHost(cfg)
	if err != nil {
		return nil, err
	}
	for id := uint64(1); id <= 64; id++ {
		if members[id], err = replica.Start(ctx, host, replica.Group{ID: id}, Counters{}); err != nil {
			log.Printf("group %d: %v", id, err) // the other groups can still run
		}
	}
	return host, nil
}

// leave runs on the host that a group moves away from.
func leave(host *replica.Host, group uint64, member replica.AnyMember) error {
	<-member.Done()
	if err := member.Err(); !errors.Is(err, replica.ErrRemoved) {
		return fmt.Errorf("group %d stopped before it had moved, so its data must stay: %v", group, err)
	}
	return host.Remove(group)
}

func TestHostRunsManyGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := rafttest.NewNetwork(t, 1, quiet)
		members := map[uint64]*counterMember{}
		for want := 1; want <= 2; want++ {
			require.NoError(t, n.Run(1, func(cfg replica.Config) (io.Closer, error) { return startGroups(t.Context(), cfg, members) }))
			assert.Equal(t, want, do(t, members[64], visit(1)))
			n.Crash(1)
		}
	})
}

const group = 7

type journalMember = replica.Member[*Journal, uint64, uint64]

func start(t *testing.T, host *replica.Host, join bool, j *Journal) *journalMember {
	m, err := replica.Start(soon(t), host, replica.Group{ID: group, Join: join}, j)
	require.NoError(t, err)
	return m
}

func TestMoveKeepsTheOnlyCopyOfAGroup(t *testing.T) {
	for name, interrupt := range map[string]func(*journalMember, *Journal){
		"the disk is full":     func(_ *journalMember, j *Journal) { j.full.Store(true) },
		"the member is closed": func(m *journalMember, _ *Journal) { _ = m.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := rafttest.NewNetwork(t, 1, quiet)
				from, to, disk := n.StartHost(1), n.StartHost(2), memfs.New()
				journal := openJournal(t, disk)
				old := start(t, from, false, journal)
				do(t, old, 100)
				moved := start(t, to, true, openJournal(t, memfs.New()))
				interrupt(old, journal)
				require.Error(t, old.Replace(soon(t), 1, 2, n.Address(2)))
				require.Error(t, leave(from, group, old))

				old = start(t, from, false, openJournal(t, disk))
				require.NoError(t, old.Replace(soon(t), 1, 2, n.Address(2)))
				require.NoError(t, leave(from, group, old))
				assert.Empty(t, from.Groups())
				assert.EqualValues(t, 101, do(t, moved, 1))
			})
		})
	}
}

func TestMoveGoesOnAfterTheNewHostRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := rafttest.NewNetwork(t, 1, quiet)
		from := n.StartHost(1)
		old := start(t, from, false, openJournal(t, memfs.New()))
		do(t, old, 100)
		start(t, n.StartHost(2), true, openJournal(t, memfs.New()))
		n.Crash(2)
		replaced := make(chan error)
		go func() { replaced <- old.Replace(soon(t), 1, 2, n.Address(2)) }()

		to := n.StartHost(2)
		require.Empty(t, to.Groups(), "the group has no data here yet")
		moved := start(t, to, true, openJournal(t, memfs.New()))
		require.NoError(t, <-replaced)
		require.NoError(t, leave(from, group, old))
		assert.EqualValues(t, 101, do(t, moved, 1))
	})
}

func TestFirstHostWithoutItsDiskServesNoEmptyGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := rafttest.NewNetwork(t, 1, quiet)
		first := start(t, n.StartHost(1), false, openJournal(t, memfs.New()))
		do(t, first, 100)
		start(t, n.StartHost(2), true, openJournal(t, memfs.New()))
		require.NoError(t, first.Add(soon(t), 2, n.Address(2)))
		n.Wipe(1)
		n.CutOff(1)
		_, err := start(t, n.StartHost(1), true, openJournal(t, memfs.New())).Do(soon(t), 1)
		assert.ErrorIs(t, err, replica.ErrNoEffect)
	})
}
