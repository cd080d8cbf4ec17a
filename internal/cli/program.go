// Package cli holds the conventions of the commands raftctl and raftsql: help, flags, exit statuses, and safe output.
package cli

import (
	"context"
	"errors"
	"flag"
	"io"
	"slices"
	"strings"

	"github.com/raft/raft/internal/cli/cmdline"
)

// Program runs a command line. S is the state that its commands share.
type Program[S any] struct {
	*Console
	Name     string
	Commands []*Command[S]
	// Flags has the flags of all commands.
	Flags *flag.FlagSet
	// The help has Intro before the list of commands, and Outro behind it.
	Intro, Outro string
	// Notes end the help of each command that has the flag with their key.
	Notes map[string]string
	// Unknown is the advice after an unknown outcome.
	Unknown string
}

// Command describes a command for the parser and for the help.
type Command[S any] struct {
	// Name has one or two words. In Args, brackets mark an optional argument, and dots a repeated one.
	Name, Args string
	Flags      string // the names of its flags
	Run        func(s S, ctx context.Context, args []string) error
	Summary    string
	Details    string
}

// Run runs a command line, and returns the exit status.
func (p *Program[S]) Run(ctx context.Context, s S, args []string) int {
	c, args, err := p.parse(args)
	if errors.Is(err, flag.ErrHelp) {
		p.help(c)
		return 0
	}
	if err == nil {
		err = c.Run(s, ctx, args)
	}
	if err == nil {
		return 0
	}
	if err.Error() != "" {
		p.Notef("%s: %v\n", p.Name, err)
	}
	status := StatusOf(err)
	switch {
	case status == ExitUsage && c != nil:
		p.Notef("See \"%s help %s\".\n", p.Name, c.Name)
	case status == ExitUsage:
		p.Notef("See \"%s help\".\n", p.Name)
	case status == ExitUnknown:
		p.Notef("The request may have had an effect, or may still have one: %s\n", p.Unknown)
	}
	return status
}

// parse sets the options, and returns the command with its arguments. The command may be nil after an error.
func (p *Program[S]) parse(args []string) (c *Command[S], rest []string, err error) {
	set := p.Flags
	set.SetOutput(io.Discard)
	help := false
	set.BoolVar(&help, "h", false, "")
	set.BoolVar(&help, "help", false, "")
	version := set.Bool("version", false, "")
	words, err := cmdline.Parse(set, args)
	if err != nil {
		return nil, nil, Usagef("%v", err)
	}
	if *version && len(args) == 1 {
		c, rest = p.find([]string{"version"})
		return c, rest, nil
	}
	if len(words) > 0 && words[0] == "help" {
		help, words = true, words[1:]
	}
	c, rest = p.find(words)
	switch {
	case c == nil && len(words) > 0:
		return nil, nil, Usagef("there is no command %q", words[0])
	case help || len(args) == 0:
		return c, nil, flag.ErrHelp
	case c == nil:
		return nil, nil, Usagef("the command is missing")
	}
	set.Visit(func(f *flag.Flag) {
		if !slices.Contains(strings.Fields(c.Flags), f.Name) {
			err = Usagef("%s has no flag --%s", c.Name, f.Name)
		}
	})
	if err == nil {
		err = p.checkCount(c, rest)
	}
	return c, rest, err
}

// find returns the command with the longest name that the words begin with, or nil.
func (p *Program[S]) find(words []string) (found *Command[S], args []string) {
	for _, c := range p.Commands { // a longer name comes later
		if name := strings.Fields(c.Name); len(words) >= len(name) && slices.Equal(words[:len(name)], name) {
			found, args = c, words[len(name):]
		}
	}
	return found, args
}

func (p *Program[S]) checkCount(c *Command[S], args []string) error {
	names := strings.Fields(c.Args)
	required := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return strings.HasPrefix(name, "[") })
	switch {
	case len(args) < len(required):
		return Usagef("%s is missing: %s %s %s", strings.TrimSuffix(required[len(args)], "..."), p.Name, c.Name, c.Args)
	case len(args) > len(names) && !strings.HasSuffix(c.Args, "..."):
		return Usagef("unexpected argument %q; a value with spaces needs quotes", args[len(names)])
	case slices.ContainsFunc(args, func(arg string) bool { return strings.TrimSpace(arg) == "" }):
		return Usagef("an argument is empty")
	}
	return nil
}
