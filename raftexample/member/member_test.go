package member_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/member"
	"github.com/raft/raft/raftexample/raftnode"
	"github.com/raft/raft/raftexample/storage"
)

func TestReadSeesWriteOnOtherMember(t *testing.T) {
	c := newCluster(t, 3, member.Config{})
	c.leader()
	var wg sync.WaitGroup
	for worker := range 8 {
		wg.Go(func() {
			for i := range 125 {
				writer, reader := uint64(1+(worker+i)%3), uint64(1+(worker+i+1+i%2)%3)
				key, value := fmt.Sprintf("key%d-%d", worker, i), strconv.Itoa(i)
				c.put(writer, key, value)
				if got := c.get(reader, key); got != value {
					t.Errorf("%s on %d is %q after it was put on %d", key, reader, got, writer)
					return
				}
			}
		})
	}
	wg.Wait()
}

func TestEachMemberServesAllRequests(t *testing.T) {
	c := newCluster(t, 3, member.Config{})
	c.leader()
	for id := uint64(1); id <= 3; id++ {
		key := fmt.Sprint("key", id)
		c.put(id, key, "value")
		require.Equal(t, "value", c.get(id, key))
		c.must(204, id, "DELETE", "/kv/"+key, "")
		c.must(404, id, "GET", "/kv/"+key, "")
		c.must(200, id, "GET", "/healthz", "")

		var members struct{ Members []api.Member }
		require.NoError(t, json.Unmarshal([]byte(c.must(200, id, "GET", "/members", "").body), &members))
		require.Len(t, members.Members, 3)
		require.Equal(t, api.Member{ID: 2, URL: c.url(2), Role: api.RoleVoter}, members.Members[1])

		var status map[string]any
		require.NoError(t, json.Unmarshal([]byte(c.must(200, id, "GET", "/status", "").body), &status))
		for _, field := range []string{"id", "role", "term", "leader", "commit", "applied", "first_index", "last_index", "members"} {
			require.Contains(t, status, field)
		}
		require.EqualValues(t, id, status["id"])

		require.Equal(t, 409, c.must(409, id, "DELETE", "/members/9", "").status)
		require.Contains(t, c.must(409, id, "POST", "/members/9", c.url(1)).body, "member 1")
		require.Contains(t, c.must(400, id, "POST", "/members/9", "").body, "peer URL")
		require.Contains(t, c.must(409, id, "POST", "/members/9/leader", "").body, "not a member")
	}
}

func TestMembershipAddPromoteRemove(t *testing.T) {
	c := newCluster(t, 3, member.Config{})
	c.put(1, "a", "1")
	listener := c.reserve(4)
	c.must(204, c.follower(), "POST", "/members/4?learner=true", c.url(4))
	fourth := c.join(4, listener)
	require.Equal(t, "1", c.get(4, "a"), "a learner serves reads")
	require.Contains(t, c.must(200, 4, "GET", "/members", "").body, `"role":"learner"`)
	require.Contains(t, c.must(409, 4, "POST", "/members/4/leader", "").body, "learner")

	asked := c.follower()
	c.must(204, asked, "POST", "/members/4", "")
	require.NotContains(t, c.must(200, asked, "GET", "/members", "").body, `"role":"learner"`)
	c.must(204, 1, "POST", "/members/4/leader", "")
	require.EqualValues(t, 4, c.leader())
	c.put(2, "a", "2")

	// Member 4 leads. The request to remove it goes to member 1.
	c.must(204, 1, "DELETE", "/members/4", "")
	require.ErrorIs(t, c.stopped(fourth), raftnode.ErrRemoved)
	delete(c.members, 4)
	require.Equal(t, "2", c.get(3, "a"))
	for _, again := range []string{"/members/4", "/members/4?learner=true", "/members/4?force=true"} {
		require.Contains(t, c.must(409, 1, "POST", again, c.url(4)).body, "never used")
	}

	cfg := c.config(4)
	_, err := member.Start(t.Context(), cfg)
	require.ErrorIs(t, err, raftnode.ErrRemoved, "a removed member does not start again")
	require.ErrorContains(t, err, "never used")
}

