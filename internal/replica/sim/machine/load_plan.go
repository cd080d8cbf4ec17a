package machine

import (
	"math/rand/v2"
	"slices"
	"time"
)

// These events set the load of a run, until the next one of their kind.
const (
	eventUsers    = "users"     // every N steps, X users call member M at once, or each calls any member if M is 0
	eventTimeout  = "timeout"   // a user waits for N steps, or has no deadline if N is 0
	eventImport   = "import"    // X workers without a deadline call member M, each again as soon as it has its result
	eventWork     = "work"      // a command of a worker takes X ms on average, in Commit if M is 1. N is the kind of spread
	eventCommits  = "commits"   // on all members, a Commit takes X ms besides the work of its commands
	eventLoadEnds = "load-ends" // the run is over
)

var loadKinds = []string{eventUsers, eventTimeout, eventImport, eventWork, eventCommits, eventLoadEnds}

// The kinds of spread of eventWork.
const (
	evenWork = iota
	exponentialWork
	rarelyDearWork // one command in dearOneIn has half of all work
	workSpreads

	dearOneIn = 5
)

const (
	minuteSteps = int(time.Minute / stepLength)
	loadSteps   = 10 * minuteSteps
	// One of loadEvery seeds has a run under load. These runs say nothing about a user's state machine, so the
	// default seeds of rafttest.Machine, up to firstLoadSeed, have none.
	loadEvery, firstLoadSeed = 25, 101
)

func isLoadSeed(seed uint64) bool {
	return seed >= firstLoadSeed && seed%loadEvery == firstLoadSeed%loadEvery
}

func oneOf[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// newLoadPlan draws the costs of a state machine, divides ten minutes into periods with different loads, and adds a few faults.
// Most clusters have one member, because admission is the same there, and the run costs a fifth.
func newLoadPlan(seed uint64) *machinePlan {
	rng := rand.New(rand.NewPCG(seed, 70))
	p := &machinePlan{seed: seed, groups: 1, founders: oneOf[uint64](rng, 1, 1, 1, 3), snapshotBytes: 5000 + rng.Int64N(100_000)}
	p.rests = rng.IntN(3) == 0
	w := &loadWriter{machinePlan: p, rng: rng}
	w.add(0, eventWork, min(1, rng.Uint64N(4)), 20+rng.Uint64N(130), rng.IntN(workSpreads))
	w.add(0, eventCommits, 0, oneOf[uint64](rng, 1, 1, 5, 20), 0)
	if rng.IntN(3) == 0 {
		w.addSpells()
	}
	for at := 0; at < loadSteps; at += 2*minuteSteps + rng.IntN(4*minuteSteps) {
		w.addPeriod(at)
	}
	for range rng.IntN(4) {
		fault := oneOf(rng, eventKill, eventPower, eventStall, eventCut, eventBreak, eventLead)
		w.add(rng.IntN(loadSteps), fault, 1+rng.Uint64N(p.founders), 1+rng.Uint64N(p.founders), 1+rng.IntN(500))
	}
	w.add(loadSteps, eventLoadEnds, 0, 0, 0)
	slices.SortStableFunc(p.events, func(a, b machineEvent) int { return a.at - b.at })
	return p
}

type loadWriter struct {
	*machinePlan
	rng *rand.Rand
	conditions
	imported bool
}

func (w *loadWriter) add(at int, kind string, member, other uint64, length int) {
	e := machineEvent{at: at, what: kind, member: member, other: other, length: length}
	w.events = append(w.events, e)
	w.set(e)
}

// addSpells makes Commit slow again and again.
func (w *loadWriter) addSpells() {
	quick, slow := uint64(w.commit.Milliseconds()), 100+w.rng.Uint64N(800)
	for at := w.rng.IntN(minuteSteps); ; at += w.rng.IntN(minuteSteps) {
		end := at + 100 + w.rng.IntN(minuteSteps/2)
		if end >= loadSteps {
			return
		}
		w.add(at, eventCommits, 0, slow, 0)
		w.add(end, eventCommits, 0, quick, 0)
		at = end
	}
}

// addPeriod draws light bursts, or an import beside a few users. Their timeout is usually near the least that the manual advises.
func (w *loadWriter) addPeriod(at int) {
	rng := w.rng
	if imports := rng.IntN(3) > 0; imports {
		w.imported = true
		w.add(at, eventImport, 1+rng.Uint64N(w.founders), 20+rng.Uint64N(180), 0)
		w.add(at, eventUsers, rng.Uint64N(1+w.founders), 1, 50+rng.IntN(100))
	} else {
		w.add(at, eventImport, 0, 0, 0)
		w.add(at, eventUsers, rng.Uint64N(1+w.founders), 2+rng.Uint64N(9), 20+rng.IntN(40))
	}
	percent := oneOf(rng, 100, 100, 100, 100, 130, 30, 0, 0)
	w.add(at, eventTimeout, 0, 0, w.leastTimeout(w.imported)*percent/100)
}
