package rafttest

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/schedule"
	"github.com/raft/raft/rafttest/internal/simtest"
)

func TestReportWritesFiles(t *testing.T) {
	o := Options{Duration: time.Second, NewStateMachine: simtest.NewTouchy}
	dir := t.TempDir()
	text := check(t, run, o, 100, dir, GoTest{Package: packageOf("report_test.go")})
	assert.Contains(t, text, `violation of rule "no panic": a command`)
	seeds, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, seeds, 1)
	dir = filepath.Join(dir, seeds[0].Name())
	for name, want := range map[string]string{
		"schedule.txt": "breaks: \"no panic\"", "trace.txt": "BROKEN at event", "trace.html": "<html",
		"schedule_test.go": "package rafttest\n", "recorded.txt": "raft schedule 1", "run.txt": "BROKEN at event",
	} {
		content, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		assert.Contains(t, string(content), want, name)
		assert.Contains(t, text, filepath.Join(dir, name))
	}
	file, err := os.Open(filepath.Join(dir, "schedule.txt"))
	require.NoError(t, err)
	defer file.Close()
	s, err := ParseSchedule(file)
	require.NoError(t, err)
	s.Setup.NewStateMachine = o.NewStateMachine
	require.True(t, schedule.Fails(s.internal(), nil))
}

// moody is a state machine that panics now and then.
type moody struct {
	StateMachine
	panics func() bool
}

func (m moody) Apply(command []byte) []byte {
	if m.panics() {
		panic("a mood")
	}
	return m.StateMachine.Apply(command)
}

func TestReportOfUnrepeatableFailure(t *testing.T) {
	for name, panics := range map[string]func(n int) bool{
		"once": func(n int) bool { return n == 1 }, "sometimes": func(n int) bool { return n%40 == 0 },
	} {
		t.Run(name, func(t *testing.T) {
			commands := 0
			o := Options{Duration: time.Second, NewStateMachine: func() StateMachine {
				return moody{coresim.NewRegisters(), func() bool { commands++; return panics(commands) }}
			}}
			text := check(t, run, o, 100, t.TempDir(), GoTest{})
			assert.Contains(t, text, `violation of rule "no panic": a mood`)
			assert.Contains(t, text, "the failure did not repeat each time: the state machine is probably not deterministic")
			assert.NotContains(t, text, "are enough to break the rule")
			assert.NotContains(t, text, "schedule.txt")
			assert.Equal(t, name == "sometimes", strings.Contains(text, "run.txt"), "only a failing run is shown")
		})
	}
}

func TestReportWithoutScheduleShowsRun(t *testing.T) {
	o := Options{Seed: 1, Duration: time.Second}
	f := &Failure{Result: Result{Violation: &Violation{Rule: Progress, Detail: "no more"}}}
	require.NoError(t, f.write(t.TempDir(), o, GoTest{}))
	require.Len(t, f.Files, 2)
	assert.True(t, strings.HasSuffix(f.Files[0], "run.txt"))
	assert.True(t, strings.HasSuffix(f.Files[1], "run.html"))
	assert.Contains(t, f.String(), `violation of rule "progress": no more`)
}

func TestLikelyCauseBlamesStateMachineOnlyIfInvolved(t *testing.T) {
	for detail, want := range map[string]string{
		"member 1 cannot restore its state machine from the snapshot at index 3": "check that Apply and Snapshot are deterministic",
		"member 1 applies index 5 right after index 3":                           "this is a bug in the library",
	} {
		assert.Contains(t, likelyCause(&Violation{Rule: StateMachineSafety, Detail: detail}), want)
	}
}

// logged is a testing.TB that stores the logged lines.
type logged struct {
	testing.TB
	lines []string
}

func (l *logged) Logf(format string, args ...any) {
	l.lines = append(l.lines, fmt.Sprintf(format, args...))
}

func TestCheckReportsUndecidedHistories(t *testing.T) {
	undecided := func(seeds ...uint64) func(Options) (Result, error) {
		return func(o Options) (Result, error) { return Result{Undecided: slices.Contains(seeds, o.Seed)}, nil }
	}
	log := &logged{TB: t}
	var seen strings.Builder
	notices = &seen
	defer func() { notices = os.Stderr }()
	require.Empty(t, check(log, undecided(2), Options{Seed: 1}, 2, t.TempDir(), GoTest{}), "the first run was decided")
	require.Equal(t, []string{"seed 2: " + notDecided}, log.lines)
	require.Equal(t, t.Name()+": in 1 of 2 runs, "+notDecided+"\n", seen.String())
	require.Equal(t, "in all runs: "+notDecided, check(log, undecided(1, 2), Options{Seed: 1}, 2, t.TempDir(), GoTest{}))
}

func TestReportOfLongScheduleHasNoTrace(t *testing.T) {
	tick := coresim.Action{Kind: coresim.ActTick, Member: 9, N: 1}
	s := scheduleOf(&schedule.Schedule{Actions: slices.Repeat([]coresim.Action{tick}, schedule.MaxTraced+1)})
	dir := t.TempDir()
	files, err := s.WriteFiles(dir, GoTest{})
	require.NoError(t, err)
	require.Equal(t, []string{filepath.Join(dir, "schedule.txt")}, files)

	f := &Failure{Result: Result{Events: schedule.MaxTraced + 1}, Recorded: s, Schedule: s}
	require.NoError(t, f.write(dir, Options{}, GoTest{}))
	require.Equal(t, []string{filepath.Join(dir, "schedule.txt"), filepath.Join(dir, "recorded.txt")}, f.Files)
}

func TestCheckOfPassingRuns(t *testing.T) {
	Check(t, Options{Duration: time.Second}, 3)
	assert.Empty(t, packageOf("missing_test.go"))
	_, err := Report(t.Context(), t.TempDir(), Options{Duration: time.Second})
	require.ErrorIs(t, err, ErrPassed)
	_, err = Report(t.Context(), t.TempDir(), Options{Members: 10})
	require.Error(t, err)
	assert.Contains(t, check(t, run, Options{Members: 10}, 1, t.TempDir(), GoTest{}), "Members")
}

// counter is a correct state machine that counts commands. Its answers do not fit RegisterModel,
// which describes the default state machine.
type counter struct{ n uint64 }

func (c *counter) Apply([]byte) []byte { c.n++; return c.Snapshot() }
func (c *counter) Query([]byte) []byte { return c.Snapshot() }
func (c *counter) Snapshot() []byte    { return binary.BigEndian.AppendUint64(nil, c.n) }

func (c *counter) Restore(b []byte) error {
	if len(b) != 8 {
		return errors.New("not a counter")
	}
	c.n = binary.BigEndian.Uint64(b)
	return nil
}

func TestAnswersAreOnlyCheckedWithModel(t *testing.T) {
	own := func() StateMachine { return &counter{} }
	Check(t, Options{NewStateMachine: own, Duration: 2 * time.Second}, tier.Size(1, 20))
	Check(t, Options{Setup: &Setup{Members: 3, NewStateMachine: own}, Duration: 2 * time.Second}, tier.Size(1, 5))

	_, s, err := Capture(Options{NewStateMachine: own, Duration: time.Second})
	require.NoError(t, err)
	s.Rule = Linearizability
	out, err := s.Replay()
	require.NoError(t, err)
	require.Nil(t, out.Violation)
	s.Workload = &Workload{Model: RegisterModel()}
	out, err = s.Replay()
	require.NoError(t, err)
	require.NotNil(t, out.Violation, "the answers of a counter do not fit the model of a register")
}
