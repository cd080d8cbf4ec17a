package textfile_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/textfile"
)

func TestDecodeEncodings(t *testing.T) {
	for name, data := range map[string]string{
		"as it is":                  "ä\nb\n",
		"line ends of Windows":      "ä\r\nb\r\n",
		"line ends of old Macs":     "ä\rb\r",
		"UTF-8 with a mark":         "\xef\xbb\xbfä\nb\n",
		"UTF-16, low byte first":    "\xff\xfe\xe4\x00\r\x00\n\x00b\x00\n\x00",
		"UTF-16, high byte first":   "\xfe\xff\x00\xe4\x00\r\x00\n\x00b\x00\n",
		"UTF-16, a mark, all mixed": "\xff\xfe\xe4\x00\n\x00b\x00\r\x00",
	} {
		got, err := textfile.Decode([]byte(data))
		require.NoError(t, err, name)
		require.Equal(t, "ä\nb\n", string(got), name)
	}
}

func TestDecodeRefusesBinary(t *testing.T) {
	for data, says := range map[string]string{
		"a\x00b\x00":       "UTF-16 without a byte-order mark",
		"\xff\xfe\x00\xd8": "unpaired surrogate",
		"\xe4":             "not valid UTF-8",
	} {
		path := filepath.Join(t.TempDir(), "file")
		require.NoError(t, os.WriteFile(path, []byte(data), 0o600))
		_, err := textfile.Read(path)
		require.ErrorContains(t, err, says)
		require.ErrorContains(t, err, path)
	}
	_, err := textfile.Read("missing")
	require.ErrorIs(t, err, os.ErrNotExist)
}
