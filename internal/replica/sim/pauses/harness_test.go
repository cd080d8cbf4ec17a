package pauses_test

import (
	"context"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/sim/workload"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

const (
	ms   = time.Millisecond
	tick = 50 * ms
)

// machine has no state. Its Preview stops the worker of its host, which then counts no ticks.
type machine struct{ frozenUntil atomic.Int64 }

func (*machine) Apply(int) bool          { return true }
func (*machine) Restore(io.Reader) error { return nil }

func (*machine) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

func (m *machine) Preview(uint64, int) { time.Sleep(time.Until(time.Unix(0, m.frozenUntil.Load()))) }

type member = replica.Member[*machine, int, bool]

// site describes hosts, each of which is a voter in each group.
type site struct {
	Hosts, Groups int
	Quiesce       bool
	// A packet takes OneWay, and up to Jitter more. The hosts tick up to Skew after each other.
	OneWay, Jitter, Skew, Sync time.Duration
}

// drawSite draws hosts in one region.
func drawSite(r *rand.Rand) site {
	return site{
		Hosts:  workload.OneOf(r, 3, 3, 5),
		Groups: 1,
		OneWay: workload.OneOf(r, ms/10, ms, 2*ms),
		Jitter: workload.OneOf(r, ms/10, ms, 5*ms),
		Skew:   workload.OneOf(r, ms, tick),
		Sync:   workload.OneOf(r, ms, 5*ms),
	}
}

// end is the receiving end of a connection of a rafttest.Network.
type end interface {
	net.Conn
	Delay(time.Duration)
	Hold(time.Duration)
}

type cluster struct {
	site
	*rafttest.Network
	machines map[uint64]*machine
	members  map[uint64][]*member
	mu       sync.Mutex
	ends     []end
}

func (s site) start(t *testing.T, r *rand.Rand) *cluster {
	t.Logf("%+v", s)
	c := &cluster{site: s, machines: map[uint64]*machine{}, members: map[uint64][]*member{}}
	c.Network = rafttest.NewNetwork(t, s.Hosts, c.configure)
	for id := uint64(1); id <= uint64(s.Hosts); id++ {
		time.Sleep(between(r, 0, s.Skew))
		host := c.StartHost(id)
		c.machines[id] = &machine{}
		for group := range uint64(s.Groups) {
			m, err := replica.Start(t.Context(), host, replica.Group{ID: group + 1}, c.machines[id])
			require.NoError(t, err)
			c.members[id] = append(c.members[id], m)
		}
	}
	time.Sleep(time.Second)
	for id := range c.members {
		c.SlowDisk(id, s.Sync)
	}
	go c.shake(t.Context(), rand.New(rand.NewPCG(r.Uint64(), 0)))
	return c
}

func (c *cluster) configure(cfg *replica.Config) {
	dial := cfg.Dial
	cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) { return c.keep(dial(ctx, address)) }
	cfg.Listener = listener{cfg.Listener, c}
	cfg.Logger = slog.New(slog.DiscardHandler)
	cfg.Quiesce = c.Quiesce
	cfg.Tick = tick
}

type listener struct {
	net.Listener
	cluster *cluster
}

func (l listener) Accept() (net.Conn, error) { return l.cluster.keep(l.Listener.Accept()) }

func (c *cluster) keep(conn net.Conn, err error) (net.Conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.ends = append(c.ends, conn.(end))
	}
	return conn, err
}

func (c *cluster) eachEnd(f func(end)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.ends {
		f(e)
	}
}

// shake draws new delays until the test ends.
func (c *cluster) shake(ctx context.Context, r *rand.Rand) {
	for ctx.Err() == nil {
		c.eachEnd(func(e end) { e.Delay(between(r, c.OneWay, c.OneWay+c.Jitter)) })
		select {
		case <-time.After(tick / 2):
		case <-ctx.Done():
		}
	}
}

// hold delays the packets of one direction.
func (c *cluster) hold(from, to uint64, d time.Duration) {
	c.eachEnd(func(e end) {
		if e.RemoteAddr().String() == c.Address(from) && e.LocalAddr().String() == c.Address(to) {
			e.Hold(d)
		}
	})
}

// mute delays the packets that a host sends.
func (c *cluster) mute(id uint64, d time.Duration) {
	for other := range c.members {
		c.hold(id, other, d)
	}
}

// unplug also delays the packets that it receives.
func (c *cluster) unplug(id uint64, d time.Duration) {
	c.mute(id, d)
	for other := range c.members {
		c.hold(other, id, d)
	}
}

// freeze mutes a host, and stops its worker at the next command.
func (c *cluster) freeze(id uint64, d time.Duration) {
	c.machines[id].frozenUntil.Store(time.Now().Add(d).UnixNano())
	c.mute(id, d)
}

// leader waits until host 1 knows a leader of the first group.
func (c *cluster) leader(t *testing.T) (id uint64) {
	require.Eventually(t, func() bool {
		id = c.members[1][0].Status().Leader
		return id != 0
	}, time.Minute, ms)
	return id
}

func (c *cluster) after(id uint64) uint64 { return id%uint64(c.Hosts) + 1 }

func (c *cluster) called(caller int) *member {
	return c.members[c.after(uint64(caller))][caller/c.Hosts%c.Groups]
}

func (c *cluster) write(ctx context.Context, caller int, _ time.Duration) error {
	_, err := c.called(caller).Do(ctx, 0)
	return err
}

func (c *cluster) read(ctx context.Context, caller int, _ time.Duration) error {
	return c.called(caller).Read(ctx, func(*machine) {})
}

func between(r *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(r.Int64N(int64(most-least)))
}
