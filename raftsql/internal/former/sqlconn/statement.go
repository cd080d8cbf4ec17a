package sqlconn

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/ncruces/go-sqlite3"
)

// The rules are checked when a statement is prepared. So a program never gets one that the library has prepared.
type cacheKey struct {
	query     string
	ofProgram bool
}

// statement is the first statement of a text.
type statement struct {
	*sqlite3.Stmt
	key  cacheKey
	tail string // the rest of the text
	// stored holds the functions whose results the statement stores in an index or the like. It is nil until needed.
	stored map[string]bool
	meter  meter
}

// prepare returns nil if the text has no statement. Otherwise call release.
func (c *Conn) prepare(query string) (*statement, error) {
	if c.session.refusal != nil || query == "" {
		return nil, c.session.refusal
	}
	key := cacheKey{query, c.session.active}
	s := c.cached[key]
	if s == nil {
		if strings.ContainsRune(query, 0) {
			return nil, errors.New("raftsql: the SQL contains a zero byte: pass values as parameters")
		}
		stmt, tail, err := c.raw.Prepare(query)
		if stmt == nil {
			return nil, err
		}
		s = &statement{Stmt: stmt, key: key, tail: strings.TrimSpace(tail)}
	}
	delete(c.cached, key)
	c.inUse[s] = true
	return s, nil
}

// release ends a run of a statement. That may find a broken constraint.
func (c *Conn) release(s *statement) error {
	delete(c.inUse, s)
	err := cmp.Or(s.Reset(), s.ClearBindings())
	if len(c.cached) >= mostCached || c.session.altered {
		c.forgetStatements()
	}
	if c.cached[s.key] != nil || c.session.altered {
		return cmp.Or(err, s.Close())
	}
	c.cached[s.key] = s
	return err
}

func (c *Conn) forgetStatements() {
	for key, s := range c.cached {
		_ = s.Close() // it has been reset, so no error is left
		delete(c.cached, key)
	}
}

// script runs all statements of a text. Each takes the next arguments.
func (c *Conn) script(ctx context.Context, query string, args []driver.NamedValue, each func(Row)) error {
	for used := 0; ; {
		s, err := c.prepare(query)
		if s == nil {
			return err
		}
		used, err = s.bind(args, used)
		for more := true; more && err == nil; {
			if more, err = c.step(ctx, s); more && each != nil {
				each(s.Stmt)
			}
		}
		if err = cmp.Or(err, c.release(s)); err != nil {
			return err
		}
		query = s.tail
	}
}

func numbered(args []any) []driver.NamedValue {
	values := make([]driver.NamedValue, len(args))
	for i, arg := range args {
		values[i].Value = arg
	}
	return values
}

// timeFormat sorts by time, also among the results of CURRENT_TIMESTAMP.
const timeFormat = "2006-01-02 15:04:05.999999999"

// bind sets the parameters: by name, or else from the arguments after the first `used` ones.
func (s *statement) bind(args []driver.NamedValue, used int) (nowUsed int, err error) {
	count := s.BindCount()
	if s.tail == "" && used+count < len(args) && args[len(args)-1].Name == "" {
		return 0, fmt.Errorf("raftsql: %d arguments for %d parameters", len(args), used+count)
	}
	for i := 1; i <= count && err == nil; i++ {
		at := argumentFor(s.BindName(i), args, used+i-1)
		if at < 0 || at >= len(args) {
			return 0, fmt.Errorf("raftsql: no argument for parameter %s", cmp.Or(s.BindName(i), strconv.Itoa(i)))
		}
		switch v := args[at].Value.(type) {
		case int64:
			err = s.BindInt64(i, v)
		case float64:
			err = s.BindFloat(i, v)
		case bool:
			err = s.BindBool(i, v)
		case string:
			err = s.BindText(i, v)
		case time.Time:
			err = s.BindText(i, v.UTC().Format(timeFormat))
		case []byte:
			if v != nil {
				err = s.BindBlob(i, v)
			}
		case nil:
		default:
			err = fmt.Errorf("raftsql: an argument has the type %T", v)
		}
	}
	return used + count, err
}

// argumentFor returns the index of the argument for a parameter such as ?, ?2, $2 or :name. It may be out of range.
func argumentFor(name string, args []driver.NamedValue, next int) int {
	if name == "" {
		return next
	}
	if n, err := strconv.Atoi(name[1:]); err == nil {
		return n - 1
	}
	for i, arg := range args {
		if arg.Name == name[1:] {
			return i
		} else if i == next && arg.Name != "" {
			next = -1
		}
	}
	return next
}

// step runs a statement up to its next row.
func (c *Conn) step(ctx context.Context, s *statement) (more bool, _ error) {
	now := &c.session
	switch {
	case now.refusal != nil:
		return false, now.refusal
	case now.active:
		s.meter = meter{Context: ctx, session: now}
		defer c.raw.SetInterrupt(c.raw.SetInterrupt(&s.meter))
	}
	c.running = s
	more = s.Step()
	if now.active {
		now.steps += int64(uint32(s.Status(sqlite3.STMTSTATUS_VM_STEP, true)))
		now.limit(now.steps)
		if now.refusal == nil && c.raw.GetAutocommit() { // further statements would commit by themselves
			now.refusal = cmp.Or(s.Err(), errors.New("raftsql: the transaction was rolled back"))
		}
	}
	return more && now.refusal == nil, cmp.Or(s.Err(), now.refusal)
}

func (s *session) limit(steps int64) {
	if steps > s.Steps && s.refusal == nil {
		s.refusal = fmt.Errorf("raftsql: the command takes more than %d steps of SQLite: divide its work, or add an index", s.Steps)
	}
}

// meter interrupts a statement. SQLite calls Err every 1,000 steps, but also now and then when it reads the schema.
// So a command is interrupted only well beyond its limit, where the exact count refuses it on all members.
type meter struct {
	context.Context
	session *session
	calls   int64
}

func (m *meter) Err() error {
	m.calls++
	m.session.limit(m.session.steps + m.calls*900 - 1e6)
	return m.session.refusal
}
