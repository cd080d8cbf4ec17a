//go:build slow

package admission_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/raft/raft/internal/replica/sim/workload"
)

// Package compat runs this test in the last release too. So this file and harness_test.go must compile there, without the other files.
func TestReport(t *testing.T) {
	for name, kind := range map[string]struct {
		seeds int
		draw  func(uint64) scene
	}{
		"usual":             {60, drawUsual},
		"peak":              {15, drawPeak},
		"overload":          {5, drawOverload},
		"import":            {25, drawImport},
		"unequal deadlines": {25, drawUnequalDeadlines},
		"leaving":           {25, drawLeaving},
		"slow reads":        {15, drawSlowReads},
	} {
		t.Run(name, func(t *testing.T) {
			workload.Report(t, kind.seeds, func(t *testing.T, seed uint64) []workload.Outcome {
				s := kind.draw(seed)
				t.Log(s)
				return s.play(t)
			})
		})
	}
}

// drawUsual draws work below the capacity. For every fourth seed, half of it comes from other callers, on another host.
func drawUsual(seed uint64) scene {
	s, l := draw(seed, 0.3, 0.5, 0.7, 0.7, 0.9)
	if seed%4 != 3 {
		return scene{s, []callers{{Class: "users", Load: l}}}
	}
	l.Rate /= 2
	steady := load{Cost: l.Cost, Rate: min(l.Rate, s.capacity(l)/3), Deadline: 2 * l.Deadline, Lasts: l.Lasts}
	return scene{s, []callers{
		{Class: "users", Load: l, Yields: l.Burst > 1},
		{Class: "users of another member", Load: steady, Hosts: []uint64{3}},
	}}
}

// drawPeak counts users some time after a peak. A much slower member would need long to catch up, so there is none.
func drawPeak(seed uint64) scene {
	s, l := draw(seed, 0.3, 0.5, 0.7)
	s.Slower = [3]int{min(5, s.Slower[0]), min(5, s.Slower[1]), min(5, s.Slower[2])}
	peak := load{Cost: l.Cost, Rate: 3 * s.capacity(l), Deadline: l.Deadline, Lasts: 2 * l.Deadline}
	l.Skip = peak.Lasts + max(10*time.Second, 6*l.Deadline)
	l.Lasts += l.Skip
	return scene{s, []callers{{Class: "users after a peak", Load: l}, {Class: "callers of the peak", Load: peak}}}
}

// drawOverload draws ten times the capacity.
// Long pauses take a part of the capacity, and Submit is never refused. So these workloads have neither.
func drawOverload(seed uint64) scene {
	s, drawn := draw(seed, 1)
	l := load{Seed: seed, Cost: times{Mean: drawn.Deadline / 200, Spread: drawn.Cost.Spread}, Deadline: drawn.Deadline}
	l.Rate, l.Skip, l.Lasts = 10*s.capacity(l), 3*l.Deadline, 13*l.Deadline
	s.Commit.Mean, s.RoundTrip = min(s.Commit.Mean, l.Deadline/100, 20*ms), min(s.RoundTrip, l.Deadline/10)
	s.Read, s.Submit, s.Slower = 0, false, [3]int{}
	return scene{s, []callers{{Class: "users", Load: l}}}
}

// drawImport gives one host work for many seconds at once, with time to spare. Users write and read on the others.
func drawImport(seed uint64) scene {
	r := rand.New(rand.NewPCG(seed, 2))
	s, l := draw(seed, 0.3, 0.5)
	host := 1 + r.Uint64N(3)
	s.Called = []uint64{1 + host%3, 1 + (host+1)%3}
	users := load{Seed: seed, Cost: l.Cost, Rate: 10, Deadline: l.Deadline, Skip: 3 * time.Second, Lasts: 15 * time.Second}
	job := load{Cost: l.Cost, Rate: 1, Lasts: ms}
	job.Burst = s.capacity(l) * workload.OneOf(r, 5, 10, 20)
	job.Deadline = workload.OneOf(r, time.Minute, time.Minute, time.Hour, workload.NoDeadline)
	return scene{s, []callers{
		{Class: "writers beside an import on another member", Load: users},
		{Class: "readers beside an import on another member", Load: users, Read: true},
		{Class: "commands of the import", Load: job, Hosts: []uint64{host}, After: users.Skip, Submit: r.IntN(4) > 0},
	}}
}

