package main

import (
	"errors"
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

// rowsPage has the full table, and the page of -manual its overview. The command runs in this directory.
const rowsPage = "README.md"

// page is a page of the manual, cut at its markers.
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
	return page{before, generated, after}, nil
}

// writeManual writes the full table into the page `rows`, its overview into the page of -manual, and the
// plot into a file beside that. The plot shows the first table, and overload.
func (o options) writeManual(rows string, m measure.Machine, rounds int, results []measure.Result) error {
	if o.manual == "" {
		return nil
	}
	m.Settings = nil // the page describes them
	plot := strings.TrimSuffix(o.manual, filepath.Ext(o.manual)) + ".svg"
	plotted := slices.DeleteFunc(slices.Clone(results), func(r measure.Result) bool { return r.Case.Group != results[0].Case.Group && !r.Case.Offered })
	if err := writeFile(plot, func(w io.Writer) error { return measure.WritePlot(w, plotted) }); err != nil {
		return err
	}
	link, err := relative(filepath.Dir(rows), plot)
	if err != nil {
		return err
	}
	table := fmt.Sprintf("%s\n![writes a second against the number of clients, and against the offered load](%s)\n\n%s\n%s\n%v\n\n",
		measure.Summary(results), link, o.extent(rounds), measure.Incidents(results), m)
	return errors.Join(replaceGenerated(rows, table), replaceGenerated(o.manual, "\n"+overview(table)+"\n"))
}

// relative returns the link from a directory to a file.
func relative(dir, file string) (string, error) {
	dir, errDir := filepath.Abs(dir)
	file, errFile := filepath.Abs(file)
	link, err := filepath.Rel(dir, file)
	return filepath.ToSlash(link), errors.Join(errDir, errFile, err)
}

func replaceGenerated(name, generated string) error {
	p, err := readManual(name)
	if err != nil {
		return err
	}
	return os.WriteFile(name, []byte(p.before+beginMarker+generated+endMarker+p.after), 0o644)
}
