package rafttest

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/rafttest/internal/program"
)

// Package program tests the runs, and examples/kv calls Check.

func TestProgramRefusesWrongFields(t *testing.T) {
	start := func(Server) (Process, error) { return Process{}, nil }
	for _, tt := range []struct {
		program Program
		runs    int
		want    string
	}{
		{Program{Start: start}, 1, "^$"},
		{Program{}, 1, "Start is nil"},
		{Program{Start: start}, 0, "would test nothing"},
		{Program{Start: start, Members: 10}, 1, "from 1 to 9"},
		{Program{Start: start, Timeout: -1}, 1, "negative"},
	} {
		assert.Regexp(t, tt.want, tt.program.problem(tt.runs))
	}
}

func TestProgramSaysWhatItHasNotTested(t *testing.T) {
	for want, edit := range map[string]func(*program.Coverage){
		"^$":                        func(*program.Coverage) {},
		"no snapshot was ever sent": func(c *program.Coverage) { c.Snapshots = 0 },
		"^the contract":             func(c *program.Coverage) { c.Watched = 0 },
		"^slow reads":               func(c *program.Coverage) { c.WithoutFetches = 2 },
		"^syncs":                    func(c *program.Coverage) { c.OnFS = 0 },
		"^the responses of 1 runs":  func(c *program.Coverage) { c.Linearizable = 1 },
	} {
		covered := program.Coverage{Writes: 9, Reads: 9, Snapshots: 2, Joins: 2, Removals: 2, Watched: 2, OnFS: 2, Linearizable: 2}
		edit(&covered)
		assert.Regexp(t, want, strings.Join(Program{SyncTime: 1}.untested(covered, 2), "; "))
	}
}
