package compat

import (
	"encoding/json"
	"maps"
	"path"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/sim/workload"
)

// A seed does not repeat the order of goroutines. So a loss counts only if it shows in so many runs of both versions.
const runsPerLoss = 3

// The harm of faults in 30 seeds can differ by half between two runs of one version. So its further runs have more seeds.
const seedsPerHarm = "RAFTTEST_SEEDS=120"

// reporters holds the files that make up each TestReport.
var reporters = map[string][]string{
	"replica": {"internal/replica/admission/draw_test.go", "internal/replica/admission/harness_test.go"},
	"pauses":  {"internal/replica/sim/pauses/report_test.go", "internal/replica/sim/pauses/harness_test.go"},
	"raftsql": {"raftsql/site_test.go"},
}

func TestReleaseWorkloads(t *testing.T) {
	old, next := checkOutForJudges(t)
	old.install(t, "internal/replica/sim/workload", "internal/replica/sim/workload/*.go")
	for name, files := range reporters {
		t.Run(name, func(t *testing.T) {
			dir := name + "/reporter"
			old.install(t, dir, files...)
			next.install(t, dir, files...)
			t.Parallel()
			compareWorkloads(t, dir, old, next)
		})
	}
}

func compareWorkloads(t *testing.T, dir string, old, next tree) {
	got := next.report(t, dir, reporting, *workloadsFlag)
	found := compare(old.report(t, dir, reporting, *workloadsFlag), got)
	t.Logf("old is %s, new is %s\n%s", old.version, next.version, found.summary)
	for _, e := range listed(t) {
		if e.dir == path.Dir(dir) && e.isWorkload() {
			t.Logf("%s may be served worse: %s", e.test, e.change)
			maps.DeleteFunc(found.losses, func(c class, _ string) bool { return c.test == e.test })
		}
	}
	mode := reporting
	if len(got.harms()) > 0 {
		mode += " " + seedsPerHarm
	}
	for i := 1; i < runsPerLoss && len(found.losses) > 0; i++ {
		var suspects []string
		for c := range found.losses {
			suspects = append(suspects, c.test)
		}
		pattern := exactly(suspects...)
		again := compare(old.report(t, dir, mode, pattern), next.report(t, dir, mode, pattern))
		t.Logf("run %d of the suspects\n%s", i+1, again.summary)
		maps.DeleteFunc(found.losses, func(c class, _ string) bool { return again.losses[c] == "" })
	}
	described := ""
	for _, c := range slices.SortedFunc(maps.Keys(found.losses), class.compare) {
		if c.test != described {
			t.Logf("%s\n%s", c.test, got.run.excerpt(c.test))
			described = c.test
		}
		t.Errorf("%v: %s serves them worse than %s: %s", c, next.version, old.version, found.losses[c])
	}
}

// report holds the outcomes of a TestReport.
type report struct {
	run      run
	outcomes map[class]workload.Outcome
}

func (tr tree) report(t *testing.T, dir, mode, pattern string) report {
	r := report{run: tr.test(t, dir, mode, "-run="+pattern), outcomes: map[class]workload.Outcome{}}
	if !r.run.passed {
		t.Fatalf("the workloads do not run on %s:\n%s", tr.version, r.run.failures())
	}
	for _, test := range r.run.passedLeaves() {
		var outcomes []workload.Outcome
		require.NoError(t, json.Unmarshal([]byte(r.run.attributes[test]["outcomes"]), &outcomes), "%s has no outcomes", test)
		for _, o := range outcomes {
			r.outcomes[class{test: test, name: o.Class}] = o
		}
	}
	require.NotEmpty(t, r.outcomes)
	return r
}
