package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/raft/raft/compare/internal/measure"
)

// These lines enclose the part of the manual that -manual writes.
const (
	beginMarker = "<!-- begin of the part that compare -manual writes -->\n"
	endMarker   = "<!-- end of the part that compare -manual writes -->\n"
)

// fullHeading stands between the overview and the full table.
const fullHeading = "\n## All rows\n"

// page is a page of the manual, cut at its markers. generated lacks the overview, which follows from it.
type page struct{ before, generated, after string }

func readManual(name string) (p page, _ error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return p, fmt.Errorf("-manual: %w", err)
	}
	before, rest, begins := strings.Cut(string(text), beginMarker)
	generated, after, ends := strings.Cut(rest, endMarker)
	if !begins || !ends {
		return p, fmt.Errorf("-manual %s: it needs the lines %q and %q, in this order", name, beginMarker, endMarker)
	}
	if _, full, found := strings.Cut(generated, fullHeading); found {
		generated = full
	}
	return page{before, generated, after}, nil
}

// writeManual writes the summary into the page of -manual, and the plot into a file beside it. The
// plot shows the first table, and overload.
func (o options) writeManual(m measure.Machine, rounds int, results []measure.Result) error {
	if o.manual == "" {
		return nil
	}
	p, err := readManual(o.manual)
	if err != nil {
		return err
	}
	m.Settings = nil // the page describes them
	if o.only != "" || o.run != "" {
		p.generated = replaceRows(p.generated, allCases(), results)
		p.generated += fmt.Sprintf("Measured in a separate run: %s.\n%s\n%v\n\n", caseNames(results), o.extent(rounds), m)
		return p.write(o.manual)
	}
	plot := strings.TrimSuffix(o.manual, filepath.Ext(o.manual)) + ".svg"
	plotted := slices.DeleteFunc(slices.Clone(results), func(r measure.Result) bool { return r.Case.Group != results[0].Case.Group && !r.Case.Offered })
	if err := writeFile(plot, func(w io.Writer) error { return measure.WritePlot(w, plotted) }); err != nil {
		return err
	}
	p.generated = fmt.Sprintf("\n%s\n![writes a second against the number of clients, and against the offered load](%s)\n\n%s\n%v\n\n",
		measure.Summary(results), filepath.Base(plot), o.extent(rounds), m)
	return p.write(o.manual)
}

func (p page) write(name string) error {
	generated := "\n" + overview(p.generated) + fullHeading + p.generated
	return os.WriteFile(name, []byte(p.before+beginMarker+generated+endMarker+p.after), 0o644)
}

func allCases() (all []measure.Case) {
	for _, k := range kinds("") {
		all = append(all, k.cases(1)...)
	}
	return all
}

func caseNames(results []measure.Result) string {
	var names []string
	for _, r := range results {
		name, _, _ := strings.Cut(r.Case.Name, ":")
		names = append(names, "`"+name+"`")
	}
	return strings.Join(names, ", ")
}

// replaceRows rebuilds the table at the beginning of generated, in the order of all. A case without a result keeps its rows.
func replaceRows(generated string, all []measure.Case, results []measure.Result) string {
	oldTable, notes, _ := strings.Cut(generated, "\n\n")
	header := measure.Summary(nil)
	table := header
	for _, c := range all {
		i := slices.IndexFunc(results, func(r measure.Result) bool { return r.Case.Title() == c.Title() })
		if i >= 0 {
			table += strings.TrimPrefix(measure.Summary(results[i:i+1]), header)
		} else {
			table += rowsOf(c, oldTable)
		}
	}
	return "\n" + table + "\n" + notes
}

// rowsOf finds the rows of a case in a table. Only its first row has a unique text, so the others must follow that one.
func rowsOf(c measure.Case, table string) (rows string) {
	for line := range strings.SplitSeq(table, "\n") {
		i := slices.IndexFunc(c.Headlines, func(h measure.Headline) bool { return strings.HasPrefix(line, "| "+h.Text+" |") })
		begun := rows != ""
		if begun && i < 0 {
			break
		}
		if begun || i == 0 {
			rows += line + "\n"
		}
	}
	return rows
}
