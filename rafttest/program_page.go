package rafttest

import (
	"flag"
	"fmt"
	"io"
	"testing"

	"github.com/raft/raft/rafttest/internal/program"
	"github.com/raft/raft/rafttest/internal/schedule"
	"github.com/raft/raft/rafttest/trace"
)

// wantsPages reports whether go test has the flag -artifacts. Without it, ArtifactDir is removed after the test.
func wantsPages() bool {
	f := flag.Lookup("test.artifacts")
	return f != nil && f.Value.String() == "true"
}

// offerPage writes the page of a failure, or says how to get it. Report the failure first: ArtifactDir may end the test.
func offerPage(t testing.TB, cfg program.Config, f *program.Failure, repeat string) {
	t.Helper()
	if !cfg.Record {
		t.Log("rafttest: to see this run as a web page, add -artifacts to go test")
	}
	if f.Trace == nil {
		return
	}
	f.Trace.Title = fmt.Sprintf("%s, seed %d: %s", t.Name(), cfg.Seed, f.Rule)
	f.Trace.Info = append(f.Trace.Info, trace.Field{Name: "to repeat", Value: repeat})
	page := schedule.File{
		Name:  fmt.Sprintf("seed-%d.html", cfg.Seed),
		Write: func(w io.Writer) error { return trace.WriteHTML(w, f.Trace) },
	}
	paths, err := schedule.CreateFiles(t.ArtifactDir(), []schedule.File{page})
	if err != nil {
		t.Logf("rafttest: cannot write the web page of this run: %v", err)
		return
	}
	t.Logf("rafttest: this run as a web page: %s", paths[0])
}
