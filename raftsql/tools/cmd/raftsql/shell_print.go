package main

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/rivo/uniseg"

	"github.com/raft/raft/internal/sys/printable"
	"github.com/raft/raft/raftsql/internal/shell"
)

// printResults leaves errors of writing to Flush.
func (s *session) printResults(all []shell.Result) error {
	w, altered := bufio.NewWriter(s.Out), 0
	for i, r := range all {
		if i > 0 && !s.json {
			fmt.Fprintln(w)
		}
		switch {
		case s.json:
			r.Plain = false
			_ = printable.WriteJSON(w, r, "") // r has come from JSON
		case s.csv:
			altered += writeCSV(w, r)
		case r.Plain:
			altered += writePlain(w, r)
		default:
			writeTable(w, r)
		}
	}
	err := w.Flush()
	if altered > 0 {
		s.Notef("Values that were altered so that a spreadsheet or terminal does not interpret them: %d. "+
			"Use --json for exact values.\n", altered)
	}
	return err
}

// writePlain writes names or statements. It indents their further lines, but escapes a line end in a quoted name or
// value, where spaces would count. It returns how many texts have got escapes.
func writePlain(w io.Writer, r shell.Result) (altered int) {
	for _, v := range slices.Concat(r.Rows...) {
		text := v.String()
		safe := printable.Line(text)
		if slices.Equal(r.Columns, []string{"sql"}) {
			text = unifyLineEnds(text)
			safe = printable.Except(quotedOrReturn.ReplaceAllStringFunc(text, escapeQuoted), "\n\t")
		}
		if safe != text {
			altered++
		}
		fmt.Fprintln(w, printable.Indented(safe))
	}
	return altered
}

func escapeQuoted(match string) string {
	if strings.HasPrefix(match, "/*") {
		return match
	}
	return printable.Except(match, "\t")
}

// escapeCSV keeps tabs and line ends, which the quotes of CSV protect.
func escapeCSV(text string) string {
	lines := strings.Split(text, "\r\n")
	for i, line := range lines {
		lines[i] = printable.Except(line, "\n\t")
	}
	return strings.Join(lines, "\r\n")
}

// cellsOf returns the header and the rows.
func cellsOf(r shell.Result, format func(shell.Value) string) [][]string {
	all := make([][]string, 1+len(r.Rows))
	for _, name := range r.Columns {
		all[0] = append(all[0], format(shell.Value{V: name}))
	}
	for i, row := range r.Rows {
		for _, v := range row {
			all[i+1] = append(all[i+1], format(v))
		}
	}
	return all
}

// formula matches where one could begin. A spreadsheet that expects semicolons or tabs does not see our quotes.
var formula = regexp.MustCompile(`(^|[;\t\n])([\s\pZ"]*)([-=+@－＝＋＠])`)

// writeCSV quotes each text, so that an empty one differs from NULL. It returns how many it has altered.
func writeCSV(w io.Writer, r shell.Result) (altered int) {
	format := func(v shell.Value) string {
		switch text := v.V.(type) {
		case nil:
			return ""
		case string:
			safe := formula.ReplaceAllString(escapeCSV(text), "$1$2'$3")
			if safe != text {
				altered++
			}
			return `"` + strings.ReplaceAll(safe, `"`, `""`) + `"`
		}
		return v.String()
	}
	for _, row := range cellsOf(r, format) {
		fmt.Fprintln(w, cmp.Or(strings.Join(row, ","), `""`)) // readers would skip an empty line
	}
	return altered
}

// misleading matches the texts that would look like another value.
var misleading = regexp.MustCompile(`^(NULL$|x'|"|\pZ|$)|\pZ$`)

func tableCell(v shell.Value) string {
	text, isText := v.V.(string)
	if isText && needsQuotes(text) {
		return strconv.Quote(text)
	}
	return v.String()
}

func needsQuotes(text string) bool {
	return misleading.MatchString(text) || printable.Line(text) != text
}

// widestColumn keeps one long value from widening all rows. No value is cut.
const widestColumn = 60

func writeTable(w io.Writer, r shell.Result) {
	rows, widths := cellsOf(r, tableCell), map[int]int{}
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], min(uniseg.StringWidth(cell), widestColumn))
		}
	}
	var rule []string
	for i := range r.Columns {
		rule = append(rule, strings.Repeat("-", widths[i]))
	}
	for _, row := range slices.Insert(rows, 1, rule) {
		for i := range len(row) - 1 {
			row[i] += strings.Repeat(" ", max(0, widths[i]-uniseg.StringWidth(row[i])))
		}
		fmt.Fprintln(w, strings.Join(row, "  "))
	}
}
