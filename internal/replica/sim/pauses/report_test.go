package pauses_test

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/raft/raft/internal/replica/sim/workload"
)

// A run has so many pauses, one in each period.
const (
	pauses = 5
	period = 2 * time.Second
)

// fault makes a pause.
type fault func(c *cluster, leader uint64, d time.Duration)

type kind struct {
	least, most time.Duration // of a pause
	faults      []fault
	change      func(*site)
}

var (
	ofLeader   = []fault{(*cluster).freeze, (*cluster).freeze, (*cluster).unplug, (*cluster).mute}
	ofFollower = []fault{
		func(c *cluster, leader uint64, d time.Duration) { c.freeze(c.after(leader), d) },
		func(c *cluster, leader uint64, d time.Duration) { c.hold(leader, c.after(leader), d) },
	}
	ofAll = []fault{onAll((*cluster).freeze), onAll((*cluster).mute)}
)

func onAll(f fault) fault {
	return func(c *cluster, _ uint64, d time.Duration) {
		for id := range c.members {
			f(c, id, d)
		}
	}
}

func near(*site)       {}
func distant(s *site)  { s.OneWay, s.Jitter = 20*ms, 40*ms }
func slowDisk(s *site) { s.Sync = 50 * ms }
func many(s *site)     { s.Groups = 6 }
func resting(s *site)  { s.Groups, s.Quiesce = 6, true }

func TestReport(t *testing.T) {
	for name, k := range map[string]kind{
		"leader":         {400 * ms, 1000 * ms, ofLeader, near},
		"at the timeout": {450 * ms, 600 * ms, ofLeader, near},
		"distant":        {400 * ms, 1000 * ms, ofLeader, distant},
		"slow disks":     {400 * ms, 1000 * ms, ofLeader, slowDisk},
		"many groups":    {400 * ms, 1000 * ms, ofLeader, many},
		"resting groups": {400 * ms, 1500 * ms, ofLeader, resting},
		"follower":       {400 * ms, 1000 * ms, ofFollower, near},
		"all":            {400 * ms, 1000 * ms, ofAll, near},
	} {
		t.Run(name, func(t *testing.T) { workload.Report(t, 30, k.play) })
	}
}

func (k kind) play(t *testing.T, seed uint64) []workload.Outcome {
	r := rand.New(rand.NewPCG(seed, 0))
	s := drawSite(r)
	k.change(&s)
	c := s.start(t, r)
	load := workload.Load{Seed: seed, Rate: 30, Lasts: pauses * period, Deadline: workload.OneOf(r, 400*ms, 700*ms, 1000*ms, 2000*ms)}
	outcomes := []workload.Outcome{{Class: "writers", Load: load, Faults: true}, {Class: "readers", Load: load, Faults: true}}
	var callers sync.WaitGroup
	for i, call := range []workload.Call{c.write, c.read} {
		callers.Go(func() { outcomes[i].Tally = load.Offer(call).Wait() })
	}
	for range pauses {
		next := time.After(period)
		time.Sleep(between(r, 0, 5*tick))
		pause := workload.OneOf(r, k.faults...)
		pause(c, c.leader(t), between(r, k.least, k.most))
		<-next
	}
	callers.Wait()
	return outcomes
}
