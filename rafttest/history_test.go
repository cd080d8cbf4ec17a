package rafttest_test

import (
	"encoding/json"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/raft/raft/internal/replica/sim/testmachine"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/rafttest/internal/simtest"
	"github.com/raft/raft/replica"
)

// release runs the test of one release without clusters, and returns its failure.
type release func(t *testing.T, dir, record string) string

func releaseOf[M replica.Machine[C, R], C, R any](m rafttest.Machine[M, C, R]) release {
	return func(t *testing.T, dir, record string) string {
		t.Setenv("RAFTTEST_SEEDS", "0")
		t.Setenv("RAFTTEST_RECORD", record)
		m.History = dir
		return simtest.FailureOf(t, m.Run)
	}
}

// upgrade records old, and returns the failure of next.
func upgrade(t *testing.T, old, next release) string {
	dir := t.TempDir()
	require.Contains(t, old(t, dir, "v1"), "commit it")
	return next(t, dir, "")
}

// register is a number that commands change.
type register[C any] struct {
	value int64
	next  func(int64, C) int64
}

func (r *register[C]) Apply(c C) int64 {
	r.value = r.next(r.value, c)
	return r.value
}

func (r *register[C]) Snapshot() (func(io.Writer) error, error) {
	return writerOf(json.Marshal(r.value))
}
func (r *register[C]) Restore(from io.Reader) error { return json.NewDecoder(from).Decode(&r.value) }

func registerOf[C any](command func(*rand.Rand) C, next func(int64, C) int64) release {
	return releaseOf(rafttest.Machine[*register[C], C, int64]{
		New: func(string) *register[C] { return &register[C]{next: next} }, Command: command,
	})
}

var (
	adding   = registerOf(randomAdd, func(v int64, a add) int64 { return v + int64(a.By) })
	doubling = registerOf(randomAdd, func(v int64, a add) int64 { return v + 2*int64(a.By) })
)

func TestHistoryIsRecordedOnlyOnDemand(t *testing.T) {
	parent := t.TempDir()
	dir := filepath.Join(parent, "history")
	assert.Empty(t, adding(t, "", "no/name"), "without History, the variable means nothing")
	assert.Contains(t, adding(t, dir, ""), "has no recorded release")
	for _, name := range []string{"../v1", `..\v1`, "/v1", "..", ".v1", "c:v1", "v\n1", strings.Repeat("v", 61)} {
		assert.Contains(t, adding(t, dir, name), "cannot name a file")
	}
	created, err := os.ReadDir(parent)
	require.NoError(t, err)
	assert.Empty(t, created)

	path := filepath.Join(dir, "v1.4.history")
	assert.Contains(t, adding(t, dir, "v1.4 "), "recorded "+path)
	recorded, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "._v1.4.history"), []byte("from macOS"), 0o600))
	assert.Empty(t, adding(t, dir, ""))

	assert.Contains(t, doubling(t, dir, "v1.4"), "never overwritten")
	assert.Contains(t, doubling(t, dir, "v1.5"), "an upgrade from v1.4")
	assert.NoFileExists(t, filepath.Join(dir, "v1.5.history"))
	kept, err := os.ReadFile(path)
	require.NoError(t, err)
	assert.Equal(t, recorded, kept)
}

func TestHistoryFailureExplainsItself(t *testing.T) {
	failure := upgrade(t, adding, doubling)
	assert.Regexp(t, `^rafttest: .*v1.history:5: an upgrade from v1 would make members differ or stop.
The first difference appears at the command {"Key":"(.)","By":(\d)}. There, v1 returned \d, and this code returns \d+.
In a member that restores the snapshot that v1 took there, 1 command later, the result of {.*} is \d+.
In a member that replays the log, it is \d+.
Fix your state machine: Apply must do with stored commands what it did before.*
The history file .*v1.history holds .* Delete it only when.*$`, failure)
}

func TestHistoryOfProtobufCommands(t *testing.T) {
	// A Duration is an Int64Value with a second field.
	short := registerOf(func(r *rand.Rand) *wrapperspb.Int64Value { return wrapperspb.Int64(r.Int64N(9)) },
		func(v int64, c *wrapperspb.Int64Value) int64 { return v + c.Value })
	duration := func(r *rand.Rand) *durationpb.Duration { return &durationpb.Duration{Seconds: 1, Nanos: r.Int32N(9)} }
	long := registerOf(duration, func(v int64, c *durationpb.Duration) int64 { return v + c.Seconds + int64(c.Nanos) })
	changed := registerOf(duration, func(v int64, c *durationpb.Duration) int64 { return v - c.Seconds })
	assert.Empty(t, upgrade(t, short, long))
	assert.Contains(t, upgrade(t, long, short), "Keep each field")
	assert.Contains(t, upgrade(t, long, changed), "at the command seconds:1")
}

func TestHistoryOfMachinesOnDisk(t *testing.T) {
	tier.Slow(t)
	onDisk := func(open func(dir string) *fileTotal) release {
		return releaseOf(rafttest.Machine[*fileTotal, int, int]{New: open, Command: func(r *rand.Rand) int { return r.IntN(10) }})
	}
	moved := func(dir string) *fileTotal {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "new"), 0o700))
		return openFileTotal(filepath.Join(dir, "new"))
	}
	migrated := func(dir string) *fileTotal {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "new"), 0o700))
		_ = os.Rename(filepath.Join(dir, "state"), filepath.Join(dir, "new", "state")) // if there is one
		return moved(dir)
	}
	dir := t.TempDir()
	require.Contains(t, onDisk(openFileTotal)(t, dir, "v1"), "commit it")
	assert.Contains(t, onDisk(moved)(t, dir, ""), "opens the files that v1 left there, Applied returns 0 instead of 201")
	assert.Empty(t, onDisk(migrated)(t, dir, ""))
}

// Format 1 must stay readable, with its log positions, on which these results depend. Never record the samples again.
func TestHistoryFormat1(t *testing.T) {
	assert.Empty(t, releaseOf(testmachine.InMemory)(t, "testdata/history", ""))
	t.Run("with files", func(t *testing.T) {
		tier.Slow(t)
		assert.Empty(t, releaseOf(testmachine.OnDisk)(t, "testdata/history-on-disk", ""))
	})
}

func TestMachineSimulatesUnlessTheHistoryFailsTheTest(t *testing.T) {
	recordedDir := t.TempDir()
	require.Contains(t, purses{}.run(t, recordedDir, "v1"), "commit it")
	for name, tt := range map[string]struct {
		history, record, fails string
		simulates              bool
	}{
		"missing":                    {history: t.TempDir(), fails: "has no recorded release"},
		"recording":                  {history: t.TempDir(), record: "v1", fails: "commit it"},
		"recorded":                   {history: recordedDir, simulates: true},
		"recording for another test": {record: "v1", simulates: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("RAFTTEST_SEEDS", "1")
			t.Setenv("RAFTTEST_RECORD", tt.record)
			simulated := false
			failure := simtest.FailureOf(t, rafttest.Machine[*purse, int, bool]{
				New: func(string) *purse {
					simulated = simulated || strings.Contains(string(debug.Stack()), ".Simulate(")
					return &purse{step: 1}
				},
				Command: func(r *rand.Rand) int { return r.IntN(9) },
				History: tt.history,
			}.Run)
			assert.Contains(t, failure, tt.fails)
			assert.Equal(t, tt.simulates, failure == "", failure)
			assert.Equal(t, tt.simulates, simulated)
		})
	}
}
