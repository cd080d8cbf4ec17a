package main

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/raft/raft/internal/testing/ports"
)

// writeKV leaves the directory of a killed member 1. Its snapshot knows the removed member 2, and its log goes on after that.
// It is the only member, because the addresses of others would be stored, and tests cannot rely on a port.
func writeKV(ctx context.Context, scratch, dir string) {
	program := filepath.Join(scratch, "kv.exe")
	check(exec.CommandContext(ctx, "go", "build", "-o", program, "./examples/kv").Run())
	var reserved ports.Set
	defer reserved.Close()
	port := must(reserved.Base(1, 2))
	first := fmt.Sprint("127.0.0.1:", port+1)
	second := fmt.Sprint("127.0.0.1:", port+2)
	url := "http://" + first

	run(program, []string{"-dir", dir, "-members", "1=" + first, "-snapshot-every=5"}, func() {
		run(program, []string{"-dir", filepath.Join(scratch, "kv-removed"), "-members", "1=" + first + ",2=" + second, "-id=2", "-join"}, func() {
			insist(ctx, "PUT", url+"/members/2", second)
			insist(ctx, "DELETE", url+"/members/2", "")
		})
		for i := range 20 {
			insist(ctx, "PUT", fmt.Sprint(url, "/keys/", i), fmt.Sprint("value ", i))
		}
	})
	run(program, []string{"-dir", dir, "-members", "1=" + first, "-snapshot-every=1000"}, func() {
		insist(ctx, "DELETE", url+"/keys/0", "")
		insist(ctx, "PUT", url+"/keys/1", "changed")
		insist(ctx, "PUT", url+"/keys/log/ü", "\x00\xff")
	})
}

// run starts a program, calls use, and kills the program.
func run(program string, args []string, use func()) {
	cmd := exec.Command(program, args...)
	check(cmd.Start())
	defer func() {
		check(cmd.Process.Kill())
		_ = cmd.Wait() // the error only says that the process was killed
	}()
	use()
}

// insist repeats a request until it succeeds.
func insist(ctx context.Context, method, url, body string) {
	for {
		response, err := http.DefaultClient.Do(must(http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))))
		if err == nil {
			check(response.Body.Close())
			if response.StatusCode == http.StatusOK {
				return
			}
		}
		check(ctx.Err())
		time.Sleep(50 * time.Millisecond)
	}
}
