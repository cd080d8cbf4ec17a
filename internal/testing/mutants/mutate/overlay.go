// Package mutate builds mutants, and runs tests on them. It uses go build -overlay, so the real files never change.
package mutate

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/raft/raft/internal/testing/mutants"
)

// Overlay writes the changed files of m into dir, and an overlay for go build -overlay that uses
// them. dir must exist and must not be below root. Overlay returns the path of the overlay.
func Overlay(root string, m mutants.Mutant, dir string) (overlayJSONPath string, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("mutants: %s: %w", m.Name, err)
		}
	}()
	if root, err = filepath.Abs(root); err != nil {
		return "", err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return "", err
	}
	texts, err := m.Apply(root)
	if err != nil {
		return "", err
	}
	replace := map[string]string{}
	for name, text := range texts {
		broken := filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(broken), 0o700); err != nil {
			return "", err
		}
		if err := os.WriteFile(broken, []byte(text), 0o600); err != nil {
			return "", err
		}
		replace[filepath.Join(root, filepath.FromSlash(name))] = broken
	}
	content, err := json.MarshalIndent(map[string]any{"Replace": replace}, "", "\t")
	if err != nil {
		return "", err
	}
	overlayJSONPath = filepath.Join(dir, "overlay.json")
	return overlayJSONPath, os.WriteFile(overlayJSONPath, content, 0o600)
}

// Build builds the package pkg with the changes of m. pkg is the argument of go build, which runs
// in root. All files are written to dir, which must exist and must not be below root. Build returns
// the path of the program.
func Build(ctx context.Context, root string, m mutants.Mutant, dir, pkg string) (binary string, err error) {
	return compile(ctx, root, m, dir, pkg, "build")
}

// compile is Build with any go command that writes a program.
func compile(ctx context.Context, root string, m mutants.Mutant, dir, pkg string, command ...string) (binary string, err error) {
	overlay, err := Overlay(root, m, dir)
	if err != nil {
		return "", err
	}
	binary = filepath.Join(filepath.Dir(overlay), "mutant.exe")
	cmd := exec.CommandContext(ctx, "go", command...)
	cmd.Args = append(cmd.Args, "-overlay="+overlay, "-ldflags=-s -w", "-o", binary, pkg)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("mutants: %s: building %s: %w\n%s", m.Name, pkg, err, out)
	}
	return binary, nil
}
