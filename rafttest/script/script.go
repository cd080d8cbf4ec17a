package script

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/raft/raft"
)

// Run runs every script whose name matches pattern (see filepath.Match), each as a subtest with
// its own cluster. A script fails if its output differs, if a command is invalid, or if a rule
// of Raft is broken. A script without commands fails too, because it checks nothing. If no script
// matches, the test fails.
func Run(t *testing.T, pattern string) {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatalf("script: %v", err)
	}
	// macOS keeps the attributes of NAME in ._NAME.
	paths = slices.DeleteFunc(paths, func(path string) bool { return strings.HasPrefix(filepath.Base(path), "._") })
	if len(paths) == 0 {
		t.Fatalf("script: no file matches %s; a relative pattern starts in the directory of the test's package", pattern)
	}
	for _, path := range paths {
		name, _, _ := strings.Cut(filepath.Base(path), ".")
		t.Run(name, func(t *testing.T) { runFile(t, path) })
	}
}

// runFile runs a plain copy of a script, because datadriven reads only that form, and rewrites only files.
func runFile(t *testing.T, path string) {
	plain := filepath.Join(t.TempDir(), filepath.Base(path))
	lineEnd, err := copyPlain(path, plain)
	if err != nil {
		t.Fatalf("script: %v", err)
	}
	e := newEnv()
	var ran, rewritten bool
	datadriven.RunTest(t, plain, func(t *testing.T, d *datadriven.TestData) string {
		ran = true
		rewritten = d.Rewrite
		d.Pos = path + strings.TrimPrefix(d.Pos, plain)
		out, err := e.run(d)
		if err != nil {
			d.Fatalf(t, "%v\n%s", err, out)
		}
		return plainText(out)
	})
	if !ran {
		t.Fatalf("script: %s checks nothing: it has no commands", path)
	}
	if rewritten {
		if err := copyBack(plain, path, lineEnd); err != nil {
			t.Fatalf("script: %v", err)
		}
	}
}

// run runs the commands of one directive and returns what they printed.
func (e *env) run(d *datadriven.TestData) (string, error) {
	first, _, _ := strings.Cut(d.Input, "\n")
	if first == "" {
		err := e.command(d.Cmd, d.CmdArgs)
		return e.printed(), err
	}
	var all strings.Builder
	print := func(title string) {
		if out := e.printed(); out != "ok" {
			fmt.Fprintf(&all, "> %s\n%s\n", title, out)
		}
	}
	err := e.command(d.Cmd, d.CmdArgs)
	print(title(d.Cmd, d.CmdArgs))
	for line := range strings.Lines(d.Input) {
		line = strings.TrimSpace(line)
		if err != nil {
			break
		}
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		var cmd string
		var cmdArgs []datadriven.CmdArg
		if cmd, cmdArgs, err = datadriven.ParseLine(line); err == nil {
			err = e.command(cmd, cmdArgs)
		}
		print(line)
	}
	if all.Len() == 0 {
		return "ok", err
	}
	return all.String(), err
}

func title(cmd string, cmdArgs []datadriven.CmdArg) string {
	for _, a := range cmdArgs {
		cmd += " " + a.String()
	}
	return cmd
}

func (e *env) command(name string, cmdArgs []datadriven.CmdArg) error {
	do, known := commands[name]
	if !known {
		return fmt.Errorf("script: unknown command %s: must be one of %s", name, strings.Join(slices.Sorted(maps.Keys(commands)), ", "))
	}
	if err := e.try(do, newArgs(cmdArgs)); err != nil {
		return fmt.Errorf("script: %s: %w", title(name, cmdArgs), err)
	}
	return e.check()
}

// try runs a command, and returns its error, or the mistake in its arguments.
func (e *env) try(do func(*env, *args) error, a *args) (err error) {
	defer func() {
		if a.err != nil {
			_ = recover() // the panic of args.fail
			err = a.err
		}
	}()
	return do(e, a)
}

