package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/raft/raft/internal/testing/ports"
)

// writeTutorial leaves the directory of a killed member 1, with a history like that of writeKV.
func writeTutorial(ctx context.Context, scratch, dir string) {
	program := filepath.Join(scratch, "tutorial.exe")
	check(exec.CommandContext(ctx, "go", "build", "-o", program, "./examples/tutorial").Run())
	var reserved ports.Set
	defer reserved.Close()
	addresses := must(reserved.Addresses(2))
	url := "http://" + addresses[0]
	cluster := strings.TrimSpace(string(must(exec.CommandContext(ctx, program, "-new-cluster", "-peers", addresses[0]).Output())))
	first := []string{"-cluster", cluster, "-id=1", "-dir", dir, "-peers", addresses[0]}
	second := []string{"-cluster", cluster, "-id=2", "-dir", filepath.Join(scratch, "tutorial-removed"), "-address", addresses[1]}
	check(exec.CommandContext(ctx, program, append(first, "-init=bootstrap")...).Run())
	check(exec.CommandContext(ctx, program, append(second, "-init=join")...).Run())
	check(os.WriteFile(filepath.Join(dir, "cluster"), []byte(cluster), 0o600))

	run(program, append(first, "-snapshot-every=5"), func() {
		run(program, second, func() {
			insist(ctx, "POST", url+"/members", "add=2&address="+addresses[1])
			insist(ctx, "POST", url+"/members", "remove=2")
		})
		for i := range 20 {
			insist(ctx, "POST", url+"/write", fmt.Sprint(i, "=value ", i))
		}
	})
	run(program, append(first, "-snapshot-every=1000"), func() {
		insist(ctx, "POST", url+"/write", "0=")
		insist(ctx, "POST", url+"/write", "1=changed")
		insist(ctx, "POST", url+"/write", "log/ü=\x00\xff")
	})
}
