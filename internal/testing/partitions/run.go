package partitions

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// Load says what a leader proposes from the failure of the links until the next commit.
type Load string

// These are the loads.
const (
	// Idle has no proposals.
	Idle Load = "idle"
	// Busy has one proposal at each tick, in the same Ready as the tick.
	Busy Load = "busy"
	// Burst has so many proposals before each tick, each in its own Ready, that the leader gathers
	// the last ones. They fit into the window.
	Burst Load = "burst"
)

// Loads lists all loads.
var Loads = []Load{Idle, Busy, Burst}

// Outcome says how a run has ended.
type Outcome string

// These are the outcomes.
const (
	// Recovered means that one leader has stayed for six election timeouts, and still commits.
	Recovered Outcome = "recovered"
	// Stuck means that nothing was committed in the last 50 of 100 election timeouts.
	Stuck Outcome = "stuck"
	// Unstable means that there were commits, but no leader has stayed.
	Unstable Outcome = "unstable"
)

// All members must have this ElectionTick and MaxInflightMsgs. The window is small, so that a short
// burst is enough to make a leader gather.
const (
	ElectionTick    = 10
	MaxInflightMsgs = 40
)

const (
	burstSize = MaxInflightMsgs - 4
	// After loadTicks, a first leader without a majority has stepped down. From then on, each leader
	// proposes every probeTicks, to show that it can commit.
	loadTicks  = 3 * ElectionTick
	probeTicks = ElectionTick / 2
	calmTicks  = 6 * ElectionTick
	limitTicks = 100 * ElectionTick
)

// Case describes one run.
type Case struct {
	Links Links
	// Stale is the number of followers that miss the last entries before the links fail.
	Stale uint64
	Load  Load
	// Seed decides the election timeouts, the members' phases, and the moment of the failure.
	Seed uint64
}

// cluster runs members in lockstep. A step is half a tick, and a message takes one step.
type cluster struct {
	t     testing.TB
	seats []*seat
	links Links
	// commit is the highest commit index, and term the last term with a leader.
	commit, term uint64
}

type seat struct {
	Member
	id uint64
	// phase is the step, 0 or 1, in which the member ticks.
	phase             int
	state             State
	arrived, inFlight []Message
}

// Run elects member 1, lets the links fail, and runs until the outcome is known.
func (c Case) Run(t testing.TB, start Start) Outcome {
	random := rand.New(rand.NewPCG(c.Seed, 0))
	cl := &cluster{t: t}
	voters := []uint64{1, 2, 3, 4, 5}[:c.Links.members]
	for _, id := range voters {
		m := start(t, id, voters, c.Seed)
		defer m.Stop()
		cl.seats = append(cl.seats, &seat{Member: m, id: id, phase: random.IntN(2)})
	}
	cl.electFirstLeader()
	for range 2 + random.IntN(ElectionTick) {
		cl.tick(Idle)
	}
	cl.makeStale(c.Stale)
	cl.links = c.Links
	return cl.watch(c.Load)
}

func (c *cluster) electFirstLeader() {
	first := c.seats[0]
	for ticks := 0; len(c.seats[1].inFlight) == 0; ticks++ {
		require.Less(c.t, ticks, 2*ElectionTick, "member 1 does not campaign")
		first.Tick()
		c.flush(first)
	}
	for range 3 {
		c.tick(Idle)
	}
}

func (c *cluster) makeStale(stale uint64) {
	for _, s := range c.seats {
		c.links.down[firstLeader][s.id] = isStale(s.id, stale)
	}
	for _, load := range []Load{Busy, Busy, Idle, Idle} {
		c.tick(load)
	}
	require.True(c.t, c.seats[0].state.Leads, "member 1 does not lead")
}

func (c *cluster) watch(load Load) Outcome {
	var committedAt, electedAt int
	atFailure := c.commit
	for now := range limitTicks {
		commit, term := c.commit, c.term
		switch {
		case now < loadTicks && commit == atFailure:
			c.tick(load)
		case now >= loadTicks && now%probeTicks == 0:
			c.tick(Busy)
		default:
			c.tick(Idle)
		}
		if c.term > term {
			electedAt = now
		}
		if c.commit > commit {
			committedAt = now
		}
		if committedAt >= electedAt+calmTicks {
			return Recovered
		}
	}
	if committedAt < limitTicks/2 {
		return Stuck
	}
	return Unstable
}

// tick runs two steps, in which each member ticks once.
func (c *cluster) tick(load Load) {
	for phase := range 2 {
		for _, s := range c.seats {
			s.arrived, s.inFlight = s.inFlight, s.arrived[:0]
		}
		for _, s := range c.seats {
			c.deliver(s)
			if s.phase == phase {
				c.tickMember(s, load)
			}
		}
	}
}

func (c *cluster) deliver(s *seat) {
	for _, m := range s.arrived {
		s.Step(m)
	}
	if len(s.arrived) > 0 {
		c.flush(s)
	}
}

func (c *cluster) tickMember(s *seat, load Load) {
	switch {
	case load == Idle || !s.state.Leads:
		s.Tick()
	case load == Busy:
		s.ProposeAndTick()
	default:
		for range burstSize {
			s.Propose()
			c.flush(s)
		}
		s.Tick()
	}
	c.flush(s)
}

func (c *cluster) flush(s *seat) {
	s.state = s.Flush(func(m Message) {
		if !c.links.down[s.id][m.GetTo()] {
			to := c.seats[m.GetTo()-1]
			to.inFlight = append(to.inFlight, m)
		}
	})
	c.commit = max(c.commit, s.state.Commit)
	if s.state.Leads {
		c.term = max(c.term, s.state.Term)
	}
}
