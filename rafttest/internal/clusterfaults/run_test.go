package clusterfaults

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raft/raft/internal/testing/garble"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
)

const (
	defaultSeeds = 50
	// A run has some rounds. In each, faults happen for stormTime. Then all members must work again
	// within calmTime.
	rounds    = 3
	stormTime = 8 * time.Second
	calmTime  = 2 * time.Minute
	// stepTime is the interval at which a run restarts servers and ends faults.
	stepTime = 50 * time.Millisecond
)

func TestFaults(t *testing.T) {
	tier.Slow(t)
	seeds := tier.Size[uint64](5, defaultSeeds) // the fifth seed is the first with Hosts
	if text := os.Getenv("RAFTTEST_SEEDS"); text != "" {
		var err error
		if seeds, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatalf("RAFTTEST_SEEDS: %v", err)
		}
	}
	for seed := uint64(1); seed <= seeds; seed++ {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { newRun(t, seed).run() })
		})
	}
}

// settings are what a seed decides before the run begins.
type settings struct {
	// Groups is the number of groups on each Host, or 0 for members that are started with Open.
	Groups     int
	Persistent bool
	Quiesce    bool
	// Locks: the machines hold a lock from Snapshot until its function has run.
	Locks bool
	// Windows: the disks refuse to rename, replace or delete open files.
	Windows bool
	Latency time.Duration
	// CommandBytes is the mean size of a command, and Padding is added to each snapshot. Large
	// commands fill several files of the log, and large snapshots have several blocks.
	CommandBytes, Padding int
}

