//go:build slow

package admission_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/sim/workload"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

const ms = time.Millisecond

// luck gives a workload other arrivals, costs and times of the disks. Package compat sets it when it repeats a seed.
var luck, _ = strconv.ParseUint(os.Getenv("RAFTTEST_LUCK"), 10, 64)

type (
	load   = workload.Load
	times  = workload.Times
	tally  = workload.Tally
	sleepy = replica.Machine[time.Duration, bool]
	member = replica.Member[sleepy, time.Duration, bool]
)

// inMemory has no state. A command is the time that it takes.
type inMemory struct{ percent time.Duration }

func (m inMemory) Apply(cost time.Duration) bool { time.Sleep(cost * m.percent / 100); return true }
func (inMemory) Restore(io.Reader) error         { return nil }

func (inMemory) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

// onDisk also has a Commit.
type onDisk struct {
	inMemory
	servers servers
	random  *rand.Rand
	put     time.Duration // the work that Apply has put off
}

func (*onDisk) Applied() (uint64, error) { return 0, nil }
func (*onDisk) Sync() error              { return nil }

func (m *onDisk) Apply(cost time.Duration) bool {
	if !m.servers.CostInCommit {
		return m.inMemory.Apply(cost)
	}
	m.put += cost
	return true
}

func (m *onDisk) Commit(uint64) error {
	if spell := m.servers.Spell; spell == 0 || time.Now().UnixNano()/int64(spell)%2 == 0 {
		time.Sleep(m.servers.Commit.Draw(m.random))
	} else {
		time.Sleep(5 * ms)
	}
	m.inMemory.Apply(m.put)
	m.put = 0
	return nil
}

// servers describes three hosts. Host 1 leads at first.
type servers struct {
	// Commit is the time of any Commit. With CostInCommit, the commands take their time there, and not in Apply.
	Commit       times
	CostInCommit bool
	// Spell, unless it is 0, is how long Commit takes that time. Then it is quick for as long.
	Spell     time.Duration
	RoundTrip time.Duration
	// Slower holds the percent by which commands take longer on each host.
	Slower [3]int
	// Groups is the number of groups that share the calls. With 0, each host has one member from replica.Open.
	Groups int
	// Called lists the hosts that share the calls. The default is host 1.
	Called []uint64
	// Beside, unless it is 0, is the host for the loads that are not counted.
	Beside uint64
	// On the called hosts, read functions take the time Read, with a ReadPause between them.
	Read, ReadPause time.Duration
	Submit          bool
}

func (s servers) machine(host uint64) sleepy {
	m := inMemory{percent: time.Duration(100 + s.Slower[host-1])}
	if s.Commit.Mean == 0 && !s.CostInCommit {
		return m
	}
	return &onDisk{inMemory: m, servers: s, random: rand.New(rand.NewPCG(host, luck))}
}

type cluster struct {
	servers
	network *rafttest.Network
	hosts   map[uint64][]*member // the members of each host
	called  []*member
}

func (s servers) start(t *testing.T) *cluster {
	n := rafttest.NewNetwork(t, 3, workload.RoundTrip(s.RoundTrip), func(cfg *replica.Config) { cfg.Logger = slog.New(slog.DiscardHandler) })
	c := &cluster{servers: s, network: n, hosts: map[uint64][]*member{}}
	for id := uint64(1); id <= 3; id++ {
		c.hosts[id] = s.startHost(t, n, id)
	}
	for _, m := range c.hosts[1] {
		require.NoError(t, m.Read(within(t, time.Minute), func(sleepy) {}))
		require.NoError(t, m.Lead(within(t, time.Minute), 1))
	}
	// The load begins at the same moment between two ticks, however many round trips the setup has taken.
	time.Sleep(time.Until(time.Now().Truncate(10 * time.Second).Add(10 * time.Second)))
	time.Sleep(3 * time.Second)
	c.called = c.membersOf(s.Called)
	if c.called == nil {
		c.called = c.hosts[1]
	}
	for _, m := range c.called {
		go s.keepReading(t.Context(), m)
	}
	return c
}

func (c *cluster) membersOf(hosts []uint64) (members []*member) {
	for _, id := range hosts {
		members = append(members, c.hosts[id]...)
	}
	return members
}

