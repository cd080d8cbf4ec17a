package compat

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/sim/workload"
)

// harm is what faults have done to the callers of a kind of workloads.
type harm struct {
	seeds, failed, unknown int
	waited                 time.Duration
}

func (h harm) String() string {
	return fmt.Sprintf("%d failed, %d unknown, %v waited", h.failed, h.unknown, h.waited.Round(time.Second))
}

// exceeds allows a tenth for chance.
func (h harm) exceeds(old harm) bool {
	return h.failed > old.failed*11/10 || h.unknown > old.unknown*11/10 || h.waited > old.waited*11/10
}

func (r report) harms() map[class]harm {
	harms := map[class]harm{}
	for c, o := range r.outcomes {
		if !o.Faults {
			continue
		}
		kind := class{test: path.Dir(c.test), name: c.name}
		h := harms[kind]
		h.seeds++
		h.failed += o.Tally.Failed + o.Tally.Refused
		h.unknown += o.Tally.Unknown
		h.waited += o.Tally.Waited
		harms[kind] = h
	}
	return harms
}

// judgeFaults compares only sums. With any timeout, some pause ends just after its election has begun.
func (v *verdict) judgeFaults(old, next report) {
	before, after := old.harms(), next.harms()
	for _, kind := range slices.SortedFunc(maps.Keys(before), class.compare) {
		text := fmt.Sprintf("old %v; new %v", before[kind], after[kind])
		v.summary += fmt.Sprintf("%v: %s\n", kind, text)
		if before[kind].seeds >= leastSeeds && after[kind].exceeds(before[kind]) {
			v.losses[kind] = text
		}
	}
}

func TestVerdictOnFaults(t *testing.T) {
	reportOf := func(tally workload.Tally) report {
		r := report{outcomes: map[class]workload.Outcome{}}
		tally.Answered = 1000
		for seed := range leastSeeds {
			r.outcomes[class{test: fmt.Sprint("kind/", seed)}] = workload.Outcome{Tally: tally, Faults: true}
		}
		return r
	}
	old := reportOf(workload.Tally{Failed: 20, Unknown: 10, Waited: time.Second})
	for next, losses := range map[workload.Tally]int{
		{Failed: 21, Unknown: 10, Waited: time.Second}: 0,
		{Failed: 20, Refused: 5}:                       1,
		{Failed: 15, Unknown: 15}:                      1,
		{Waited: 2 * time.Second}:                      1,
	} {
		assert.Len(t, compare(old, reportOf(next)).losses, losses, "%#v", next)
	}
}
