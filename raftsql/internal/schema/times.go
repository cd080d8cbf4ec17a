package schema

import (
	"database/sql"
	"fmt"
	"strings"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/raft/raft/raftsql/internal/driver"
)

// sampled is the number of rows of each table in which OtherTimes looks.
const sampled = 1000

// OtherTimes describes a time that another driver has written, or returns "". SQLite compares times as texts, so
// parameters in the default form would give wrong results.
func OtherTimes(tx *sql.Tx) (string, error) {
	tables, err := column(tx, "SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage > 0")
	for _, table := range tables {
		names, err := column(tx, "SELECT name FROM pragma_table_info(?) WHERE upper(type) IN ('DATE', 'DATETIME', 'TIMESTAMP')", table)
		if err != nil {
			return "", err
		}
		for _, name := range names {
			texts, err := column(tx, fmt.Sprintf("SELECT concat(%s) FROM %s LIMIT %d", sqlite3.QuoteIdentifier(name), sqlite3.QuoteIdentifier(table), sampled))
			if err != nil {
				return "", err
			}
			for _, text := range texts {
				if form := formOf(text); form != "" {
					return fmt.Sprintf("the column %q of %q has times in the format %s, "+
						"which would compare wrongly with the time format that this application writes: "+
						"call App.WriteTimes(raftsql.%[3]s) before Open", name, table, form), nil
				}
			}
		}
	}
	return "", err
}

func formOf(text string) string {
	if _, err := time.Parse(driver.TimeMattn, text); err == nil {
		return "TimeMattn"
	}
	if _, err := time.Parse(driver.TimeNcruces, text); err == nil {
		return "TimeNcruces"
	}
	if _, ok := driver.DecodeTime(driver.TimeModernc, text); ok && strings.Count(text, " ") >= 3 {
		return "TimeModernc"
	}
	return ""
}
