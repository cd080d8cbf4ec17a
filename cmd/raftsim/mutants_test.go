package main

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/mutants"
	"github.com/raft/raft/internal/testing/tier"
)

func names(chosen []mutants.Mutant) string {
	var res []string
	for _, m := range chosen {
		res = append(res, m.Number)
	}
	return strings.Join(res, " ")
}

func TestMutantsAreChosenByNumberOrName(t *testing.T) {
	for only, want := range map[string]string{
		"3":                      "3a 3b",
		"3a,8":                   "3a 8",
		"old-votes-count":        "7",
		"H1":                     "H1",
		"window-never-freed, 13": "25 13a 13b",
	} {
		chosen, err := chooseMutants(only, false, false)
		require.NoError(t, err)
		assert.Equal(t, want, names(chosen), only)
	}
	table, err := chooseMutants("", false, false)
	require.NoError(t, err)
	others, err := chooseMutants("", true, false)
	require.NoError(t, err)
	all, err := chooseMutants("", false, true)
	require.NoError(t, err)
	assert.Equal(t, len(all), len(table)+len(others))
	assert.NotContains(t, names(table), "H")
}

func TestMutantsFindSource(t *testing.T) {
	root, err := findRoot()
	require.NoError(t, err)
	assert.NoError(t, checkRoot(root))
	t.Chdir(t.TempDir())
	_, err = findRoot()
	assert.ErrorContains(t, err, "go there, or give -root")
	require.NoError(t, os.WriteFile("go.mod", []byte("module example.com/other\n"), 0o600))
	assert.ErrorContains(t, checkRoot("."), "is the source of something else")
}

func TestMutantsTable(t *testing.T) {
	table := &killTable{
		Command: "go run ./cmd/raftsim mutants -all", Machine: "a machine", Limit: 60, ExploreLimit: 60, Parallel: 2,
		Kills: []kill{
			{brokenCopy: brokenCopy{Number: "1", Name: "one", Change: "It | breaks.", Expected: []string{"log matching", "liveness"}},
				By: "run", Rule: "log matching", Runs: 7, Seconds: 1.25, Actions: 900, Shrunk: 12,
				Explored: &explored{Model: "election", Rule: "log matching", Actions: 9}},
			{brokenCopy: brokenCopy{Number: "2", Name: "two", Change: "It breaks too.", Expected: []string{"liveness"}}, Runs: 900, Seconds: 60},
			{brokenCopy: brokenCopy{Number: "H1", Name: "three", Change: "It breaks as well.", Expected: []string{"liveness"}, HeldOut: true},
				By: "explore", Rule: "calm", Runs: 90, Seconds: 60,
				Explored: &explored{Model: "election", Rule: "calm", Actions: 30}},
		},
		Control: &kill{Runs: 10_000, Seconds: 400},
	}
	var text strings.Builder
	require.NoError(t, table.writeMarkdown(&text))
	assert.Equal(t, `# Broken copies, and what noticed them

Made by `+"`go run ./cmd/raftsim mutants -all`"+`.

Each was simulated for at most 60 s and explored for at most 60 s, on 2 cores (a machine).
The library as it is, 10000 seeds in 400 s: no rule was broken.

## Those that the checks were made for

1 of 2 were noticed.

| # | change | expected | first checker | seeds | seconds | shrunk to | explorer |
|---|---|---|---|---|---|---|---|
| 1 | one: It \| breaks. | log matching or liveness | log matching | 7 | 1.2 | 12 | 9 (election) |
| 2 | two: It breaks too. | liveness | **survived** | 900 | 60.0 |  |  |

## Others, kept apart while the checks were made

1 of 1 were noticed.

| # | change | expected | first checker | seeds | seconds | shrunk to | explorer |
|---|---|---|---|---|---|---|---|
| H1 | three: It breaks as well. | liveness | calm (explorer) | 90 | 60.0 |  | 30 (election) |
`, text.String())
	assert.Equal(t, []string{"2"}, table.failures())
}

