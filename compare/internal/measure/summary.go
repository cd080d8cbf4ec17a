package measure

import (
	"fmt"
	"math"
	"strings"
)

// Summary returns the headlines of all results, in a Markdown table for each product. It compares the first
// library with the best other one. A ratio below 1 is bold.
func Summary(results []Result) string {
	var b strings.Builder
	for i, r := range results {
		if i == 0 || r.Case.Product != results[i-1].Case.Product {
			fmt.Fprintf(&b, "\n### %s\n\n", r.Case.Product)
			b.WriteString("| | this library | the best other | which is | times better |\n|---|---:|---:|---|---:|\n")
		}
		note := r.disturbance()
		for _, h := range r.Case.Headlines {
			best := r.best(h)
			ours, theirs := r.Sides[0].Series(h.Figure), best.Series(h.Figure)
			which := best.Library
			for _, side := range r.Sides {
				if side.Failure != "" {
					which += fmt.Sprintf(" (%s has failed)", side.Library)
				}
			}
			fmt.Fprintf(&b, "| %s | %s | %s | %s | %s |\n", h.Text+note, cell(ours), cell(theirs), which, verdict(ours, theirs))
			note = ""
		}
	}
	return b.String()
}

// verdict formats a ratio. If only one side is 0, it says who wins.
func verdict(ours, theirs *Series) string {
	switch ratio := Ratio(ours, theirs); {
	case ratio == 0:
		return "**worse**"
	case math.IsInf(ratio, 1):
		return "better"
	case ratio < 0.995: // below 1 also when it is rounded
		return "**" + times(ours, theirs) + "**"
	}
	return times(ours, theirs)
}
