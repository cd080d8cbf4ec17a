package rule

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestManualListsAllRules(t *testing.T) {
	page, err := os.ReadFile("../../../docs/core/contract.md")
	require.NoError(t, err)
	var listed []Rule
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\|").FindAllSubmatch(page, -1) {
		listed = append(listed, Rule(row[1]))
	}
	require.ElementsMatch(t, slices.Collect(maps.Keys(Fixes)), listed)
}
