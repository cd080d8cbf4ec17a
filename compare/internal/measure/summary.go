package measure

import (
	"fmt"
	"strings"
)

// Summary returns one Markdown table with the headlines of all results. It compares the first
// library with the best other one. A ratio below 1 is bold.
func Summary(results []Result) string {
	var b strings.Builder
	b.WriteString("| | this library | the best other | which is | times better |\n|---|---:|---:|---|---:|\n")
	for _, r := range results {
		for _, h := range r.Case.Headlines {
			best := r.best(h)
			ours, theirs := r.Sides[0].Series(h.Figure), best.Series(h.Figure)
			ratio := times(ours, theirs)
			if Ratio(ours, theirs) < 0.995 { // below 1 also when it is rounded
				ratio = "**" + ratio + "**"
			}
			which := best.Library
			for _, side := range r.Sides {
				if side.Failure != "" {
					which += fmt.Sprintf(" (%s has failed)", side.Library)
				}
			}
			fmt.Fprintf(&b, "| %s | %s | %s | %s | %s |\n", h.Text, cell(ours), cell(theirs), which, ratio)
		}
	}
	return b.String()
}
