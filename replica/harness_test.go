package replica_test

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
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

// ended waits until a member has ended by itself, and returns why.
func ended(t *testing.T, m *counterMember) error {
	t.Helper()
	select {
	case <-m.Done():
	case <-time.After(20 * time.Second):
		require.FailNow(t, "the member still runs")
	}
	return m.Err()
}

// statusOf returns a member's status once all goroutines of the bubble are blocked. A call may return before the
// status shows its effect, above all on other members. Only one goroutine at a time may call it.
func statusOf(m interface{ Status() replica.Status }) replica.Status {
	synctest.Wait()
	return m.Status()
}

// runInBubble runs a subtest on the clock of synctest.
func runInBubble(t *testing.T, name string, test func(t *testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

// nowhere is an address at which no member listens.
const nowhere = "nowhere"

// at moves a member to another address.
func at(address string) func(*replica.Config) {
	return func(cfg *replica.Config) { cfg.Members[cfg.ID] = address }
}

func newCounters(string) Counters { return Counters{} }

// cluster is a rafttest.Cluster of Counters with assertions.
type cluster struct {
	*rafttest.Cluster[Counters, Add, int]
	t *testing.T
	// running holds the members that must not have failed when the test ends.
	running map[uint64]bool
}

func newCluster(t *testing.T, n int, configure ...func(*replica.Config)) *cluster {
	c := planCluster(t, n, configure...)
	for id := range uint64(n) {
		c.Start(id + 1)
	}
	return c
}

// planCluster is like newCluster, but starts no member. Each Config names the founders and the
// member itself. Unlike in rafttest, later members do not set Join, unless the test uses joins.
func planCluster(t *testing.T, n int, configure ...func(*replica.Config)) *cluster {
	c := &cluster{t: t, running: map[uint64]bool{}}
	c.Cluster = rafttest.NewCluster(t, 0, newCounters, slices.Insert(configure, 0, func(cfg *replica.Config) {
		cfg.Tick, cfg.Join = tick, false
		for id := range uint64(n) {
			cfg.Members[id+1] = c.Address(id + 1)
		}
		c.running[cfg.ID] = true
	})...)
	t.Cleanup(func() {
		for id := range c.running {
			c.stop(id)
		}
	})
	return c
}

// join starts a member that is no founder, and returns its address.
func (c *cluster) join(id uint64, configure ...func(*replica.Config)) (address string) {
	c.Start(id, configure...)
	return c.Address(id)
}

func (c *cluster) stop(id uint64) {
	c.t.Helper()
	assert.NoError(c.t, c.Stop(id))
	delete(c.running, id)
}

// ended waits until a member has ended by itself, and returns why.
func (c *cluster) ended(id uint64) error {
	c.t.Helper()
	delete(c.running, id)
	return ended(c.t, c.Member(id))
}

func (c *cluster) add(id uint64, want int) {
	c.t.Helper()
	add(c.t, c.Member(id), want)
}

// addAndSettle is like add, but then waits for the snapshots that the command has caused. In memory,
// hundreds of commands can pass before the goroutine that writes a snapshot gets its turn.
func (c *cluster) addAndSettle(id uint64, want int) {
	c.t.Helper()
	c.add(id, want)
	synctest.Wait()
}

// waitsFor checks that calls on a member fail, and that their errors soon give this reason.
func (c *cluster) waitsFor(id uint64, reason string) {
	c.t.Helper()
	require.EventuallyWithT(c.t, func(soon *assert.CollectT) {
		_, err := c.Member(id).Do(within(c.t, 50*time.Millisecond), Add{"visits", 1})
		assert.ErrorIs(c.t, err, replica.ErrNoEffect)
		assert.ErrorContains(soon, err, reason)
	}, 20*time.Second, time.Millisecond)
}

// requireOneID checks that all members have the same cluster id, and returns it.
func (c *cluster) requireOneID() (id string) {
	for member := range c.running {
		m := c.Member(member)
		require.NoError(c.t, m.Read(within(c.t, 30*time.Second), func(Counters) {}))
		if id == "" {
			id = statusOf(m).Cluster
		}
		require.Equal(c.t, id, statusOf(m).Cluster)
	}
	require.NotEmpty(c.t, id)
	return id
}

func onlyItself(cfg *replica.Config) { cfg.Members = map[uint64]string{cfg.ID: cfg.Members[cfg.ID]} }

func joins(cfg *replica.Config) { onlyItself(cfg); cfg.Join = true }

// hosts runs groups of Counters on the hosts of a rafttest.Network.
type hosts struct {
	*rafttest.Network
	t       *testing.T
	hosts   map[uint64]*replica.Host
	members map[uint64]map[uint64]*counterMember // by host and group
}

func newHosts(t *testing.T, n int, configure ...func(*replica.Config)) *hosts {
	h := &hosts{t: t, hosts: map[uint64]*replica.Host{}, members: map[uint64]map[uint64]*counterMember{}}
	h.Network = rafttest.NewNetwork(t, n, slices.Insert(configure, 0, func(cfg *replica.Config) { cfg.Tick = tick })...)
	for id := range uint64(n) {
		h.open(id + 1)
	}
	t.Cleanup(func() {
		for id := range h.hosts {
			if h.Running(id) {
				h.close(id)
			}
		}
	})
	return h
}

func (h *hosts) open(id uint64, configure ...func(*replica.Config)) {
	h.hosts[id], h.members[id] = h.StartHost(id, configure...), map[uint64]*counterMember{}
}

func (h *hosts) close(id uint64) {
	assert.NoError(h.t, h.Stop(id))
	delete(h.hosts, id)
}

func (h *hosts) start(group uint64, members ...uint64) {
	addresses := map[uint64]string{}
	for _, id := range members {
		addresses[id] = h.Address(id)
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

func (h *hosts) add(host, group uint64, want int) {
	h.t.Helper()
	add(h.t, h.members[host][group], want)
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

func (l *logText) count(text string) int { return strings.Count(l.String(), text) }

func (l *logText) collects(cfg *replica.Config) { cfg.Logger = slog.New(slog.NewTextHandler(l, nil)) }

func (l *logText) collectsWarnings(cfg *replica.Config) {
	cfg.Logger = slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// wrapsDialed puts a wrapper around each connection that a member dials.
func wrapsDialed(wrap func(net.Conn) net.Conn) func(*replica.Config) {
	return func(cfg *replica.Config) {
		dial := cfg.Dial
		cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := dial(ctx, address)
			if err != nil {
				return nil, err
			}
			return wrap(conn), nil
		}
	}
}

func slowTicks(cfg *replica.Config) { cfg.Tick = 100 * time.Millisecond }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
