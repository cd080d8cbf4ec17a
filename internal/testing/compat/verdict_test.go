package compat

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/sim/workload"
)

// class names a class of callers in the test of one seed, or in that of a whole kind of workloads.
type class struct{ test, name string }

func (c class) String() string          { return c.test + ", " + c.name }
func (c class) compare(other class) int { return cmp.Compare(c.String(), other.String()) }

type verdict struct {
	losses  map[class]string
	summary string
}

// sum adds up the percentages of answered calls.
type sum struct{ seeds, old, next float64 }

// compare judges each seed that the old version serves. The others, such as overloads, count in the
// sum of their kind, of which the new version must keep nine tenths.
func compare(old, next report) verdict {
	v := verdict{losses: map[class]string{}}
	sums := map[class]sum{}
	for _, c := range slices.SortedFunc(maps.Keys(old.outcomes), class.compare) {
		before, after := old.outcomes[c], next.outcomes[c].Tally
		text := fmt.Sprintf("old %s, new %s", describe(before.Tally), describe(after))
		lost := !before.Faults && after.Served() < owed(before)
		switch {
		case lost && before.Yields:
			v.summary += fmt.Sprintf("%v: accepted, because a burst yields to other members: %s\n", c, text)
		case lost:
			v.losses[c] = text
		}
		if !before.Yields {
			kind := class{test: path.Dir(c.test), name: c.name}
			s := sums[kind]
			sums[kind] = sum{seeds: s.seeds + 1, old: s.old + before.Tally.Served(), next: s.next + after.Served()}
		}
	}
	for _, kind := range slices.SortedFunc(maps.Keys(sums), class.compare) {
		s := sums[kind]
		text := fmt.Sprintf("old %.1f %%, new %.1f %% in the mean of %.0f seeds", s.old/s.seeds, s.next/s.seeds, s.seeds)
		v.summary += fmt.Sprintf("%v: %s\n", kind, text)
		if s.seeds >= leastSeeds && s.next < 0.9*s.old {
			v.losses[kind] = text
		}
	}
	v.judgeFaults(old, next)
	return v
}

// leastSeeds is the number of seeds below which a sum says too little.
const leastSeeds = 5

// Chance may cost so many percent of the calls. More fail if they are at the edge of their time.
const chanceWithEase, chanceAtTheEdge = 3, 10

// owed returns the percentage of the calls that the new version must answer.
func owed(old workload.Outcome) float64 {
	patience := cmp.Or(old.Load.Cancel, old.Load.Deadline)
	switch {
	case old.Tally.Served() < 99:
		return 0
	case patience == workload.NoDeadline || old.Tally.Longest < patience*4/5:
		return 100 - chanceWithEase
	}
	return 100 - chanceAtTheEdge
}

func describe(t workload.Tally) string {
	return fmt.Sprintf("%.0f %% (%d answered within %d ms, %d refused, %d failed)", t.Served(), t.Answered, t.Longest.Milliseconds(), t.Refused, t.Failed)
}

func TestVerdictOnWorkloads(t *testing.T) {
	const s = time.Second
	for name, test := range map[string]struct {
		old, next []int // percentages for each seed; an answer takes a second
		load      workload.Load
		yields    bool
		lost      []string
	}{
		"served with ease":   {old: []int{100, 100, 98}, next: []int{97, 96, 0}, load: workload.Load{Deadline: 2 * s}, lost: []string{"kind/1"}},
		"without a deadline": {old: []int{100}, next: []int{96}, load: workload.Load{Deadline: workload.NoDeadline}, lost: []string{"kind/0"}},
		"at the edge":        {old: []int{100, 100}, next: []int{90, 89}, load: workload.Load{Deadline: 5 * s, Cancel: s}, lost: []string{"kind/1"}},
		"not run":            {old: []int{100}, lost: []string{"kind/0"}},
		"a burst yields":     {old: slices.Repeat([]int{100}, 5), next: make([]int, 5), yields: true},
		"an equal overload":  {old: slices.Repeat([]int{10}, 5), next: []int{5, 15, 10, 10, 9}},
		"a worse overload":   {old: slices.Repeat([]int{10}, 5), next: slices.Repeat([]int{8}, 5), lost: []string{"kind"}},
	} {
		reportOf := func(percentages []int) report {
			r := report{outcomes: map[class]workload.Outcome{}}
			for seed, p := range percentages {
				tally := workload.Tally{Answered: p, Failed: 100 - p, Longest: s}
				r.outcomes[class{test: fmt.Sprint("kind/", seed)}] = workload.Outcome{Load: test.load, Tally: tally, Yields: test.yields}
			}
			return r
		}
		var lost []string
		for c := range compare(reportOf(test.old), reportOf(test.next)).losses {
			lost = append(lost, c.test)
		}
		assert.Equal(t, test.lost, lost, name)
	}
}
