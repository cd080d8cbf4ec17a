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
// durable. The first call builds it in compare/bin, so the working directory must be in this module.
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
	root, err := goCommand("list", "-m", "-f", "{{.Dir}}", "github.com/raft/raft")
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
	_, err = goCommand("build", "-overlay", overlay, "-o", program, source)
	return program, err
}

func goCommand(args ...string) (string, error) {
	var problems strings.Builder
	cmd := exec.Command("go", args...)
	cmd.Stderr = &problems
	output, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("building the tutorial needs the go command, and the directory compare as the working directory: %w: %s", err, &problems)
	}
	return strings.TrimSpace(string(output)), nil
}
