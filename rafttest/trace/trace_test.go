package trace_test

import (
	"bytes"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/saved"
	. "github.com/raft/raft/rafttest/trace"
)

var rewrite = flag.Bool("rewrite", false, "write the output into testdata")

func asText(t *testing.T, tr *Trace) string {
	t.Helper()
	var b strings.Builder
	require.NoError(t, WriteText(&b, tr))
	return b.String()
}

func TestTextHasOneLinePerEvent(t *testing.T) {
	golden := filepath.Join("testdata", "small.txt")
	got := asText(t, small())
	if *rewrite {
		require.NoError(t, os.WriteFile(golden, []byte(got), 0o644))
	}
	want, err := os.ReadFile(golden)
	require.NoError(t, err)
	assert.Equal(t, string(want), got)
}

func TestTextWithoutViolation(t *testing.T) {
	tr := small()
	tr.Violation = nil
	text := asText(t, tr)
	assert.True(t, strings.HasSuffix(text, "\n\nno rule was broken\n"), text)
	assert.NotContains(t, text, "\n!")
	assert.Contains(t, asText(t, &Trace{Title: "nothing"}), "no rule was broken")
}

func TestTextShortensLongLogs(t *testing.T) {
	tr := &Trace{Members: []uint64{1}, Events: []Event{{Kind: Start, Member: 1, State: &State{
		LogFrom: 7, Log: make([]Entry, 9), Last: 15,
	}}}}
	assert.Contains(t, asText(t, tr), "entries:[0/7 empty, 0/8 empty, 0/9 empty, 0/10 empty, … 5 more]\n")
}

func TestTextShowsDiskOfCrashedMember(t *testing.T) {
	tr := &Trace{Members: []uint64{1}, Events: []Event{
		{Kind: Start, Member: 1, State: &State{Up: true, Role: "leader", Term: 3, Lead: 1, First: 1, Last: 7, Durable: 5}},
		{Kind: Crash, Member: 1, State: &State{First: 1, Last: 6, Durable: 6, LogFrom: 7}},
	}}
	assert.Contains(t, asText(t, tr), " down last:6 durable:6\n")
}

func TestJSONRoundTrip(t *testing.T) {
	var b bytes.Buffer
	require.NoError(t, WriteJSON(&b, small()))
	first := b.String()
	got, err := ReadJSON(&b)
	require.NoError(t, err)
	assert.Empty(t, cmp.Diff(small(), got))
	require.NoError(t, WriteJSON(&b, got))
	assert.Equal(t, first, b.String())
}

func TestReadJSONReadsEachSavedForm(t *testing.T) {
	var b strings.Builder
	require.NoError(t, WriteJSON(&b, small()))
	for form, text := range saved.Forms("\n# a comment\n" + b.String()) {
		got, err := ReadJSON(strings.NewReader(text))
		require.NoError(t, err, form)
		assert.Empty(t, cmp.Diff(small(), got), form)
	}
}

func TestReadJSONRefusesInvalidTraces(t *testing.T) {
	for text, want := range map[string]string{
		"":                          "trace: EOF",
		"{\"title\":\"caf\xe9\"}":   "trace: line 1: the input is not valid UTF-8",
		`{"members":"all"}`:         "cannot unmarshal",
		`{"events":[{"member":1}]}`: "trace: event 0: member 1 is not among the members []",
	} {
		_, err := ReadJSON(strings.NewReader(text))
		assert.ErrorContains(t, err, want)
	}
}

func TestCheckRefusesInconsistentTraces(t *testing.T) {
	for _, tt := range []struct {
		name  string
		spoil func(*Trace)
		want  string
	}{
		{"members out of order", func(tr *Trace) { tr.Members = []uint64{2, 1} }, "Members [2 1] must be in ascending order, without duplicates"},
		{"a member twice", func(tr *Trace) { tr.Members = []uint64{1, 1} }, "Members [1 1] must be in ascending order, without duplicates"},
		{"a member without an id", func(tr *Trace) { tr.Members = []uint64{0, 1, 2, 3} }, "Members must not contain the id 0"},
		{"an event at an unknown member", func(tr *Trace) { tr.Events[4].Member = 9 },
			"event 4: member 9 is not among the members [1 2 3]"},
		{"a state without a member", func(tr *Trace) { tr.Events[4].Member = 0 }, "event 4: State is set, so Member must not be 0"},
		{"an event of an unknown message", func(tr *Trace) { tr.Events[5].Message = 9 },
			"event 5: message 9 does not exist: the trace has 8 messages"},
		{"an event that sends an unknown message", func(tr *Trace) { tr.Events[4].Sent = []int{-1} },
			"event 4: message -1 does not exist"},
		{"a message without a sender", func(tr *Trace) { tr.Messages[1].From = 0 }, "message 2: member 0 is not among"},
		{"a message to an unknown member", func(tr *Trace) { tr.Messages[1].To = 4 }, "message 2: member 4 is not among"},
		{"a message that was never sent", func(tr *Trace) { tr.Messages[1].SentAt = -1 }, "message 2: event -1 does not exist"},
		{"a message that arrives after the end", func(tr *Trace) { tr.Messages[1].EndAt = 21 },
			"message 2: event 21 does not exist: the trace has 21 events"},
		{"a message that arrives before it is sent", func(tr *Trace) { tr.Messages[1].EndAt = 3 },
			"message 2: EndAt (event 3) must not be before SentAt (event 4)"},
		{"a copy of an unknown message", func(tr *Trace) { tr.Messages[1].CopyOf = 9 }, "message 2: message 9 does not exist"},
		{"a violation after the end", func(tr *Trace) { tr.Violation.Event = 21 }, "violation: event 21 does not exist"},
		{"a violation by an unknown member", func(tr *Trace) { tr.Violation.Members[0] = 7 }, "violation: member 7 is not among"},
		{"a violation in the log of an unknown member", func(tr *Trace) { tr.Violation.Cells[0].Member = 7 }, "violation: member 7 is not among"},
		{"a violation by an unknown message", func(tr *Trace) { tr.Violation.Messages[0] = 0 }, "violation: message 0 does not exist"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tr := small()
			require.NoError(t, tr.Check())
			tt.spoil(tr)
			assert.ErrorContains(t, tr.Check(), "trace: "+tt.want)
			assert.Equal(t, tr.Check(), WriteText(&bytes.Buffer{}, tr))
			assert.Equal(t, tr.Check(), WriteJSON(&bytes.Buffer{}, tr))
		})
	}
}

type brokenWriter struct{}

var errBroken = errors.New("broken")

func (brokenWriter) Write([]byte) (int, error) { return 0, errBroken }

func TestWriteErrorsAreReturned(t *testing.T) {
	for _, write := range []func() error{
		func() error { return WriteText(brokenWriter{}, small()) },
		func() error { return WriteJSON(brokenWriter{}, small()) },
	} {
		assert.ErrorIs(t, write(), errBroken)
	}
}
