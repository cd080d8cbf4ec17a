package stack

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// Tutorial and TutorialOnGRPC return the path of a program that runs a member of examples/tutorial, as a child of package
// durable. The first call builds it in compare/bin, so the working directory must be in a clone.
var (
	Tutorial = sync.OnceValues(func() (string, error) {
		return buildTutorial("tutorial", testdata+"measured_http.go")
	})
	TutorialOnGRPC = sync.OnceValues(func() (string, error) {
		return buildTutorial("tutorial-grpc", testdata+"measured_grpc.go", "raftgrpc/testdata/tutorial/transport.go")
	})
)

const testdata = "compare/internal/stack/testdata/"

// buildTutorial compiles the tutorial's own files, which no package can import, with measured.go and further files.
// One of those replaces the tutorial's file of the same name.
func buildTutorial(name string, further ...string) (string, error) {
	root, err := cloneOf(".")
	if err != nil {
		return "", err
	}
	files, err := filepath.Glob(filepath.Join(root, "examples", "tutorial", "*.go"))
	if err != nil {
		return "", err
	}
	for _, file := range append(further, testdata+"measured.go") {
		files = append(files, filepath.Join(root, file))
	}
	source := filepath.Join(root, "compare", "internal", "stack", name) // exists only in the overlay
	replace := map[string]string{}
	for _, file := range files {
		replace[filepath.Join(source, filepath.Base(file))] = file
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	bin := filepath.Join(root, "compare", "bin")
	if err := os.MkdirAll(bin, 0o755); err != nil {
		return "", err
	}
	overlay, program := filepath.Join(bin, name+".json"), filepath.Join(bin, name+".exe")
	if err := os.WriteFile(overlay, text, 0o644); err != nil {
		return "", err
	}
	if _, err := goCommand(filepath.Join(root, "compare"), "build", "-overlay", overlay, "-o", program, source); err != nil {
		return "", fmt.Errorf("building the tutorial of %s: %w", root, err)
	}
	return program, nil
}

// cloneOf returns the root of the clone that contains dir.
func cloneOf(dir string) (string, error) {
	root, err := goCommand(dir, "list", "-m", "-f", "{{.Dir}}", "github.com/raft/raft")
	if err != nil {
		dir, _ = filepath.Abs(dir)
		return "", fmt.Errorf("this case builds the tutorial, so it needs the go command, and %s must be in a clone of the library: %w", dir, err)
	}
	return root, nil
}

// InSameClone reports whether programs would build the same tutorial in both directories.
func InSameClone(a, b string) bool {
	a, errA := cloneOf(a)
	b, errB := cloneOf(b)
	return errA == nil && errB == nil && a == b
}

func goCommand(dir string, args ...string) (string, error) {
	var problems strings.Builder
	cmd := exec.Command("go", args...)
	cmd.Dir, cmd.Stderr = dir, &problems
	output, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%w\n%s", err, strings.TrimSpace(problems.String()))
	}
	return strings.TrimSpace(string(output)), nil
}
