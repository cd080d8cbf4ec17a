package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOverviewGivesTheRangeOfComparableRows(t *testing.T) {
	for _, tt := range []struct {
		name   string
		ratios []string
		want   string
	}{
		{"one row", []string{"1.50× (1.10–2.00)"}, "1.50×"},
		{"a range that includes 1 is a tie", []string{"1.04× (0.95–1.14)", "1.89× (1.87–2.13)"}, "a tie to 1.89×"},
		{"a tie is no loss", []string{"**0.95× (0.74–1.03)**", "1.00×"}, "a tie"},
		{"a loss is bold", []string{"2.00×", "**0.90× (0.80–0.99)**", "1×"}, "**0.90×** to 2.00×"},
		{"ratios are sorted as numbers", []string{"1,200×", "9.00×", "10.0×"}, "9.00× to 1,200×"},
		{"a row without a ratio", []string{"", "2×"}, "2×"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			table := "| … a variant | 1 | 1 | other | 9,999× |\n"
			for _, ratio := range tt.ratios {
				table += "| writes (`stack-1x1`) | 1 | 1 | other | " + ratio + " |\n"
			}
			want := overview("") + "| " + topics[0].work + " | " + etcdAtBest + " | " + tt.want + " |\n"
			assert.Equal(t, want, overview(table))
		})
	}
}

func TestManualAndReadmeShowTheOverview(t *testing.T) {
	name := filepath.Join("..", "docs", "figures.md")
	p, err := readManual(rowsPage)
	require.NoError(t, err)
	for _, topic := range topics {
		assert.NotEmpty(t, topic.ratios(p.generated), topic.work)
	}
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	want := overview(p.generated)
	assert.Contains(t, string(text), want)

	readme, err := os.ReadFile(filepath.Join("..", "README.md"))
	require.NoError(t, err)
	require.Contains(t, string(readme), overview(""))
	for line := range strings.Lines(string(readme)) {
		if strings.HasPrefix(line, "|") && strings.Contains(line, "×") {
			assert.Contains(t, want, line, "copy this row of the README from the figures")
		}
	}
}
