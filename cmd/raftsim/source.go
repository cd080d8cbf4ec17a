package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/raft/raft/internal/sys/textfile"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/rafttest/record"
	"github.com/raft/raft/rafttest/trace"
)

// source is a run to show: a seed, or a file with a schedule, a recording or a trace.
type source struct {
	// argument names the run on the command line. name is used in file names.
	argument, name string
	// schedule returns the run's schedule. The function is nil if the run cannot be repeated.
	schedule func() (*rafttest.Schedule, error)
	trace    func() (*trace.Trace, error)
}

const sourceHelp = `  7               the run of this seed; the flags of run say what is simulated
  FILE            a schedule, a recording of package rafttest/record, or a trace
                  as JSON; the format is detected automatically
`

// Files that hold runs begin like this. In a text, comments may come first.
const (
	scheduleMagic  = "raft schedule "
	recordingMagic = "\x00raftrec"
	traceMagic     = "{"
)

// parseSource parses flags and an argument, and returns the run that the argument names. Without an
// argument, it returns fallback. If fallback is nil, the argument is required.
func parseSource(set *flag.FlagSet, args []string, fallback *source) (*source, error) {
	var simulated spec
	simulated.register(set)
	rest, err := parseMixed(set, args)
	if err != nil {
		return nil, err
	}
	given := strings.TrimSpace(simulated.flags())
	switch {
	case len(rest) == 0 && given != "":
		return nil, fmt.Errorf("%s applies only to a seed: give one; see raftsim %s -h", given, set.Name())
	case len(rest) == 0 && fallback != nil:
		return fallback, nil
	case len(rest) != 1:
		return nil, fmt.Errorf("want one seed or file, not %d; see raftsim %s -h", len(rest), set.Name())
	}
	if err := simulated.check(givenFlags(set)); err != nil {
		return nil, err
	}
	if seed, err := strconv.ParseUint(rest[0], 10, 64); err == nil {
		return openSeed(seed, &simulated), nil
	}
	if given != "" {
		return nil, fmt.Errorf("%s applies only to a seed: a file already contains the whole run", given)
	}
	return openFile(rest[0])
}

func openSeed(seed uint64, simulated *spec) *source {
	return &source{
		argument: strconv.FormatUint(seed, 10), name: fmt.Sprintf("seed-%d", seed),
		schedule: func() (*rafttest.Schedule, error) {
			_, s, err := rafttest.Capture(simulated.options(seed))
			return s, err
		},
		trace: func() (*trace.Trace, error) {
			_, t, err := rafttest.Trace(simulated.options(seed))
			return t, err
		},
	}
}

func openFile(path string) (*source, error) {
	f, err := textfile.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("there is no file %s, and the argument is not a seed number", path)
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	base := filepath.Base(path)
	s := &source{argument: path, name: strings.TrimSuffix(base, filepath.Ext(base))}
	first, err := f.Peek(len(recordingMagic))
	if err != nil && err != io.EOF {
		return nil, err
	}
	if string(first) == recordingMagic {
		t, err := traceRecording(f)
		s.trace = func() (*trace.Trace, error) { return t, err }
		return s, nil
	}
	unknown := fmt.Errorf("%s holds neither a schedule nor a recording nor a trace", path)
	if !f.MayBeginWith(scheduleMagic, traceMagic) {
		return nil, unknown
	}
	text, err := f.Text(textfile.Large)
	if err != nil {
		return nil, err
	}
	switch body := textfile.SkipPreamble(text); {
	case strings.HasPrefix(body, scheduleMagic):
		s.schedule = func() (*rafttest.Schedule, error) { return rafttest.ParseSchedule(strings.NewReader(text)) }
		s.trace = func() (*trace.Trace, error) {
			schedule, err := s.schedule()
			if err != nil {
				return nil, err
			}
			_, t, err := schedule.Trace()
			return t, err
		}
	case strings.HasPrefix(body, traceMagic):
		s.trace = func() (*trace.Trace, error) {
			t, err := trace.ReadJSON(strings.NewReader(text))
			if err == nil && len(t.Members) == 0 && len(t.Events) == 0 && t.Violation == nil { // any JSON object decodes to this
				return nil, unknown
			}
			return t, err
		}
	default:
		return nil, unknown
	}
	return s, nil
}

// traceRecording replays a recording, and returns the trace. If the member behaves differently than
// recorded, that is not an error: the trace shows the difference.
func traceRecording(r io.Reader) (*trace.Trace, error) {
	t, err := record.Trace(r)
	if _, ok := errors.AsType[*record.DifferenceError](err); ok {
		return t, nil
	}
	return t, err
}

// status returns the exit status for a run that was shown.
func status(t *trace.Trace) int {
	if t.Violation != nil {
		return exitViolation
	}
	return exitPass
}