func TestMembershipRemovedWhileDown(t *testing.T) {
	c := newCluster(t, 3, member.Config{})
	away := c.follower()
	c.shutdown(away)
	c.must(204, c.leader(), "DELETE", fmt.Sprint("/members/", away), "")
	back := c.start(c.config(away))
	require.ErrorIs(t, c.stopped(back), raftnode.ErrRemoved)
	delete(c.members, away)
	require.ErrorIs(t, must.Fail(member.Start(t.Context(), c.config(away))), raftnode.ErrRemoved)
	c.put(c.leader(), "a", "1")
}

func TestSnapshotCatchesUpMembers(t *testing.T) {
	c := newCluster(t, 3, member.Config{SnapshotEntries: 50})
	c.put(1, "before", "1")
	away := c.follower()
	c.shutdown(away)
	leader := c.leader()
	value := strings.Repeat("v", 10<<10)
	for i := 0; c.members[leader].Status().FirstIndex < 100; i++ {
		c.put(leader, fmt.Sprint("key", i%100), value+strconv.Itoa(i))
	}
	c.put(leader, "last", "1")

	_, stop := c.writeOnce(leader) // writes go on while the snapshot is sent
	defer stop()
	c.start(c.config(away))
	require.Equal(t, "1", c.get(away, "last"))
	require.Greater(t, c.members[away].Status().FirstIndex, uint64(50), "the member got a snapshot")

	listener := c.reserve(4)
	c.must(204, away, "POST", "/members/4", c.url(4))
	c.join(4, listener)
	require.Equal(t, "1", c.get(4, "last"))
	require.Greater(t, c.members[4].Status().FirstIndex, uint64(50), "the member got a snapshot")
	for i := range 100 {
		key := fmt.Sprint("/kv/key", i, "?consistency=stale")
		want := c.must(200, leader, "GET", key, "").body
		require.Equal(t, want, c.must(200, away, "GET", key, "").body)
		require.Equal(t, want, c.must(200, 4, "GET", key, "").body)
	}

	// After a member has joined, it may restart with or without --join.
	c.shutdown(4)
	c.put(leader, "later", "2")
	c.start(c.config(4))
	require.Equal(t, "2", c.get(4, "later"))
}

func TestNoMajorityReturns503(t *testing.T) {
	c := newCluster(t, 3, member.Config{RequestTimeout: 300 * time.Millisecond})
	c.put(1, "a", "1")
	c.shutdown(2)
	c.shutdown(3)
	for _, rq := range [][3]string{
		{"PUT", "/kv/a", "2"}, {"GET", "/kv/a", ""}, {"DELETE", "/kv/a", ""},
		{"POST", "/members/4", "http://127.0.0.1:1"}, {"DELETE", "/members/2", ""}, {"POST", "/members/2/leader", ""},
	} {
		got := must.Do(c.ask(1, rq[0], rq[1], rq[2]))
		require.Equal(t, 503, got.status, "%v: %s", rq, got.body)
		require.NotEmpty(t, got.header.Get("Retry-After"))
		require.Contains(t, got.body, "error")
	}
	require.Equal(t, "1", c.must(200, 1, "GET", "/kv/a?consistency=stale", "").body)
	c.eventually(func() bool {
		got, err := c.ask(1, "GET", "/healthz", "")
		return err == nil && got.status == 503
	}, "a member without a leader is not healthy")
	c.must(200, 1, "GET", "/status", "")

	c.start(c.config(2))
	c.put(1, "b", "3")
	require.Equal(t, "3", c.get(2, "b"))
}

func TestShutdownHandsLeadershipOver(t *testing.T) {
	c := newCluster(t, 3, member.Config{})
	for range 2 {
		leader := c.leader()
		follower := c.follower()
		var wg sync.WaitGroup
		statuses := make(chan int, 1000)
		started := make(chan struct{}, 1000)
		for worker := range 4 {
			wg.Go(func() {
				for i := 0; ; i++ {
					got, err := c.ask(leader, "PUT", fmt.Sprint("/kv/key", worker), strconv.Itoa(i))
					if err != nil {
						return // the listener is closed
					}
					statuses <- got.status
					started <- struct{}{}
				}
			})
		}
		for range 20 {
			<-started
		}
		m := c.members[leader]
		require.NoError(t, m.Shutdown())
		wg.Wait()
		close(statuses)
		for status := range statuses {
			require.Contains(t, []int{204, 503}, status)
		}
		delete(c.members, leader)
		require.NotEqual(t, leader, c.leader())
		c.put(follower, "a", "1")
		c.start(c.config(leader))
	}
}

