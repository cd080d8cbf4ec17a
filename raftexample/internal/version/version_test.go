package version

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
)

// The Dockerfile sets version.revision with a linker flag. The linker silently ignores a wrong
// name, so this test checks the name.
func TestVersionWithoutRepository(t *testing.T) {
	dockerfile, err := os.ReadFile(filepath.Join("..", "..", "deploy", "Dockerfile"))
	require.NoError(t, err)
	require.Contains(t, string(dockerfile), "-X "+reflect.TypeFor[Build]().PkgPath()+".revision=$REVISION")
	revision = "abc123"
	defer func() { revision = "" }()
	require.Equal(t, "abc123", Read().Revision)
}
