//go:build slow

package replica_test

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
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

// runOther starts a member of the cluster with another machine than Counters.
func runOther[M replica.Machine[Add, int]](c *cluster, id uint64, machine M) (m *replica.Member[M, Add, int], err error) {
	err = c.Run(id, func(cfg replica.Config) (_ io.Closer, err error) {
		m, err = replica.Open[M, Add, int](c.t.Context(), cfg, machine)
		return m, err
	})
	delete(c.running, id) // the caller checks how it ends
	return m, err
}

func TestMembershipWaitsForMachineOfNewMember(t *testing.T) {
	for name, interval := range map[string]int64{"Apply": 0, "Restore": 100} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 1, func(cfg *replica.Config) { cfg.SnapshotBytes = interval })
			for i := range 50 {
				c.addAndSettle(1, i+1)
			}
			address := c.join(2)
			c.stop(2)
			machine := picky{Counters: Counters{}, fail: make(chan struct{})}
			m, err := runOther(c, 2, machine)
			require.NoError(t, err)
			require.Eventually(t, func() bool {
				assert.Error(t, c.Member(1).Replace(within(t, 100*time.Millisecond), 1, 2, address))
				s := c.Member(1).Status()
				return len(s.Members) != 2 || s.Members[1].Match == s.LastIndex
			}, 20*time.Second, time.Millisecond, "the new member stores the log")
			assert.ErrorIs(t, c.Member(1).Replace(within(t, 500*time.Millisecond), 1, 2, address), replica.ErrUnknownOutcome)
			close(machine.fail)
			<-m.Done()
			require.ErrorContains(t, m.Err(), "of an unknown kind")
			c.add(1, 51)
			require.NoError(t, c.Member(1).Remove(within(t, 20*time.Second), 2))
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
	synctest.Test(t, func(t *testing.T) {
		c := planCluster(t, 1)
		open := func(applied uint64) error {
			_, err := runOther(c, 1, database{Counters{}, applied})
			if err == nil {
				err = c.Stop(1)
			}
			return err
		}
		require.ErrorIs(t, open(1), replica.ErrConfig)
		c.Start(1)
		c.add(1, 1)
		last := statusOf(c.Member(1)).LastIndex
		c.stop(1)
		require.ErrorContains(t, open(last+1), "they do not belong together")
		require.NoError(t, open(last))
	})
}