func TestMembershipMoveMember(t *testing.T) {
	c := newCluster(t, 3, member.Config{})
	c.put(1, "a", "1")
	moving := c.follower()
	c.shutdown(moving)
	listener := c.reserve(moving)
	c.must(204, c.leader(), "POST", fmt.Sprint("/members/", moving), c.url(moving))
	cfg := c.config(moving)
	cfg.PeerListener = listener
	c.start(cfg)
	c.put(c.leader(), "a", "2")
	require.Equal(t, "2", c.get(moving, "a"))
	require.Contains(t, c.must(200, moving, "GET", "/members", "").body, c.url(moving))
}

func TestAddressChangeIsReported(t *testing.T) {
	startElsewhere := func(c *cluster, id uint64, join bool) {
		listener := c.reserve(id)
		cfg := c.config(id)
		cfg.PeerListener, cfg.Join = listener, join
		log := logOf(&cfg)
		c.start(cfg)
		c.eventually(func() bool {
			return strings.Contains(log.String(), fmt.Sprintf("raftexample members add %d %s", id, c.url(id)))
		}, "a warning")
	}
	c := newCluster(t, 3, member.Config{})
	leader := c.leader()
	moved := leader%3 + 1
	c.shutdown(moved)
	startElsewhere(c, moved, false)

	require.NoError(t, c.reserve(4).Close())
	c.must(204, leader, "POST", "/members/4?learner=true", c.url(4))
	startElsewhere(c, 4, true)

	// The only member of a cluster can run with any URL. The URL matters only when others join.
	only := newCluster(t, 1, member.Config{})
	only.put(1, "a", "1")
	only.shutdown(1)
	startElsewhere(only, 1, false)
}

func TestConfigMisuse(t *testing.T) {
	one := []api.Member{{ID: 1, URL: "http://127.0.0.1:1"}}
	two := append(one[:1:1], api.Member{ID: 2, URL: "http://127.0.0.1:2"})
	good := func() member.Config {
		return member.Config{ID: 1, Dir: t.TempDir(), ClientAddr: "127.0.0.1:0", Cluster: two}
	}
	for _, tt := range []struct {
		name string
		edit func(*member.Config)
		says string
	}{
		{"no id", func(c *member.Config) { c.ID = 0 }, "positive integer"},
		{"no directory", func(c *member.Config) { c.Dir = "" }, "data directory"},
		{"no address", func(c *member.Config) { c.ClientAddr = "" }, "address for clients"},
		{"no cluster", func(c *member.Config) { c.Cluster = nil }, "not given"},
		{"member 0", func(c *member.Config) { c.Cluster = []api.Member{{URL: "http://h:1"}} }, "positive integer"},
		{"a cluster without this member", func(c *member.Config) { c.ID = 3 }, "member 3 is not in the cluster"},
		{"a member twice", func(c *member.Config) { c.Cluster = append(two[:2:2], one...) }, "twice"},
		{"an invalid URL", func(c *member.Config) { c.Cluster = []api.Member{{ID: 1, URL: "h:1"}} }, "peer URL"},
		{"https without TLS", func(c *member.Config) { c.Cluster = []api.Member{{ID: 1, URL: "https://h:1"}} }, "for TLS, give --peer-cert, --peer-key and --peer-ca"},
		{"a cluster without other members to join", func(c *member.Config) { c.Cluster, c.Join = one, true }, "at least one"},
		{"TLS with a certificate only", func(c *member.Config) { c.TLS.Cert = "x"; c.Cluster = []api.Member{{ID: 1, URL: "https://h:1"}} }, "certificate, key and CA"},
		{"a negative time", func(c *member.Config) { c.DrainTimeout = -1 }, "negative"},
		{"a short tick", func(c *member.Config) { c.TickInterval = time.Millisecond - 1 }, "too short"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			cfg := good()
			tt.edit(&cfg)
			requireMisuse(t, cfg, tt.says)
			entries, err := os.ReadDir(cfg.Dir)
			if cfg.Dir != "" {
				require.NoError(t, err)
				require.Empty(t, entries, "a refused start creates no files")
			}
		})
	}
}

