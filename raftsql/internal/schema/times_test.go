package schema

import (
	"fmt"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql/internal/driver"
)

func TestOtherTimes(t *testing.T) {
	const (
		plain   = "('2027-01-05 12:00:00')"
		mattn   = "('2027-01-05 12:00:00.5-08:00')"
		ncruces = "('2027-01-05T12:00:00Z')"
		modernc = "('2027-01-05 12:00:00.5 -0800 PST m=+1.2')"
		seconds = "(1799150400)"
	)
	for _, tt := range []struct {
		format             sqlite3.TimeFormat
		column, rows, want string
	}{
		{"", "DATETIME", plain + ", (NULL), (''), (0), ('2027-01-05'), ('never'), (x'00'), ('2027-01-05 12:00')", ""},
		{driver.TimeMattn, "DATETIME", mattn + "," + plain, ""},
		{driver.TimeModernc, "DATETIME", modernc + "," + plain, ""},
		{driver.TimeNcruces, "DATETIME", ncruces + ", ('2027-01-05T12:00:00')", ""},
		{driver.TimeNcruces, "TIMESTAMP DEFAULT (datetime('now'))", plain, ""},
		{"02.01.2006", "DATE", "('05.01.2027')", ""},
		{"unixepoch", "DATETIME", seconds + ", (-5), (1799150400.5)", ""},
		{"unixepoch_milli", "DATETIME", "(1799150400000), (86400000)", ""},
		{"unixepoch_nano", "DATETIME", "(1799150400000000001)", ""},
		{"", "TEXT", ncruces + ", ('a note')", ""},
		{"", "TEXT", "('1799150400'), ('12:00'), ('2027-01-05')", ""},
		{"", "INTEGER", seconds, ""},
		{driver.TimeUTC, "TEXT", ncruces, ""},

		{"", "DATETIME", mattn, "TimeMattn"},
		{"", "date", ncruces, "TimeNcruces"},
		{"", "TIMESTAMP WITH TIME ZONE", modernc, "TimeModernc"},
		{"", "datetime(3)", plain + ", ('never')," + mattn, "TimeMattn"},
		{"", "DATETIME", "('2027-01-05 12:00:00Z')", "their layout"},
		{"", "DATETIME", seconds, `"unixepoch"`},
		{"", "DATETIME", "(2461411.5)", `"julianday"`},
		{"", "TEXT", mattn + ", (NULL), ('')", "TimeMattn.*itself"},
		{"", "", plain + "," + ncruces, "TimeNcruces.*itself"},
		{driver.TimeUTC, "DATETIME", mattn, "TimeMattn"},
		{driver.TimeMattn, "DATETIME", mattn + "," + ncruces, "TimeNcruces"},
		{driver.TimeNcruces, "DATETIME", plain, "TimeUTC"},
		{"unixepoch", "DATETIME", plain, "TimeUTC"},
		{"unixepoch", "DATETIME", "(1799150400000)", "unixepoch_milli"},
		{"unixepoch_milli", "DATETIME", seconds, `"unixepoch"`},
	} {
		script := fmt.Sprintf(`CREATE TABLE "a'b" ("c""d" %s); INSERT INTO "a'b" SELECT NULL FROM generate_series(1, 1500);
			INSERT INTO "a'b" VALUES %s`, tt.column, tt.rows)
		got, err := OtherTimes(edited(t, script), tt.format)
		require.NoError(t, err, tt)
		assert.Equal(t, tt.want == "", got == "", "%v: %s", tt, got)
		assert.Regexp(t, tt.want, got, tt)
		assert.NotContains(t, got, "2027", tt)
	}
}

func TestProseInOneColumnHidesNoTimesInAnother(t *testing.T) {
	for _, declared := range []string{"TEXT", "DATETIME"} {
		got, err := OtherTimes(edited(t, `CREATE TABLE notes (body, n, at `+declared+`);
			INSERT INTO notes SELECT 'a note', value, NULL FROM generate_series(1, 1500);
			INSERT INTO notes VALUES (NULL, 0, '2027-01-05T12:00:00Z')`), "")
		require.NoError(t, err)
		assert.Regexp(t, `"at".*TimeNcruces`, got)
	}
}

func BenchmarkOtherTimes(b *testing.B) {
	for _, at := range []string{"DATETIME", "INTEGER"} {
		b.Run(at, func(b *testing.B) {
			tx := edited(b, `CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT, mail TEXT, note TEXT, visits INTEGER, at `+at+`);
				INSERT INTO users SELECT value, 'user ' || value, value || '@example.com', hex(randomblob(40)), 7,
					iif('`+at+`' = 'INTEGER', value, datetime(value, 'unixepoch')) FROM generate_series(1, 100000)`)
			b.ReportAllocs()
			for b.Loop() {
				got, err := OtherTimes(tx, "")
				require.NoError(b, err)
				require.Empty(b, got)
			}
		})
	}
}
