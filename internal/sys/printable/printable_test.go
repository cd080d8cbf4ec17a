package printable_test

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/sys/printable"
)

func TestSprintf(t *testing.T) {
	for _, tt := range []struct {
		format string
		args   []any
		want   string
	}{
		{"%s\n", []any{`é 日本 "C:\dir" �`}, `é 日本 "C:\dir" �` + "\n"},
		{"%s", []any{"a\nok\r\x1b[2J\t\u009b\u202e\u2028\xff"}, `a\nok\r\x1b[2J\t\u009b\u202e\u2028\xff`},
		{"%v %s", []any{[]string{"a\nb"}, []byte("\x1b")}, `[a\nb] \x1b`},
		{"%v\n", []any{errors.Join(errors.New("a\r"), errors.New("b"))}, "a\\r\n  b\n"},
		{"%s", []any{printable.Own("a\n\tb")}, "a\n\tb"},
		{"%-*s|%q|%05.1f|%x", []any{3, "a", "\n", 1.25, uint64(255)}, `a  |"\n"|001.2|ff`},
	} {
		assert.Equal(t, tt.want, printable.Sprintf(tt.format, tt.args...))
	}
}

func FuzzTextStaysText(f *testing.F) {
	f.Add("a\nok\r\x1b[2J\x7f\u009b\u202e\u2028")
	f.Add("\xe2\x80")
	f.Fuzz(func(t *testing.T, text string) {
		line := printable.Line(text)
		require.True(t, utf8.ValidString(line))
		require.False(t, strings.ContainsFunc(line, printable.IsControl), "%q", line)
		require.Equal(t, line, printable.Line(line))

		indented := string(printable.Indented(text))
		require.Equal(t, strings.Count(indented, "\n"), strings.Count(indented, "\n  "))

		var encoded strings.Builder
		require.NoError(t, printable.WriteJSON(&encoded, text, ""))
		require.False(t, strings.ContainsFunc(strings.TrimSuffix(encoded.String(), "\n"), printable.IsControl))
		var decoded string
		require.NoError(t, json.Unmarshal([]byte(encoded.String()), &decoded))
		require.Equal(t, string([]rune(text)), decoded)
	})
}