func drawSettings(seed uint64, random *rand.Rand) settings {
	s := settings{
		Persistent: seed%2 == 0, Windows: seed%4 < 2, Locks: seed%7 < 3, Quiesce: random.IntN(3) == 0, CommandBytes: 100,
		Latency: pick(random, 0, time.Millisecond, 5*time.Millisecond),
	}
	if seed%5 == 0 {
		s.Groups = 3
	}
	if seed%3 == 0 {
		s.CommandBytes, s.Padding = 12<<10, 140<<10
	}
	return s
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

// run is the test of one seed. The test's goroutine makes the faults, and starts and ends processes.
type run struct {
	settings
	t      *testing.T
	seed   uint64
	random *rand.Rand // only for the test's goroutine
	// shortages decides on exhaustDescriptors, which comes on top of the other faults.
	shortages *rand.Rand
	began     time.Time
	net       *rafttest.Network
	wires     *wires
	// histories has an element for each group.
	histories []*history
	// ctx ends at the first failure.
	ctx    context.Context
	cancel context.CancelFunc
	// background holds the clients and the operator.
	background sync.WaitGroup
	lastID     uint64
	healAt     time.Time

	mu sync.Mutex // guards the following fields, and those of the servers
	// servers are the members of the cluster, and those that are being added.
	servers   []*server
	idleUntil time.Time // clients make no calls before this time
	events    []string
	failure   string
}

func newRun(t *testing.T, seed uint64) *run {
	r := &run{t: t, seed: seed, random: rand.New(rand.NewPCG(seed, 0)), began: time.Now(), net: rafttest.NewNetwork(t, founders)}
	r.shortages = rand.New(rand.NewPCG(seed, 1))
	r.settings = drawSettings(seed, r.random)
	r.wires = &wires{latency: r.Latency, padding: r.Padding, random: r.newRandom(), transfers: map[uint64]transferFault{}}
	r.wires.garbling = map[uint64]garble.Fault{}
	r.ctx, r.cancel = context.WithCancel(t.Context())
	for range max(1, r.Groups) {
		r.histories = append(r.histories, &history{})
	}
	return r
}

func (r *run) newRandom() *rand.Rand { return rand.New(rand.NewPCG(r.random.Uint64(), 0)) }

// between returns a random duration. Its limits are in milliseconds.
func (r *run) between(low, high int) time.Duration {
	return time.Duration(low+r.random.IntN(high-low)) * time.Millisecond
}

func (r *run) run() {
	defer r.finish()
	for range founders {
		r.addServer()
	}
	for client := range clients {
		random := r.newRandom()
		r.background.Go(func() { r.client(uint64(client), random) })
	}
	backups := rand.New(rand.NewPCG(r.seed, 2))
	r.background.Go(func() { r.backUp(backups) })
	for round := 0; round < rounds && r.ctx.Err() == nil; round++ {
		done := r.operate(round)
		r.storm()
		r.calm(done)
	}
}

// storm makes faults for stormTime. Half of the storms have fewer faults, of only two kinds: if a
// fault leaves a member stuck, a crash would free it before the test notices.
func (r *run) storm() {
	kinds, longestGap := faults, 1000
	if pick(r.random, true, false) {
		kinds, longestGap = []fault{pick(r.random, faults...), pick(r.random, faults...)}, 2500
	}
	end, next := time.Now().Add(stormTime), time.Now().Add(r.between(0, 800))
	for ; time.Now().Before(end) && r.ctx.Err() == nil; r.step() {
		if time.Now().After(next) {
			pick(r.random, kinds...)(r, pick(r.random, r.servers...))
			next = time.Now().Add(r.between(100, longestGap))
			r.exhaustDescriptors()
		}
	}
}

func (r *run) step() {
	if !r.healAt.IsZero() && time.Now().After(r.healAt) {
		r.notef("the partitions end")
		r.net.Heal()
		r.healAt = time.Time{}
	}
	r.wires.update()
	for _, s := range r.servers {
		s.supervise()
	}
	time.Sleep(stepTime)
}

// calm ends the faults. Then the operator must get done, and each member must answer a command and a read.
func (r *run) calm(operated <-chan struct{}) {
	r.notef("the faults end")
	r.wires.repair()
	for _, s := range r.servers {
		s.disarm()
	}
	ctx, cancel := context.WithTimeout(r.ctx, calmTime)
	defer cancel()
	r.stepUntil(ctx, operated, "the change of the members has not ended")
	answered := make(chan struct{})
	r.background.Go(func() {
		for _, s := range r.servers {
			for group := range r.histories {
				r.insist(ctx, s, group)
			}
		}
		if ctx.Err() == nil {
			close(answered)
		}
	})
	r.stepUntil(ctx, answered, "not all members answer")
}

func (r *run) stepUntil(ctx context.Context, done <-chan struct{}, problem string) {
	for ; ; r.step() {
		select {
		case <-done:
			return
		case <-ctx.Done():
			r.failf("%s, %v after the faults have ended:%s", problem, calmTime, r.describeMembers())
			return
		default:
		}
	}
}

func (r *run) describeMembers() (text string) {
	for _, s := range r.servers {
		for group := range r.histories {
			if m := s.member(group); m != nil {
				text += fmt.Sprintf("\n\tgroup %d: %+v", group, m.Status())
			}
		}
	}
	return text
}

// notef adds a line to the list of faults.
func (r *run) notef(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.noteLocked(fmt.Sprintf(format, args...))
}

func (r *run) noteLocked(text string) {
	if r.failure == "" {
		r.events = append(r.events, fmt.Sprintf("%9v  %s", time.Since(r.began), text))
	}
}

// failf ends the run. Only the first failure is reported.
func (r *run) failf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failure == "" {
		r.failure = fmt.Sprintf("at %v: ", time.Since(r.began)) + fmt.Sprintf(format, args...)
	}
	r.cancel()
}

func (r *run) finish() {
	r.cancel()
	r.background.Wait()
	for id := range r.lastID {
		r.net.Kill(id + 1)
	}
	synctest.Wait() // for closeAfter
	for group, h := range r.histories {
		if err := h.check(); err != nil {
			r.failf("group %d: %v", group, err)
		}
	}
	if r.failure != "" {
		r.t.Errorf("seed %d fails %s\nsettings: %+v\nfaults:\n%s\n"+
			"Goroutines may run in another order each time, so repeat the seed until it fails:\n"+
			"RAFTTEST_LONG=ci RAFTTEST_SEEDS=%d go test ./rafttest/internal/clusterfaults -run 'TestFaults/seed=%[5]d$' -count 100 -failfast",
			r.seed, r.failure, r.settings, strings.Join(r.events, "\n"), r.seed)
	}
}
