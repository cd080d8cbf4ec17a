package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/cli/cmdline"
	"github.com/raft/raft/internal/cli/remote"
	"github.com/raft/raft/internal/sys/textfile"
	"github.com/raft/raft/raftsql/internal/shell"
	"github.com/raft/raft/replica/admin"
)

const aboutShell = `SQL is read from the argument, --file or standard input; on a terminal, interactively.
A script stops at its first error. Outside BEGIN and COMMIT, each statement commits on
its own. .tables and .schema accept a LIKE pattern.
Unlike sqlite3, the shell enforces foreign keys, unless the application turns them off.
Begin a script that was written for sqlite3 with "PRAGMA foreign_keys = OFF;".
The application must set admin.Options.Shell to enable the shell.
Even reads need the admin token. --timeout is 30s by default, and at most 10m.`

var shellFlags = "write file csv json" + strings.Replace(remote.FlagNames, " group", "", 1)

// largestScript is the limit of the route. A member may break off a larger upload before its refusal arrives.
const largestScript = 16 << 20

var errLargeScript = fmt.Errorf("a SQL script may be at most %d MiB: split it. Alternatively, build a database file "+
	"with sqlite3, and pass that file to \"raftctl restore\"", largestScript>>20)

func (s *session) shell(ctx context.Context, args []string) error {
	switch {
	case s.csv && s.json:
		return cli.Usagef("--csv and --json: give only one of them")
	case len(args) > 0 && s.file != "":
		return cli.Usagef("give either SQL or --file")
	case len(args) > 0 && looksLikeFile(args[0]):
		return cli.Usagef("to run a file, pass --file %s", args[0])
	case len(args) == 0 && s.file == "" && cmdline.IsTerminal(s.In):
		return s.converse(ctx)
	}
	script, err := s.readScript(args)
	if err != nil {
		return err
	}
	if strings.TrimSpace(script) == "" {
		return errors.New("the input is empty: give SQL as the argument, with --file, or on the standard input")
	}
	_, err = s.runScript(ctx, script)
	return err
}

func looksLikeFile(arg string) bool {
	return strings.HasSuffix(arg, ".sql") && len(strings.Fields(arg)) == 1
}

func (s *session) readScript(args []string) (string, error) {
	if len(args) > 0 {
		return args[0], nil
	}
	name, source := "standard input", s.In
	if s.file != "" && s.file != "-" {
		f, err := os.Open(s.file)
		if err != nil {
			return "", err
		}
		defer f.Close()
		name, source = s.file, f
	}
	in := bufio.NewReader(source)
	const magic = "SQLite format 3\x00"
	start, err := in.Peek(len(magic))
	if err != nil && err != io.EOF {
		return "", err
	}
	if string(start) == magic {
		return "", errors.New(`this is a database, not SQL: open it with sqlite3, or pass it to "raftctl restore"`)
	}
	text, err := textfile.ReadFrom(name, in, 2*largestScript) // it shrinks if its lines end with CRLF
	if errors.Is(err, textfile.ErrTooLarge) {
		err = fmt.Errorf("%s: %w", name, errLargeScript)
	}
	return unifyLineEnds(text), err
}

// quotedOrReturn matches a quoted text or name, a comment, or a line end with a carriage return.
var quotedOrReturn = regexp.MustCompile("`[^`]*`" + `|'[^']*'|"[^"]*"|\[[^]]*]|--[^\r\n]*|(?s:/\*.*?\*/)|\r\n?`)

// unifyLineEnds leaves values and names as they are. SQLite would let a comment run on past a lone carriage return.
func unifyLineEnds(script string) string {
	if !strings.Contains(script, "\r") {
		return script
	}
	return quotedOrReturn.ReplaceAllStringFunc(script, func(match string) string {
		if match[0] == '\r' {
			return "\n"
		}
		return match
	})
}

// runScript prints the answer, and returns it. It is nil if none has arrived.
func (s *session) runScript(ctx context.Context, script string) (*shell.Answer, error) {
	a, err := s.sendScript(ctx, script)
	if err != nil {
		return nil, err
	}
	err = s.printResults(a.Results)
	switch {
	case a.Changed > 0 && a.Undid:
		s.Notef("Rows changed, including those that were rolled back: %d\n", a.Changed)
	case a.Changed > 0:
		s.Notef("Rows changed: %d\n", a.Changed)
	}
	switch {
	case a.UnknownOutcome:
		return a, &cli.Exit{Status: cli.ExitUnknown, Text: a.Failure}
	case a.Failure != "":
		return a, errors.New(a.Failure)
	case err != nil:
		return a, fmt.Errorf("the SQL has run, but its results cannot be written: %w", err)
	}
	return a, nil
}

// sendScript sends a script once, to one member.
func (s *session) sendScript(ctx context.Context, script string) (*shell.Answer, error) {
	if len(script) > largestScript {
		return nil, errLargeScript
	}
	member, err := s.Connect(ctx)
	if err != nil {
		return nil, err
	}
	p := s.StartProgress(func(int64) string { return "waiting for " + member.URL.Host })
	defer p.End()
	flags := s.Flags
	flags.Timeout = cmp.Or(s.Timeout, 30*time.Second) // the member itself may hang
	var a shell.Answer
	query := url.Values{"write": {strconv.FormatBool(s.write)}}
	err = flags.Post(ctx, member, "shell", query, strings.NewReader(script), &a)
	refusal, refused := errors.AsType[*admin.Error](err)
	if refused && refusal.Code == admin.CodeNotFound {
		return nil, fmt.Errorf("%s runs a raftsql version without the shell feature: upgrade it, "+
			"or give the URL of another member", member.URL)
	}
	if err != nil && !s.write {
		return nil, errors.New(err.Error()) // a read has no unknown outcome
	}
	return &a, err
}
