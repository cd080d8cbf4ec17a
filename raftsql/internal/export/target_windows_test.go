package export

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTargetBelowAJunction(t *testing.T) {
	data, junction := t.TempDir(), filepath.Join(t.TempDir(), "junction")
	require.NoError(t, os.Mkdir(filepath.Join(data, "below"), 0o700))
	said, _ := exec.Command("cmd", "/c", "mklink", "/J", junction, data).CombinedOutput()
	if _, err := os.Stat(filepath.Join(junction, "below")); err != nil {
		t.Skipf("this system makes no junctions: %v: %s", err, said)
	}
	file, err := newTarget(filepath.Join(junction, "below", "copy.db"))
	require.NoError(t, err)
	require.NoError(t, file.requireOutside(t.TempDir()))
	require.Error(t, file.requireOutside(data))

	_, err = newTarget(filepath.Join(junction, "missing", "copy.db"))
	require.ErrorContains(t, err, "cannot be used")
}
