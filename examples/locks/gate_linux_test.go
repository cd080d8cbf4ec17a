package main

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/examples/internal/processes"
	"github.com/raft/raft/internal/testing/ci"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica/certs"
)

func buildRaftctl(t *testing.T) string {
	tier.Slow(t)
	ci.NeedGo(t)
	program := filepath.Join(t.TempDir(), "raftctl")
	out, err := exec.Command("go", "build", "-buildvcs=false", "-trimpath", "-o", program, "../../cmd/raftctl").CombinedOutput()
	require.NoError(t, err, "%s", out)
	return program
}

// pods are members with TLS, each on an IP address of its own. -peers lists the first three.
type pods struct {
	*processes.Cluster
	t             *testing.T
	root, program string
	certificate   func(id int) string // its name
}

func host(id int) string { return fmt.Sprint("127.0.0.", 10+id) }

func newPods(t *testing.T, certificate func(id int) string) *pods {
	p := &pods{t: t, root: t.TempDir(), program: buildRaftctl(t), certificate: certificate}
	for id := 1; id <= 4; id++ {
		p.must(id, "certs", "issue", "--dir", p.root, "--name", certificate(id), host(id))
	}
	p.must(1, "certs", "issue", "--dir", p.root, "--name", "app", "app")
	p.Cluster = processes.New(t, func(id int) []string {
		return []string{
			"-address", p.address(id), "-peers", p.address(1) + "," + p.address(2) + "," + p.address(3),
			"-dir", filepath.Join(p.root, fmt.Sprint(id)), "-tls", filepath.Join(p.root, certificate(id)),
			"-probes", fmt.Sprint("127.0.0.1:", p.Port()+1000+id),
		}
	})
	return p
}

func shared(int) string      { return "members" }
func separate(id int) string { return fmt.Sprint("member-", id) }

func (p *pods) address(id int) string { return fmt.Sprintf("%s:%d", host(id), p.Port()+id) }

func (p *pods) start(ids ...int) {
	p.Start(ids...)
	for _, id := range ids {
		p.Await(p.t.Context(), id, "raft/ready")
	}
}

// raftctl returns that command with the variables of a pod.
func (p *pods) raftctl(id int, args ...string) *exec.Cmd {
	cmd, files := exec.CommandContext(p.t.Context(), p.program, args...), certs.In(filepath.Join(p.root, p.certificate(id)))
	cmd.Env = []string{"RAFTCTL_CA=" + files.CA, "RAFTCTL_CERT=" + files.Cert, "RAFTCTL_KEY=" + files.Key}
	if p.Cluster != nil {
		cmd.Env = append(cmd.Env, "RAFTCTL_URL=https://"+p.address(id)+"/raft/")
	}
	return cmd
}

func (p *pods) must(id int, args ...string) {
	p.t.Helper()
	out, err := p.raftctl(id, args...).CombinedOutput()
	require.NoError(p.t, err, "%s", out)
}

func (p *pods) tls(certificate string) *tls.Config {
	config, err := certs.Load(filepath.Join(p.root, certificate))
	require.NoError(p.t, err)
	return config
}

// ask sends a request such as "GET /raft/status" to the first member, and returns the status of the response.
func (p *pods) ask(certificate, request string) int {
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(p.t.Context(), method, "https://"+p.address(1)+path, nil)
	require.NoError(p.t, err)
	response, err := (&http.Transport{TLSClientConfig: p.tls(certificate), DisableKeepAlives: true}).RoundTrip(r)
	require.NoError(p.t, err)
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	require.NoError(p.t, err)
	return response.StatusCode
}

func (p *pods) dial(certificate, address string) error {
	files, err := certs.Open(certs.In(filepath.Join(p.root, certificate)), nil, nil)
	require.NoError(p.t, err)
	conn, err := newTunnel(nil, p.tls(certificate), &gate{files: files}).Dial(p.t.Context(), address)
	if err != nil {
		return err
	}
	return conn.Close()
}

