package rafttest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// total adds up its commands.
type total struct{ Sum int }

func newTotal(string) *total { return &total{} }

func (s *total) Apply(n int) int {
	s.Sum += n
	return s.Sum
}

func (s *total) Snapshot() (func(io.Writer) error, error) {
	now := *s
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(now) }, nil
}

func (s *total) Restore(r io.Reader) error { return json.NewDecoder(r).Decode(s) }

type totals = rafttest.Cluster[*total, int, int]

// addOne adds 1 on a member, and expects a sum.
func addOne[M replica.Machine[int, int]](t *testing.T, m *replica.Member[M, int, int], want int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	sum, err := m.Do(ctx, 1)
	require.NoError(t, err)
	require.Equal(t, want, sum)
}

func TestClusterOutsideSynctest(t *testing.T) {
	t.Parallel()
	c := rafttest.NewCluster(t, 3, newTotal, func(cfg *replica.Config) { cfg.Tick = 10 * time.Millisecond })
	addOne(t, c.Member(1), 1)
	c.CutOff(2)
	addOne(t, c.Member(1), 2)
	c.Heal()
	c.Crash(1)
	addOne(t, c.Member(2), 3)
	addOne(t, c.Start(1), 4)
}

func TestClusterEndsALeader(t *testing.T) {
	for _, tt := range []struct {
		name  string
		end   func(*totals, uint64)
		quick bool // no timeout is needed
	}{
		{"Stop", func(c *totals, id uint64) { assert.NoError(t, c.Stop(id)) }, true},
		{"Kill", (*totals).Kill, true},
		{"Crash", (*totals).Crash, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := rafttest.NewCluster(t, 3, newTotal)
				addOne(t, c.Member(1), 1)
				time.Sleep(time.Second) // a member that has not heard of the leader yet cannot notice its end
				old, before := c.Leader(), time.Now()
				tt.end(c, old)
				assert.False(t, c.Running(old))
				operations := c.Disk(old).Ops()
				assert.NotEqual(t, old, c.Leader())
				assert.Equal(t, tt.quick, time.Since(before) < 200*time.Millisecond, "a new leader after %v", time.Since(before))
				_, err := c.Member(old).Do(t.Context(), 1)
				assert.ErrorIs(t, err, replica.ErrNoEffect)
				assert.Equal(t, operations, c.Disk(old).Ops())
				addOne(t, c.Start(old), 2)
			})
		})
	}
}

func TestClusterCrashLosesUnsyncedData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 1, newTotal)
		name := filepath.Join(c.Dir(1), "not synced")
		addOne(t, c.Member(1), 1)
		_, err := c.Disk(1).Open(name, true)
		require.NoError(t, err)
		c.Kill(1)
		_, err = c.Disk(1).Open(name, false)
		require.NoError(t, err)
		c.Crash(1)
		_, err = c.Disk(1).Open(name, false)
		require.ErrorIs(t, err, os.ErrNotExist)
		addOne(t, c.Start(1), 2)
	})
}

func TestClusterCutsOffSeveralMembersTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, newTotal)
		alone := c.Leader()
		others := []uint64{alone%3 + 1, (alone+1)%3 + 1}
		c.CutOff(others...)
		require.Contains(t, others, c.Leader())
		addOne(t, c.Member(others[0]), 1)
		time.Sleep(time.Minute) // all connections across the partition time out
		assert.Zero(t, c.Member(alone).Status().Leader)
		c.Heal()
		addOne(t, c.Member(alone), 2)
	})
}

func TestClusterReplacesAWipedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, newTotal, func(cfg *replica.Config) { cfg.SnapshotBytes = 100 })
		for i := range 20 {
			addOne(t, c.Member(1), i+1)
		}
		c.Wipe(3)
		<-c.Start(3).Done()
		require.ErrorIs(t, c.Member(3).Err(), replica.ErrIdentity)
		assert.False(t, c.Running(3))
		c.Start(4)
		require.NoError(t, c.Member(1).Replace(t.Context(), 3, 4, c.Address(4)))
		addOne(t, c.Member(4), 21)
	})
}

func TestClusterRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, newTotal)
		addOne(t, c.Member(1), 1)
		_, err := replica.Inspect(c.Dir(1))
		require.Error(t, err, "the directory is in use")
		c.Wipe(2)
		c.Wipe(3)
		c.Crash(1)
		_, err = replica.Recover(c.Dir(1))
		require.NoError(t, err)
		_, err = c.Open(1, newTotal, func(cfg *replica.Config) { cfg.Tick = 1 })
		require.ErrorIs(t, err, replica.ErrConfig)
		addOne(t, c.Start(1), 2)
	})
}

// storedTotal is a Persistent total.
type storedTotal struct {
	total
	Index  uint64
	path   string
	closed *int
}

func (s *storedTotal) Applied() (uint64, error) {
	data, err := os.ReadFile(s.path)
	if os.IsNotExist(err) {
		return 0, nil
	} else if err == nil {
		err = json.Unmarshal(data, s)
	}
	return s.Index, err
}

func (s *storedTotal) Commit(index uint64) error {
	return os.WriteFile(s.path, fmt.Appendf(nil, `{"Sum":%d,"Index":%d}`, s.Sum, index), 0o600)
}

func (s *storedTotal) Sync() error { return nil }

func (s *storedTotal) Close() error {
	*s.closed++
	return nil
}

func TestClusterKeepsTheDirectoryOfAMachine(t *testing.T) {
	var last *storedTotal
	closed := 0
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 1, func(dir string) *storedTotal {
			last = &storedTotal{path: filepath.Join(dir, "state"), closed: &closed}
			return last
		})
		addOne(t, c.Member(1), 1)
		c.Crash(1)
		assert.Equal(t, 1, closed)
		addOne(t, c.Start(1), 2)
		assert.NotZero(t, last.Index)
		c.Wipe(1)
		require.NoError(t, c.Start(1).Bootstrap(t.Context()))
		addOne(t, c.Member(1), 1)
	})
	assert.Equal(t, 3, closed)
}

func TestNetworkRunsHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := rafttest.NewNetwork(t, 3)
		start := func(id uint64) (members []*replica.Member[*total, int, int]) {
			host := n.StartHost(id)
			for group := range uint64(5) {
				m, err := replica.Start(t.Context(), host, replica.Group{ID: group}, &total{})
				require.NoError(t, err)
				members = append(members, m)
			}
			return members
		}
		start(2)
		start(3)
		for want := 1; want <= 2; want++ {
			for _, m := range start(1) {
				addOne(t, m, want)
			}
			n.Crash(1)
		}
	})
}

// fatalRecorder records the message of Fatalf, and does not fail the test.
type fatalRecorder struct {
	testing.TB
	message string
}

func (r *fatalRecorder) Fatalf(format string, args ...any) {
	r.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestClusterNamesMistakes(t *testing.T) {
	for want, mistake := range map[string]func(*totals){
		"member 7 was never started; the started members are [1 2]": func(c *totals) { c.Member(7) },
		"there is no member 7; the known members are [1 2]":         func(c *totals) { c.Crash(7) },
		"there is no member 3; the known members are [1 2]":         func(c *totals) { c.CutOff(1, 3) },
		"member id must not be 0":                                   func(c *totals) { c.Start(0) },
		"member 1 is already running":                               func(c *totals) { c.Start(1) },
		"member 1 cannot be stopped":                                func(c *totals) { c.Crash(1); _ = c.Stop(1) },
		"no leader after 1m0s":                                      func(c *totals) { c.CutOff(1); c.Leader() },
		"a configure function must not change Config.Dir, but that of member 3 was changed": func(c *totals) {
			c.Start(3, func(cfg *replica.Config) { cfg.Dir = "elsewhere" })
		},
		"Cluster.Start cannot start member 3: member 1 is already listening at member-1": func(c *totals) {
			c.Start(3, func(cfg *replica.Config) { cfg.Members[3] = c.Address(1) })
		},
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				recorder, done := &fatalRecorder{TB: t}, make(chan struct{})
				c := rafttest.NewCluster(recorder, 2, newTotal)
				go func() {
					defer close(done)
					mistake(c)
				}()
				<-done
				assert.Contains(t, recorder.message, "rafttest: "+want)
			})
		})
	}
}

func TestClusterIsFoundedBeforeTheFirstFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, newTotal)
		c.Crash(3)
		require.NotEqual(t, uint64(3), c.Leader())
	})
}