func (s servers) startHost(t *testing.T, n *rafttest.Network, id uint64) []*member {
	members := make([]*member, cmp.Or(s.Groups, 1))
	if s.Groups == 0 {
		require.NoError(t, n.Run(id, func(cfg replica.Config) (_ io.Closer, err error) {
			members[0], err = replica.Open(t.Context(), cfg, s.machine(id))
			return members[0], err
		}))
		return members
	}
	host := n.StartHost(id, func(cfg *replica.Config) { cfg.Quiesce = true })
	for i := range members {
		m, err := replica.Start(t.Context(), host, replica.Group{ID: uint64(i + 1)}, s.machine(id))
		require.NoError(t, err)
		members[i] = m
	}
	return members
}

func (s servers) keepReading(ctx context.Context, m *member) {
	for s.Read > 0 {
		select {
		case <-time.After(s.ReadPause):
			_ = m.ReadLocal(ctx, func(sleepy) { time.Sleep(s.Read) }) // it fails only when the test ends
		case <-ctx.Done():
			return
		}
	}
}

// call is a workload.Call.
func (c *cluster) call(ctx context.Context, caller int, cost time.Duration) (err error) {
	if m := c.called[caller%len(c.called)]; c.Submit {
		_, err = m.Submit(ctx, cost).Result()
	} else {
		_, err = m.Do(ctx, cost)
	}
	return err
}

// read is a workload.Call that takes no time.
func (c *cluster) read(ctx context.Context, caller int, _ time.Duration) error {
	return c.called[caller%len(c.called)].Read(ctx, func(sleepy) {})
}

// scan is a workload.Call whose read function takes the time of its cost.
func (c *cluster) scan(ctx context.Context, caller int, cost time.Duration) error {
	return c.called[caller%len(c.called)].Read(ctx, func(sleepy) { time.Sleep(cost) })
}

// callers are a class of callers that is counted on its own.
type callers struct {
	Class string
	workload.Load
	// Hosts, unless it is nil, replaces the hosts that are called.
	Hosts []uint64
	// After is the time before the load begins.
	After time.Duration
	// They call Submit, or Read. By default, the servers decide between Do and Submit.
	Submit, Read bool
	// Scan is like Read, but the read functions take the time of the Cost.
	Scan bool
	// Yields is that of workload.Outcome.
	Yields bool
}

func (c *cluster) serve(k callers) workload.Outcome {
	own := *c
	own.Submit = c.Submit || k.Submit
	if k.Hosts != nil {
		own.called = c.membersOf(k.Hosts)
	}
	call := own.call
	switch {
	case k.Read:
		call = own.read
	case k.Scan:
		call = own.scan
	}
	time.Sleep(k.After)
	k.Seed += luck
	return workload.Outcome{Class: k.Class, Load: k.Load, Tally: k.Offer(call).Wait(), Yields: k.Yields}
}

// scene is a whole workload.
type scene struct {
	servers servers
	classes []callers
}

// play starts the servers, and runs all classes of callers beside each other.
func (s scene) play(t *testing.T) []workload.Outcome {
	c := s.servers.start(t)
	outcomes := make([]workload.Outcome, len(s.classes))
	var others sync.WaitGroup
	for i := 1; i < len(s.classes); i++ {
		others.Go(func() { outcomes[i] = c.serve(s.classes[i]) })
	}
	outcomes[0] = c.serve(s.classes[0])
	others.Wait()
	return outcomes
}

// run counts the calls of the first class.
func (s scene) run(t *testing.T) tally { return s.play(t)[0].Tally }

func (s scene) String() string {
	text := fmt.Sprintf("%+v", s.servers)
	for _, k := range s.classes {
		text += fmt.Sprintf("\n%+v", k)
	}
	return text
}

// run returns a function that starts the servers, and counts the calls of the first load. The others run beside it.
func (s servers) run(counted load, others ...load) func(*testing.T) tally {
	var hosts []uint64
	if s.Beside != 0 {
		hosts = []uint64{s.Beside}
	}
	classes := []callers{{Load: counted}}
	for _, l := range others {
		classes = append(classes, callers{Load: l, Hosts: hosts})
	}
	return scene{s, classes}.run
}

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}
