package shell

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/raft/raft/raftsql/internal/driver"
	"github.com/raft/raft/replica"
)

// Run runs a script up to its first error, which the answer has, too.
func Run(ctx context.Context, g *driver.Guest, script string) (Answer, error) {
	a := Answer{Results: []Result{}}
	err := check(ctx, script)
	if err == nil {
		a, err = run(ctx, g, script, a)
	}
	a.Settings = g.Settings()
	if err != nil {
		a.Failure = err.Error()
		a.UnknownOutcome = errors.Is(err, replica.ErrUnknownOutcome)
	}
	return a, err
}

// check finds the mistakes that need no database.
func check(ctx context.Context, script string) error {
	s := driver.NewScanner(script)
	for s.Next() && !Quits(s.Text) {
		_, err := translate(s.Text)
		err = cmp.Or(err, ctx.Err())
		if err != nil {
			return fmt.Errorf("line %d: %w. No statement was executed", s.Line, err)
		}
	}
	if s.Began != 0 {
		return fmt.Errorf("line %d: this transaction has no end: add COMMIT or ROLLBACK. No statement was executed", s.Began)
	}
	return nil
}

// run adds to an answer. What an open transaction has read may never be committed, so it is not settled.
func run(ctx context.Context, g *driver.Guest, script string, settled Answer) (Answer, error) {
	a, began := settled, 0
	for s := driver.NewScanner(script); s.Next() && !Quits(s.Text); began = s.Began {
		query, _ := translate(s.Text) // check has seen the error
		out, err := g.Run(ctx, query)
		if err != nil {
			return settled, failure{cause: err, line: s.Line, began: began, committed: g.Commits > 0}
		}
		a.add(out, query != s.Text)
		if s.Began == 0 {
			settled = a
		}
	}
	return settled, nil
}

func (a *Answer) add(out driver.Output, plain bool) {
	a.Changed += out.Changed
	a.Undid = a.Undid || out.Undoes
	if len(out.Columns) == 0 {
		return
	}
	values := make([]Value, len(out.Values))
	for i, v := range out.Values {
		values[i].V = v
	}
	rows := slices.AppendSeq([][]Value{}, slices.Chunk(values, len(out.Columns)))
	a.Results = append(a.Results, Result{Columns: out.Columns, Rows: rows, Plain: plain})
}

// failure says what is left of a script.
type failure struct {
	cause       error
	line, began int // of the statement, and of its transaction or 0
	committed   bool
}

func (f failure) Unwrap() error { return f.cause }

func (f failure) Error() string {
	text := fmt.Sprintf("line %d: %s", f.line, strings.TrimPrefix(f.cause.Error(), "raftsql: "))
	text = strings.TrimSuffix(text, ": sqlite3: authorization denied: not authorized")
	if errors.Is(f.cause, context.DeadlineExceeded) {
		text += "\nThe script timed out: pass a longer --timeout, or split the script."
	}
	if f.began != 0 && !errors.Is(f.cause, replica.ErrUnknownOutcome) {
		text += fmt.Sprintf("\nThe transaction from line %d is rolled back.", f.began)
	}
	if f.committed {
		text += "\nTransactions that the script committed before the error remain committed: do not run them again."
	}
	return text
}

// Quits reports whether a statement ends the shell.
func Quits(statement string) bool {
	return slices.Contains([]string{".quit", ".exit", ".q"}, strings.Trim(statement, "; \t\r\n"))
}

const matching = ` FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*' AND (tbl_name LIKE %[1]s OR name LIKE %[1]s)`

var dotCommands = map[string]string{
	".tables": "SELECT name" + matching + " AND type IN ('table', 'view') ORDER BY name",
	".schema": "SELECT sql || ';' AS sql" + matching + " ORDER BY rowid",
}

// translate returns the SQL for a statement, which may be a dot command.
func translate(statement string) (string, error) {
	if !strings.HasPrefix(statement, ".") {
		return statement, nil
	}
	statement = strings.TrimRight(statement, "; \t\r")
	name := strings.Fields(statement)[0]
	query, known := dotCommands[name]
	if !known {
		return "", fmt.Errorf("there is no command %.40q: use .tables, .schema, .quit, or the flags in \"raftsql help shell\"", name)
	}
	pattern := strings.Trim(statement[len(name):], " \t'\"")
	return fmt.Sprintf(query, sqlite3.Quote(cmp.Or(pattern, "%"))), nil
}
