package replica_test

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// picky is a machine whose Apply and Restore wait for the test, and then fail.
type picky struct {
	Counters
	fail chan struct{}
}

func (p picky) Apply(Add) int { <-p.fail; panic("a command of an unknown kind") }

func (p picky) Restore(io.Reader) error { <-p.fail; return errors.New("a record of an unknown kind") }

func TestMembershipWaitsForMachineOfNewMember(t *testing.T) {
	t.Parallel()
	for name, interval := range map[string]int64{"Apply": 0, "Restore": 100} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 1, func(cfg *replica.Config) { cfg.SnapshotBytes = interval })
			for i := range 50 {
				c.add(1, i+1)
			}
			address := c.join(2)
			c.stop(2)
			machine := picky{Counters: Counters{}, fail: make(chan struct{})}
			m, err := replica.Open(t.Context(), c.configs[2], machine)
			require.NoError(t, err)
			require.Eventually(t, func() bool {
				assert.Error(t, c.members[1].Replace(within(t, 100*time.Millisecond), 1, 2, address))
				s := c.members[1].Status()
				return len(s.Members) != 2 || s.Members[1].Match == s.LastIndex
			}, 20*time.Second, time.Millisecond, "the new member stores the log")
			assert.ErrorIs(t, c.members[1].Replace(within(t, 500*time.Millisecond), 1, 2, address), replica.ErrUnknownOutcome)
			close(machine.fail)
			<-m.Done()
			require.ErrorContains(t, m.Err(), "of an unknown kind")
			c.add(1, 51)
			require.NoError(t, c.members[1].Remove(within(t, 20*time.Second), 2))
		})
	}
}

// database is a machine on disk that has applied the log up to an index.
type database struct {
	Counters
	applied uint64
}

func (d database) Applied() (uint64, error) { return d.applied, nil }
func (database) Commit(uint64) error        { return nil }
func (database) Sync() error                { return nil }

func TestMachineAheadOfTheLogIsRefused(t *testing.T) {
	c := planCluster(t, 1)
	open := func(applied uint64) error {
		m, err := replica.Open(t.Context(), c.configs[1], database{Counters{}, applied})
		if err == nil {
			err = m.Close()
		}
		return err
	}
	require.ErrorIs(t, open(1), replica.ErrConfig)
	c.start(1)
	c.add(1, 1)
	last := c.members[1].Status().LastIndex
	c.stop(1)
	require.ErrorContains(t, open(last+1), "they do not belong together")
	require.NoError(t, open(last))
}
