package durable

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/compare/internal/child"
	"github.com/raft/raft/compare/internal/load"
	"github.com/raft/raft/compare/internal/measure"
	"github.com/raft/raft/compare/internal/proxy"
	"github.com/raft/raft/internal/sys/notify"
)

// patience limits the time of one measurement at the full scale.
const patience = 90 * time.Second

// setup describes a cluster.
type setup struct {
	Config
	roundTrip time.Duration // if not 0, a proxy before each member delays its traffic
}

// cluster is one measurement of one library. It controls the processes of the members.
//
// Its methods return no errors. The first failure cancels ctx; then all methods return at once, with
// zero values. So a scenario reads as a plain list of steps.
type cluster struct {
	ctx     context.Context
	fail    context.CancelCauseFunc
	library string
	program string // the path of the members' executable
	dir     string
	scale   measure.Scale
	figures []measure.Figure
	pause   func(measure.Sample) // that of Side.RunInTurns, or nil

	setup setup
	// These arrays are indexed by the id of a member.
	processes [members + 1]*child.Process
	killed    [members + 1]bool
	listen    [members + 1]string
	proxies   []*proxy.Proxy
	// The roles in group 1 at the start.
	leader, follower, second uint64
	// written counts the writes that have succeeded.
	written atomic.Uint64
}

// runScenario runs a scenario with one library, and checks that the members have done the work.
func runScenario(scenario func(*cluster), library, dir string, scale measure.Scale, pause func(measure.Sample)) (measure.Sample, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return measure.Sample{}, err
	}
	locate := programs[library]
	if locate == nil {
		locate = os.Executable
	}
	program, err := locate()
	if err != nil {
		return measure.Sample{}, err
	}
	limit := time.Duration(float64(patience) * max(1, float64(scale)))
	ctx, cancel := context.WithTimeoutCause(context.Background(), limit, fmt.Errorf("not done after %v", limit))
	defer cancel()
	c := &cluster{library: library, program: program, dir: dir, scale: scale, pause: pause}
	c.ctx, c.fail = context.WithCancelCause(ctx)
	defer c.stop()
	scenario(c)
	c.verify()
	return measure.Sample{Figures: c.figures}, context.Cause(c.ctx)
}

// eachTurn is the last step of a scenario that can run in turns. If it does, the measurement is shorter, and repeated.
func (c *cluster) eachTurn(measurement func()) {
	if c.pause == nil {
		measurement()
		return
	}
	const shorter = 6
	c.scale /= shorter
	for turn := 1; ; turn++ {
		measurement()
		c.verify() // so no follower catches up in the turn of another cluster
		if turn == measure.Turns || c.ctx.Err() != nil {
			return
		}
		c.pause(measure.Sample{Figures: c.figures})
		c.figures = nil
	}
}

func (c *cluster) stop() {
	for _, p := range c.processes {
		if p != nil {
			p.Stop()
		}
	}
	for _, p := range c.proxies {
		p.Close()
	}
}

// verify waits until each running member has applied all successful writes, and checks their order.
func (c *cluster) verify() {
	for id := uint64(1); id <= members; id++ {
		if c.killed[id] {
			continue
		}
		c.await(id, c.written.Load())
		if n := c.status(id).Disorder; n > 0 {
			c.fail(fmt.Errorf("member %d has applied %d commands out of order", id, n))
		}
	}
}

func (c *cluster) check(err error) {
	if err != nil {
		c.fail(err)
	}
}

// report adds a figure for which less is better, and reportRate one for which more is.
func (c *cluster) report(name, unit string, value float64) {
	if math.IsNaN(value) || math.IsInf(value, 0) {
		c.fail(fmt.Errorf("no request has succeeded for the figure %q", name))
	}
	c.figures = append(c.figures, measure.Figure{Name: name, Unit: unit, Value: value})
}

func (c *cluster) reportRate(name, unit string, value float64) {
	c.report(name, unit, value)
	c.figures[len(c.figures)-1].More = true
}

func (c *cluster) reportTime(name string, d time.Duration) { c.report(name, "ms", milliseconds(d)) }

func milliseconds(d time.Duration) float64 { return float64(d) / float64(ms) }

func (c *cluster) reportLatency(prefix string, o Outcome) {
	c.reportTime(prefix+load.P50, o.P50)
	c.reportTime(prefix+load.P99, o.P99)
}

// scaled returns the part of d that the scale asks for.
func (c *cluster) scaled(d time.Duration) time.Duration {
	return max(10*ms, time.Duration(float64(d)*float64(c.scale)))
}