// commands are the functions of all commands, in the order of the package comment.
var commands = map[string]func(*env, *args) error{
	"config":    (*env).setConfig,
	"members":   (*env).addMembers,
	"bootstrap": (*env).bootstrap,
	"add":       (*env).add,
	"crash":     (*env).crash,
	"restart":   (*env).restart,
	"compact":   (*env).compact,

	"campaign":        input(func(*args) call { return (*raft.RawNode).Campaign }),
	"forget-leader":   input(func(*args) call { return (*raft.RawNode).ForgetLeader }),
	"tick":            input(takeTick),
	"late":            input(takeLate),
	"propose":         input(takePropose),
	"conf-change":     input(takeConfChange),
	"transfer":        input(takeTransfer),
	"read":            (*env).read,
	"unreachable":     input(takeUnreachable),
	"report-snapshot": input(takeReport),

	"ready":      withReady((*env).handle),
	"take":       withReady((*env).receive),
	"store":      (*env).store,
	"ack-append": (*env).ackAppend,
	"ack-apply":  (*env).ackApply,

	"take-fetches": (*env).takeFetches,
	"do-fetch":     (*env).doFetch,
	"fetched":      (*env).fetched,

	"deliver":   func(e *env, a *args) error { return e.pick("deliver", a) },
	"drop":      func(e *env, a *args) error { return e.pick("drop", a) },
	"duplicate": func(e *env, a *args) error { return e.pick("duplicate", a) },
	"delay":     func(e *env, a *args) error { return e.pick("delay", a) },
	"resume":    (*env).resume,
	"cut":       (*env).cut,
	"heal":      (*env).heal,
	"network":   (*env).showNetwork,
	"stabilize": (*env).stabilize,
	"wait":      (*env).wait,

	"status":   (*env).status,
	"progress": (*env).progress,
	"log":      (*env).showLog,
	"applied":  (*env).showApplied,
}

// args holds the arguments of a command. The command removes them one by one, and then calls finish.
// The first invalid argument ends the command.
type args struct {
	words []string // arguments without a value, in order
	named map[string][]string
	// options are the flags and named arguments that the command has asked for.
	options []string
	err     error
}

func newArgs(all []datadriven.CmdArg) *args {
	a := &args{named: map[string][]string{}}
	for _, arg := range all {
		if len(arg.Vals) == 0 {
			a.words = append(a.words, arg.Key)
			continue
		}
		a.named[arg.Key] = arg.Vals
	}
	return a
}

// fail ends the command with a panic, which env.try turns into an error.
func (a *args) fail(format string, values ...any) {
	a.err = fmt.Errorf(format, values...)
	panic(a.err)
}

// word removes and returns the next word. If there is none, it fails with "<what> is missing".
func (a *args) word(what string) string {
	w, ok := a.optional()
	if !ok {
		a.fail("%s is missing; the documentation of package rafttest/script lists the arguments of each command", what)
	}
	return w
}

func (a *args) optional() (string, bool) {
	if len(a.words) == 0 {
		return "", false
	}
	w := a.words[0]
	a.words = a.words[1:]
	return w, true
}

func (a *args) rest() []string {
	words := a.words
	a.words = nil
	return words
}

// flag reports whether name is among the remaining words, at any position, and removes it.
func (a *args) flag(name string) bool {
	a.options = append(a.options, name)
	i := slices.Index(a.words, name)
	if i >= 0 {
		a.words = slices.Delete(slices.Clone(a.words), i, i+1)
	}
	return i >= 0
}

func (a *args) number(what string) uint64 { return a.parse(what, a.word(what)) }

// numberOr is like number, but returns the given default if there is no next word.
func (a *args) numberOr(what string, otherwise uint64) uint64 {
	if w, ok := a.optional(); ok {
		return a.parse(what, w)
	}
	return otherwise
}

func (a *args) numbers(what string, words []string) []uint64 {
	var ns []uint64
	for _, w := range words {
		ns = append(ns, a.parse(what, w))
	}
	return ns
}

// list removes an argument such as name=(1, 2) from the arguments, and returns its numbers.
func (a *args) list(name string) []uint64 {
	a.options = append(a.options, name+"=...")
	words := a.named[name]
	delete(a.named, name)
	return a.numbers(name, words)
}

// value takes an argument such as name=1, and returns its number. If the command has no such
// argument, value returns the given default.
func (a *args) value(name string, otherwise uint64) uint64 {
	switch ns := a.list(name); len(ns) {
	case 0:
		return otherwise
	case 1:
		return ns[0]
	default:
		a.fail("argument %s must have a single value", name)
		return 0
	}
}

func (a *args) parse(what, word string) uint64 {
	n, err := strconv.ParseUint(strings.TrimSpace(word), 10, 64)
	if err != nil {
		a.fail("%s: %q is not a number", what, word)
	}
	return n
}

// finish fails if an argument is left over.
// A command first removes all arguments that it knows, then calls finish, and only then does its work.
func (a *args) finish() {
	for _, w := range a.words {
		a.fail("unexpected extra argument %s: %s", w, a.describeOptions())
	}
	for name := range a.named {
		a.fail("unknown argument %s: %s", name, a.describeOptions())
	}
}

func (a *args) describeOptions() string {
	if len(a.options) == 0 {
		return "remove it; this command has no options"
	}
	return "remove it, or use one of the options " + strings.Join(slices.Sorted(slices.Values(a.options)), ", ")
}
