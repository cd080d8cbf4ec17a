package comparison

import (
	"errors"
	"fmt"
)

// Different digests prove different states only if Digest gives one result for one state. A method that ranges over a
// map does not. So once the digests of a round differ, each member tests its own method: it hashes its present state
// twice, and tells the others whether the sums were equal. The round waits for that.

// Two walks through a small map often take the same order. So a member hashes up to mostPairs pairs, but begins no
// further one after checkTicks.
const mostPairs, checkTicks = 32, 10

// erraticDigest describes a Digest that has failed the test.
const erraticDigest = "the method Digest gives different results for the same state, so it cannot show whether the states are equal: " +
	"fix it, for example by sorting the keys of maps"

// check is the test of the own Digest in a round.
type check struct {
	since   uint64 // the tick at which the digests were found to differ
	pairs   int
	running bool
}

// noteDifference begins the tests if a new report differs from an earlier one.
func (r *round) noteDifference(now uint64, report Report) {
	for _, other := range r.reports {
		if r.check == nil && report.Outcome == OfDigest && other.Outcome == OfDigest && other.Sum != report.Sum {
			r.check = &check{since: now}
			r.endsAt = now + slower*(now-r.began) + patienceTicks
		}
	}
}

// awaitsCheck reports whether a member has yet to report its test.
func (r *round) awaitsCheck(id uint64) bool {
	return r.check != nil && r.reports[id].Check == Checkable
}

// Checked takes the result of an element of Output.Checks. A sum that could not be computed counts as equal.
func (c *Comparison) Checked(v View, index uint64, equal bool) {
	r := c.find(index)
	if r == nil {
		return
	}
	r.check.running = false
	r.check.pairs++
	own := r.reports[v.Self]
	switch {
	case !equal:
		own.Check = Erratic
		c.failure = Report{Index: index, Cause: errors.New(erraticDigest)}
	case r.check.pairs >= mostPairs || v.Now >= r.check.since+checkTicks:
		own.Check = Repeatable
	default:
		return
	}
	c.record(v, r, v.Self, own)
}

// dismissErratic returns an error if a Digest has failed its test. The other members run the same method, so no digest
// of the round counts. That also ends a dispute, which only such digests may have begun.
func (c *Comparison) dismissErratic(v View, r *round, summed []uint64) error {
	erratic := without(summed, func(id uint64) bool { return r.reports[id].Check != Erratic })
	if len(erratic) == 0 {
		return nil
	}
	for _, id := range summed {
		if c.findings[id].Disputed() {
			c.note(v, id, Finding{Index: r.index, Sums: len(summed)})
		}
	}
	return fmt.Errorf("replica: on members %v, %s", erratic, erraticDigest)
}