// drawUnequalDeadlines adds patient workers on any host. They hardly pause.
func drawUnequalDeadlines(seed uint64) scene {
	r := rand.New(rand.NewPCG(seed, 3))
	s, l := draw(seed, 0.2, 0.3, 0.5)
	workers := load{Cost: l.Cost, Rate: 10 * s.capacity(l), Lasts: l.Lasts}
	workers.Callers = workload.OneOf(r, 4, 50, 1000)
	workers.Deadline = workload.OneOf(r, 20*l.Deadline, time.Minute, workload.NoDeadline)
	host := 1 + r.Uint64N(3)
	alone := len(s.Called) == 1 && s.Called[0] == host
	return scene{s, []callers{
		{Class: "users beside patient workers", Load: l, Yields: l.Burst > 1 && !alone},
		{Class: "patient workers", Load: workers, Hosts: []uint64{host}},
	}}
}

// drawLeaving lets the callers of a usual workload or of a peak cancel and retry.
func drawLeaving(seed uint64) scene {
	r := rand.New(rand.NewPCG(seed, 4))
	s := workload.OneOf(r, drawUsual, drawUsual, drawPeak)(seed)
	for i, k := range s.classes {
		s.classes[i].Load = k.DrawLeaving(r)
	}
	return s
}

// drawSlowReads draws steady writes to a state machine in memory, beside reads that fit only if several run at a time.
func drawSlowReads(seed uint64) scene {
	r := rand.New(rand.NewPCG(seed, 6))
	var s servers
	s.RoundTrip = workload.OneOf(r, 0, 0, 2*ms, 20*ms)
	s.Called = workload.OneOf(r, []uint64{1}, []uint64{2})

	readers := load{Seed: seed, Lasts: 10 * time.Second}
	readers.Deadline = workload.OneOf(r, time.Second, 2*time.Second)
	readers.Cost = times{Mean: workload.OneOf(r, 10*ms, 20*ms, 50*ms), Spread: r.IntN(3) == 0}
	concurrent := workload.OneOf(r, 2, 3, 5)
	readers.Rate = concurrent * s.capacity(readers)

	writers := load{Seed: r.Uint64(), Deadline: readers.Deadline, Lasts: readers.Lasts}
	writers.Rate = workload.OneOf(r, 100, 200, 400)
	writers.Cost = workload.OneOf(r, times{}, times{}, times{}, times{Mean: ms}, times{Mean: ms, Rare: 50})
	return scene{s, []callers{
		{Class: "writers beside slow reads", Load: writers},
		{Class: "slow readers", Load: readers, Scan: true},
	}}
}

// capacity returns how many commands of this load the machines can apply in a second.
func (s servers) capacity(l load) int { return max(1, s.Groups) * int(time.Second/l.Cost.Mean) }

// draw returns a workload that needs one of these shares of the time of the fastest machine. Commit is not counted, because any
// number of commands can share one.
func draw(seed uint64, shares ...float64) (s servers, l load) {
	r := rand.New(rand.NewPCG(seed, 1))
	s.Groups = workload.OneOf(r, 0, 0, 0, 0, 2)
	rate := workload.OneOf(r, 20, 50, 100, 200)
	l = workload.DrawArrivals(r, rate*max(1, s.Groups))
	commit := l.Deadline / workload.OneOf[time.Duration](r, 400, 70, 20, 8)
	s.Commit = workload.OneOf(r, times{}, times{}, times{Mean: commit}, times{Mean: commit / 2, Spread: true}, times{Mean: commit / 2, Rare: 5})
	s.CostInCommit = r.IntN(4) == 0
	s.RoundTrip = min(workload.OneOf(r, 0, 2*ms, 20*ms, 100*ms, 300*ms), l.Deadline/3)
	s.Slower[r.IntN(3)] = workload.OneOf(r, 0, 0, 0, 5, 20, 100)
	s.Called = workload.OneOf(r, []uint64{1}, []uint64{2}, []uint64{1, 2, 3})
	s.Submit = r.IntN(8) == 0

	share := workload.OneOf(r, shares...)
	reading := share * workload.OneOf(r, 0, 0, 0, 0, 0.3, 0.5)
	if reading > 0 {
		s.Read = l.Deadline * workload.OneOf[time.Duration](r, 10, 25, 40) / 100
		s.ReadPause = time.Duration(float64(s.Read) * (1 - reading) / reading)
	}
	cost := time.Duration((share - reading) * float64(time.Second) / float64(rate))
	l.Cost = workload.OneOf(r, times{Mean: cost}, times{Mean: cost, Spread: true}, times{Mean: cost, Rare: 10}, times{Mean: cost, Rare: 50})
	if l.Callers > 0 && r.IntN(3) == 0 { // they hardly pause, and keep the machine busy
		l.Callers = 1 + int(share*float64(l.Deadline/cost))
		l.Rate *= 20
	}
	return s, l
}
