package member_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftexample/httpapi"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/member"
	"github.com/raft/raft/rafttest"
)

// links has the open connections between members, each with the addresses of both ends.
type links struct {
	mu   sync.Mutex
	cut  map[string]bool // the addresses of members that are cut off
	open map[net.Conn][2]string
}

var errCut = errors.New("the test cut this connection")

// dialer returns the DialContext for the member with this address.
func (l *links) dialer(self string) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := (&net.Dialer{}).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.cut[self] || l.cut[addr] {
			return nil, errors.Join(errCut, conn.Close())
		}
		l.open[conn] = [2]string{self, addr}
		return conn, nil
	}
}

// isolate cuts a member off from the others, or reconnects it.
func (c *cluster) isolate(id uint64, cut bool) {
	c.links.mu.Lock()
	defer c.links.mu.Unlock()
	addr := c.addrs[id]
	c.links.cut[addr] = cut
	for conn, ends := range c.links.open {
		if cut && (ends[0] == addr || ends[1] == addr) {
			_ = conn.Close() // the connection may have ended before
			delete(c.links.open, conn)
		}
	}
}

// writeOnce keeps sending writes to the given members, until stop is called. Each write is sent
// only once: if it fails, the test fails. The function writes returns the number of writes so far.
func (c *cluster) writeOnce(ids ...uint64) (writes func() int64, stop func()) {
	var all atomic.Int64
	var wg sync.WaitGroup
	ended := make(chan struct{})
	for worker := range 12 {
		wg.Go(func() {
			id := ids[worker%len(ids)]
			for i := 0; ; i++ {
				select {
				case <-ended:
					return
				default:
				}
				got, err := c.ask(id, "PUT", fmt.Sprint("/kv/", worker), strconv.Itoa(i))
				if err != nil || got.status != http.StatusNoContent {
					c.t.Errorf("write %d of %d at %d: %d %s, %v", i, worker, id, got.status, got.body, err)
				}
				all.Add(1)
			}
		})
	}
	return all.Load, func() { close(ended); wg.Wait() }
}

// Every write must succeed while the leader changes. This includes a write that a member had
// already forwarded to the old leader: that member must propose the write again to the new leader.
func TestWriteSucceedsWhileLeaderChanges(t *testing.T) {
	c := newCluster(t, 5, member.Config{RequestTimeout: patience})
	c.put(c.leader(), "a", "0")
	others := func() (ids []uint64) {
		leader := c.leader()
		for id := range c.members {
			if id != leader {
				ids = append(ids, id)
			}
		}
		return ids
	}
	writes, stop := c.writeOnce(1, 2, 3, 4, 5)
	more := func() {
		before := writes()
		c.eventually(func() bool { return writes() > before+50 }, "writes")
	}
	for range 5 {
		more()
		next := others()[0]
		c.must(204, next, "POST", fmt.Sprintf("/members/%d/leader", next), "")
	}
	for range 3 {
		more()
		old, rest := c.leader(), others()
		c.isolate(old, true)
		// Reconnect the old leader only after an election. Until the leader changes, members do not
		// notice that their forwarded proposals were lost.
		c.eventually(func() bool {
			leader := c.members[rest[0]].Status().Leader
			return leader != 0 && leader != old
		}, "another leader")
		c.isolate(old, false)
	}
	stop()
	removed, rest := c.leader(), others()
	writes, stop = c.writeOnce(rest...)
	more()
	c.must(204, rest[0], "DELETE", fmt.Sprint("/members/", removed), "")
	more()
	stop()
	require.Error(t, c.stopped(c.members[removed]))
	delete(c.members, removed)
}

// A retry with the same idempotency key always gets the same answer as the first attempt.
func TestRetryGetsFirstAnswer(t *testing.T) {
	c := newCluster(t, 3, member.Config{SnapshotEntries: 50})
	create := func(status int, id uint64, key, value string) string {
		t.Helper()
		return c.must(status, id, "PUT", "/kv/a", value, "If-None-Match", "*", "Idempotency-Key", key).header.Get("ETag")
	}
	old := c.leader()
	first := create(204, old, "create", "1")
	retry := func(id uint64) {
		t.Helper()
		require.Equal(t, first, create(204, id, "create", "1"))
		require.Equal(t, first, create(412, id, "too late", "2"))
	}
	retry(old)
	c.put(old, "a", "changed")
	c.shutdown(old)
	next := c.leader()
	retry(next)
	for i := 0; c.members[next].Status().FirstIndex < 100; i++ {
		c.put(next, "while", strconv.Itoa(i))
	}
	c.start(c.config(old))
	retry(old) // the old leader has learned the first answers from a snapshot
	require.Equal(t, "changed", c.get(old, "a"))
}

