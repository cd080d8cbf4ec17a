// Package ci makes tests fail in CI if something that they need is missing.
package ci

import (
	"os"
	"os/exec"
	"runtime"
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

// NeedGo calls Missing if the test cannot run the go command, as under an emulator.
func NeedGo(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("go"); err != nil {
		Missing(t, "the go command is missing: ", err)
	}
}

// Symlink makes a symbolic link. On Windows, it skips the test if that is impossible.
func Symlink(t *testing.T, target, link string) {
	t.Helper()
	err := os.Symlink(target, link)
	if err == nil {
		_, err = os.Readlink(link)
	}
	if err != nil && runtime.GOOS == "windows" {
		t.Skip("symbolic links need a privilege on Windows, and Wine only pretends to make them: ", err)
	}
	if err != nil {
		t.Fatal(err)
	}
}
