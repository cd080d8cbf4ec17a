package durable

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/raft/raft/compare/internal/measure"
)

// groupSide describes one measurement for a separate process: one library in one of the cases that
// Groups returns.
type groupSide struct {
	Scale          measure.Scale
	Table, Case    string
	Library        string
	Parent, Result string // the directory for data; the file that receives the sideResult
}

type sideResult struct {
	Sample  measure.Sample
	Failure string // the error of the measurement, or ""
}

// apart returns a function for Side.Run that makes the measurement in a new process. In a shared
// process, the memory and the goroutines that one library leaves behind would slow down the next
// library.
func apart(side groupSide) func() (measure.Sample, error) {
	return func() (sample measure.Sample, err error) {
		s := side // a copy, because each round has its own directory
		dir, err := os.MkdirTemp(side.Parent, "compare-")
		if err != nil {
			return sample, err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
		s.Parent, s.Result = dir, filepath.Join(dir, "sample.json")
		text, err := json.Marshal(s)
		if err != nil {
			return sample, err
		}
		name, err := os.Executable()
		if err != nil {
			return sample, err
		}
		c := exec.Command(name)
		c.Env, c.Stderr = append(os.Environ(), sideVariable+"="+string(text)), os.Stderr
		if err := c.Run(); err != nil {
			return sample, fmt.Errorf("the process of a measurement: %w", err)
		}
		if text, err = os.ReadFile(s.Result); err != nil {
			return sample, err
		}
		var result sideResult
		if err := json.Unmarshal(text, &result); err != nil {
			return sample, err
		}
		if result.Failure != "" {
			return sample, errors.New(result.Failure)
		}
		return result.Sample, nil
	}
}

// runSide makes the measurement that a groupSide in JSON describes, and writes the result to a
// file.
func runSide(description string) error {
	var s groupSide
	if err := json.Unmarshal([]byte(description), &s); err != nil {
		return err
	}
	for _, c := range Groups(s.Parent, false)(s.Scale) {
		i := slices.IndexFunc(c.Sides, func(side measure.Side) bool { return side.Library == s.Library })
		if c.Group != s.Table || c.Name != s.Case || i < 0 {
			continue
		}
		var result sideResult
		var err error
		if result.Sample, err = c.Sides[i].Run(); err != nil {
			result.Failure = err.Error()
		}
		text, err := json.Marshal(result)
		if err != nil {
			return err
		}
		return os.WriteFile(s.Result, text, 0o600)
	}
	return fmt.Errorf("no case %q for %s", s.Case, s.Library)
}
