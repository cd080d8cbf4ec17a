package textfile_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/sys/textfile"
	"github.com/raft/raft/internal/testing/saved"
)

func file(t *testing.T, data string) string {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte(data), 0o600))
	return path
}

func TestEachFormGivesTheSameText(t *testing.T) {
	for _, text := range []string{"", "a", "ä\n\nb\ufeff\ufffd\n", strings.Repeat("€😀a\n", 5000)} {
		for form, data := range saved.Forms(text) {
			got, err := textfile.Read(file(t, data), textfile.Small)
			require.NoError(t, err, form)
			require.Equal(t, text, textfile.UnifyLineEnds(got), form)
			slowly, err := textfile.ReadFrom("pipe", iotest.OneByteReader(strings.NewReader(data)), textfile.Small)
			require.NoError(t, err, form)
			require.Equal(t, got, slowly, form)
		}
	}
}

func TestLineEndsStayUntilTheyAreUnified(t *testing.T) {
	const text = "a\r\nb\rc\r\r\nd\r\re\n"
	got, err := textfile.Read(file(t, text), textfile.Small)
	require.NoError(t, err)
	require.Equal(t, text, got)
	require.Equal(t, "a\nb\nc\nd\n\ne\n", textfile.UnifyLineEnds(got))
}

func TestInvalidTextIsRefused(t *testing.T) {
	for _, tt := range []struct{ name, data, line string }{
		{"Latin-1", "a\ncaf\xe9 au lait\n", "2"},
		{"Latin-1 after a mark", "\ufeffa\r\n\rcaf\xe9 au lait", "3"},
		{"cut inside a character", "a\xe2\x82", "1"},
		{"far from the start", strings.Repeat("a\n", 9000) + "\xff", "9001"},
		{"UTF-16 without a mark", "a\x00\n\x00b\x00", "1"},
		{"UTF-32", "\xff\xfe\x00\x00a\x00\x00\x00", "1"},
	} {
		path := file(t, tt.data)
		_, err := textfile.Read(path, textfile.Small)
		require.ErrorIs(t, err, textfile.ErrNotText, tt.name)
		require.EqualError(t, err, path+": line "+tt.line+": the input is not valid UTF-8 text: save it as UTF-8, in at most 16 MiB", tt.name)
	}
}

func TestLimitIsTheSameInEachEncoding(t *testing.T) {
	const limit = 1 << 16
	for form, data := range saved.Forms(strings.Repeat("a", limit)) {
		_, err := textfile.Read(file(t, data), limit)
		require.NoError(t, err, form)
		_, err = textfile.Read(file(t, data), limit-1)
		require.ErrorIs(t, err, textfile.ErrTooLarge, form)
	}
}

// endless never ends.
type endless byte

func (e endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = byte(e)
	}
	return len(p), nil
}

func TestLargeInputIsRefusedWithTheLimit(t *testing.T) {
	_, err := textfile.ReadFrom("pipe", endless('y'), 1<<20)
	require.EqualError(t, err, "pipe: the input is larger than the limit of 1 MiB")

	zeros := &io.LimitedReader{R: endless(0), N: 1 << 20}
	_, err = textfile.ReadFrom("zeros", zeros, textfile.Large)
	require.Regexp(t, "^zeros: line 1: .* at most 1024 MiB", err)
	require.Positive(t, zeros.N, "binary data is not read to its end")

	backup := file(t, "\xff\xff")
	require.NoError(t, os.Truncate(backup, 3<<20))
	_, err = textfile.Read(backup, 1<<20)
	require.EqualError(t, err, backup+": the input is larger than the limit of 1 MiB: it has 3145728 bytes")

	require.NoError(t, os.Truncate(backup, 1<<20+4))
	_, err = textfile.Read(backup, 1<<20)
	require.ErrorContains(t, err, "it has 1048580 bytes", "only UTF-16 may be larger than the limit")
}

func TestBeginningIsCheckedWithoutTheRest(t *testing.T) {
	for content, want := range map[string]bool{
		"raft 1":                            true,
		"\ufeff\r\n# why\r\n  raft 1":       true,
		"\xff\xfer\x00a\x00f\x00t\x00 \x00": true,
		"#" + strings.Repeat("x", 9000):     true,
		strings.Repeat("\n", 4094) + "raft": true,
		"":                                  true,
		"rafter":                            false,
		"# why\nDear reader":                false,
		"\x00raft ":                         false,
	} {
		f, err := textfile.Open(file(t, content))
		require.NoError(t, err)
		require.Equal(t, want, f.MayBeginWith("{", "raft "), "%.20q", content)
		rest, err := io.ReadAll(f)
		require.NoError(t, errors.Join(err, f.Close()))
		require.Equal(t, content, string(rest))
	}
}

func TestFailedReadIsNoText(t *testing.T) {
	_, err := textfile.Read(filepath.Join(t.TempDir(), "missing"), textfile.Small)
	require.ErrorIs(t, err, os.ErrNotExist)

	broken := errors.New("broken")
	for _, before := range []string{"", "abc", "abc\xc3"} {
		_, err = textfile.ReadFrom("pipe", io.MultiReader(strings.NewReader(before), iotest.ErrReader(broken)), textfile.Small)
		require.ErrorIs(t, err, broken, "%q", before)
	}
}

func TestSkipPreamble(t *testing.T) {
	for text, want := range map[string]string{
		"":                           "",
		"a\n# b\n":                   "a\n# b\n",
		"\r\n # a\r\t#\n\nb # c\r\n": "b # c\r\n",
		"# no line end":              "",
	} {
		require.Equal(t, want, textfile.SkipPreamble(text), "%q", text)
	}
}

func TestTextOfKnownSizeIsCopiedOnce(t *testing.T) {
	want := strings.Repeat("a line\n", 1<<20)
	path := file(t, want)
	for name, read := range map[string]func() (string, error){
		"a file":   func() (string, error) { return textfile.Read(path, textfile.Small) },
		"a string": func() (string, error) { return textfile.ReadFrom("", strings.NewReader(want), textfile.Small) },
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		text, err := read()
		text = textfile.UnifyLineEnds(text)
		runtime.ReadMemStats(&after)
		require.NoError(t, err, name)
		require.True(t, text == want, name)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(len(want)*3/2), name)
	}
}
