package workload

import (
	"fmt"
	"testing"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/testing/tier"
)

// Trial is a drawn workload. Run counts its calls with admission, and Control without.
type Trial struct {
	Name         string
	Run, Control func(*testing.T) Tally
	Unpromised   bool // the manual names such workloads among its limits
}

// Judge runs a trial for each of n seeds. If the control answers all calls within two thirds of their
// deadline, admission must fail none, as docs/program/calls.md promises. Any other harm is left to Score.
func Judge(t *testing.T, n int, draw func(seed uint64) Trial) {
	for _, seed := range tier.Seeds(n) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			trial := draw(seed)
			with := With(t, trial.Run)
			t.Logf("%s\nwith admission: %v", trial.Name, with)
			if with.Served() == 100 {
				Score(t, 100, false)
				return
			}
			engine.AdmitAll.Store(true) // in the whole process, so the test must not be parallel
			defer engine.AdmitAll.Store(false)
			without := With(t, trial.Control)
			t.Logf("without: %v", without)
			Score(t, with.Served(), with.Served() < without.Served())
			hasTime := without.patience == NoDeadline || without.Longest <= without.patience*2/3
			if without.Served() == 100 && hasTime && !trial.Unpromised {
				t.Error("admission fails calls that the manual promises to serve")
			}
		})
	}
}

// Score attaches a percentage to the test of a seed. If callers were harmed, package compat compares it with that of the last release.
func Score(t *testing.T, percent float64, harmed bool) {
	t.Attr("score", fmt.Sprint(percent))
	t.Attr("harmed", fmt.Sprint(harmed))
}