// until waits until a condition holds.
func (c *cluster) until(holds func() bool) {
	for c.ctx.Err() == nil && !holds() {
		_ = notify.Sleep(c.ctx, 5*ms)
	}
}

// await waits until a member has applied n commands.
func (c *cluster) await(id, n uint64) { c.until(func() bool { return c.status(id).Applied >= n }) }

// start starts the members, and waits until each knows a leader for each group.
func (c *cluster) start(s setup) {
	s.Library = c.library
	s.Groups = max(1, s.Groups)
	s.RoundTrip = s.roundTrip
	s.Members = map[uint64]string{}
	if c.library == Dragonboat && s.Groups >= manyGroups {
		c.check(writeSoftSettings(c.dir))
	}
	if s.TLS {
		c.check(issueCertificate(c.dir))
	}
	addresses, err := load.FreeAddresses(members)
	c.check(err)
	for i, address := range addresses {
		id := uint64(i + 1)
		c.listen[id], s.Members[id] = address, address
		if s.roundTrip > 0 {
			p, err := proxy.New(address, s.roundTrip)
			if err != nil {
				c.fail(err)
				return
			}
			c.proxies = append(c.proxies, p)
			s.Members[id] = p.Address()
		}
		c.spawn(id)
	}
	c.setup = s
	each(c.open)
	each(func(id uint64) { c.awaitLeaders(id, 0) })
	c.findRoles()
}

// findRoles asks the members in turn, until one leads group 1.
func (c *cluster) findRoles() {
	next := func(id uint64) uint64 { return id%members + 1 }
	c.until(func() bool {
		c.leader = next(c.leader)
		return c.status(c.leader).Leader == c.leader
	})
	c.follower = next(c.leader)
	c.second = next(c.follower)
}

func (c *cluster) spawn(id uint64) {
	p, err := child.StartProgram(c.program, c.dir)
	c.check(err)
	c.processes[id], c.killed[id] = p, false
}

func (c *cluster) open(id uint64) {
	cfg := c.setup.Config
	cfg.ID = id
	cfg.Listen = c.listen[id]
	cfg.Dir = filepath.Join(c.dir, fmt.Sprint(id))
	call[bool](c, id, "Member.Open", cfg)
}

func (c *cluster) kill(id uint64) {
	if p := c.processes[id]; p != nil {
		p.Kill()
	}
	c.killed[id] = true
}

// freeze suspends a member until it is killed. Its connections stay open.
func (c *cluster) freeze(id uint64) {
	if p := c.processes[id]; p != nil {
		c.check(p.Freeze())
	}
}

// restart starts a member again that was killed.
func (c *cluster) restart(id uint64) {
	if p := c.processes[id]; p != nil {
		p.Stop()
	}
	c.spawn(id)
	c.open(id)
}

// call calls a method in the process of a member.
func call[R any](c *cluster, id uint64, method string, argument any) R {
	reply, err := child.Call[R](c.ctx, c.processes[id], method, argument)
	if err != nil {
		c.fail(fmt.Errorf("member %d: %w", id, err))
	}
	return reply
}

func (c *cluster) status(id uint64) Status { return call[Status](c, id, "Member.Status", id) }

// awaitLeaders waits until a member knows a leader for each group, other than the dead member.
func (c *cluster) awaitLeaders(id, dead uint64) {
	call[bool](c, id, "Member.AwaitLeaders", Leaders{Member: id, Dead: dead})
}

// used returns the usage of the processes of these members, added up.
func (c *cluster) used(ids ...uint64) child.Usage {
	var processes []*child.Process
	for _, id := range ids {
		processes = append(processes, c.processes[id])
	}
	u, err := child.Used(c.ctx, processes...)
	c.check(err)
	return u
}

// load runs clients in the process of a member.
func (c *cluster) load(id uint64, l Load) Outcome {
	l.Member = id
	o := call[Outcome](c, id, "Member.Load", l)
	c.written.Add(o.Done - o.Reads)
	return o
}

// followersServe reports whether the library takes requests on a follower.
func (c *cluster) followersServe() bool { return c.library != Hashicorp }

// warmUp opens all connections, and lets the leader find out where the followers are.
func (c *cluster) warmUp() {
	c.load(c.leader, Load{Clients: 8, For: 100*ms + 6*c.setup.roundTrip, Attempt: time.Second})
}

// each calls f for all members at the same time.
func each(f func(id uint64)) { together(func() { f(1) }, func() { f(2) }, func() { f(3) }) }

func together(fs ...func()) {
	var running sync.WaitGroup
	for _, f := range fs {
		running.Go(f)
	}
	running.Wait()
}
