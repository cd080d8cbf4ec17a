package clientport

import (
	"context"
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
	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica/certs"
)

// program serves clients at an address that its user chooses. In its flags, PEER and PORT are free ports.
type program struct {
	pkg                        string
	flags, tls                 string
	write, read, backup, probe string // requests
}

const exampleFlags = "-dir data -address PEER -peers PEER -http :PORT"

var programs = []program{
	{"examples/counters", exampleFlags, "-tls ..", "POST /visits?by=1", "GET /visits", "GET /raft/backup", "GET /raft/ready"},
	{"raftsql/examples/jobs", exampleFlags, "-tls ..", "POST /jobs", "GET /jobs", "GET /raft/backup", "GET /raft/ready"},
	{"raftsql/examples/notes", exampleFlags, "-tls ..", "POST /notes", "GET /notes?q=tea", "GET /raft/backup", "GET /raft/ready"},
	{
		"raftexample", "-id 1 -cluster 1=http://PEER -listen-client :PORT", "-client-cert ../tls.crt -client-key ../tls.key",
		"PUT /kv/a", "GET /kv/a", "GET /backup", "GET /healthz",
	},
}

// setup is what the user gives a program.
type setup struct {
	loopback, tls, insecure bool
	admin, client           string
}

func TestProgramsAdmitNoStranger(t *testing.T) {
	tier.Slow(t)
	race.Skip(t) // the programs are other processes
	ci.NeedGo(t)
	for _, p := range programs {
		t.Run(p.pkg, func(t *testing.T) {
			s := newSite(t, p)
			for _, tt := range []struct {
				name    string
				setup   setup
				refusal string
			}{
				{"nothing", setup{}, "-insecure"},
				{"TLS alone", setup{tls: true}, "-insecure"},
				{"a token in the clear", setup{admin: adminToken}, "-insecure"},
				{"a short token", setup{tls: true, admin: "admin"}, "at least 16"},
				{"loopback", setup{loopback: true}, ""},
				{"-insecure", setup{insecure: true}, ""},
				{"TLS and one token", setup{tls: true, admin: adminToken}, ""},
				{"TLS and two tokens", setup{tls: true, admin: adminToken, client: clientToken}, ""},
			} {
				t.Run(tt.name, func(t *testing.T) {
					cmd, url := s.command(t, tt.setup)
					if tt.refusal == "" {
						s.checkRequests(t, cmd, url, tt.setup)
						return
					}
					out, err := cmd.CombinedOutput()
					require.Error(t, err)
					require.Contains(t, string(out), tt.refusal)
					files, _ := os.ReadDir(cmd.Dir)
					require.Empty(t, files, "a refused start stores nothing")
				})
			}
		})
	}
}

// site is a directory with a built program and its certificates.
type site struct {
	program
	dir    string
	client *http.Client
}

func newSite(t *testing.T, p program) *site {
	dir := t.TempDir()
	out, err := exec.Command("go", "build", "-C", "../../"+p.pkg, "-buildvcs=false", "-o", filepath.Join(dir, "program.exe")).CombinedOutput()
	require.NoError(t, err, string(out))
	files := certs.In(dir)
	ca, err := certs.OpenAuthority(files.CA, filepath.Join(dir, "ca.key"), "test")
	require.NoError(t, err)
	require.NoError(t, ca.Issue(files.Cert, files.Key, certs.ForHosts("test", []string{"127.0.0.1"}), 1000*time.Hour))
	trust, err := certs.Files{CA: files.CA}.ClientConfig()
	require.NoError(t, err)
	transport := &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true}
	return &site{program: p, dir: dir, client: &http.Client{Transport: transport, Timeout: time.Minute}}
}

func (s *site) command(t *testing.T, with setup) (_ *exec.Cmd, url string) {
	dir, err := os.MkdirTemp(s.dir, "")
	require.NoError(t, err)
	address := ports.Reserve(t)
	listen := address
	if !with.loopback {
		listen = strings.TrimPrefix(address, "127.0.0.1")
	}
	flags := strings.NewReplacer("PEER", ports.Reserve(t), ":PORT", listen).Replace(s.flags)
	url = "http://" + address
	if with.tls {
		flags, url = flags+" "+s.tls, "https://"+address
	}
	if with.insecure {
		flags += " -insecure"
	}
	if s.pkg == "raftexample" && with.admin != "" {
		require.NoError(t, os.WriteFile(filepath.Join(s.dir, "token"), []byte(with.admin), 0o600))
		flags += " -token-file ../token"
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, filepath.Join(s.dir, "program.exe"), strings.Fields(flags)...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "RAFT_TOKEN="+with.admin, "RAFT_CLIENT_TOKEN="+with.client)
	return cmd, url
}

func (s *site) checkRequests(t *testing.T, cmd *exec.Cmd, url string, with setup) {
	cmd.Stderr = t.Output()
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the test's context has killed it
	status := func(request, token string) int { return s.status(url, request, token) }
	require.Eventually(t, func() bool { return status(s.write, with.admin)/100 == 2 }, time.Minute, 10*time.Millisecond)
	require.Equal(t, http.StatusOK, status(s.read, with.admin))
	if with.admin == "" {
		return
	}
	for _, request := range []string{s.write, s.read, s.backup, "GET /", "GET /raft/status"} {
		require.Equal(t, http.StatusUnauthorized, status(request, ""), request)
		require.Equal(t, http.StatusUnauthorized, status(request, adminToken+"x"), request)
	}
	require.Equal(t, http.StatusOK, status(s.backup, adminToken))
	require.Eventually(t, func() bool { return status(s.probe, "") == http.StatusOK }, time.Minute, 10*time.Millisecond)
	if with.client != "" && s.pkg != "raftexample" { // it has one kind of token
		require.Equal(t, http.StatusOK, status(s.write, clientToken))
		require.Equal(t, http.StatusUnauthorized, status(s.backup, clientToken))
	}
}

// status returns 0 if a request gets no response.
func (s *site) status(url, request, token string) int {
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequest(method, url+path, nil)
	if err != nil {
		return 0
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := s.client.Do(r)
	if err != nil {
		return 0
	}
	_ = response.Body.Close() // only the status matters
	return response.StatusCode
}