func TestMutantsAreListedWithoutSource(t *testing.T) {
	t.Chdir(t.TempDir())
	status, stdout, stderr := program(t, "mutants", "-all", "-list")
	require.Equal(t, exitPass, status, stderr)
	assert.Equal(t, 2+len(mutants.All()), strings.Count(stdout, "\n"))
	m, _ := mutants.ByName("13b")
	assert.Contains(t, stdout, "\n| 13b | pre-vote-casts-vote: "+m.Change+" | pre-vote purity or election safety | "+m.File+" |\n")

	status, stdout, stderr = program(t, "mutants", "-only", "13b", "-list", "-json")
	require.Equal(t, exitPass, status, stderr)
	var list copyList
	require.NoError(t, json.Unmarshal([]byte(stdout), &list))
	assert.Equal(t, copyList{describeCopy(m)}, list)
}

func TestMutantsKillOnlyBrokenCopy(t *testing.T) {
	tier.Nightly(t)
	status, stdout, stderr := program(t, "mutants", "-only", "3a,371", "-control", "20", "-seeds", "1000", "-json")
	require.Equal(t, exitPass, status, stderr)
	var table killTable
	require.NoError(t, json.Unmarshal([]byte(stdout), &table))
	require.Len(t, table.Kills, 2)
	assert.Equal(t, "explore", table.Kills[1].By)
	assert.Equal(t, "match truth", table.Kills[0].Rule)
	assert.False(t, table.Control.noticed())
	assert.EqualValues(t, 20, table.Control.Runs)
	assert.Contains(t, stderr, "1/2 3a append-acked-early: killed by")
}

func TestMutantsThatFailTheCommand(t *testing.T) {
	result := func(number, by, problem string) kill {
		m, _ := mutants.ByName(number)
		return kill{brokenCopy: describeCopy(m), By: by, Problem: problem}
	}
	table := killTable{Control: &kill{By: "run"}, Kills: []kill{
		result("1", "run", ""), result("H85", "", ""), result("H97", "run", ""),
		result("4", "", ""), result("H1", "", ""), result("H41", "", ""),
		result("370", "run", "its model does not find it"), result("H102", "", "it does not compile"),
	}}
	assert.Equal(t, []string{"4", "H1", "H41", "370", "H102", "control"}, table.failures())
}

func TestMutantsSeedsReplaceTheTimeLimit(t *testing.T) {
	usual, survivor := mutants.Mutant{Number: "1"}, mutants.Mutant{Number: "H85"}
	f := &mutantFlags{limit: time.Minute}
	assert.Equal(t, []string{"-seeds", "3-", "-for", "59s"}, f.remaining(survivor, 3, time.Second))
	assert.Nil(t, f.remaining(usual, 3, time.Hour))
	f.seeds = 500
	assert.Equal(t, []string{"-seeds", "3-500"}, f.remaining(usual, 3, time.Hour))
	assert.Equal(t, []string{"-seeds", "1-10"}, f.remaining(survivor, 1, 0))
	assert.Nil(t, f.remaining(usual, 501, 0))
}

func TestMutantsAreChosenByPart(t *testing.T) {
	for part, want := range map[string]string{"core": "1 15", "replica": "210a H182"} {
		f, err := parseMutants([]string{"-list", "-only", "1,15,210a,H182", "-part", part}, streams{})
		require.NoError(t, err)
		assert.Equal(t, want, names(f.chosen))
	}
}

// The test binary stands in for a copy whose fault the model misses.
func TestMutantsMustBeFoundByTheirModel(t *testing.T) {
	m, _ := mutants.ByName("371")
	b := &builder{dir: t.TempDir(), combined: process(t).Path, env: map[string]string{m.Number: asProgram + "=1"}}
	f := &mutantFlags{seeds: 1, explored: time.Nanosecond, parallel: 1}
	assert.EqualError(t, f.judge(t.Context(), b, m, &kill{brokenCopy: describeCopy(m)}), "the mutant's model permits-four does not detect it")
}

func TestMutantsTakeNoErrorForADetection(t *testing.T) {
	s := simulator{binary: process(t).Path, env: []string{asProgram + "=1"}}
	f := &mutantFlags{parallel: 1}
	var k kill
	assert.ErrorContains(t, f.simulate(t.Context(), s, &k, "-members", "10"), "a cluster has 1 to 9")
	assert.False(t, k.noticed())
}
