package storagetest

import (
	"fmt"
	"testing"
)

// noFailure is a number of steps that injects nothing. It comes first, so that no other bug is taken for an ignored error.
const noFailure = -1

const singleFailureHint = "Only one step has failed, and the later ones have succeeded. If it is the sync of a file, " +
	"a second sync does not help either: return the error, or write the data again."

// testSingleFailures lets each step of a call fail alone. After FailAfter, the next step fails too, which hides an ignored error.
func (sub *subject) testSingleFailures(t testing.TB) {
	if !sub.failsOneStep {
		t.Skip(noStepFailer)
	}
	for _, scenario := range scenarios() {
		clear(sub.createdData)
		sub.try(t, func(tr *trial) { tr.do(scenario(tr)) }) // fills createdData
		for steps, beyond := noFailure, 0; steps < maxSteps && beyond <= cleanupSteps; steps++ {
			for _, kind := range sub.crashes {
				sub.testSeries(t, scenario, steps, kind)
			}
			if steps != noFailure && !sub.hasStep(t, scenario, steps) {
				beyond++
			}
		}
	}
}

// hasStep reports whether the call of a scenario needs more than so many steps. Only FailAfter shows that.
func (sub *subject) hasStep(t testing.TB, scenario action, steps int) (interrupted bool) {
	sub.try(t, func(tr *trial) { interrupted = tr.crashInside(scenario(tr), steps, sub.harshest()) })
	return interrupted
}

// testSeries makes the call of a scenario with one failing step. If that returns nil, later calls rely on it: a compaction on
// its snapshot, and a write on the end of its log. They may also repair the loss, so the crash comes after each in turn.
func (sub *subject) testSeries(t testing.TB, scenario action, steps int, kind crashKind) {
	const laterCalls = 2
	var err error
	for n := 0; n <= laterCalls && err == nil; n++ {
		sub.try(t, func(tr *trial) {
			c := scenario(tr)
			if steps != noFailure {
				tr.failOnly(steps)
			}
			err = tr.attempt(c)
			for i := 0; i < n && err == nil; i++ {
				c.record(tr)
				c = laterCall(tr)
				err = tr.attempt(c)
			}
			tr.ignoredError = steps != noFailure && err == nil
			tr.crashAfter(c, err, kind)
		})
	}
}

func laterCall(tr *trial) call {
	if tr.snapIndex > tr.compacted {
		return compact{tr.snapIndex}
	}
	return entryOfNewTerm(tr)
}

func (tr *trial) failOnly(steps int) {
	tr.store.(StepFailer).FailOnly(steps)
	tr.timeline = append(tr.timeline, fmt.Sprintf("FailOnly(%d)", steps))
	tr.hint = singleFailureHint
}
