package schedule

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/saved"
	"github.com/raft/raft/internal/testing/simrule"
)

func parse(t *testing.T, text string) *Schedule {
	t.Helper()
	s, err := Parse(strings.NewReader(scheduleTitle + text))
	require.NoError(t, err)
	return s
}

func TestParseNamesTheWrongLine(t *testing.T) {
	for text, want := range map[string]string{
		"":                              "the text is empty",
		"# only a comment\n":            "the text is empty",
		"# a comment\nmembers: 3":       "line 2: the schedule does not begin",
		scheduleTitle + "\n# caf\xe9\n": "line 2: the input is not valid UTF-8",
		scheduleTitle + "\n\n" + strings.Repeat("x", 999): `action "` + strings.Repeat("x", 60) + `": must be`,
		"hello":                                  `line 1: the schedule does not begin with "raft schedule 1"`,
		scheduleTitle + "\nweight: 3":            `line 2: unknown setting "weight"`,
		scheduleTitle + "\nmembers: x":           `line 2: strconv.ParseUint: parsing "x"`,
		scheduleTitle + "\n\nsleep 3":            `line 3: unknown action "sleep"`,
		scheduleTitle + "\n\ntick 1 n:1000001":   `the number after "n:" is 1000001, but must be at most 1000000`,
		scheduleTitle + "\n\ntick x":             `line 3: "x" is not a number`,
		scheduleTitle + "\n\ntick 1 now":         `unknown argument "now" of the action`,
		scheduleTitle + "\n\npropose 1":          `a proposal or a read needs the argument "op" or "data"`,
		scheduleTitle + "\n\nchange 1 soon":      `unknown transition "soon" of a configuration change`,
		scheduleTitle + "\n\nchange 1 auto 4":    `invalid configuration change "4"`,
		scheduleTitle + "\n\ndeliver 1 MsgApp":   `"1" must be two numbers separated by "->"`,
		scheduleTitle + "\n\ndeliver 1->2 App":   `unknown message type "App"`,
		scheduleTitle + "\n\n" + `read 1 data:"`: "a quoted string has no closing quote",
	} {
		_, err := Parse(strings.NewReader(text))
		require.ErrorIs(t, err, ErrSchedule)
		assert.ErrorContains(t, err, want)
	}
}

func TestParseReadsEachSavedForm(t *testing.T) {
	const body = "\nmembers: 3\n\ntimeout 1\npropose 1 data:\"ä\\r\"\n"
	want := parse(t, body)
	require.Len(t, want.Actions, 2)
	for _, before := range []string{"", "\n", "# found on Monday\n", "\n  # a\n\n#\n"} {
		for form, text := range saved.Forms(before + scheduleTitle + body) {
			got, err := Parse(strings.NewReader(text))
			require.NoError(t, err, "%q, %s", before, form)
			assert.Equal(t, want.String(), got.String(), "%q, %s", before, form)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(scheduleTitle + "\nmembers: 3\nimpaired: 1 deaf\n\ntick 0 n:3\nchange 1 joint +4 ~5 -1\nstart 4\ncrash 1 n:3\nrestart 1\n")
	f.Add(scheduleTitle + "\nfair: true\n\npropose 1 op:1/1 data:\"a=\\x00\"\ndeliver 1->2 MsgApp term:1 context:\"x\" reject\ntimeout 2\n")
	f.Fuzz(func(t *testing.T, text string) {
		s, err := Parse(strings.NewReader(text))
		if err != nil {
			return
		}
		again, err := Parse(strings.NewReader(s.String()))
		require.NoError(t, err)
		require.Equal(t, s.String(), again.String())
		for i := range again.Actions {
			again.Actions[i].N = min(again.Actions[i].N, 100)
		}
		out, err := again.Replay()
		if err == nil && out.Violation != nil {
			require.NotEqual(t, simrule.NoPanic, out.Violation.Rule, "%v: %s", out.Violation, again)
		}
	})
}

func TestParseLimitsTheLines(t *testing.T) {
	_, err := Parse(strings.NewReader(scheduleTitle + "\n\n# no action\n" + strings.Repeat("x\n", mostLines)))
	require.ErrorIs(t, err, ErrSchedule)
	assert.ErrorContains(t, err, "20000001 lines, more than the limit of 20000000")
}
