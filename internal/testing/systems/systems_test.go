// Package systems has only a test. It runs the examples on other systems, in the emulators of .ci/emulators.
package systems

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ci"
	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/internal/testing/tier"
)

type system struct{ os, arch, runner string }

var systems = []system{{"linux", "amd64", "env"}, {"linux", "arm64", "qemu-aarch64"}, {"windows", "amd64", "wine"}}

// example is a program with three members. Member n serves clients at the port base+clients+n.
type example struct {
	name    string
	clients int
	flags   func(base int) string
	// A request with this method for path+key+query writes the key. Its response, or else its body, is the new value.
	method, path, query, body string
}

var examples = []example{
	{name: "kv", method: "PUT", path: "/keys/", body: "value", flags: func(base int) string {
		return fmt.Sprintf("-snapshot-every=10 -members=1=127.0.0.1:%d,2=127.0.0.1:%d,3=127.0.0.1:%d", base+1, base+2, base+3)
	}},
	{name: "counters", method: "POST", path: "/", query: "?by=1", clients: 1000, flags: func(base int) string {
		return fmt.Sprint("-snapshot=500 -port=", base)
	}},
}

// In each round, each member is killed, misses enough writes to need a snapshot, and restarts on the next system.
func TestDirectoriesMoveAmongSystems(t *testing.T) {
	tier.Nightly(t)
	for _, s := range systems {
		if _, err := exec.LookPath(s.runner); err != nil {
			ci.Missing(t, s.runner, " is missing: run .ci/long emulators")
		}
	}
	for _, e := range examples {
		t.Run(e.name, func(t *testing.T) {
			c := newCluster(t, e)
			for id := 1; id <= 3; id++ {
				c.start(id, systems[id%3])
			}
			for id := 1; id <= 3; id++ {
				c.insist(id, e.method, "first", e.body) // a bootstrap may need all members
			}
			written := map[string]string{}
			for round := 1; round <= len(systems); round++ {
				for id := 1; id <= 3; id++ {
					c.kill(id)
					for range 25 {
						key := fmt.Sprint("key", len(written))
						response := c.insist(id%3+1, e.method, key, e.body)
						written[key] = cmp.Or(e.body, response)
					}
					next := systems[(id+round)%3]
					c.start(id, next)
					for key, value := range written {
						require.Equal(t, value, c.insist(id, "GET", key, ""), "%s on %v", key, next)
					}
					t.Logf("member %d has moved to %s/%s, and has all %d keys", id, next.os, next.arch, len(written))
				}
			}
		})
	}
}

type cluster struct {
	example
	t       *testing.T
	dir     string
	base    int
	running [4]*exec.Cmd
}

func newCluster(t *testing.T, e example) *cluster {
	c := &cluster{example: e, t: t, dir: t.TempDir()}
	for _, s := range systems {
		build := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-o", c.program(s), "../../../examples/"+e.name)
		build.Env = append(build.Environ(), "GOOS="+s.os, "GOARCH="+s.arch)
		output, err := build.CombinedOutput()
		require.NoError(t, err, "%s", output)
	}
	var reserved ports.Set
	t.Cleanup(reserved.Close)
	var err error
	c.base, err = reserved.Base(1, 2, 3, 1001, 1002, 1003)
	require.NoError(t, err)
	return c
}

func (c *cluster) program(s system) string { return filepath.Join(c.dir, s.os+"-"+s.arch+".exe") }

func (c *cluster) start(id int, s system) {
	args := append([]string{c.program(s), fmt.Sprint("-id=", id)}, strings.Fields(c.flags(c.base))...)
	cmd := exec.CommandContext(c.t.Context(), s.runner, args...)
	cmd.Dir = c.dir // each member makes its directory below this one
	log, err := os.OpenFile(filepath.Join(c.dir, fmt.Sprint("log", id)), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	require.NoError(c.t, err)
	defer log.Close()
	cmd.Stderr = log
	require.NoError(c.t, cmd.Start())
	c.running[id] = cmd
	c.t.Cleanup(func() { _ = cmd.Wait() }) // the test's context has killed it
}

// kill returns when the member's port is closed. Wine's server closes that, and the files, some time after the process has ended.
func (c *cluster) kill(id int) {
	require.NoError(c.t, c.running[id].Process.Kill())
	require.Error(c.t, c.running[id].Wait())
	require.Eventually(c.t, func() bool {
		conn, err := net.Dial("tcp", c.address(id))
		return err != nil || conn.Close() != nil
	}, time.Minute, 10*time.Millisecond)
}

func (c *cluster) address(id int) string { return fmt.Sprint("127.0.0.1:", c.base+c.clients+id) }

// insist repeats a request until it succeeds, and returns the response.
func (c *cluster) insist(id int, method, key, body string) string {
	client := http.Client{Timeout: 20 * time.Second}
	var text []byte
	for deadline := time.Now().Add(2 * time.Minute); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		request, err := http.NewRequest(method, "http://"+c.address(id)+c.path+key+c.query, strings.NewReader(body))
		require.NoError(c.t, err)
		response, err := client.Do(request)
		if err != nil {
			continue
		}
		text, err = io.ReadAll(response.Body)
		if errors.Join(err, response.Body.Close()) == nil && response.StatusCode == http.StatusOK {
			return strings.TrimSpace(string(text))
		}
	}
	log, _ := os.ReadFile(filepath.Join(c.dir, fmt.Sprint("log", id))) // it only explains the failure
	c.t.Fatalf("member %d does not serve %s %s; its last response is %q:\n%s", id, method, key, text, log)
	return ""
}
