package simtest

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest/internal/rule"
)

// The tools that the contract's column "found by" may name. The tests of each call CheckClaims.
const (
	Storagetest = "storagetest"
	Watch       = "Watch"
	Program     = "Program"
)

// PlantedBug is a violation of a rule.
type PlantedBug struct {
	Rule rule.Rule
	Name string
	// Find runs the tool on the bug, and returns its report. The report must name the given rule.
	Find func(t *testing.T, named rule.Rule) string
}

// CheckClaims goes through the rules of docs/core/contract.md. If the column "found by" names the tool, the rule needs a
// planted bug. The tool must find all bugs, also those of other rules.
func CheckClaims(t *testing.T, tool string, bugs []PlantedBug) {
	claims := claimsIn(t, readContract(t))[tool]
	require.NotEmpty(t, claims, "the contract claims nothing for %s", tool)
	for _, broken := range slices.Sorted(maps.Keys(rule.Fixes)) {
		planted := slices.DeleteFunc(slices.Clone(bugs), func(b PlantedBug) bool { return b.Rule != broken })
		named, claimed := claims[broken]
		if !claimed {
			named = broken
		} else if len(planted) == 0 {
			t.Errorf("the contract says that %s finds a violation of %s, but no such bug is planted", tool, broken)
		}
		for _, bug := range planted {
			t.Run(string(broken)+"/"+bug.Name, func(t *testing.T) {
				require.Contains(t, bug.Find(t, named), "rule "+string(named)+": ")
			})
		}
	}
	for _, bug := range bugs {
		require.Contains(t, rule.Fixes, bug.Rule, bug.Name)
	}
}

// readContract looks for the page from the test's directory upwards.
func readContract(t *testing.T) string {
	dir, err := os.Getwd()
	require.NoError(t, err)
	for {
		page, err := os.ReadFile(filepath.Join(dir, "docs", "core", "contract.md"))
		if err == nil || dir == filepath.Dir(dir) {
			require.NoError(t, err)
			return string(page)
		}
		dir = filepath.Dir(dir)
	}
}

var quoted = regexp.MustCompile("`([^`]+)`")

// claimsIn returns the rules that each tool finds, and the rule that its report then names. That is the same one, unless
// the cell has another rule after the tool.
func claimsIn(t *testing.T, page string) map[string]map[rule.Rule]rule.Rule {
	claims := map[string]map[rule.Rule]rule.Rule{Storagetest: {}, Watch: {}, Program: {}}
	inTable := false
	for line := range strings.Lines(page) {
		cells := strings.Split(strings.Trim(line, "| \r\n"), " | ")
		last := cells[len(cells)-1]
		inTable = strings.HasPrefix(line, "|") && (inTable || last == "found by")
		if !inTable || !strings.HasPrefix(line, "| `") {
			continue
		}
		broken := rule.Rule(strings.Trim(cells[0], "`"))
		var tool string
		for _, match := range quoted.FindAllStringSubmatch(last, -1) {
			named := rule.Rule(match[1])
			if claims[match[1]] != nil {
				tool, named = match[1], broken
			}
			require.NotEmpty(t, tool, "%s: %s is no tool", broken, match[0])
			require.Contains(t, rule.Fixes, named, "%s: %s is neither a tool nor a rule", broken, match[0])
			claims[tool][broken] = named
		}
		require.NotEmpty(t, tool, "no tool finds %s", broken)
	}
	return claims
}
