package conformance

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var sampleRun = historyRun{
	steps: []step{
		{line: 2, read: "0 empty"},
		{line: 4, command: " 100%\r\n\xff ", result: "1 ü", read: "0 empty", snapshot: strings.Repeat("long", longestValue)},
		{line: 7, result: "2 no command", read: "3 other"},
	},
	files: files{".": {mode: fs.ModeDir}, "d": {mode: fs.ModeDir}, "d/a b": {mode: 0o600, data: "\x00\x01"}},
}

var sampleText = formatHistory([]historyRun{sampleRun})

func TestHistoryFileSurvivesGitAndEditors(t *testing.T) {
	for name, text := range map[string]string{
		"as written":        sampleText,
		"CRLF":              strings.ReplaceAll(sampleText, "\n", "\r\n"),
		"CRLF twice":        strings.ReplaceAll(sampleText, "\n", "\r\r\n"),
		"CR":                strings.ReplaceAll(sampleText, "\n", "\r"),
		"trailing spaces":   strings.ReplaceAll(sampleText, "\n", " \t\n"),
		"a last empty line": sampleText + "\r\n",
		"no last line feed": strings.TrimSpace(sampleText),
	} {
		runs, err := parseHistory(text, maxHistoryBytes)
		require.NoError(t, err, name)
		assert.Equal(t, []historyRun{sampleRun}, runs, name)
	}
}

func TestHistoryFileErrorsNameTheLine(t *testing.T) {
	withFile := func(name string) string {
		return formatHistory([]historyRun{{steps: []step{{}}, files: files{"f": {}, name: {data: "x"}}}})
	}
	for _, tt := range []struct{ name, text, want string }{
		{"empty", "", "^1: .*does not begin"},
		{"newer", strings.Replace(sampleText, "history 1", "history 2", 1), `^1: .*format "2".*upgrade rafttest`},
		{"no run", historyHeader + "\nend", "^2: .*where a run must begin"},
		{"two files", sampleText + sampleText, "^16: .*continues after"},
		{"a conflict", strings.Replace(sampleText, "command", "<<<<<<< HEAD\ncommand", 1), "^4: .*unknown line.*merged"},
		{"an edit", strings.Replace(sampleText, "100", "200", 1), "^14: .*from line 2 on.*checksum"},
		{"a bad escape", strings.Replace(sampleText, "%25", "%", 1), "^4: .*cannot be decoded"},
		{"too many commands", historyHeader + "\nrun" + strings.Repeat("\ncommand", historyLength+1), "^203: .*more than 200"},
		{"a file above", withFile("../x"), "^3: .*not a new, valid path"},
		{"an absolute name", withFile("/x"), "^3: .*not a new, valid path"},
		{"a detour", withFile("f/../../x"), "^4: .*not a new, valid path"},
		{"a file in a file", withFile("f/x"), "^4: .*not a new, valid path"},
	} {
		_, err := parseHistory(tt.text, maxHistoryBytes)
		assert.Regexp(t, tt.want, err, tt.name)
	}
	_, err := parseHistory(sampleText, 2*len(sampleText))
	assert.Regexp(t, "^6: .*larger than the limit", err, "decompressed bytes count")
}

func TestHistoryFileMayLoseOnlyAllDigests(t *testing.T) {
	run := historyRun{steps: []step{{digest: "1 a"}, {command: "x", digest: "1 a"}, {command: "y", digest: "2 b"}}}
	text := formatHistory([]historyRun{run})
	require.True(t, strings.HasPrefix(text, digestsHeader+"\n"))
	without := func(lines string) string { return regexp.MustCompile("(?m)^"+lines+".*\n").ReplaceAllString(text, "") }
	for name, tt := range map[string]struct {
		text string
		want []summary // nil for a file that is refused
	}{
		"as written":          {text, []summary{"1 a", "1 a", "2 b"}},
		"without all of them": {without("digest"), []summary{"", "", ""}},
		"without one":         {without("digest 2"), nil},
		"only their checksum": {without("digest "), nil},
		"without that":        {without("digests"), nil},
		"an edit":             {strings.Replace(text, "2 b", "3 b", 1), nil},
		"a move":              {strings.Replace(without("digest 2"), "command y", "digest 2 b\ncommand y", 1), nil},
		"another edit":        {strings.Replace(without("digest"), "command y", "command z", 1), nil},
	} {
		runs, err := parseHistory(tt.text, maxHistoryBytes)
		if tt.want == nil {
			assert.ErrorContains(t, err, "checksum", name)
			continue
		}
		require.NoError(t, err, name)
		for n, s := range runs[0].steps {
			assert.Equal(t, tt.want[n], s.digest, name)
		}
	}
}

func TestHistoryFileWithAnythingMissingIsRefused(t *testing.T) {
	for n := range len(sampleText) - 1 {
		_, err := parseHistory(sampleText[:n], maxHistoryBytes)
		assert.Regexp(t, `^\d+: .*truncated`, err, "%d bytes", n)
	}
	lines := strings.SplitAfter(strings.TrimSpace(sampleText), "\n")
	for n := range lines {
		_, err := parseHistory(strings.Join(slices.Concat(lines[:n], lines[n+1:]), ""), maxHistoryBytes)
		assert.Error(t, err, "without line %d", n+1)
	}
}

func FuzzHistoryFile(f *testing.F) {
	f.Add(sampleText)
	f.Add(formatHistory([]historyRun{{steps: []step{{digest: "1 a"}}}}))
	f.Add("read 1 a\ncommand %00\nresult\ndirectory d\nfile d/f%00x")
	f.Fuzz(func(t *testing.T, text string) {
		// Few inputs have a right checksum, so each is also tried as the lines of a run.
		run := "run\n" + text
		for _, file := range []string{text, historyHeader + "\n" + run + "\nchecksum " + checksum(run) + "\nend"} {
			runs, err := parseHistory(file, 1<<20)
			if err != nil {
				require.Regexp(t, `^\d+: `, err)
				continue
			}
			for _, r := range runs {
				for name := range r.files {
					require.True(t, filepath.IsLocal(name), name)
				}
			}
			again, err := parseHistory(formatHistory(runs), 2<<20)
			require.NoError(t, err)
			require.Equal(t, formatHistory(runs), formatHistory(again))
		}
	})
}

func TestWrongHistoryFileIsRefusedBeforeItIsSplit(t *testing.T) {
	text := historyHeader + strings.Repeat("\n", 4<<20) + "end"
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := parseHistory(text, maxHistoryBytes)
	runtime.ReadMemStats(&after)
	assert.Regexp(t, "^2: ", err)
	assert.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(len(text)))
}
