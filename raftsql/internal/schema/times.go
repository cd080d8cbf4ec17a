package schema

import (
	"cmp"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/raft/raft/raftsql/internal/driver"
)

// SQLite compares times as texts or numbers. So an argument in one format compares wrongly with a value in another.
//
// A column with a type such as DATETIME must have the program's format in all rows. In a column such as TEXT, the program
// may also format the times itself. So that counts only if all its texts are times, and the program has chosen no format.

// OtherTimes describes a column whose times would compare wrongly with those in a format, or returns "". The format is
// empty if the program has not chosen. It reads each table about once, and quotes no value.
func OtherTimes(tx *sql.Tx, format sqlite3.TimeFormat) (string, error) {
	tables, err := column(tx, `SELECT name FROM pragma_table_list WHERE schema = 'main' AND type = 'table'
		AND name NOT GLOB 'sqlite_*' AND name NOT GLOB 'raftsql_*' ORDER BY name`)
	w := newWriting(format)
	for _, table := range tables {
		columns, err := timeColumns(tx, table, format == "")
		if err == nil {
			err = w.scan(tx, table, columns)
		}
		if err != nil {
			return "", err
		}
		for _, c := range columns {
			if other := cmp.Or(c.other, w.otherUnit(c.greatest)); other != "" && !c.isProse {
				return fmt.Sprintf("the column %q of %q has times that would compare wrongly with those that this "+
					"application writes: %s", c.name, table, advice(other, c.isDeclared)), nil
			}
		}
	}
	return "", err
}

// unknownFormat stands for a format that has no name.
const unknownFormat = "unknown"

func advice(format string, isDeclared bool) string {
	const convert = " before Open if all times in the file have that format, or else convert them to the application's format " +
		"in a copy of the file"
	if format == unknownFormat {
		return "pass their layout to App.WriteTimes" + convert
	}
	text := "call App.WriteTimes(" + format + ")" + convert
	if !isDeclared {
		text += ". If the application formats these times itself, call App.WriteTimes(raftsql.TimeUTC)"
	}
	return text
}

// timeColumn is a column that may hold times.
type timeColumn struct {
	name string
	// isDeclared says that its type is one for times. hasClock says that SQLite's clock gives its default value.
	isDeclared, hasClock bool

	other    string  // the first format that was found and compares wrongly
	greatest float64 // of its numbers
	isProse  bool    // it is not declared, and has a text that is no time
}

func timeColumns(tx *sql.Tx, table string, withUndeclared bool) (all []*timeColumn, _ error) {
	query := fmt.Sprintf("SELECT name, upper(type), upper(concat(dflt_value)) FROM pragma_table_info(%s)", sqlite3.Quote(table))
	err := eachRow(tx, query, func(row []any) error {
		c := &timeColumn{name: fmt.Sprint(row[0])}
		declared, byDefault := fmt.Sprint(row[1]), fmt.Sprint(row[2])
		c.isDeclared = strings.HasPrefix(declared, "DATE") || strings.Contains(declared, "DATETIME") || strings.Contains(declared, "TIMESTAMP")
		c.hasClock = strings.Contains(byDefault, "CURRENT_TIMESTAMP") || strings.Contains(byDefault, "DATETIME")
		if c.isDeclared || withUndeclared {
			all = append(all, c)
		}
		return nil
	})
	return all, err
}

// expression loads no long value. It puts a space before a text, so that the driver decodes no time.
func (c *timeColumn) expression() string {
	const longestTime = 100
	return fmt.Sprintf(`CASE typeof(%[1]s) WHEN 'text' THEN iif(octet_length(%[1]s) <= %[2]d, ' ' || %[1]s, ' ?')
		WHEN 'blob' THEN NULL ELSE iif(%[3]t, %[1]s, NULL) END`,
		sqlite3.QuoteIdentifier(c.name), 2*longestTime, c.isDeclared) // UTF-16 takes twice the bytes
}

// writing is how a program writes times.
type writing struct {
	format sqlite3.TimeFormat
	// layout is empty if it writes numbers.
	layout string
}

func newWriting(format sqlite3.TimeFormat) writing {
	w := writing{format: cmp.Or(format, driver.TimeUTC)}
	if w.format == sqlite3.TimeFormatAuto {
		w.format = driver.TimeNcruces
	}
	if _, isText := w.format.Encode(time.Time{}).(string); isText {
		w.layout = string(w.format)
	}
	return w
}

// firstRows is the number of rows that scan reads twice. It changes no result.
const firstRows = 100

