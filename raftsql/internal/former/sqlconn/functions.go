package sqlconn

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/ncruces/go-sqlite3"
)

// replaceFunctions replaces the functions that depend on the computer, or on what the connection has done before.
func (c *Conn) replaceFunctions() (err error) {
	define := func(name string, args int, flags sqlite3.FunctionFlag, f sqlite3.ScalarFunction) {
		err = cmp.Or(err, c.raw.CreateFunction(name, args, flags|sqlite3.INNOCUOUS, f))
	}
	for name, f := range map[string]func() int64{
		"random":        func() int64 { return max(int64(c.source().Uint64()), math.MinInt64+1) }, // abs fails for the lowest
		"total_changes": func() int64 { return c.raw.TotalChanges() - c.session.changesBefore },
	} {
		define(name, 0, 0, func(ctx sqlite3.Context, _ ...sqlite3.Value) { ctx.ResultInt64(f()) })
	}
	define("randomblob", 1, 0, func(ctx sqlite3.Context, args ...sqlite3.Value) {
		if args[0].Int64() > maxValue {
			ctx.ResultError(sqlite3.TOOBIG)
			return
		}
		blob := make([]byte, max(1, args[0].Int64()))
		_, _ = c.source().Read(blob) // it never fails
		ctx.ResultBlob(blob)
	})
	for name, layout := range map[string]string{"current_date": time.DateOnly, "current_time": time.TimeOnly, "current_timestamp": time.DateTime} {
		define(name, 0, 0, func(ctx sqlite3.Context, _ ...sqlite3.Value) { ctx.ResultText(c.session.Now.Format(layout)) })
	}
	for _, f := range []dateFunction{{"date", 0, 1}, {"time", 0, 1}, {"datetime", 0, 1}, {"julianday", 0, 1}, {"unixepoch", 0, 1}, {"strftime", 1, 2}, {"timediff", 0, 2}} {
		define(f.name, -1, sqlite3.DETERMINISTIC, func(ctx sqlite3.Context, args ...sqlite3.Value) {
			if err := c.callDate(f, ctx, args); err != nil {
				ctx.ResultError(err)
			}
		})
	}
	return err
}

func (c *Conn) source() *rand.ChaCha8 {
	if !c.session.seeded {
		c.random.Seed(c.session.Seed)
		c.session.seeded = true
	}
	return &c.random
}

// dateFunction is one of SQLite's. Its arguments from firstTime on are times, and those from firstModifier on modifiers.
type dateFunction struct {
	name                     string
	firstTime, firstModifier int
}

// callDate puts the time of the session in place of 'now', and calls SQLite's own function on another connection.
func (c *Conn) callDate(f dateFunction, ctx sqlite3.Context, given []sqlite3.Value) (err error) {
	args := make([]any, len(given))
	for i, v := range given {
		switch v.Type() {
		case sqlite3.INTEGER:
			args[i] = v.Int64()
		case sqlite3.FLOAT:
			args[i] = v.Float()
		case sqlite3.TEXT, sqlite3.BLOB:
			text, _, _ := bytes.Cut(v.RawText(), []byte{0}) // SQLite reads no further
			args[i] = string(text)
		}
	}
	if args, err = c.pinTime(f, args); err != nil {
		return err
	}
	if c.clock == nil {
		if c.clock, err = open(":memory:", ""); err != nil {
			return err
		}
	}
	query := "SELECT " + f.name + "(" + strings.TrimPrefix(strings.Repeat(",?", len(args)), ",") + ")"
	return c.clock.script(c.clock.raw.GetInterrupt(), query, numbered(args), func(r Row) {
		switch v := Value(r, 0).(type) {
		case int64:
			ctx.ResultInt64(v)
		case float64:
			ctx.ResultFloat(v)
		case string:
			ctx.ResultText(v)
		}
	})
}

func (c *Conn) pinTime(f dateFunction, args []any) ([]any, error) {
	if len(args) == f.firstTime {
		args = append(args, "now")
	}
	for i, arg := range args {
		text, _ := arg.(string)
		switch word := strings.ToLower(text); {
		case i >= f.firstModifier && (word == "localtime" || word == "utc"):
			return nil, fmt.Errorf("the modifier '%s' depends on the time zone of each member; 'now' is in UTC", word)
		case i < f.firstTime || i >= f.firstModifier || word != "now" && word != "subsec" && word != "subsecond":
			continue
		case word != "now" && f.name != "timediff":
			args = append(args, word)
		}
		if err := c.requireNotStored(f.name); err != nil {
			return nil, err
		}
		args[i] = c.session.Now.Format("2006-01-02 15:04:05.000Z")
	}
	return args, nil
}

// requireNotStored refuses 'now' if the running statement also calls the function for an index, a generated column
// or a CHECK. SQLite does the same for its own functions: an index with such a value would be damaged a moment later.
func (c *Conn) requireNotStored(function string) error {
	s := c.running
	if changes := s.Status(sqlite3.STMTSTATUS_REPREPARE, true); s.stored == nil || changes > 0 {
		plan, _, err := c.raw.Prepare("EXPLAIN " + strings.TrimLeft(s.SQL(), "; \t\r\n"))
		if err != nil {
			return err
		}
		stored := map[string]bool{}
		for plan.Step() {
			if name, _, _ := strings.Cut(plan.ColumnText(5), "("); plan.ColumnText(1) == "PureFunc" {
				stored[name] = true
			}
		}
		if err := plan.Close(); err != nil {
			return err
		}
		s.stored = stored
	}
	if s.stored[function] || !c.session.active {
		return errors.New(function + "('now') cannot be used where an index, a CHECK or a generated column calls that function: pass CURRENT_TIMESTAMP to it")
	}
	return nil
}
