package replica_test

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"maps"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// Add adds to a counter.
type Add struct {
	Key string
	By  int
}

// Counters is the state machine of most tests.
type Counters map[string]int

func (c Counters) Apply(a Add) int {
	if a.Key == "panic" {
		panic("as asked")
	}
	c[a.Key] += a.By
	return c[a.Key]
}

func (c Counters) Snapshot() (func(io.Writer) error, error) {
	now := maps.Clone(c)
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(now) }, nil
}

func (c Counters) Restore(r io.Reader) error {
	clear(c)
	return json.NewDecoder(r).Decode(&c)
}

type counterMember = replica.Member[Counters, Add, int]

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// tick is the Config.Tick of most tests.
const tick = 10 * time.Millisecond

// add adds 1 to the counter through a member, and checks the result.
func add(t *testing.T, m *counterMember, want int) {
	t.Helper()
	got, err := m.Do(within(t, 30*time.Second), Add{"visits", 1})
	require.NoError(t, err)
	require.Equal(t, want, got)
}

// configs returns the Configs of members 1 to n.
func configs(t testing.TB, n int, change ...func(*replica.Config)) map[uint64]replica.Config {
	addresses, configs := map[uint64]string{}, map[uint64]replica.Config{}
	for id := uint64(1); id <= uint64(n); id++ {
		addresses[id] = freeAddress(t)
	}
	for id := range addresses {
		cfg := replica.Config{
			ID: id, Dir: t.TempDir(), Members: addresses, Tick: 10 * time.Millisecond,
			Logger: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug})),
		}
		for _, f := range change {
			f(&cfg)
		}
		configs[id] = cfg
	}
	return configs
}

// slowTick is for tests that an unplanned election would disturb. With the tick of the other tests,
// a pause of 100 ms on a busy machine causes one.
func slowTick(cfg *replica.Config) { cfg.Tick = 100 * time.Millisecond }

// cluster holds the members in this process, by id.
type cluster struct {
	t       *testing.T
	members map[uint64]*counterMember
	configs map[uint64]replica.Config
}

func newCluster(t *testing.T, n int, change ...func(*replica.Config)) *cluster {
	c := planCluster(t, n, change...)
	for id := range c.configs {
		c.start(id)
	}
	return c
}

// planCluster is like newCluster, but starts no member.
func planCluster(t *testing.T, n int, change ...func(*replica.Config)) *cluster {
	c := &cluster{t: t, members: map[uint64]*counterMember{}, configs: configs(t, n, change...)}
	t.Cleanup(func() {
		for id := range c.members {
			c.stop(id)
		}
	})
	return c
}

// join starts a member that is not a founder of the cluster.
func (c *cluster) join(id uint64, change ...func(*replica.Config)) (address string) {
	cfg := c.configs[1]
	cfg.ID, cfg.Dir, cfg.Members = id, c.t.TempDir(), maps.Clone(cfg.Members)
	cfg.Members[id] = freeAddress(c.t)
	for _, f := range change {
		f(&cfg)
	}
	c.configs[id] = cfg
	c.start(id)
	return cfg.Members[id]
}

func (c *cluster) start(id uint64) {
	m, err := replica.Open(c.t.Context(), c.configs[id], Counters{})
	require.NoError(c.t, err)
	c.members[id] = m
}

func (c *cluster) stop(id uint64) {
	assert.NoError(c.t, c.members[id].Close())
	delete(c.members, id)
}

// ended waits until a member has ended by itself, and returns why.
func (c *cluster) ended(id uint64) error {
	m := c.members[id]
	<-m.Done()
	delete(c.members, id)
	return m.Err()
}

// add adds 1 to the counter through a member.
func (c *cluster) add(id uint64, want int) {
	c.t.Helper()
	got, err := c.members[id].Do(within(c.t, 30*time.Second), Add{"visits", 1})
	require.NoError(c.t, err)
	require.Equal(c.t, want, got)
}

// waitsFor checks that calls on a member fail, and that their errors soon give this reason.
func (c *cluster) waitsFor(id uint64, reason string) {
	c.t.Helper()
	require.EventuallyWithT(c.t, func(soon *assert.CollectT) {
		_, err := c.members[id].Do(within(c.t, 50*time.Millisecond), Add{"visits", 1})
		assert.ErrorIs(c.t, err, replica.ErrNoEffect)
		assert.ErrorContains(soon, err, reason)
	}, 20*time.Second, time.Millisecond)
}

