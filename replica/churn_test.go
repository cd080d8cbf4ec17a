package replica_test

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// usage is the memory, goroutines and files that the hosts of this process use. It shows leaks.
type usage struct {
	heap, goroutines int
	open             int // files and connections, if the system reports them
	files            int // on disk
	bytes            int
}

func (h *hosts) usage() (u usage) {
	for range 3 {
		runtime.GC() // a sync.Pool is empty only after two collections
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	u.heap, u.goroutines = int(m.HeapAlloc), runtime.NumGoroutine()
	if open, err := os.ReadDir("/proc/self/fd"); err == nil {
		u.open = len(open)
	}
	for _, cfg := range h.configs {
		require.NoError(h.t, filepath.WalkDir(cfg.Dir, func(_ string, d fs.DirEntry, err error) error {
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
	}
	return u
}

// Groups that are created and removed on running hosts must leave nothing behind. To test this with
// 100,000 groups:
//
//	REPLICA_CHURN=100000 go test -v -run GroupRemovalDeletesAllData -timeout 1h ./replica
func TestGroupRemovalDeletesAllData(t *testing.T) {
	groups := uint64(400)
	if many := os.Getenv("REPLICA_CHURN"); many != "" {
		var err error
		groups, err = strconv.ParseUint(many, 10, 64)
		require.NoError(t, err)
	}
	h := newHosts(t, 3, func(cfg *replica.Config) { cfg.Logger, cfg.Quiesce = slog.New(slog.DiscardHandler), true })
	var before, after usage
	for part := range uint64(20) {
		h.churn(part*groups/20+1, (part+1)*groups/20)
		after = h.usage()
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
		after = h.usage()
		t.Logf("idle: %+v", after)
	}
	assert.LessOrEqual(t, after.heap, before.heap+4<<20)
	assert.LessOrEqual(t, after.goroutines, before.goroutines+6)
	assert.LessOrEqual(t, after.open, before.open+6)
	assert.LessOrEqual(t, after.files, before.files+9, "each log may have made other spare files")
	for id, host := range h.hosts {
		require.Empty(t, host.Groups())
		// A crash can leave the snapshots of a removed group. The next start must delete them.
		left := filepath.Join(h.configs[id].Dir, "snapshots", "7")
		require.NoError(t, os.MkdirAll(left, 0o755))
		h.close(id)
		h.open(id)
		assert.NoDirExists(t, left)
	}
}

// churn starts groups, 500 at a time, uses them, and removes them.
func (h *hosts) churn(first, last uint64) {
	var running sync.WaitGroup
	free := make(chan struct{}, 500)
	for group := first; group <= last; group++ {
		free <- struct{}{}
		running.Go(func() {
			h.useOnce(group)
			<-free
		})
	}
	running.Wait()
}

func (h *hosts) useOnce(group uint64) {
	members := map[uint64]*counterMember{}
	for id, host := range h.hosts {
		m, err := replica.Start(h.t.Context(), host, replica.Group{ID: group}, Counters{})
		if !assert.NoError(h.t, err) {
			return
		}
		members[id] = m
	}
	visits, err := members[1].Do(h.t.Context(), Add{"visits", 1})
	assert.NoError(h.t, err)
	assert.Equal(h.t, 1, visits)
	var running sync.WaitGroup
	for id, m := range members {
		running.Go(func() {
			assert.NoError(h.t, m.Close())
			assert.NoError(h.t, h.hosts[id].Remove(group))
		})
	}
	running.Wait()
}
