package machine

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raft/raft/internal/replica/sim/replicasim"
	"github.com/raft/raft/internal/replica/sim/simhost"
	"github.com/raft/raft/replica"
)

// loadRun is a cluster whose state machines take time, under a load that lasts for minutes.
type loadRun struct {
	*machineRun
	group *machineGroup
	conditions
	progress loadProgress
	rng      *rand.Rand
	// pending are the calls that have not ended. The truth gets them afterwards, because it polls all its clients at each step.
	pending []*loadCall
	ended   []*machineClient
	workers int // the pending calls of the import
	// timed has the latest run of each member, whose state machine spends time.
	timed map[*machineMember]*simhost.Member
	// spent adds up the time of the state machines.
	spent time.Duration
}

// loadCall is a command of a user or of a worker.
type loadCall struct {
	machineClient
	on     *simhost.Member
	sent   int
	isUser bool
}

// userContext is the context of a request. Admission tells it from that of a job by its channel, which it never reads.
type userContext struct {
	deadline
	over *bool
	done chan struct{}
}

func (c userContext) Done() <-chan struct{} { return c.done }

func (c userContext) Err() error {
	if *c.over {
		return context.DeadlineExceeded
	}
	return nil
}

// userWork is the time for the command of a user.
const userWork = time.Millisecond

func (t *Test) newLoadRun(p *machinePlan) *loadRun {
	const inMemoryOneIn, salt = 8, 71
	own := &Test{dir: t.dir, dirs: t.dirs, closes: true, persistent: p.noise(salt)%inMemoryOneIn > 0}
	own.Command = func(*rand.Rand) any { return job{} }
	stored := map[string]*storedCount{}
	var err error
	if own.persistent {
		own.machines, err = replicasim.New[*counterOnDisk, job, int](func(dir string) *counterOnDisk {
			if stored[dir] == nil {
				stored[dir] = &storedCount{}
			}
			return &counterOnDisk{counter: counter{count: stored[dir].count}, stored: stored[dir]}
		})
	} else {
		own.machines, err = replicasim.New[*counter, job, int](func(string) *counter { return &counter{} })
	}
	if err != nil {
		panic(err) // cannot happen: a job can be encoded
	}
	return &loadRun{machineRun: own.newRun(p), rng: rand.New(rand.NewPCG(p.seed, 72)), timed: map[*machineMember]*simhost.Member{}}
}

func (r *loadRun) perform() *Broken {
	return r.guarded(func() {
		r.begin(0, 0)
		r.group = r.groups[0]
		r.group.fetched = true // calls may fail
		r.playEvents(r.step, r.performEvent)
		r.conditions.users, r.conditions.importers = machineEvent{}, machineEvent{}
		// A state machine in memory replays its log after a crash, which can take minutes. That time is not the library's.
		r.spent = 0
		for end := r.now + healSteps; r.failure == nil && !(len(r.pending) == 0 && r.atRest() && r.isIdle()); {
			if r.step(); r.now >= end+int(r.spent/stepLength) {
				r.fail(Recovers, "timed out waiting for the cluster to end %d calls after a load%s", len(r.pending), r.describe())
			}
		}
		if r.failure == nil {
			r.group.truth.clients = r.ended
			r.group.truth.checkEnd()
		}
	})
}

func (r *loadRun) isIdle() bool {
	return !slices.ContainsFunc(r.group.members, func(m *machineMember) bool { return m.sim.Jobs(simhost.Apply) > 0 })
}

func (r *loadRun) performEvent(e machineEvent) {
	switch {
	case e.what == eventImport || e.what == eventTimeout: // the members have yet to learn of these
		r.unsettle(0)
		r.set(e)
	case slices.Contains(loadKinds, e.what):
		r.set(e)
	default:
		r.unsettle(e.length)
		r.machineRun.performEvent(e)
	}
}

func (r *loadRun) step() {
	r.machineRun.step()
	for _, m := range r.group.members {
		if m.sim != nil && r.timed[m] != m.sim {
			r.timed[m] = m.sim
			r.takeTime(m)
			r.unsettle(0)
		}
	}
	r.pending = slices.DeleteFunc(r.pending, r.poll)
	r.callAsUsers()
	r.callAsWorkers()
	r.checkProgress()
}

// takeTime lets the state machine of a member that has just started spend time.
func (r *loadRun) takeTime(m *machineMember) {
	takeTime := m.sim.TakeTime()
	spend := func(d time.Duration) {
		r.spent += d
		takeTime(d)
	}
	switch machine := m.sim.Machine().(type) {
	case *counter:
		machine.spend = spend
	case *counterOnDisk:
		machine.spend, machine.diskTime = spend, func() time.Duration {
			r.noteCommit(m)
			return r.commit
		}
	}
}

func (r *loadRun) callAsUsers() {
	e := r.users
	if e.other == 0 || (r.now-e.at)%max(1, e.length) != 0 {
		return
	}
	for range e.other {
		host := e.member
		if host == 0 {
			host = 1 + r.rng.Uint64N(r.plan.founders)
		}
		r.call(host, job{Work: userWork, Deferred: r.deferred}, true)
	}
}

func (r *loadRun) callAsWorkers() {
	for range int(r.importers.other) - r.workers {
		r.call(r.importers.member, job{Work: r.drawWork(r.rng), Deferred: r.deferred}, false)
	}
}

func (r *loadRun) call(host uint64, j job, isUser bool) {
	m := r.group.member(host)
	if m == nil || m.sim == nil || r.failure != nil {
		return
	}
	c := &loadCall{on: m.sim, sent: r.now, isUser: isUser}
	c.machineClient = machineClient{member: m, what: eventDo, command: j, knownIndex: r.group.truth.highest, giveUp: r.now + noTimeout}
	var how simhost.CallOptions
	if isUser && r.timeout > 0 {
		c.giveUp = r.now + r.timeout
		how.Context = userContext{deadline{r.machineRun, c.giveUp}, &c.over, make(chan struct{})}
	}
	var err error
	if c.call, err = m.sim.Do(j, how); err != nil {
		panic(err) // cannot happen: a job can be encoded
	}
	if !isUser {
		r.workers++
	}
	r.pending, m.host.active = append(r.pending, c), true
}

// poll ends a call that is answered, has timed out or has lost its member. It reports whether the call is over.
func (r *loadRun) poll(c *loadCall) bool {
	if c.member.sim != c.on {
		c.err = replica.ErrUnknownOutcome
	} else if done, result, err := c.call.Done(); done {
		c.err = err
		r.group.truth.answered(&c.machineClient, result)
	} else if r.now >= c.giveUp {
		c.err = c.call.GiveUp(errGaveUp)
	} else {
		return false
	}
	c.over = true
	r.ended = append(r.ended, &c.machineClient)
	if !c.isUser {
		r.workers--
	}
	r.noteEnd(c)
	return true
}