func TestDataDirectoryOfOtherMember(t *testing.T) {
	c := newCluster(t, 1, member.Config{})
	c.put(1, "a", "1")
	cfg := c.config(1)
	_, err := member.Start(t.Context(), cfg)
	require.Error(t, err, "the running member uses the address and the directory")
	require.ErrorContains(t, err, "in use")
	c.shutdown(1)

	other := cfg
	other.ClusterName = "other"
	requireMisuse(t, other, `belongs to member 1 of cluster "raftexample"`)
	other = cfg
	other.ID, other.Cluster = 2, []api.Member{{ID: 2, URL: c.url(1)}}
	requireMisuse(t, other, "belongs to member 1")

	c.start(cfg)
	require.Equal(t, "1", c.get(1, "a"), "the refused members changed no data")
}

func TestStartWithoutBeingAdded(t *testing.T) {
	c := newCluster(t, 1, member.Config{})
	c.put(1, "a", "1")
	listener := c.reserve(2)
	cfg := c.config(2)
	cfg.PeerListener = listener
	requireMisuse(t, cfg, "POST /members/2?learner=true", "--join")

	// With --join, the member waits until it is added.
	second := c.join(2, c.listenAgain(2))
	require.NotEqual(t, 200, must.Do(c.ask(2, "GET", "/healthz", "")).status)
	c.must(204, 1, "POST", "/members/2?learner=true", c.url(2))
	require.Equal(t, "1", c.get(2, "a"))
	require.Len(t, second.Status().Members, 2)
}

// stoppedWithData returns the configuration of a member that was stopped after a write.
func stoppedWithData(t *testing.T) member.Config {
	c := newCluster(t, 1, member.Config{})
	c.put(1, "a", "1")
	cfg := c.config(1)
	c.shutdown(1)
	return cfg
}

// filesOf returns the contents and modes of all files in dir, and the modes of its directories.
func filesOf(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err != nil || entry.IsDir() {
			files[path] = fmt.Sprint(info.Mode())
			return err
		}
		data, err := os.ReadFile(path)
		files[path] = fmt.Sprint(info.Mode(), string(data))
		return err
	}))
	return files
}

// A backup must not write into the data directory. The backup may run as root, and the member could
// then not use the files that the backup created there.
func TestBackupOfStoppedMemberOnlyReads(t *testing.T) {
	cfg := stoppedWithData(t)
	before := filesOf(t, cfg.Dir)
	var backup bytes.Buffer
	scratch := filepath.Join(t.TempDir(), "scratch")
	require.EqualValues(t, 1, must.Do(member.BackUpRemains(cfg.Dir, scratch, &backup)).ID)
	require.Equal(t, before, filesOf(t, cfg.Dir))
	require.NoDirExists(t, scratch)

	m := must.Do(member.Start(t.Context(), cfg))
	defer func() { require.NoError(t, m.Close()) }()
	require.ErrorIs(t, must.Fail(member.BackUpRemains(cfg.Dir, scratch, &backup)), storage.ErrLocked, "the member is running")
}

// A member that has lost its votes or entries must not start. It could help to elect a leader that
// lacks acknowledged writes.
func TestDataDirectoryIncomplete(t *testing.T) {
	for name, remove := range map[string]struct{ path, says string }{
		"its database":      {"db", "is gone"},
		"its identity file": {"member.json", "is missing"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := stoppedWithData(t)
			require.NoError(t, os.RemoveAll(filepath.Join(cfg.Dir, remove.path)))
			for range 2 {
				requireMisuse(t, cfg, remove.says, "another id and an empty data directory")
			}
		})
	}
}

