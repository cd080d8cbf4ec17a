package member_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/internal/certs"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/member"
	"github.com/raft/raft/raftexample/raftnode"
	"github.com/raft/raft/rafttest"
)

// patience is how long a test waits for a condition.
const patience = time.Minute

// cluster holds members in this process, with real disks and connections.
type cluster struct {
	t       *testing.T
	dir     string
	scheme  string
	base    member.Config
	addrs   map[uint64]string // the addresses for peers
	members map[uint64]*member.Member
	// changing guards the field members, which the test changes while other goroutines call ask.
	changing sync.Mutex
	client   *http.Client
	links    links
	// disks has file systems in memory, by member id. They replace the real disks of these members.
	disks map[uint64]*vfs.MemFS
	// authority signs the members' certificates. If it is nil, there is no TLS between them.
	authority *certs.Authority
	// watch checks that the members follow the contract of the core.
	watch func(*raft.Config)
}

// newCluster starts members 1 to n of a new cluster.
func newCluster(t *testing.T, n uint64, base member.Config) *cluster {
	t.Helper()
	c := prepare(t, base)
	c.startAll(n)
	return c
}

// prepare returns a cluster without members.
func prepare(t *testing.T, base member.Config) *cluster {
	t.Helper()
	c := &cluster{
		t:       t,
		dir:     t.TempDir(),
		scheme:  "http",
		base:    base,
		addrs:   map[uint64]string{},
		members: map[uint64]*member.Member{},
		client:  &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 16}},
		links:   links{cut: map[string]bool{}, open: map[net.Conn][2]string{}},
		disks:   map[uint64]*vfs.MemFS{},
	}
	c.base.TickInterval = 25 * time.Millisecond
	c.base.Logger = logOnFailure(t)
	c.base.RemovalGrace = 200 * time.Millisecond
	c.watch = rafttest.Watch(t)
	t.Cleanup(c.closeAll)
	return c
}

// startAll starts members 1 to n of a new cluster.
func (c *cluster) startAll(n uint64) {
	c.t.Helper()
	listeners := map[uint64]net.Listener{}
	for id := uint64(1); id <= n; id++ {
		listeners[id] = c.reserve(id)
	}
	// The members start together, because a new one waits for the others.
	var wg sync.WaitGroup
	var mu sync.Mutex
	for id, listener := range listeners {
		wg.Go(func() {
			cfg := c.config(id)
			cfg.PeerListener = listener
			m, err := member.Start(c.t.Context(), cfg)
			if err != nil {
				c.t.Errorf("member %d: %v", id, err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			c.members[id] = m
		})
	}
	wg.Wait()
	require.Len(c.t, c.members, int(n))
}

// logOnFailure returns a logger whose lines are shown if the test fails.
func logOnFailure(t *testing.T) *slog.Logger {
	var cfg member.Config
	log := logOf(&cfg)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("the members logged:\n" + log.String())
		}
	})
	return cfg.Logger
}

// syncBuffer is a bytes.Buffer that several goroutines may use.
type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *syncBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *syncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

func (c *cluster) closeAll() {
	c.client.CloseIdleConnections()
	for _, m := range c.members {
		if err := m.Close(); err != nil && !errors.Is(err, raftnode.ErrRemoved) {
			c.t.Errorf("member %d: %v", m.ID(), err)
		}
	}
}

// reserve opens the listener on which a member will accept its peers, and records the address.
func (c *cluster) reserve(id uint64) net.Listener {
	c.t.Helper()
	listener := ports.Listen(c.t)
	c.addrs[id] = listener.Addr().String()
	return listener
}

func (c *cluster) url(id uint64) string { return c.scheme + "://" + c.addrs[id] }

// config returns the configuration of a member. It lists all members whose addresses are reserved.
func (c *cluster) config(id uint64) member.Config {
	cfg := c.base
	cfg.ID, cfg.Dir, cfg.ClientAddr = id, filepath.Join(c.dir, strconv.FormatUint(id, 10)), "127.0.0.1:0"
	cfg.Watch = c.watch
	cfg.DialContext = c.links.dialer(c.addrs[id])
	if disk, ok := c.disks[id]; ok {
		cfg.FS = disk
	}
	if c.authority != nil {
		files, err := c.authority.Member("raftexample", id, nil, time.Hour)
		if err != nil {
			c.t.Errorf("certificate of member %d: %v", id, err)
		}
		cfg.TLS = files
	}
	cfg.Cluster = nil
	for other := range c.addrs {
		cfg.Cluster = append(cfg.Cluster, api.Member{ID: other, URL: c.url(other)})
	}
	return cfg
}