// reconfigure changes the Config of a member, for its next start.
func (c *cluster) reconfigure(id uint64, change func(*replica.Config)) {
	cfg := c.configs[id]
	cfg.Members = maps.Clone(cfg.Members)
	change(&cfg)
	c.configs[id] = cfg
}

// wipe stops a member, and deletes its directory.
func (c *cluster) wipe(id uint64) {
	c.stop(id)
	require.NoError(c.t, os.RemoveAll(c.configs[id].Dir))
}

// requireOneID checks that all members have the same cluster id, and returns it.
func (c *cluster) requireOneID() (id string) {
	for _, m := range c.members {
		require.NoError(c.t, m.Read(within(c.t, 30*time.Second), func(Counters) {}))
		if id == "" {
			id = m.Status().Cluster
		}
		require.Equal(c.t, id, m.Status().Cluster)
	}
	require.NotEmpty(c.t, id)
	return id
}

func onlyItself(cfg *replica.Config) { cfg.Members = map[uint64]string{cfg.ID: cfg.Members[cfg.ID]} }

func joins(cfg *replica.Config) { onlyItself(cfg); cfg.Join = true }

// hosts are the hosts of this process, by id, with the counters that run on them.
type hosts struct {
	t       *testing.T
	hosts   map[uint64]*replica.Host
	configs map[uint64]replica.Config
	members map[uint64]map[uint64]*counterMember // by host and group
}

func newHosts(t *testing.T, n int, change ...func(*replica.Config)) *hosts {
	h := &hosts{t: t, hosts: map[uint64]*replica.Host{}, members: map[uint64]map[uint64]*counterMember{}}
	h.configs = configs(t, n, change...)
	for id := range h.configs {
		h.open(id)
	}
	t.Cleanup(func() {
		for id := range h.hosts {
			h.close(id)
		}
	})
	return h
}

func (h *hosts) open(id uint64) {
	host, err := replica.NewHost(h.configs[id])
	require.NoError(h.t, err)
	h.hosts[id], h.members[id] = host, map[uint64]*counterMember{}
}

func (h *hosts) close(id uint64) {
	assert.NoError(h.t, h.hosts[id].Close())
	delete(h.hosts, id)
}

func (h *hosts) start(group uint64, members ...uint64) {
	addresses := map[uint64]string{}
	for _, id := range members {
		addresses[id] = h.configs[id].Members[id]
	}
	for _, id := range members {
		if h.hosts[id] != nil {
			h.startOn(id, replica.Group{ID: group, Members: addresses})
		}
	}
}

func (h *hosts) startOn(host uint64, group replica.Group) {
	m, err := replica.Start(h.t.Context(), h.hosts[host], group, Counters{})
	require.NoError(h.t, err)
	h.members[host][group.ID] = m
}

func (h *hosts) startEach(n uint64, members ...uint64) {
	for group := uint64(1); group <= n; group++ {
		h.start(group, members...)
	}
}

// addEach calls add for the groups 1 to n.
func (h *hosts) addEach(n, host uint64, want int) {
	h.t.Helper()
	for group := uint64(1); group <= n; group++ {
		h.add(host, group, want)
	}
}

// add adds 1 to the counter of a group through a host, and checks the result.
func (h *hosts) add(host, group uint64, want int) {
	h.t.Helper()
	got, err := h.members[host][group].Do(within(h.t, 20*time.Second), Add{"visits", 1})
	require.NoError(h.t, err)
	require.Equal(h.t, want, got)
}

// logText is a log that a test reads while it is written.
type logText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *logText) has(text string) bool { return strings.Contains(l.String(), text) }

func (l *logText) await(t *testing.T, text string) {
	t.Helper()
	require.Eventually(t, func() bool { return l.has(text) }, 20*time.Second, time.Millisecond, text)
}

func (l *logText) collects(cfg *replica.Config) { cfg.Logger = slog.New(slog.NewTextHandler(l, nil)) }
