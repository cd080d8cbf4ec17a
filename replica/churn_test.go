//go:build slow

package replica_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

// usage is the memory, goroutines and files that the hosts of this process use. It shows leaks.
type usage struct {
	heap, goroutines int
	open             int // files and connections, if the system reports them
	files            int // on disk
	bytes            int
}

func (s *realServers) usage() (u usage) {
	for range 3 {
		runtime.GC() // a sync.Pool is empty only after two collections
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	u.heap, u.goroutines = int(m.HeapAlloc), runtime.NumGoroutine()
	if open, err := os.ReadDir("/proc/self/fd"); err == nil {
		u.open = len(open)
	}
	require.NoError(s.t, filepath.WalkDir(s.dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the log has just renamed or removed the file
		}
		u.files, u.bytes = u.files+1, u.bytes+int(info.Size())
		return err
	}))
	return u
}

// Groups that are created and removed on running hosts must leave nothing behind. To test this with
// 100,000 groups:
//
//	RAFTTEST_LONG=1 REPLICA_CHURN=100000 go test -v -run GroupRemovalDeletesAllData -timeout 1h ./replica
func TestGroupRemovalDeletesAllData(t *testing.T) {
	tier.Long(t)
	groups := uint64(400)
	if many := os.Getenv("REPLICA_CHURN"); many != "" {
		var err error
		groups, err = strconv.ParseUint(many, 10, 64)
		require.NoError(t, err)
	}
	s := newRealServers(t, 3)
	open := func(id uint64) *replica.Host {
		host, err := replica.NewHost(s.config(id, rests))
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, host.Close()) })
		return host
	}
	hosts := map[uint64]*replica.Host{1: open(1), 2: open(2), 3: open(3)}
	var before, after usage
	for part := range uint64(20) {
		churn(t, hosts, part*groups/20+1, (part+1)*groups/20)
		after = s.usage()
		t.Logf("%d groups: %+v", (part+1)*groups/20, after)
		if part == 1 {
			before = after
		}
	}
	for range 30 { // busy hosts keep buffers for the next burst, and release them some seconds later
		if after.heap <= before.heap+4<<20 {
			break
		}
		time.Sleep(time.Second)
		after = s.usage()
		t.Logf("idle: %+v", after)
	}
	assert.LessOrEqual(t, after.heap, before.heap+4<<20)
	assert.LessOrEqual(t, after.goroutines, before.goroutines+6)
	assert.LessOrEqual(t, after.open, before.open+6)
	assert.LessOrEqual(t, after.files, before.files+9, "each log may have made other spare files")
	for id, host := range hosts {
		require.Empty(t, host.Groups())
		// A crash can leave the snapshots of a removed group. The next start must delete them.
		left := filepath.Join(s.dirOf(id), "snapshots", "7")
		require.NoError(t, os.MkdirAll(left, 0o755))
		require.NoError(t, host.Close())
		open(id)
		assert.NoDirExists(t, left)
	}
}

func TestGroupRemovalLeavesNoDirectory(t *testing.T) {
	for name, snapshots := range map[string]int{"without snapshots": 0, "with snapshots": 2} {
		t.Run(name, func(t *testing.T) {
			s := newRealServers(t, 1)
			host, err := replica.NewHost(s.config(1))
			require.NoError(t, err)
			defer func() { assert.NoError(t, host.Close()) }()
			parent := filepath.Join(s.dirOf(1), "snapshots") // all groups share it, so it stays
			require.NoError(t, os.MkdirAll(parent, 0o700))
			before := s.directories()

			m, err := replica.Start(t.Context(), host, replica.Group{ID: 7}, Counters{})
			require.NoError(t, err)
			for range snapshots {
				_, err := m.Do(t.Context(), Add{"visits", 1})
				require.NoError(t, err)
				require.NoError(t, m.Snapshot(t.Context()))
				require.DirExists(t, filepath.Join(parent, "7"))
			}
			require.NoError(t, m.Close())
			require.NoError(t, host.Remove(7))
			require.Equal(t, before, s.directories())
		})
	}
}

func (s *realServers) directories() (all []string) {
	require.NoError(s.t, filepath.WalkDir(s.dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			all = append(all, path)
		}
		return err
	}))
	return all
}

// churn starts groups, 500 at a time, uses them, and removes them.
func churn(t *testing.T, hosts map[uint64]*replica.Host, first, last uint64) {
	var running sync.WaitGroup
	free := make(chan struct{}, 500)
	for group := first; group <= last; group++ {
		free <- struct{}{}
		running.Go(func() {
			useOnce(t, hosts, group)
			<-free
		})
	}
	running.Wait()
}

func useOnce(t *testing.T, hosts map[uint64]*replica.Host, group uint64) {
	members := map[uint64]*counterMember{}
	for id, host := range hosts {
		m, err := replica.Start(t.Context(), host, replica.Group{ID: group}, Counters{})
		if !assert.NoError(t, err) {
			return
		}
		members[id] = m
	}
	visits, err := members[1].Do(t.Context(), Add{"visits", 1})
	assert.NoError(t, err)
	assert.Equal(t, 1, visits)
	var running sync.WaitGroup
	for id, m := range members {
		running.Go(func() {
			assert.NoError(t, m.Close())
			assert.NoError(t, hosts[id].Remove(group))
		})
	}
	running.Wait()
}
