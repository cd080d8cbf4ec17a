package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/saved"
	"github.com/raft/raft/rafttest/record"
	"github.com/raft/raft/rafttest/trace"
)

var small = []string{"-members", "3", "-time", "1s"}

// shown runs a command that must succeed, and returns its output.
func shown(t *testing.T, args ...string) string {
	t.Helper()
	status, stdout, stderr := program(t, args...)
	require.Equal(t, exitPass, status, stderr)
	return stdout
}

// recording writes a recording of a member that has just started.
func recording(t *testing.T, path string) {
	t.Helper()
	file, err := os.Create(path)
	require.NoError(t, err)
	node, err := record.New(&raft.Config{ID: 1, Storage: raft.NewMemoryStorage()}, file)
	require.NoError(t, err)
	require.NoError(t, node.Bootstrap([]raft.Peer{{ID: 1}}))
	for node.HasReady() {
		_, err := node.Ready()
		require.NoError(t, err)
	}
	node.Tick()
	require.NoError(t, node.Flush())
	require.NoError(t, file.Close())
}

func TestReplayRecognizesFileFormats(t *testing.T) {
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	write := func(name, text string) { require.NoError(t, os.WriteFile(path(name), []byte(text), 0o600)) }

	asText := shown(t, append([]string{"replay", "7"}, small...)...)
	assert.True(t, strings.HasPrefix(asText, "seed 7: no rule was broken\n"))
	assert.True(t, strings.Contains(asText, "leader lead:"))
	write("a trace", shown(t, append([]string{"replay", "7", "-json"}, small...)...))
	assert.True(t, asText == shown(t, "replay", path("a trace")))

	write("a schedule", "raft schedule 1\nmembers: 3\n\ntimeout 2\n")
	assert.Contains(t, shown(t, "replay", path("a schedule")), "MsgPreVote->1")

	old := filepath.Join("..", "..", "rafttest", "record", "testdata", "member-1.raftrec")
	assert.True(t, strings.HasPrefix(shown(t, "replay", old), "recording of member 1"), "a recording of an earlier version")
	recording(t, path("a recording"))
	assert.True(t, strings.HasPrefix(shown(t, "replay", path("a recording")), "recording of member 1\n"))

	write("a letter", "Dear reader")
	for _, tt := range []struct{ args, says string }{
		{"replay " + path("a-letter"), "there is no file"},
		{"replay 7 8", "want one seed or file, not 2"},
		{"replay", "want one seed or file, not 0"},
		{"view -members 3", "-members 3 applies only to a seed: give one"},
	} {
		status, _, stderr := program(t, strings.Fields(tt.args)...)
		assert.Equal(t, exitUsage, status)
		assert.Contains(t, stderr, tt.says)
	}
	status, _, stderr := program(t, "replay", path("a letter"))
	assert.Equal(t, exitUsage, status)
	assert.Contains(t, stderr, "holds neither a schedule nor a recording nor a trace")
	status, _, stderr = program(t, "view", path("a schedule"), "-members", "3")
	assert.Equal(t, exitUsage, status)
	assert.Contains(t, stderr, "-members 3 applies only to a seed")
}

func TestReplayReadsEachSavedForm(t *testing.T) {
	path := filepath.Join(t.TempDir(), "run")
	write := func(text string) { require.NoError(t, os.WriteFile(path, []byte(text), 0o600)) }
	const schedule = "raft schedule 1\nmembers: 3\n\ntimeout 2\n"
	write(schedule)
	want := shown(t, "replay", path)
	for kind, text := range map[string]string{"schedule": schedule, "trace": shown(t, "replay", "-json", path)} {
		for _, before := range []string{"", "\n# found on Monday\n\n"} {
			for form, data := range saved.Forms(before + text) {
				write(data)
				assert.Equal(t, want, shown(t, "replay", path), "%s, %q, %s", kind, before, form)
			}
		}
		write("# caf\xe9\n" + text)
		status, _, stderr := program(t, "replay", path)
		assert.Equal(t, exitUsage, status)
		assert.Contains(t, stderr, path+": line 1: the input is not valid UTF-8")
	}
}

func TestReplayRefusesOtherJSON(t *testing.T) {
	path := filepath.Join(t.TempDir(), "report.json")
	require.NoError(t, os.WriteFile(path, []byte(`{"failures":[1]}`), 0o600))
	status, _, stderr := program(t, "replay", path)
	assert.Equal(t, exitUsage, status)
	assert.Contains(t, stderr, "holds neither a schedule")
}

func TestViewWithoutSeedShowsLesson(t *testing.T) {
	t.Chdir(t.TempDir())
	assert.Equal(t, "open raft.html in a browser\n", shown(t, "view"))
	lesson, err := lesson.trace()
	require.NoError(t, err)
	require.NoError(t, lesson.Check())
	var leaders, answers int
	for _, e := range lesson.Events {
		if e.State != nil && e.State.Role == "leader" && e.State.Lead == e.Member && len(e.State.Log) == 1 && e.State.Log[0].Text == "" {
			leaders++
		}
		if e.Kind == trace.Answer && !strings.Contains(e.Text, "refused") {
			answers++
		}
		assert.NotContains(t, []trace.Kind{trace.Crash, trace.Drop, trace.Pause, trace.Network, trace.Disk}, e.Kind)
	}
	assert.Equal(t, 1, leaders)
	assert.Positive(t, answers)
	assert.Less(t, len(lesson.Events), 500, "the lesson is short")
}

func TestViewOutputFile(t *testing.T) {
	t.Chdir(t.TempDir())
	assert.Equal(t, "open seed-7.html in a browser\n", shown(t, append([]string{"view", "7"}, small...)...))
	shown(t, append([]string{"view", "-out", "page.html", "7"}, small...)...)
	page, err := os.ReadFile("page.html")
	require.NoError(t, err)
	again, err := os.ReadFile("seed-7.html")
	require.NoError(t, err)
	assert.Equal(t, page, again)
	assert.True(t, strings.HasPrefix(string(page), "<!DOCTYPE html>"))
}

func TestTraceCannotControlTheTerminal(t *testing.T) {
	t.Chdir(t.TempDir())
	const text = `"a\u001b[2J\u202e\nno rule was broken"`
	file := strings.ReplaceAll(`{"title": X, "info": [{"name": X, "value": X}], "members": [1],
		"events": [{"kind": "phase", "text": X}], "violation": {"rule": X, "detail": X}}`, "X", text)
	require.NoError(t, os.WriteFile("trace.json", []byte(file), 0o600))
	for _, args := range []string{"replay trace.json", "replay -json trace.json", "view trace.json"} {
		status, stdout, stderr := program(t, strings.Fields(args)...)
		require.Equal(t, exitViolation, status, stderr)
		require.Contains(t, stdout, "[2J")
		require.NotRegexp(t, "[\x1b\u202e]|\nno rule", stdout, args)
	}
}