func (c *cluster) start(cfg member.Config) *member.Member {
	cfg.Watch = c.watch // the test may have replaced it
	m := must.Do(member.Start(c.t.Context(), cfg))
	c.changing.Lock()
	c.members[cfg.ID] = m
	c.changing.Unlock()
	return m
}

// requireMisuse checks that Start refuses cfg with ErrUsage, and a message with these texts.
func requireMisuse(t *testing.T, cfg member.Config, says ...string) {
	t.Helper()
	_, err := member.Start(t.Context(), cfg)
	require.ErrorIs(t, err, member.ErrUsage)
	for _, part := range says {
		require.ErrorContains(t, err, part)
	}
}

// logOf makes the member write its log to the returned buffer.
func logOf(cfg *member.Config) *syncBuffer {
	log := &syncBuffer{}
	cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	return log
}

// listenAgain listens at the member's earlier address.
func (c *cluster) listenAgain(id uint64) net.Listener {
	return must.Do(net.Listen("tcp", c.addrs[id]))
}

// join starts a member that was added to the cluster.
func (c *cluster) join(id uint64, listener net.Listener) *member.Member {
	cfg := c.config(id)
	cfg.PeerListener, cfg.Join = listener, true
	return c.start(cfg)
}

func (c *cluster) shutdown(id uint64) {
	c.t.Helper()
	m := c.members[id]
	c.changing.Lock()
	delete(c.members, id)
	c.changing.Unlock()
	require.NoError(c.t, m.Shutdown())
}

func (c *cluster) clientScheme() string {
	if certs.Enabled(c.base.ClientTLS) {
		return "https://"
	}
	return "http://"
}

type answer struct {
	status int
	body   string
	header http.Header
}

// ask sends a request to a member. header has names, each followed by its value.
func (c *cluster) ask(id uint64, method, path, body string, header ...string) (answer, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	c.changing.Lock()
	m := c.members[id]
	c.changing.Unlock()
	r, err := http.NewRequestWithContext(ctx, method, c.clientScheme()+m.ClientAddr()+path, strings.NewReader(body))
	if err != nil {
		return answer{}, err
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	resp, err := c.client.Do(r)
	if err != nil {
		return answer{}, err
	}
	data, err := io.ReadAll(resp.Body)
	return answer{resp.StatusCode, string(data), resp.Header}, errors.Join(err, resp.Body.Close())
}

// must repeats a request while the answer is 503. The last answer must have the given status.
func (c *cluster) must(status int, id uint64, method, path, body string, header ...string) answer {
	c.t.Helper()
	deadline := time.Now().Add(patience)
	for {
		got, err := c.ask(id, method, path, body, header...)
		if err == nil && got.status == status {
			return got
		}
		if err != nil || got.status != http.StatusServiceUnavailable || time.Now().After(deadline) {
			// Do not use require here: this function also runs outside the test's goroutine.
			c.t.Errorf("%s %s on member %d: %d instead of %d: %s, %v", method, path, id, got.status, status, got.body, err)
			return got
		}
	}
}

func (c *cluster) put(id uint64, key, value string) {
	c.t.Helper()
	c.must(http.StatusNoContent, id, http.MethodPut, "/kv/"+key, value)
}

func (c *cluster) get(id uint64, key string) string {
	c.t.Helper()
	return c.must(http.StatusOK, id, http.MethodGet, "/kv/"+key, "").body
}

func (c *cluster) eventually(holds func() bool, what string) {
	c.t.Helper()
	require.Eventually(c.t, holds, patience, 5*time.Millisecond, what)
}

// leader waits until the running members agree on a leader, and returns it.
func (c *cluster) leader() uint64 {
	c.t.Helper()
	var leader uint64
	c.eventually(func() bool {
		leader = 0
		for id, m := range c.members {
			st := m.Status()
			if st.Leader == 0 || (leader != 0 && st.Leader != leader) || (st.Leader == id) != (st.Role == "leader") {
				return false
			}
			leader = st.Leader
		}
		return c.members[leader] != nil
	}, "a leader")
	return leader
}

func (c *cluster) follower() uint64 {
	leader := c.leader()
	for id := range c.members {
		if id != leader {
			return id
		}
	}
	require.FailNow(c.t, "no follower")
	return 0
}

// stopped waits until a member has stopped by itself, and returns its error.
func (c *cluster) stopped(m *member.Member) error {
	c.t.Helper()
	select {
	case <-m.Done():
		return m.Err()
	case <-time.After(patience):
		require.FailNow(c.t, "the member has not stopped", fmt.Sprint(m.ID()))
		return nil
	}
}
