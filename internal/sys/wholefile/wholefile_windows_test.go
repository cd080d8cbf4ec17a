package wholefile

import (
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWriteWaitsForAnotherProgram(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	synctest.Test(t, func(t *testing.T) {
		require.NoError(t, Write(path, 0o600, func(w io.Writer) error {
			scanner, err := os.Open(w.(*os.File).Name())
			time.AfterFunc(time.Second, func() { _ = scanner.Close() })
			return err
		}))
	})
	require.FileExists(t, path)
}
