package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/mutants"
)

var (
	// A proof names mutants in parentheses, or in the last cell of a row.
	namedMutants = regexp.MustCompile(`\(mutants? ([^)]+)\)|\| (H?\d[^|]*) \|$`)
	// A condition is a row of a table, or an item of a list that begins in bold.
	condition = regexp.MustCompile(`^(\| |(\*|\d+\.) \*\*)`)
)

// mutantsOnPage returns the mutants that a page names after a heading. Each condition there must name one.
func mutantsOnPage(t *testing.T, page, heading string) (named []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "docs", page))
	require.NoError(t, err)
	_, proofs, found := strings.Cut(strings.ReplaceAll(string(text), "\r", ""), "\n## "+heading+"\n")
	require.True(t, found, "%s lacks the heading %q", page, heading)
	for line := range strings.SplitSeq(strings.ReplaceAll(proofs, "\n  ", " "), "\n") {
		lists := namedMutants.FindAllStringSubmatch(line, -1)
		if condition.MatchString(line) && !strings.HasSuffix(line, "| mutant |") {
			assert.NotEmpty(t, lists, "%s: this condition names no mutant: %s", page, line)
		}
		for _, list := range lists {
			named = append(named, strings.Split(list[1]+list[2], ", ")...)
		}
	}
	return named
}

// "raftsim mutants" checks that the models do find these mutants.
func TestProofsNameMutantsAndMutantsNameModels(t *testing.T) {
	named := slices.Concat(
		mutantsOnPage(t, "develop/proofs.md", "Configuration changes"),
		mutantsOnPage(t, "develop/proofs-replica.md", "The hooks of replica"),
	)
	for _, name := range named {
		number, unexplored := strings.CutSuffix(name, "†")
		m, exists := mutants.ByName(number)
		require.True(t, exists, "there is no mutant %s", number)
		assert.Equal(t, unexplored, m.Model == "", "mutant %s needs either a Model or a †", number)
		assert.False(t, m.KnownSurvivor(), "mutant %s survives, so it checks no condition", number)
	}
	for _, m := range mutants.All() {
		if m.Model != "" {
			_, err := chooseModels([]string{m.Model})
			assert.NoError(t, err, "mutant %s", m.Number)
			assert.Contains(t, named, m.Number, "no proof names this mutant")
		}
	}
}