// All members lose power at once. They may lose unsynced data, but no acknowledged write.
func TestPowerFailureKeepsAcknowledgedWrites(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	c := prepare(t, member.Config{SnapshotEntries: 40})
	for id := uint64(1); id <= 3; id++ {
		c.disks[id] = vfs.NewCrashableMem()
	}
	c.startAll(3)
	var mu sync.Mutex
	acknowledged := map[string]int{}
	for round := range 5 {
		leader := c.leader()
		var wg sync.WaitGroup
		end := time.Now().Add(50 * time.Millisecond)
		for worker := range 4 {
			wg.Go(func() {
				for i := round * 1_000_000; time.Now().Before(end) || i%1_000_000 < 20; i++ {
					key := fmt.Sprint("key", worker, "-", i%10)
					if got, err := c.ask(leader, "PUT", "/kv/"+key, strconv.Itoa(i)); err == nil && got.status == http.StatusNoContent {
						mu.Lock()
						acknowledged[key] = i
						mu.Unlock()
					}
				}
			})
		}
		time.Sleep(time.Until(end))
		mu.Lock()
		sure := maps.Clone(acknowledged)
		for id := range c.disks { // no message may pass while the disks are copied one by one
			c.isolate(id, true)
		}
		for id, disk := range c.disks {
			c.disks[id] = disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
		}
		for id := range c.disks {
			c.isolate(id, false)
		}
		mu.Unlock()
		wg.Wait()
		for id := range c.disks {
			c.shutdown(id)
		}
		// The members went on after their disks were copied. To Watch, the copies are restored backups.
		c.watch = rafttest.Watch(t)
		for id := range c.disks {
			// The database is in memory, but the member checks the real disk for the database
			// directory.
			require.NoError(t, os.MkdirAll(filepath.Join(c.config(id).Dir, "db", "elsewhere"), 0o700))
			c.start(c.config(id))
		}
		acknowledged = sure
		for key, value := range sure {
			require.GreaterOrEqual(t, must.Do(strconv.Atoi(c.get(1, key))), value, "%s in round %d", key, round)
		}
	}
}

func TestDiskFullRefusesOnlyValues(t *testing.T) {
	c := newCluster(t, 1, member.Config{})
	c.put(1, "a", "1")
	c.put(1, "b", "2")
	c.shutdown(1)
	cfg := c.config(1)
	cfg.DiskReserve = math.MaxInt64
	c.start(cfg)
	c.leader()
	refusal := c.must(507, 1, "PUT", "/kv/a", "3")
	require.Contains(t, refusal.body, `"code":"no_space"`)
	require.Contains(t, refusal.body, "the disk of member 1 is nearly full")

	require.Equal(t, "1", c.get(1, "a"))
	c.must(204, 1, "DELETE", "/kv/b", "")
	c.must(404, 1, "GET", "/kv/b", "")
	c.must(200, 1, "GET", "/healthz", "")
	listener := c.reserve(2)
	c.must(204, 1, "POST", "/members/2?learner=true", c.url(2))
	c.join(2, listener)
	c.must(204, 1, "POST", "/members/2", "")
}

func TestDiskFullFollowerFallsBehind(t *testing.T) {
	c := newCluster(t, 3, member.Config{})
	c.put(c.leader(), "a", "1")
	c.shutdown(3)
	cfg := c.config(3)
	log := &syncBuffer{}
	cfg.DiskReserve, cfg.Logger = math.MaxInt64, slog.New(slog.NewTextHandler(log, nil))
	c.start(cfg)
	value := strings.Repeat("3", 5000)
	c.put(1, "a", value)
	c.put(2, "b", value)
	c.eventually(func() bool { return strings.Contains(log.String(), "falls behind") }, "member 3 refuses appends")
	c.must(200, 3, "GET", "/healthz", "")

	c.shutdown(3)
	c.start(c.config(3))
	require.Equal(t, value, c.get(3, "b"))
}

// fillDisk makes a member treat its disk as full: it restarts the member with a DiskReserve that is
// larger than the free space.
func (c *cluster) fillDisk(id uint64) {
	c.t.Helper()
	var now httpapi.Cluster
	require.NoError(c.t, json.Unmarshal([]byte(c.must(200, id, "GET", "/cluster", "").body), &now))
	c.shutdown(id)
	cfg := c.config(id)
	cfg.DiskReserve = 4 * now.Members[0].Report.Disk.Free
	c.start(cfg)
}

func TestDiskFullMajorityRefusesValues(t *testing.T) {
	c := newCluster(t, 3, member.Config{})
	c.put(1, "a", "1")
	c.must(204, c.leader(), "POST", "/members/1/leader", "")
	c.fillDisk(2)
	c.fillDisk(3)
	value := strings.Repeat("v", 5000)
	c.eventually(func() bool {
		got, err := c.ask(1, "PUT", "/kv/b", value)
		return err == nil && got.status == 507 && strings.Contains(got.body, "whose disks are nearly full: 2, 3;")
	}, "member 1, which has room, refuses values")
	c.must(204, 1, "DELETE", "/kv/a", "")
	c.must(404, 1, "GET", "/kv/a", "")

	c.shutdown(2)
	c.start(c.config(2))
	c.eventually(func() bool {
		got, err := c.ask(1, "PUT", "/kv/b", value)
		return err == nil && got.status < 300
	}, "two disks have room")
}

func TestDiskFullLeaderHandsOver(t *testing.T) {
	c := newCluster(t, 3, member.Config{})
	c.put(1, "a", "1")
	c.fillDisk(1)
	c.eventually(func() bool {
		got, err := c.ask(c.leader(), "POST", "/members/1/leader", "")
		return err == nil && got.status == 204
	}, "member 1 leads")
	c.eventually(func() bool { return c.leader() != 1 }, "another member leads")
	value := strings.Repeat("v", 5000)
	c.put(2, "a", value)
	require.Equal(t, value, c.get(3, "a"))
}
