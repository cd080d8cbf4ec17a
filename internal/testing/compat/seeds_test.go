package compat

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
)

// judge is a test that fails if a promise of the manual is broken, and calls workload.Score for each seed.
type judge struct {
	dir, test string
	// chance is the number of points that a score may lose without a cause.
	chance float64
}

const admission = "internal/replica/admission"

var judges = []judge{
	{admission, "TestJudgeAdmissionDoesNoHarm", chanceAtTheEdge},
	{admission, "TestJudgePeakLeavesNoTrace", chanceAtTheEdge},
	{admission, "TestJudgeHurriedCallersLeaveTheCapacity", chanceAtTheEdge},
	{admission, "TestJudgeOverloadIsServedNearCapacity", chanceWithEase},
	{"raftsql", "TestJudgeAdmissionHarmsNoTransactions", chanceAtTheEdge},
	{"replica", "TestJudgeHandoversUnderSharedFaults", chanceWithEase}, // its score has slack already
}

// judgeFiles replace those of the last release, so that a seed draws the same there. They must compile with its other tests.
var judgeFiles = map[string][]string{
	"internal/testing/tier":         {"tier.go"},
	"internal/replica/sim/workload": {"*.go"},
	admission:                       {"draw_test.go", "harness_test.go", "judge_test.go"},
	"raftsql":                       {"judge_load_test.go", "site_test.go"},
	"replica":                       {"health_judge_test.go"},
}

// Near the capacity, one version's scores for one workload can range from 40 to 100. So a mean needs many runs.
const runsPerFreshLoss = 30

// TestSeeds runs the judges. Only the seeds that are harmed outside the manual's promises run on the last release too.
func TestSeeds(t *testing.T) {
	if !*judging {
		t.Skip("run .ci/long seeds")
	}
	old, next := releasedTree(t), tree{version: workingTree, dir: root}
	for dir, patterns := range judgeFiles {
		for _, pattern := range patterns {
			old.add(t, dir, glob(t, filepath.Join(root, dir, pattern))...)
		}
	}
	for _, j := range judges {
		t.Run(j.test, func(t *testing.T) {
			t.Parallel()
			got := j.run(t, next, 0, j.test)
			if !got.passed {
				t.Errorf("a promise is broken:\n%s", got.failures())
			}
			seeds := got.passedLeaves()
			require.NotEmpty(t, seeds)
			harmed := slices.DeleteFunc(slices.Clone(seeds), func(seed string) bool { return !got.harmed(seed) })
			t.Logf("%d seeds pass, and %d of them are harmed outside the promises", len(seeds), len(harmed))
			if len(harmed) == 0 {
				j.run(t, old, 0, "NoTest") // otherwise only a rare seed would show that it does not compile there
			}
			for _, seed := range j.losses(t, old, next, got, withoutExceptions(t, harmed)) {
				t.Errorf("%s is served worse than by %s, in the mean of %d runs:\n%s", seed, old.version, runsPerFreshLoss, got.excerpt(seed))
			}
		})
	}
}

func withoutExceptions(t *testing.T, seeds []string) []string {
	for _, e := range listed(t) {
		if i := slices.Index(seeds, e.test); i >= 0 {
			t.Logf("%s may be served worse: %s", e.test, e.change)
			seeds = slices.Delete(seeds, i, i+1)
		}
	}
	return seeds
}

// losses returns the seeds that the old version serves better than the given run, and then in the mean of further runs.
// Each of these has other luck, because in virtual time the same luck may just repeat an accident.
func (j judge) losses(t *testing.T, old, next tree, got run, seeds []string) []string {
	sums := map[string]float64{}
	for luck := 0; luck <= runsPerFreshLoss && len(seeds) > 0; luck++ {
		if luck > 0 {
			got = j.run(t, next, luck, seeds...)
			assert.True(t, got.passed, "with RAFTTEST_LUCK=%d:\n%s", luck, got.failures())
		}
		before := j.run(t, old, luck, seeds...)
		seeds = slices.DeleteFunc(seeds, func(seed string) bool {
			was, is := before.score(t, seed), got.score(t, seed)
			t.Logf("%s, RAFTTEST_LUCK=%d: old %.1f, new %.1f", seed, luck, was, is)
			if luck == 0 {
				return was-is <= j.chance
			}
			sums[seed] += was - is
			return luck >= leastSeeds && sums[seed]/float64(luck) <= j.chance
		})
	}
	return seeds
}

func (j judge) run(t *testing.T, tr tree, luck int, tests ...string) run {
	mode := fmt.Sprintf("%s RAFTTEST_LUCK=%d", full, luck)
	got := tr.test(t, j.dir, mode, "-timeout=1h", "-run="+exactly(tests...))
	require.True(t, got.complete, "the judge does not run to its end on %s:\n%s", tr.version, got.failures())
	return got
}

func (r run) harmed(seed string) bool { return r.attributes[seed]["harmed"] == "true" }

func (r run) score(t *testing.T, seed string) float64 {
	score, err := strconv.ParseFloat(r.attributes[seed]["score"], 64)
	require.NoError(t, err, "%s has no score:\n%s", seed, r.excerpt(seed))
	return score
}

func TestOnlyRepeatedLossesCount(t *testing.T) {
	tier.Nightly(t)
	scoring := func(scores string) tree {
		tr := sample(t, `for seed, scores := range map[string][]string{`+scores+`} {
			t.Run(seed, func(t *testing.T) { t.Attr("score", scores[min(luck, len(scores)-1)]) }) }`)
		write(t, tr.path("p", "luck_test.go"), `package p_test; import ("os"; "strconv"); var luck, _ = strconv.Atoi(os.Getenv("RAFTTEST_LUCK"))`)
		return tr
	}
	j := judge{dir: "p", test: "TestA", chance: 10}
	old := scoring(`"always": {"80"}, "mostly": {"100"}, "once": {"100"}, "twice": {"100"}, "slight": {"100"}, "old": {"50"}`)
	next := scoring(`"always": {"69"}, "mostly": {"70", "100", "70"}, "once": {"50", "99"}, "twice": {"0", "0", "100"}, "slight": {"90"}, "old": {"50"}`)
	first := j.run(t, next, 0, j.test)
	assert.Equal(t, []string{"TestA/always", "TestA/mostly"}, j.losses(t, old, next, first, first.passedLeaves()))
}
