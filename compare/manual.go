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
	plot := strings.TrimSuffix(o.manual, filepath.Ext(o.manual)) + ".svg"
	plotted := slices.DeleteFunc(slices.Clone(results), func(r measure.Result) bool { return r.Case.Group != results[0].Case.Group && !r.Case.Offered })
	if err := writeFile(plot, func(w io.Writer) error { return measure.WritePlot(w, plotted) }); err != nil {
		return err
	}
	p.generated = fmt.Sprintf("%s\n![writes a second against the number of clients, and against the offered load](%s)\n\n%s\n%s\n%v\n\n",
		measure.Summary(results), filepath.Base(plot), o.extent(rounds), measure.Incidents(results), m)
	return p.write(o.manual)
}

func (p page) write(name string) error {
	generated := "\n" + overview(p.generated) + fullHeading + p.generated
	return os.WriteFile(name, []byte(p.before+beginMarker+generated+endMarker+p.after), 0o644)
}
