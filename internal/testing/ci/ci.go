// Package ci makes tests fail in CI if something that they need is missing.
package ci

import (
	"os"
	"testing"
)

// Missing skips a test that needs something that this machine lacks. If $CI is set, the test fails
// instead.
func Missing(t *testing.T, what ...any) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatal(append([]any{"CI is set, but "}, what...)...)
	}
	t.Skip(what...)
}
