package main

import (
	"context"
	"flag"

	"github.com/raft/raft/raftexample/internal/version"
)

const versionUsage = `raftexample version prints the version of this program, the revision that it was
built from, and the version of Go. /status tells the version of a member.
`

func versionCommand(*flag.FlagSet) task {
	return func(_ context.Context, _ []string, s streams) error {
		b := version.Read()
		s.printf("raftexample %s, revision %s, %s\n", b.Version, b.Revision, b.Go)
		return nil
	}
}
