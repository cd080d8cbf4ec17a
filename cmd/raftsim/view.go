package main

import (
	"cmp"
	"context"
	"time"

	"github.com/raft/raft/internal/sys/printable"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/rafttest/trace"
)

const viewUsage = `raftsim view makes a page of a run, to be opened in a browser: lanes of members,
arrows of messages, logs at any time, and why a rule was broken. The page is one
file and needs no network. Runs that pass are worth a look, too.

  raftsim view                             how Raft works: a short run without faults
  raftsim view 7                           the run of a seed
  raftsim view raftsim-failures/seed-7/schedule.txt
  raftsim view member-3.raftrec            a recording of one of your members

` + sourceHelp + `
  -out FILE      where to write the page                        (its name, and .html)
` + specHelp

// lesson is the run that view shows by default: an election and the first writes.
var lesson = &source{
	name: "raft",
	trace: func() (*trace.Trace, error) {
		_, t, err := rafttest.Trace(rafttest.Options{
			Seed: lessonSeed, Faults: &rafttest.Faults{}, Setup: &rafttest.Setup{}, Duration: 200 * time.Millisecond,
		})
		if err != nil {
			return nil, err
		}
		t.Title = "How Raft works: three members elect a leader, and clients write"
		t.Info = nil
		for i := range t.Events {
			if e := &t.Events[i]; e.Kind == trace.Phase {
				e.Text = "clients begin to ask"
			}
		}
		return t.Until(lessonTime), nil
	},
}

const (
	// With lessonSeed, one member times out well before the other members do.
	lessonSeed = 1
	lessonTime = 160 * time.Millisecond
)

func viewCommand(_ context.Context, args []string, std streams) (int, error) {
	set := newFlags("view", viewUsage, std)
	var out string
	set.StringVar(&out, "out", "", "")
	src, err := parseSource(set, args, lesson)
	if err != nil {
		return 0, err
	}
	t, err := src.trace()
	if err != nil {
		return 0, err
	}
	out = cmp.Or(out, src.name+".html")
	if err := writeFile(out, t, trace.WriteHTML); err != nil {
		return 0, err
	}
	if v := t.Violation; v != nil {
		std.sayf("BROKEN: %s\n  %s\n", v.Rule, printable.Indented(v.Detail))
	}
	std.sayf("open %s in a browser\n", out)
	return status(t), nil
}
