// Raftsql looks into a database of package raftsql, and brings back its earlier states.
//
//	go install github.com/raft/raft/raftsql/tools/cmd/raftsql@main
//	raftsql help
package main

import (
	"context"
	"os"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/cli/remote"
)

func main() {
	s := &session{Console: cli.System()}
	os.Exit(s.run(cli.UntilSignal(), os.Args[1:]))
}

// session is one run of the program.
type session struct {
	cli.Console
	options
}

// run runs a command line, and returns the exit status.
func (s *session) run(ctx context.Context, args []string) int {
	p := cli.Program[*session]{
		Console:  &s.Console,
		Name:     "raftsql",
		Commands: commands,
		Flags:    s.flags(s.Env),
		Intro:    "Raftsql queries and exports a replicated SQLite database, and recovers earlier states.",
		Outro:    aboutAll,
		Notes:    map[string]string{"url": remote.AboutVariables},
		Unknown:  "the write may commit later, even if a query does not show it yet. Retry it only if running it twice does no harm.",
	}
	return p.Run(ctx, s, args)
}

func (s *session) version(context.Context, []string) error {
	s.PrintVersion("raftsql")
	return nil
}