func TestClientIsNoMember(t *testing.T) {
	for name, certificate := range map[string]func(int) string{"one certificate": shared, "one for each member": separate} {
		t.Run(name, func(t *testing.T) {
			p := newPods(t, certificate)
			p.start(1, 2, 3)
			for request, status := range map[string]int{
				"POST /locks/a/acquire": 200, "GET /locks/a": 200, "GET /raft/ready": 200, "GET /raft/metrics": 200,
				"GET /raft/status": 403, "GET /raft/backup": 403, "POST /raft/restore": 403, "POST /raft/remove": 403, "GET /peer": 403,
			} {
				assert.Equal(t, status, p.ask("app", request), request)
			}
			assert.ErrorContains(t, p.dial("app", p.address(1)), "takes this member for a client")
			assert.NoError(t, p.dial(certificate(2), p.address(1)))
			assert.Equal(t, http.StatusOK, p.ask(certificate(2), "GET /raft/backup"))

			impostor, _, err := ports{listen: host(4) + ":0", certificates: filepath.Join(p.root, "app")}.open()
			require.NoError(t, err)
			server := &http.Server{Handler: http.NotFoundHandler()}
			defer server.Close()
			go func() { _ = server.Serve(impostor) }()
			assert.ErrorContains(t, p.dial(certificate(1), impostor.Addr().String()), "does not name that host")

			p.Start(4) // no other member lists it
			p.Await(t.Context(), 4, "raft/health")
			require.NoError(t, <-p.hook(4), "it has nothing to lose")
			p.must(2, "members", "add", p.address(4))
			p.Await(t.Context(), 4, "raft/ready")
		})
	}
}

// hook starts the preStop hook of the manifest in a pod. The channel gets its result.
func (p *pods) hook(id int) <-chan error {
	text, err := os.ReadFile(filepath.Join("deploy", "statefulset.yml"))
	require.NoError(p.t, err)
	command := regexp.MustCompile(`preStop:\s+exec:\s+command: \[raftctl, (.*)\]`).FindSubmatch(text)
	require.NotNil(p.t, command)
	args := strings.NewReplacer(`"`, "", "127.0.0.1:8000", p.address(id)).Replace(string(command[1]))
	cmd, done := p.raftctl(id, strings.Split(args, ", ")...), make(chan error, 1)
	go func() {
		out, err := cmd.CombinedOutput()
		if err != nil {
			err = fmt.Errorf("%w: %s", err, out)
		}
		done <- err
	}()
	return done
}

// oldHook is like hook, for the manifest of 0.14.
func (p *pods) oldHook(id int) <-chan error {
	done := make(chan error, 1)
	go func() {
		response, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/raft/ok-to-stop?wait=10m", p.Port()+1000+id))
		if err == nil {
			defer response.Body.Close()
			if response.StatusCode != http.StatusOK {
				err = fmt.Errorf("the hook has failed: %s", response.Status)
			}
		}
		done <- err
	}()
	return done
}

func requireHeld(t *testing.T, hooks ...<-chan error) {
	t.Helper()
	ended := func() bool { return slices.ContainsFunc(hooks, func(h <-chan error) bool { return len(h) > 0 }) }
	require.Never(t, ended, 2*time.Second, 10*time.Millisecond, "a hook has let its pod go")
}

func TestHooksHoldAPodBack(t *testing.T) {
	p := newPods(t, shared)
	p.Start(1)
	require.NoError(t, <-p.hook(1), "a pod that waits for the bootstrap has nothing to lose")
	p.Stop(1)
	p.start(1, 2, 3)

	p.Kill(3)
	old := p.oldHook(1)
	requireHeld(t, old)
	p.start(3)
	require.NoError(t, <-old)
	p.must(2, "ok-to-stop", "--wait", "20s") // a reservation by the open port would last for a minute

	hook, old := p.hook(1), p.oldHook(3)
	requireHeld(t, hook, old)
	p.Stop(2)
	requireHeld(t, hook, old)
	p.start(2)
	require.NoError(t, <-hook)
	requireHeld(t, p.hook(2))
}
