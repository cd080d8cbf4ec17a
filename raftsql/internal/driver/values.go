package driver

import (
	"cmp"
	"database/sql/driver"
	"fmt"
	"strings"
	"time"

	"github.com/ncruces/go-sqlite3"
)

func bindValue(s *sqlite3.Stmt, i int, value any, times sqlite3.TimeFormat) error {
	switch v := value.(type) {
	case time.Time:
		return bindValue(s, i, encodeTime(times, v), times)
	case nil:
		return nil
	case int64:
		return s.BindInt64(i, v)
	case float64:
		return s.BindFloat(i, v)
	case bool:
		return s.BindBool(i, v)
	case string:
		if err := checkLength(s, i, len(v)); err != nil {
			return err
		}
		return s.BindText(i, v)
	case sqlite3.ZeroBlob:
		return s.BindZeroBlob(i, int64(v))
	case []byte:
		if v == nil {
			return nil
		}
		if err := checkLength(s, i, len(v)); err != nil {
			return err
		}
		return s.BindBlob(i, v)
	}
	return fmt.Errorf("raftsql: unsupported SQL argument type %T", value)
}

// checkLength gets SQLite's error for a value that is too large, without copying the value into SQLite's memory.
func checkLength(s *sqlite3.Stmt, i, length int) error {
	if length <= maxValue {
		return nil
	}
	return s.BindZeroBlob(i, int64(length))
}

// columnValue returns a copy of a column, and about its size in memory.
func columnValue(s *sqlite3.Stmt, i int) (_ driver.Value, size int) {
	const overhead = 32
	switch s.ColumnType(i) {
	case sqlite3.INTEGER:
		return s.ColumnInt64(i), overhead
	case sqlite3.FLOAT:
		return s.ColumnFloat(i), overhead
	case sqlite3.TEXT:
		text := s.ColumnText(i)
		return text, overhead + len(text)
	case sqlite3.BLOB:
		blob := append([]byte{}, s.ColumnRawBlob(i)...)
		return blob, overhead + len(blob)
	}
	return nil, overhead
}

// These are the forms in which drivers write a time.
const (
	TimeUTC     = "2006-01-02 15:04:05.999999999"
	TimeMattn   = "2006-01-02 15:04:05.999999999-07:00"
	TimeModernc = "2006-01-02 15:04:05.999999999 -0700 MST"
	TimeNcruces = time.RFC3339Nano
)

// encodeTime writes a time in UTC, unless the layout has a place for its offset.
func encodeTime(f sqlite3.TimeFormat, t time.Time) any {
	if !strings.Contains(string(f), "07") {
		t = t.UTC()
	}
	return cmp.Or(f, TimeUTC).Encode(t)
}

// isTimeType reports whether a column with this declared type scans as a time.
func isTimeType(upper string) bool {
	return upper == "DATE" || upper == "DATETIME" || upper == "TIMESTAMP"
}

// DecodeTime reads a time in the given form, or in any usual one.
func DecodeTime(f sqlite3.TimeFormat, value any) (_ time.Time, ok bool) {
	if t, err := cmp.Or(f, TimeUTC).Decode(value); err == nil {
		return t, true
	}
	if t, err := sqlite3.TimeFormatAuto.Decode(value); err == nil {
		return t, true
	}
	text, _ := value.(string)
	return parseTimeString(text)
}

// parseTimeString reads the form of Time.String. The name of the zone may be any text, and a monotonic reading may follow.
func parseTimeString(text string) (_ time.Time, ok bool) {
	const atZone = 3 // after the date, the time and the offset
	words := strings.Fields(text)
	beforeZone := strings.Join(words[:min(atZone, len(words))], " ")
	t, err := time.Parse(TimeUTC+" -0700", beforeZone)
	switch {
	case len(words) <= atZone:
	case words[atZone] == "UTC":
		t = t.UTC()
	default:
		_, offset := t.Zone()
		t = t.In(time.FixedZone(words[atZone], offset))
	}
	return t, err == nil
}

// meansSeconds reports whether a number that could be a Julian day counts seconds since 1970 instead. Commands and
// reads have always taken it as a day, and still do from the year 1 on.
func (s *session) meansSeconds(n int64) bool {
	const year1, year10000 = 1721426, 5373485
	if s.managed {
		return 0 <= n && n < year1
	}
	return 0 <= n && n < year10000
}

// scanned returns a value as a program gets it from a column with this declared type.
func (s *session) scanned(value driver.Value, declared string) driver.Value {
	f := s.pool.cfg.Times
	wantsBool := declared == "BOOLEAN" && (f == TimeMattn || f == TimeNcruces)
	switch text, isText := value.(string); {
	case wantsBool && (value == int64(0) || value == int64(1)):
		return value == int64(1)
	case isText && f == TimeMattn && isTimeType(declared) && isZeroDate(text):
		return time.Time{}
	case value != nil && isTimeType(declared):
		if n, is := value.(int64); is && s.meansSeconds(n) && isTextLayout(f) {
			f = sqlite3.TimeFormatUnix // DEFAULT 0 does not mean 4714 BC
		}
		t, ok := DecodeTime(f, value)
		if ok && (s.managed || !isText) {
			return t.UTC()
		} else if ok {
			return t
		}
	case isText && f == TimeNcruces && declared != "TEXT" && looksLikeRFC3339(text):
		// Programs of that driver scan expressions such as max(at). A string still gets the same text.
		if t, err := time.Parse(TimeNcruces, text); err == nil && t.Format(TimeNcruces) == text {
			return t
		}
	}
	return value
}

func isTextLayout(f sqlite3.TimeFormat) bool {
	const year = "2006"
	return f == "" || strings.Contains(string(f), year)
}

func isZeroDate(text string) bool {
	return text == "" || strings.HasPrefix(text, "0000-00-00")
}

func looksLikeRFC3339(text string) bool {
	const afterDate = len(time.DateOnly)
	return len(text) > afterDate && text[afterDate] == 'T'
}
