// Package repotests has the tests of the tutorial that need this repository: its guide, and its earlier releases.
// Users do not copy them.
package repotests

import (
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ports"
)

const root = "../../.."

// build compiles the tutorial of a source tree, under the name that it has in the guide.
func build(t *testing.T, source string) (program string) {
	program = filepath.Join(t.TempDir(), "service")
	if runtime.GOOS == "windows" {
		program += ".exe"
	}
	compile(t, source, "./examples/tutorial", program)
	return program
}

func compile(t *testing.T, source, pkg, program string) {
	cmd := exec.Command("go", "build", "-trimpath", "-o", program, pkg)
	cmd.Dir = source
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", output)
}

// service runs the members of one cluster as processes.
type service struct {
	*testing.T
	dir       string
	cluster   uint64
	addresses map[int]string
	running   map[int]*exec.Cmd
}

func newService(t *testing.T, cluster uint64, dir string) *service {
	return &service{T: t, dir: dir, cluster: cluster, addresses: map[int]string{}, running: map[int]*exec.Cmd{}}
}

func (s *service) address(id int) string {
	if s.addresses[id] == "" {
		s.addresses[id] = ports.Reserve(s)
	}
	return s.addresses[id]
}

func (s *service) command(program string, id int, args ...string) *exec.Cmd {
	flags := fmt.Sprintf("-cluster %d -id %d -address %s -snapshot-every 20", s.cluster, id, s.address(id))
	cmd := exec.Command(program, append(append(strings.Fields(flags), "-dir", s.dir), args...)...)
	cmd.Stderr = s.Output()
	return cmd
}

func (s *service) start(program string, id int, args ...string) {
	cmd := s.command(program, id, args...)
	require.NoError(s, cmd.Start())
	s.running[id] = cmd
	s.Cleanup(func() { s.kill(id) })
}

func (s *service) kill(id int) {
	if cmd := s.running[id]; cmd != nil {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		delete(s.running, id)
	}
}

func (s *service) peers() string { return s.address(1) + "," + s.address(2) + "," + s.address(3) }

// chooseClusterID lets the program make an id for the members 1 to 3.
func (s *service) chooseClusterID(program string) {
	output, err := exec.Command(program, "-new-cluster", "-peers", s.peers()).Output()
	require.NoError(s, err)
	_, err = fmt.Sscan(string(output), &s.cluster)
	require.NoError(s, err)
}

// bootstrap starts the members 1 to 3.
func (s *service) bootstrap(program string) {
	for id := 1; id <= 3; id++ {
		require.NoError(s, s.command(program, id, "-peers", s.peers(), "-init", "bootstrap").Run())
		s.start(program, id)
	}
}

func (s *service) add(program string, id int, args ...string) {
	require.NoError(s, s.command(program, id, "-init", "join").Run())
	s.start(program, id, args...)
	require.Eventually(s, func() bool {
		for leader := range s.running {
			if _, ok := s.post(leader, "/members", fmt.Sprintf("add=%d&address=%s", id, s.address(id))); ok {
				return true
			}
		}
		return false
	}, time.Minute, 10*time.Millisecond)
}

func (s *service) post(id int, path, body string) (result string, ok bool) {
	resp, err := http.Post("http://"+s.address(id)+path, "text/plain", strings.NewReader(body))
	if err != nil {
		return "", false
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return strings.TrimSuffix(string(text), "\n"), err == nil && resp.StatusCode == http.StatusOK
}

// insist repeats a request until it succeeds.
func (s *service) insist(id int, path, body string) (result string) {
	s.Helper()
	require.Eventually(s, func() (ok bool) {
		result, ok = s.post(id, path, body)
		return ok
	}, time.Minute, time.Millisecond)
	return result
}