// scan notes all values of a table that may be times. The first rows show that most text columns hold prose, so
// their other rows need not be read.
func (w writing) scan(tx *sql.Tx, table string, columns []*timeColumn) error {
	if err := w.scanRows(tx, table, columns, fmt.Sprint("LIMIT ", firstRows)); err != nil {
		return err
	}
	columns = slices.DeleteFunc(slices.Clone(columns), func(c *timeColumn) bool { return c.isProse })
	var types []string
	for _, c := range columns {
		if c.isDeclared {
			return w.scanRows(tx, table, columns, "")
		}
		types = append(types, "typeof("+sqlite3.QuoteIdentifier(c.name)+")")
	}
	return w.scanRows(tx, table, columns, "WHERE 'text' IN ("+strings.Join(types, ", ")+")")
}

// scanRows notes the values in the rows that a clause selects.
func (w writing) scanRows(tx *sql.Tx, table string, columns []*timeColumn, clause string) error {
	if len(columns) == 0 {
		return nil
	}
	var expressions []string
	for _, c := range columns {
		expressions = append(expressions, c.expression())
	}
	query := fmt.Sprintf("SELECT %s FROM %s %s", strings.Join(expressions, ", "), sqlite3.QuoteIdentifier(table), clause)
	return eachRow(tx, query, func(row []any) error {
		for i, c := range columns {
			w.note(c, row[i])
		}
		return nil
	})
}

func (w writing) note(c *timeColumn, value any) {
	switch v := value.(type) {
	case int64:
		c.greatest = max(c.greatest, float64(v))
	case float64:
		c.greatest = max(c.greatest, v)
	case string:
		v = v[1:]
		if v == "" || c.isProse || w.matches(v, c.hasClock) {
			return
		}
		if c.isDeclared && c.other != "" {
			return
		}
		format := formatOf(v)
		c.other = cmp.Or(c.other, format)
		c.isProse = format == "" && !c.isDeclared
	}
}

const minutes = "2006-01-02 15:04"

// matches reports whether a text has the program's format, or one that sorts with it.
func (w writing) matches(text string, hasClock bool) bool {
	if w.layout != "" && parses(w.layout, text) || w.layout == driver.TimeModernc && isModernc(text) {
		return true
	}
	// A date or a time without a zone, as from SQLite's own functions, is the beginning of a longer form.
	for _, start := range []string{minutes, "2006-01-02T15:04"} {
		if strings.HasPrefix(w.layout, start) && (parses(start+":05", text) || parses(start, text)) {
			return true
		}
	}
	return parses(time.DateOnly, text) || hasClock && parses(driver.TimeUTC, text)
}

func parses(layout, text string) bool {
	_, err := time.Parse(layout, text)
	return err == nil
}

func isModernc(text string) bool {
	_, ok := driver.DecodeTime(driver.TimeModernc, text)
	return ok && strings.Count(text, " ") >= 3
}

// formatOf returns the argument of App.WriteTimes for a text, or "" if that is no time.
func formatOf(text string) string {
	switch {
	case parses(driver.TimeUTC, text):
		return "raftsql.TimeUTC"
	case parses(driver.TimeMattn, text):
		return "raftsql.TimeMattn"
	case parses(driver.TimeNcruces, text):
		return "raftsql.TimeNcruces"
	case isModernc(text):
		return "raftsql.TimeModernc"
	}
	if _, ok := driver.DecodeTime("", text); ok && len(text) >= len(minutes) && text[len("2006")] == '-' {
		return unknownFormat
	}
	return ""
}

var units = []sqlite3.TimeFormat{
	sqlite3.TimeFormatJulianDay, sqlite3.TimeFormatUnix, sqlite3.TimeFormatUnixMilli, sqlite3.TimeFormatUnixMicro, sqlite3.TimeFormatUnixNano,
}

// otherUnit returns the argument of App.WriteTimes for a column's greatest number, or "" if the program writes that unit.
// The unit is the one in which the driver reads that number by default. Zero means "no time" in any format.
func (w writing) otherUnit(greatest float64) string {
	if greatest == 0 {
		return ""
	}
	meant, _ := sqlite3.TimeFormatAuto.Decode(greatest) // it takes any number
	agrees := func(f sqlite3.TimeFormat) bool {
		t, err := f.Decode(greatest)
		return err == nil && t.Sub(meant).Abs() < time.Second
	}
	if w.layout == "" && agrees(w.format) {
		return ""
	}
	if i := slices.IndexFunc(units, agrees); i >= 0 {
		return fmt.Sprintf("%q", units[i])
	}
	return unknownFormat
}
