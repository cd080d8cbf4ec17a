package main

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/cli/cmdline"
	"github.com/raft/raft/raftsql/internal/driver"
	"github.com/raft/raft/raftsql/internal/shell"
)

const aboutTyping = `End SQL with a semicolon. Commands: .tables [PATTERN], .schema [PATTERN], .quit
A transaction is sent only at its COMMIT or ROLLBACK. Ctrl-C discards it.
Temporary tables last only until the end of their transaction.
`

// converse runs the shell on a terminal.
func (s *session) converse(ctx context.Context) error {
	in, isFile := s.In.(*os.File)
	if !isFile || !cmdline.IsTerminal(s.Err) {
		return cli.Usagef("the interactive shell needs standard error to be a terminal: do not redirect it, " +
			"or pass the SQL as an argument or with --file")
	}
	_, err := s.runScript(ctx, "") // a refusal should come before the typing
	if err != nil {
		return err
	}
	s.Notef(aboutTyping)
	ctx, stop := signal.NotifyContext(context.WithoutCancel(ctx), syscall.SIGTERM) // Ctrl-C ends only a script
	defer stop()
	return s.runTyped(ctx, newEditor(in, s.Err).readLine)
}

// lineReader returns io.EOF at the end, and errDropped if the person takes back what was typed.
type lineReader func(ctx context.Context, prompt string) (string, error)

var errDropped = errors.New("the typed SQL was discarded, and was not sent")

// runTyped goes on after errors, except for an unknown outcome: lines that were pasted ahead must not build on that.
func (s *session) runTyped(ctx context.Context, read lineReader) error {
	for settings := ""; ; {
		script, err := s.collect(ctx, read)
		switch {
		case errors.Is(err, errDropped):
			s.Notef("%v\n", err)
			continue
		case err == io.EOF && script != "":
			return errors.New("the last statement or transaction is incomplete, and was not sent")
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		}
		running, stop := signal.NotifyContext(ctx, os.Interrupt)
		a, err := s.runScript(running, settings+script)
		stop()
		if err == nil {
			settings = a.Settings
		} else if a != nil { // the script may have failed before it had set them all
			settings += a.Settings
		}
		if cli.StatusOf(err) == cli.ExitUnknown {
			return err
		} else if err != nil {
			s.Notef("%v\n", err)
		}
	}
}

// collect reads lines until all statements and transactions in them have ended.
func (s *session) collect(ctx context.Context, read lineReader) (script string, _ error) {
	prompt := "read> "
	if s.write {
		prompt = "write> "
	}
	for inStatement, inTransaction := false, false; ; {
		line, err := read(ctx, prompt)
		switch word := strings.TrimSpace(line); {
		case err != nil:
			return script, err
		case inStatement:
		case shell.Quits(word):
			return script, io.EOF
		case word == ".help":
			s.Notef(aboutTyping)
			continue
		case word == "" && script == "":
			continue
		}
		script += line + "\n"
		inStatement, inTransaction = driver.Unfinished(script)
		switch {
		case inStatement:
			prompt = " ...> "
		case inTransaction:
			prompt = "unsent> "
		default:
			return script, nil
		}
	}
}
