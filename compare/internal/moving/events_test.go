package moving

import (
	"errors"
	"testing"
	"testing/synctest"

	sm "github.com/lni/dragonboat/v4/statemachine"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

type cluster = rafttest.Cluster[*machine, []byte, sm.Result]

func moved(t *testing.T, create func(string) *machine) *cluster {
	c := rafttest.NewCluster(t, 3, create, quiet)
	require.NoError(t, c.Member(1).RestoreRaw(t.Context(), exported(1000, []byte(`{"Count": 700, "Last": 1000}`)), create("")))
	return c
}

func apply(t *testing.T, c *cluster, id uint64, command string, want uint64) {
	t.Helper()
	result, err := c.Member(id).Do(t.Context(), []byte(command))
	require.NoError(t, err)
	require.Equal(t, want, result.Value)
}

// The counter skips an index that it has seen, so a count shows that the index has grown.
func TestIndexesGrowAfterRestores(t *testing.T) {
	create := wrappers["plain"]
	for _, event := range []string{"same cluster", "new cluster", "recovery"} {
		t.Run(event, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := moved(t, create)
				apply(t, c, 3, "count", 701)
				file := backup(t, c.Member(3))
				require.NoError(t, c.Stop(3))
				apply(t, c, 1, "count", 702)
				switch event {
				case "same cluster":
					require.NoError(t, c.Start(3).Restore(t.Context(), file, create("")))
				case "new cluster":
					c = rafttest.NewCluster(t, 3, create, quiet)
					require.NoError(t, c.Member(3).Restore(t.Context(), file, create("")))
				case "recovery":
					c.Wipe(1)
					c.Wipe(2)
					_, err := replica.Recover(c.Dir(3))
					require.NoError(t, err)
					c.Start(3)
				}
				apply(t, c, 3, "count", 702)
			})
		})
	}
}

// release is a counter whose second release adds the command "double".
type release struct {
	counter
	doubles bool
}

func (r *release) Update(e sm.Entry) (sm.Result, error) {
	switch command := string(e.Cmd); {
	case command == "count":
		return r.counter.Update(e)
	case command == "double" && r.doubles:
		r.Count *= 2
		return sm.Result{Value: r.Count}, nil
	}
	return sm.Result{}, errors.New("unknown command")
}

func TestWrappedMachineSurvivesUpgrades(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := func(string) *machine { return wrapPlain(&release{}) }
		second := func(string) *machine { return wrapPlain(&release{doubles: true}) }
		c := moved(t, first)
		count := uint64(700)
		deploy := func(id uint64, create func(string) *machine) {
			if c.Running(id) {
				require.NoError(t, c.Stop(id))
			}
			_, err := c.Open(id, create)
			require.NoError(t, err)
		}
		check := func(id uint64) {
			count++
			apply(t, c, id, "count", count)
			require.NoError(t, c.Member(id).Verify(t.Context()))
		}
		c.Crash(3)
		for _, step := range []struct {
			id     uint64
			create func(string) *machine
		}{{1, second}, {2, second}, {2, first}, {2, second}} {
			deploy(step.id, step.create)
			check(step.id)
		}
		count *= 2
		apply(t, c, 1, "double", count)
		forgotten := c.Start(3)
		<-forgotten.Done()
		require.ErrorContains(t, forgotten.Err(), "unknown command")
		deploy(3, second)
		check(3)
		deploy(4, second)
		require.NoError(t, c.Member(1).Add(t.Context(), 4, c.Address(4)))
		check(4)
	})
}
