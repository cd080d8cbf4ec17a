package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"

	"github.com/raft/raft/compare/internal/child"
	"github.com/raft/raft/compare/internal/durable"
	"github.com/raft/raft/compare/internal/measure"
	"github.com/raft/raft/compare/internal/stack"
)

// runBeside does the work of measure.Run for -beside. It finishes one case after the other. After a failure, it returns
// the finished cases, and the finished turns of the last one if they make a round. The number of rounds is then that of this case.
func (o options) runBeside(cases []measure.Case, progress io.Writer) (all []measure.Result, rounds int, _ error) {
	for _, c := range cases {
		turnsPerRound := 1
		if c.Sides[0].RunInTurns != nil {
			turnsPerRound = measure.Turns
		}
		results, turns, err := o.alternate(c, o.rounds*turnsPerRound, progress)
		if turns >= turnsPerRound {
			all = append(all, results...)
			rounds = turns / turnsPerRound
		}
		if err != nil {
			return all, rounds, err
		}
	}
	return all, rounds, nil
}

// alternate starts a child of each build, and lets them take turns in a case.
func (o options) alternate(c measure.Case, turns int, progress io.Writer) (_ []measure.Result, finished int, _ error) {
	parent, err1 := filepath.Abs(o.dir)
	here, err2 := os.Getwd()
	there, err3 := filepath.Abs(filepath.Dir(o.beside))
	if err := errors.Join(err1, err2, err3); err != nil {
		return nil, 0, err
	}
	if _, err := os.Stat(o.beside); err != nil {
		return nil, 0, fmt.Errorf("-beside: %w, seen from %s", err, here)
	}
	if durable.BuildsTutorial(c) && stack.InSameClone(here, there) {
		return nil, 0, fmt.Errorf("-beside %s: both sides of %s would build the tutorial from this clone; build that program in another one", o.beside, c.Name)
	}
	dir, err := os.MkdirTemp(parent, "compare-")
	if err != nil {
		return nil, 0, err
	}
	defer os.RemoveAll(dir)
	present, err := child.Start(dir)
	if err != nil {
		return nil, 0, err
	}
	defer present.Stop()
	other, err := child.StartProgram(o.beside, dir) // older versions ignore Job.Dir, and write here
	if err != nil {
		return nil, 0, fmt.Errorf("-beside: %w", err)
	}
	defer other.Stop()

	job := Job{Title: c.Title(), Scale: measure.Scale(o.scale), Dir: dir}
	c.Sides = []measure.Side{
		{Library: "this build", Run: job.in(present, here)},
		{Library: filepath.Base(o.beside), Run: job.in(other, there), OtherBuild: true},
	}
	return measure.Run([]measure.Case{c}, turns, progress)
}

// Job names a case for a Build.
type Job struct {
	Title string
	Scale measure.Scale
	Dir   string // for the members' files
	Clone string // a directory in the clone whose tutorial is measured
}

// in returns a function that takes the next turn in a child.
func (j Job) in(build *child.Process, clone string) func() (measure.Sample, error) {
	j.Clone = clone
	return func() (measure.Sample, error) {
		return child.Call[measure.Sample](context.Background(), build, "Build.Turn", j)
	}
}

// side returns this library's side of the case.
func (j Job) side() (measure.Side, error) {
	for _, k := range kinds(j.Dir) {
		for _, c := range k.cases(j.Scale) {
			if c.Title() == j.Title {
				return c.Sides[0], nil
			}
		}
	}
	return measure.Side{}, fmt.Errorf("this build has no case %q", j.Title)
}

// Build is the service of a child that measures its own version of the library, in a single Job.
type Build struct {
	next func() (measure.Sample, error, bool)
}

// Turn takes the next turn. That is a whole run, unless the case has shorter turns.
func (b *Build) Turn(j Job, s *measure.Sample) (err error) {
	if b.next == nil {
		if err := os.Chdir(j.Clone); err != nil {
			return err
		}
		side, err := j.side()
		if err != nil {
			return err
		}
		b.next, _ = iter.Pull2(turnsOf(side)) // it ends with the process
	}
	*s, err, _ = b.next()
	return err
}

// turnsOf repeats the runs of a side without end.
func turnsOf(side measure.Side) iter.Seq2[measure.Sample, error] {
	return func(yield func(measure.Sample, error) bool) {
		pause := func(s measure.Sample) { yield(s, nil) }
		for {
			if side.RunInTurns == nil {
				yield(side.Run())
			} else {
				yield(side.RunInTurns(pause))
			}
		}
	}
}
