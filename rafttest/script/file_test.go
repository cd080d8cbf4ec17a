package script

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/saved"
)

const sample = `# A member elects itself.
members 1
----
ok

campaign 1
----
1 is candidate, term 1, leader unknown
`

// TestRun runs the sample. For the other tests, it runs a given script in a process that may fail.
func TestRun(t *testing.T) {
	path := os.Getenv("SCRIPT")
	if path == "" {
		path = save(t, sample)
	}
	Run(t, path)
}

func TestRunIgnoresAttributesOfMacOS(t *testing.T) {
	dir := filepath.Dir(save(t, sample))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "._script.txt"), []byte("\x00\x05\x16\x07"), 0o600))
	Run(t, filepath.Join(dir, "*.txt"))

	hidden := filepath.Join(dir, ".script.txt")
	require.NoError(t, os.WriteFile(hidden, []byte(sample), 0o600))
	Run(t, hidden)
}

func save(t *testing.T, text string) (path string) {
	path = filepath.Join(t.TempDir(), "script.txt")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// runProcess returns the output of TestRun, and the script as the run has left it.
func runProcess(t *testing.T, path string, flags ...string) (output, script string, err error) {
	cmd := exec.Command(os.Args[0], append(flags, "-test.run=^TestRun$")...)
	cmd.Env = append(os.Environ(), "SCRIPT="+path, "GORACE=atexit_sleep_ms=0")
	out, err := cmd.CombinedOutput()
	after, readErr := os.ReadFile(path)
	require.NoError(t, readErr)
	return string(out), string(after), err
}

const byteOrderMark = "\ufeff"

func TestScriptsInAnyEncoding(t *testing.T) {
	for form, text := range saved.Forms(sample) {
		t.Run(form, func(t *testing.T) { Run(t, save(t, text)) })
	}
}

func TestScriptsInAnyFormat(t *testing.T) {
	for _, tt := range []struct{ name, mark, spaces, end string }{
		{name: "LF", end: "\n"},
		{name: "CRLF", end: "\r\n"},
		{name: "CR", end: "\r"},
		{name: "CRLF converted twice", end: "\r\r\n"},
		{name: "byte order mark", mark: byteOrderMark, end: "\r\n"},
		{name: "trailing spaces", spaces: " \t", end: "\n"},
		{name: "all at once", mark: byteOrderMark, spaces: " ", end: "\r"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			right := tt.mark + strings.ReplaceAll(sample, "\n", tt.spaces+tt.end)
			Run(t, save(t, right))

			wrong := strings.Replace(right, "term 1", "term 2", 1)
			path := save(t, wrong)
			output, after, err := runProcess(t, path)
			require.Error(t, err)
			assert.Contains(t, output, path+":6:")
			assert.Equal(t, wrong, after)

			output, after, err = runProcess(t, path, "-rewrite")
			require.NoError(t, err, output)
			assert.Equal(t, strings.ReplaceAll(sample, "\n", tt.end), after)
		})
	}
}

func TestRefusedScriptsFailAndStayUnchanged(t *testing.T) {
	for _, tt := range []struct{ name, text, want string }{
		{"empty", "", "checks nothing"},
		{"blank", byteOrderMark + " \r\n\t\n", "checks nothing"},
		{"only comments", "# members 1\n# ----\n# ok\n", "checks nothing"},
		{"an empty subtest", "subtest a\n\nsubtest end\n", "checks nothing"},
		{"Latin-1", sample + "# caf\xe9\n", "script.txt: line 9: the input is not valid UTF-8"},
		{"a line that hides the rest", sample + "\n#" + strings.Repeat("x", 1<<16) + "\nelect 1\n----\n", ":10: a line must be shorter"},
		{"an invalid command after CR", "# comment\relect 1\r----\r", "unknown command elect"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for _, flag := range []string{"-rewrite=false", "-rewrite"} {
				output, after, err := runProcess(t, save(t, tt.text), flag)
				require.Error(t, err, flag)
				assert.Contains(t, output, tt.want, flag)
				assert.Equal(t, tt.text, after, flag)
			}
		})
	}
}
