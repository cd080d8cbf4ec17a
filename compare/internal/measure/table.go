package measure

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
)

// WriteTables writes a Markdown table for each Case.Group. A cell shows the median and, in
// parentheses, the lowest and the highest value.
//
// A ratio cell shows how many times better the first library's median is. Its parentheses show the
// lowest and the highest ratio within a single round.
func WriteTables(w io.Writer, results []Result) error {
	var b strings.Builder
	for len(results) > 0 {
		n := 1
		for n < len(results) && results[n].Case.Group == results[0].Case.Group {
			n++
		}
		writeTable(&b, results[:n])
		results = results[n:]
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func writeTable(b *strings.Builder, results []Result) {
	libraries := librariesOf(results)
	fmt.Fprintf(b, "\n## %s\n\n| | |", results[0].Case.Group)
	for i, library := range libraries {
		fmt.Fprintf(b, " %s |", library)
		if i > 0 {
			b.WriteString(" ratio |")
		}
	}
	b.WriteString("\n|---|---|" + strings.Repeat("---:|", 2*len(libraries)-1) + "\n")
	for _, r := range results {
		name := r.Case.Name
		for n, figure := range figuresOf(&r) {
			fmt.Fprintf(b, "| %s | %s |", name, figure)
			for i, library := range libraries {
				withRatio, firstRow := i > 0, n == 0
				writeCells(b, &r, figure, library, withRatio, firstRow)
			}
			b.WriteString("\n")
			name = ""
		}
	}
}

// librariesOf returns all libraries in the results, in the order of their first appearance.
func librariesOf(results []Result) (names []string) {
	for _, r := range results {
		for _, s := range r.Sides {
			names = appendNew(names, s.Library)
		}
	}
	return names
}

func figuresOf(r *Result) (names []string) {
	for _, s := range r.Sides {
		for _, f := range s.Figures {
			names = appendNew(names, f.Name)
		}
	}
	return names
}

func appendNew(names []string, name string) []string {
	if slices.Contains(names, name) {
		return names
	}
	return append(names, name)
}

// writeCells writes the cell for one figure of a library. If ratio is set, it adds a cell that says
// how many times better the table's first library is. The parameter first marks the first row of a
// case: there, a library that has failed shows the reason instead of the figure.
func writeCells(b *strings.Builder, r *Result, figure, library string, ratio, first bool) {
	side := r.side(library)
	series := side.Series(figure)
	text := cell(series)
	if side.Failure != "" && first {
		text = "failed: " + strings.NewReplacer("|", "/", "\n", "; ").Replace(side.Failure)
	}
	fmt.Fprintf(b, " %s |", text)
	switch {
	case side.otherBuild:
		fmt.Fprintf(b, " %s |", paired(r.Sides[0].Series(figure), series))
	case ratio:
		fmt.Fprintf(b, " %s |", times(r.Sides[0].Series(figure), series))
	}
}

func cell(s *Series) string {
	if s == nil {
		return ""
	}
	text := number(s.Median())
	if s.Unit != "" {
		text += " " + s.Unit
	}
	return text + spread(s)
}

// spread formats the lowest and the highest value, or that of each round, if they differ.
func spread(s *Series) string {
	if len(s.Values) < 2 || number(slices.Min(s.Values)) == number(slices.Max(s.Values)) {
		return ""
	}
	if s.eachRound && len(s.Values) <= 5 {
		var all []string
		for _, v := range s.Values {
			all = append(all, number(v))
		}
		return " (" + strings.Join(all, "; ") + ")"
	}
	return fmt.Sprintf(" (%s–%s)", number(slices.Min(s.Values)), number(slices.Max(s.Values)))
}

// times formats how many times better our figure is than theirs. It returns "" if there is no
// ratio.
func times(ours, theirs *Series) string {
	ratio := Ratio(ours, theirs)
	if undefined(ratio) {
		return ""
	}
	if ratio < 0.01 {
		return "under 0.01×"
	}
	rounds := ratios(ours, theirs)
	if slices.ContainsFunc(rounds.Values, undefined) {
		return number(ratio) + "×"
	}
	return number(ratio) + "×" + spread(rounds)
}

// undefined reports whether a side of the ratio is 0 or missing.
func undefined(ratio float64) bool { return ratio == 0 || math.IsNaN(ratio) || math.IsInf(ratio, 0) }

// PairedLegend explains the ratios of a side with OtherBuild.
const PairedLegend = "Beside another build, each pair of turns gives a ratio: how many times better this build is. The table has their median [and quartiles]."

// paired is times for a side with OtherBuild.
func paired(ours, theirs *Series) string {
	if times(ours, theirs) == "" {
		return ""
	}
	pairs := ratios(ours, theirs)
	lower, upper := pairs.quartiles()
	return fmt.Sprintf("%s× [%s–%s]", number(pairs.Median()), number(lower), number(upper))
}

// Number formats n with separators for thousands.
func Number(n int) string { return number(float64(n)) }

// Count formats n with a noun, as in 1 client or 64 clients.
func Count(n int, one, more string) string {
	if n == 1 {
		return "1 " + one
	}
	return Number(n) + " " + more
}

// number formats x with at most two decimals, and with separators for thousands.
func number(x float64) string {
	switch {
	case math.IsNaN(x):
		return ""
	case x == math.Trunc(x) && x < 1000:
		return fmt.Sprintf("%.0f", x)
	case x < 10:
		return fmt.Sprintf("%.2f", x)
	case x < 100:
		return fmt.Sprintf("%.1f", x)
	}
	digits := fmt.Sprintf("%.0f", x)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}