func TestMetrics(t *testing.T) {
	c := newCluster(t, 3, member.Config{Profiling: true})
	leader := c.leader()
	c.put(leader, "a", "1")
	c.get(leader, "a")
	ids := map[uint64]string{1: "1", 2: "2", 3: "3"}
	for id := range c.members {
		text := c.must(200, id, "GET", "/metrics", "").body
		require.Contains(t, text, "\nraftexample_has_leader 1\n")
		require.Contains(t, text, "\ngo_goroutines ")
		require.Contains(t, text, `raftexample_peer_stream_up{peer="`)
		require.Regexp(t, `\nraftexample_disk_fsync_duration_seconds_count [1-9]`, text)
		require.Regexp(t, `\nraftexample_apply_duration_seconds_count [1-9]`, text)
		require.Regexp(t, `\nraftexample_disk_usage_bytes [1-9]`, text)
		require.Regexp(t, `\nraftexample_disk_free_bytes [1-9]`, text)
		if id == leader {
			require.Contains(t, text, `http_request_duration_seconds_count{code="204",method="PUT",route="/kv/"} `)
			require.Contains(t, text, "\nraftexample_is_leader 1\n")
		}
		require.NotContains(t, text, `peer="`+ids[id]+`"`, "a member is not its own peer")
	}
	c.eventually(func() bool {
		for _, p := range c.members[leader].Status().Peers {
			if p.RoundTrip <= 0 {
				return false
			}
		}
		return len(c.members[leader].Status().Peers) == 2
	}, "round trips")
	c.must(200, leader, "GET", "/debug/pprof/goroutine?debug=1", "")
}

func TestAddressChangeOfAllMembers(t *testing.T) {
	c := newCluster(t, 3, member.Config{})
	c.put(c.leader(), "a", "1")
	for _, id := range []uint64{1, 2, 3} {
		c.shutdown(id)
	}
	old := maps.Clone(c.addrs)
	c.startAll(3)
	require.NotEqual(t, old, c.addrs)
	c.leader()
	require.Equal(t, "1", c.get(1, "a"))

	// Each member logs a warning that tells the operator to send these requests.
	for _, id := range []uint64{1, 2, 3} {
		require.Eventually(t, func() bool {
			resp, err := c.ask(1, "POST", fmt.Sprint("/members/", id), c.url(id))
			return err == nil && resp.status == 204
		}, patience, 10*time.Millisecond, "member %d", id)
	}
	for _, id := range []uint64{1, 2, 3} {
		require.Eventually(t, func() bool {
			return !slices.ContainsFunc(c.members[id].Status().Members, func(m api.Member) bool { return m.URL != c.url(m.ID) })
		}, patience, 10*time.Millisecond, "member %d knows all new URLs", id)
	}
}

func TestAddressUnspecifiedIsRefusedForNewMembers(t *testing.T) {
	c := newCluster(t, 1, member.Config{})
	c.put(1, "a", "1")
	c.shutdown(1)
	cfg := c.config(1)
	cfg.PeerAddr, cfg.Cluster[0].URL = "127.0.0.1:0", "http://0.0.0.0:12379"
	c.start(cfg) // earlier versions accepted this URL
	require.Equal(t, "1", c.get(1, "a"))

	cfg.Dir = t.TempDir()
	requireMisuse(t, cfg, "--listen-peer")
}

func TestDataDirectoryNames(t *testing.T) {
	data := t.TempDir()
	one := filepath.Join(data, "1")
	require.Equal(t, one, member.Dir(data, 1), "a new member gets a subdirectory")
	require.Equal(t, one, member.Dir(one, 1), "the subdirectory itself is accepted, too")
	require.ErrorContains(t, must.Fail(member.OnlyDir(data)), "no data")

	claimed := func(dir string) {
		require.NoError(t, os.MkdirAll(dir, 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "member.json"), nil, 0o600))
	}
	claimed(one)
	for _, dir := range []string{data, one} {
		require.Equal(t, one, member.Dir(dir, 1))
		require.Equal(t, one, must.Do(member.OnlyDir(dir)))
	}
	require.Equal(t, one, member.Dir(one, 2), "the directory of another member is refused later")
	claimed(filepath.Join(one, "1"))
	require.Equal(t, filepath.Join(one, "1"), member.Dir(one, 1), "existing data of the member decide")
	claimed(filepath.Join(data, "2"))
	require.ErrorIs(t, must.Fail(member.OnlyDir(data)), member.ErrUsage)
}
