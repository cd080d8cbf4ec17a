// Raftctl watches and manages a cluster of package replica. It talks to the handler of package
// replica/admin, makes certificates, and works on the directories of stopped members.
//
//	go install github.com/raft/raft/cmd/raftctl@main
//	raftctl help
//
// docs/operate/deploy.md shows it at work.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"
	"unicode"

	"github.com/raft/raft/internal/cmdline"
	"github.com/raft/raft/replica/admin"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process
	os.Exit((&session{in: os.Stdin, out: os.Stdout, err: os.Stderr, env: os.Getenv}).run(ctx, os.Args[1:]))
}

// session is one run of the program.
type session struct {
	in       io.Reader
	out, err io.Writer
	env      func(string) string
	options
}

// The exit statuses, beside 0.
const (
	exitFailed = 1 + iota
	exitUsage
	exitUnknown
	exitWarning
	exitCritical
)

// exit is an error with its own exit status. Its text is empty if the output has said it all.
type exit struct {
	status int
	text   string
}

func (e *exit) Error() string { return e.text }

func usagef(format string, args ...any) error { return &exit{exitUsage, fmt.Sprintf(format, args...)} }

func exitStatus(err error) int {
	if e, is := errors.AsType[*exit](err); is {
		return e.status
	}
	switch e, is := errors.AsType[*admin.Error](err); {
	case is && e.UnknownOutcome:
		return exitUnknown
	case is && e.Code == admin.CodeDiverged:
		return exitCritical
	}
	return exitFailed
}

// run runs a command line, and returns the exit status.
func (s *session) run(ctx context.Context, args []string) int {
	c, args, err := s.parse(args)
	if errors.Is(err, flag.ErrHelp) {
		s.help(c)
		return 0
	}
	if err == nil {
		err = c.run(s, ctx, args)
	}
	if err == nil {
		return 0
	}
	status, text := exitStatus(err), err.Error()
	switch {
	case status == exitUsage && c != nil:
		text += fmt.Sprintf("\nSee \"raftctl help %s\".", c.name)
	case status == exitUsage:
		text += "\nSee \"raftctl help\"."
	case status == exitUnknown:
		text += "\nThe call may have had an effect, or may still have one: check with \"raftctl status\"."
	}
	if text != "" {
		s.notef("raftctl: %s\n", text)
	}
	return status
}

// parse sets the options, and returns the command with its arguments. The command may be nil after an error.
func (s *session) parse(args []string) (c *command, rest []string, err error) {
	set := s.flags()
	help := false
	set.BoolVar(&help, "h", false, "")
	set.BoolVar(&help, "help", false, "")
	version := set.Bool("version", false, "")
	words, err := cmdline.Parse(set, args)
	if err != nil {
		return nil, nil, usagef("%v", err)
	}
	if *version && len(args) == 1 {
		return s.parse([]string{"version"})
	}
	if len(words) > 0 && words[0] == "help" {
		help, words = true, words[1:]
	}
	c, rest = find(words)
	switch {
	case c == nil && len(words) > 0:
		return nil, nil, usagef("there is no command %q", words[0])
	case help || len(args) == 0:
		return c, nil, flag.ErrHelp
	case c == nil:
		return nil, nil, usagef("the command is missing")
	}
	set.Visit(func(f *flag.Flag) {
		if !slices.Contains(strings.Fields(c.flags), f.Name) {
			err = usagef("%s has no flag --%s", c.name, f.Name)
		}
	})
	if err == nil {
		err = c.checkCount(rest)
	}
	return c, rest, err
}

func (s *session) version(context.Context, []string) error {
	version := "(devel)"
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" {
		version = info.Main.Version
	}
	s.printf("raftctl %s %s %s/%s\n", version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return nil
}

// printf writes a result, and notef anything else. Texts come from members and files, so control
// characters are replaced before a terminal obeys them.
func (s *session) printf(format string, args ...any) { writef(s.out, format, args...) }
func (s *session) notef(format string, args ...any)  { writef(s.err, format, args...) }

func writef(w io.Writer, format string, args ...any) {
	fmt.Fprint(w, strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' && r != '\t' {
			return unicode.ReplacementChar
		}
		return r
	}, fmt.Sprintf(format, args...)))
}

// table prints rows below a header, whose cells are separated by tabs.
func (s *session) table(header string, rows [][]any) {
	w := tabwriter.NewWriter(s.out, 0, 0, 2, ' ', 0)
	writef(w, "%s\n", header)
	for _, row := range rows {
		cells := make([]string, len(row))
		for i, cell := range row {
			cells[i] = strings.Join(strings.Fields(fmt.Sprint(cell)), " ") // a tab or a line end would begin a cell or a row
		}
		writef(w, "%s\n", strings.Join(cells, "\t"))
	}
	_ = w.Flush() // like printf
}

func (s *session) printJSON(value any) error {
	text, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(s.out, "%s\n", rawControls.ReplaceAllFunc(text, func(c []byte) []byte { return fmt.Appendf(nil, `\u%04x`, c[len(c)-1]) }))
	return err
}

// rawControls matches the control characters that package json does not escape. The last byte of each is its code.
var rawControls = regexp.MustCompile(`[\x{7f}-\x{9f}]`)

// confirm returns nil if --yes is set, or if the user types yes.
func (s *session) confirm(ctx context.Context) error {
	if s.yes {
		return nil
	}
	if !cmdline.IsTerminal(s.in) {
		return usagef("nothing was changed: confirm with --yes, or on a terminal")
	}
	s.notef("Type yes to go on: ")
	typed := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(s.in).ReadString('\n') // an error is no yes
		typed <- line
	}()
	select {
	case line := <-typed:
		if strings.EqualFold(strings.TrimSpace(line), "yes") {
			return nil
		}
	case <-ctx.Done():
	}
	return errors.New("nothing was changed, because the answer was not yes. In a script, give --yes")
}
