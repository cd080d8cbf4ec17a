package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ci"
	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/internal/certs"
	"github.com/raft/raft/raftexample/internal/must"
)

// patience is how long a test waits for a condition.
const patience = time.Minute

// asProgram is an environment variable that makes the test binary run as the program. Tests start
// their processes from this binary, so that the processes have the same build flags as the tests,
// such as -race.
const asProgram = "RAFTEXAMPLE_TEST_AS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		os.Exit(program(terminal{os.Stdout}))
	}
	os.Exit(m.Run())
}

// terminal is a file that cmdline.IsTerminal treats as a terminal.
type terminal struct{ *os.File }

func (terminal) Stat() (fs.FileInfo, error) {
	return fstest.MapFS{"tty": {Mode: fs.ModeDevice | fs.ModeCharDevice}}.Stat("tty")
}

// ran runs the program in this process. It returns the exit status, and what the program wrote.
func ran(t *testing.T, args ...string) (status int, out, errs string) {
	var stdout, stderr bytes.Buffer
	status = run(t.Context(), args, &stdout, &stderr)
	return status, stdout.String(), stderr.String()
}

// requireFails runs the program, which must end with this status and say why.
func requireFails(t *testing.T, status int, says string, args ...string) {
	t.Helper()
	got, _, errs := ran(t, args...)
	require.Equal(t, status, got, "%q: %s", args, errs)
	require.Contains(t, errs, says, args)
}

// process is one run of the program.
type process struct {
	cmd    *exec.Cmd
	exited chan struct{}
	mu     sync.Mutex
	output bytes.Buffer // standard output and standard error
}

// Write implements io.Writer.
func (p *process) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.output.Write(b)
}

func (p *process) said() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.output.String()
}

// launch starts the program. If the test fails, it shows the output of the program.
func launch(t *testing.T, args ...string) *process {
	t.Helper()
	return launchAs(t, func(*exec.Cmd) {}, args...)
}

// launchAs starts the program, after edit has changed the command.
func launchAs(t *testing.T, edit func(*exec.Cmd), args ...string) *process {
	t.Helper()
	p := &process{cmd: exec.Command(must.Do(os.Executable()), args...), exited: make(chan struct{})}
	p.cmd.Env = append(append(os.Environ(), asProgram+"=1"), raceEnv...)
	p.cmd.Stdout, p.cmd.Stderr = p, p
	p.cmd.Dir = t.TempDir()
	edit(p.cmd)
	require.NoError(t, p.cmd.Start())
	go func() {
		defer close(p.exited)
		_ = p.cmd.Wait() // process.wait reads the result from ProcessState
	}()
	t.Cleanup(func() {
		_ = p.cmd.Process.Kill() // it may have ended already
		<-p.exited
		if t.Failed() {
			t.Logf("%v said:\n%s", args, p.said())
		}
	})
	return p
}

func (p *process) signal(t *testing.T, sig os.Signal) {
	t.Helper()
	require.NoError(t, p.cmd.Process.Signal(sig))
}

func (p *process) wait(t *testing.T) int {
	t.Helper()
	select {
	case <-p.exited:
		return p.cmd.ProcessState.ExitCode()
	case <-time.After(patience):
		require.FailNow(t, "the process still runs", "%s", p.said())
		return -1
	}
}

func (p *process) kill(t *testing.T) {
	t.Helper()
	p.signal(t, syscall.SIGKILL)
	p.wait(t)
}

// machines are three processes with one member each.
type machines struct {
	t       *testing.T
	args    map[int][]string
	clients map[int]string
	running map[int]*process
}

func newMachines(t *testing.T) *machines {
	t.Helper()
	c := &machines{t: t, args: map[int][]string{}, clients: map[int]string{}, running: map[int]*process{}}
	var cluster []string
	addrs := ports.ReserveMany(t, 6)
	for id := 1; id <= 3; id++ {
		cluster = append(cluster, fmt.Sprintf("%d=http://%s", id, addrs[id-1]))
		c.clients[id] = addrs[id+2]
	}
	for id := 1; id <= 3; id++ {
		c.args[id] = []string{
			"--id", strconv.Itoa(id), "--cluster", strings.Join(cluster, ","), "--listen-client", c.clients[id],
			"--data", t.TempDir(), "--tick", "30ms", "--snapshot-entries", "200", "--request-timeout", "2s",
		}
		c.start(id)
	}
	return c
}

func (c *machines) start(id int) { c.running[id] = launch(c.t, c.args[id]...) }

var browser = &http.Client{Timeout: patience}

// ask sends a request. It returns status 0 if the member cannot be reached.
func ask(addr, method, path, body string) (int, string) {
	return askWith(browser, method, "http://"+addr+path, body)
}

func askWith(client *http.Client, method, url, body string) (int, string) {
	r, err := http.NewRequestWithContext(context.Background(), method, url, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	resp, err := client.Do(r)
	if err != nil {
		return 0, err.Error()
	}
	data, err := io.ReadAll(resp.Body)
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return 0, err.Error()
	}
	return resp.StatusCode, string(data)
}

// eventually repeats the request until the answer has the given status. It returns the body.
func eventually(t *testing.T, status int, addr, method, path, body string) (said string) {
	t.Helper()
	require.Eventually(t, func() bool {
		var got int
		got, said = ask(addr, method, path, body)
		return got == status
	}, patience, 10*time.Millisecond, "%s %s at %s", method, path, addr)
	return said
}

func (c *machines) eventually(status, id int, method, path, body string) string {
	c.t.Helper()
	return eventually(c.t, status, c.clients[id], method, path, body)
}

// leader waits until there is a leader, and returns its id.
func (c *machines) leader() int {
	c.t.Helper()
	leader := 0
	require.Eventually(c.t, func() bool {
		for id := range c.running {
			if status, body := ask(c.clients[id], "GET", "/status", ""); status == 200 && strings.Contains(body, `"role":"leader"`) {
				leader = id
				return true
			}
		}
		return false
	}, patience, 10*time.Millisecond, "a leader")
	return leader
}

func TestInterruptShutsDown(t *testing.T) {
	c := newMachines(t)
	leader := c.leader()
	c.eventually(204, leader, "PUT", "/kv/a", "1")
	for _, sig := range []os.Signal{os.Interrupt, syscall.SIGTERM} {
		leader := c.leader()
		p := c.running[leader]
		delete(c.running, leader)
		p.signal(t, sig)
		require.Zero(t, p.wait(t), "%s", p.said())
		require.NotContains(t, p.said(), "not handed over")
		next := c.leader()
		require.NotEqual(t, leader, next)
		require.Equal(t, "1", c.eventually(200, next, "GET", "/kv/a", ""))
		c.start(leader)
		c.eventually(200, leader, "GET", "/healthz", "")
	}
}

func TestInterruptWhileWaitingForOthers(t *testing.T) {
	addrs := ports.ReserveMany(t, 3)
	p := launch(t, "--id", "1", "--cluster", "1=http://"+addrs[0]+",2=http://"+addrs[1], "--listen-client", addrs[2])
	eventually(t, 503, addrs[2], "GET", "/healthz", "")
	p.signal(t, syscall.SIGTERM)
	require.Zero(t, p.wait(t), "%s", p.said())
}

func TestRemovedMemberExitStatus(t *testing.T) {
	c := newMachines(t)
	leader := c.leader()
	removed := 1 + leader%3
	c.eventually(204, leader, "DELETE", fmt.Sprint("/members/", removed), "")
	p := c.running[removed]
	delete(c.running, removed)
	require.Zero(t, p.wait(t), "%s", p.said())
	require.Contains(t, p.said(), "removed from the cluster")

	again := launch(t, c.args[removed]...)
	require.Equal(t, statusMisused, again.wait(t), "this status prevents further restarts")
	require.Contains(t, again.said(), "removed from the cluster")
	require.Contains(t, again.said(), "an id that was never used")
	c.eventually(204, leader, "PUT", "/kv/a", "1")
}

func TestInterruptTwiceEndsAtOnce(t *testing.T) {
	c := newMachines(t)
	leader := c.leader()
	// Keep a request in progress by never sending its body. After the first interrupt, the member
	// waits for this request instead of ending. The answer 100 shows that the server has begun to
	// handle the request.
	const put = "PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n"
	requireAnswer(t, open(t, c.clients[leader], put), "100 Continue")

	p := c.running[leader]
	p.signal(t, os.Interrupt)
	require.Eventually(t, func() bool { return strings.Contains(p.said(), "shutting down") }, patience, time.Millisecond)
	time.AfterFunc(2*sameSignal, func() { _ = p.cmd.Process.Signal(os.Interrupt) })
	require.Equal(t, 1, p.wait(t))
	require.Contains(t, p.said(), "at once")
}

// launchAll runs the program with its default ports, and waits for the greeting. If another process
// uses these ports, the test is skipped, or fails in CI.
func launchAll(t *testing.T, args ...string) *process {
	t.Helper()
	p := launch(t, append([]string{"--tick", "30ms"}, args...)...)
	require.Eventually(t, func() bool {
		select {
		case <-p.exited:
			return true
		default:
			return strings.Contains(p.said(), "curl")
		}
	}, patience, 10*time.Millisecond)
	if strings.Contains(p.said(), "address already in use") {
		ci.Missing(t, "a default port is taken: ", p.said())
	}
	require.Contains(t, p.said(), "curl")
	return p
}

func TestThreeMembersInOneProcess(t *testing.T) {
	p := launchAll(t)
	require.DirExists(t, filepath.Join(p.cmd.Dir, "raftexample-data", "2"))

	requireCurl(t, p)
	for _, addr := range []string{"127.0.0.1:12380", "127.0.0.1:22380", "127.0.0.1:32380"} {
		status, text := ask(addr, "GET", "/kv/greeting", "")
		require.Equal(t, 200, status)
		require.Equal(t, "hello", text)
	}
	// After its removal, a member is skipped at the next start.
	status, text := ask("127.0.0.1:12380", "DELETE", "/members/3", "")
	require.Equal(t, 204, status, text)
	require.Eventually(t, func() bool { return strings.Contains(p.said(), "has stopped") }, patience, 10*time.Millisecond)
	p.signal(t, os.Interrupt)
	require.Zero(t, p.wait(t))
	again := launchAll(t, "--data", filepath.Join(p.cmd.Dir, "raftexample-data"))
	require.Contains(t, again.said(), "not started")
	status, text = ask("127.0.0.1:22380", "GET", "/kv/greeting", "")
	require.Equal(t, 200, status, text)
	again.signal(t, syscall.SIGTERM)
	require.Zero(t, again.wait(t))
}

func TestFlagMisuse(t *testing.T) {
	for _, tt := range []struct{ args, says string }{
		{"--id 1", "--cluster"},
		{"--cluster 1=http://h:1", "--id"},
		{"--id 0 --cluster 1=http://h:1", "ids begin at 1"},
		{"--id x", "invalid value"},
		{"--cluster 1:http://h:1", "form 1=http://host:12379"},
		{"--cluster =http://h:1", "form"},
		{"--cluster 0=http://h:1", "form"},
		{"--id 1 --cluster 1=10.0.0.1:1", "must begin with http://"},
		{"--tick 100", "a duration, such as 90s"},
		{"--join", "--id and --cluster"},
		{"--listen-client 127.0.0.1:1", "--id and --cluster"},
		{"--tick 0s", "positive"},
		{"--request-timeout -1s", "positive"},
		{"--max-clients 0", "positive"},
		{"--log-level loud", "log-level"},
		{"--log-format xml", "text or json"},
		{"--unknown", "unknown"},
		{"--id 1 --cluster 1=http://h:1 something", "unexpected argument"},
	} {
		requireFails(t, statusMisused, tt.says, strings.Fields(tt.args)...)
	}
}

func TestDamagedDataExitStatus(t *testing.T) {
	for _, identity := range []bool{true, false} {
		data := t.TempDir()
		p, _, _ := alone(t, "--data", data)
		p.signal(t, syscall.SIGTERM)
		require.Zero(t, p.wait(t))
		require.NoError(t, filepath.WalkDir(filepath.Join(data, "1"), func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() || identity != (entry.Name() == "member.json") {
				return err
			}
			return os.WriteFile(path, []byte("noise"), 0o600)
		}))
		again := launch(t, "--id", "1", "--cluster", "1=http://127.0.0.1:1", "--listen-peer", "127.0.0.1:0", "--listen-client", "127.0.0.1:0", "--data", data)
		require.Equal(t, statusMisused, again.wait(t), "%v: %s", identity, again.said())
		require.Contains(t, again.said(), data, "the error names the data directory")
	}
}

func TestFlagsWithWindowsLineEnds(t *testing.T) {
	o := must.Do(parse(strings.Split("--id 1\r --cluster=1=http://h:1\r --cluster-name blue\r --listen-client :1\r", " ")))
	require.EqualValues(t, 1, o.member.ID)
	require.Equal(t, "blue", o.member.ClusterName)
	require.Equal(t, ":1", o.member.ClientAddr)
}

func TestStartErrorExitStatus(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	one := "1=http://" + ports.Reserve(t)
	for _, tt := range []struct {
		status int
		says   string
		args   []string
	}{
		{statusMisused, "member 2 is not in the cluster", []string{"--id", "2", "--data", t.TempDir()}},
		{statusMisused, "--insecure", []string{"--id", "1", "--data", t.TempDir(), "--listen-client", ":0"}},
		// A missing or unusable file gives exit status 1, not statusMisused. The file may still be
		// created or replaced, and the same command would then succeed.
		{1, file, []string{"--id", "1", "--data", file, "--listen-client", ports.Reserve(t)}},
		{1, file, []string{"--id", "1", "--data", t.TempDir(), "--token-file", file + ".missing"}},
		{1, "holds no token", []string{"--id", "1", "--data", t.TempDir(), "--token-file", file}},
	} {
		requireFails(t, tt.status, tt.says, append(tt.args, "--cluster", one)...)
	}
}

func TestFlagClusterInParts(t *testing.T) {
	three := []api.Member{{ID: 1, URL: "http://a:1"}, {ID: 2, URL: "http://b:1"}, {ID: 3, URL: "http://c:1"}}
	for name, lists := range map[string][]string{
		"one list":                               {"1=http://a:1,2=http://b:1,3=http://c:1"},
		"one flag for each":                      {"3=http://c:1", "1=http://a:1", "2=http://b:1"},
		"a member given twice with the same URL": {"1=http://a:1,2=http://b:1,3=http://c:1", "2=http://b:1"},
		"spaces and extra commas":                {" 1 = http://a:1 , 2=http://b:1,, 3=http://c:1, "},
		"from a file with Windows line ends":     {"1=http://a:1\r\n2=http://b:1\r\n3=http://c:1\r\n"},
		"semicolons":                             {"1=http://a:1;2=http://b:1; 3=http://c:1"},
	} {
		var f clusterFlag
		for _, list := range lists {
			require.NoError(t, f.Set(list), name)
		}
		require.Equal(t, three, f.members, name)
	}
	var f clusterFlag
	require.NoError(t, f.Set("1=http://a:1"))
	require.ErrorContains(t, f.Set("1=http://b:1"), "member 1 is given twice")
	require.ErrorContains(t, f.Set(" , "), "no member")
	require.ErrorIs(t, f.Set("2=http://b\xe4r:1"), errNotUTF8)
	require.ErrorIs(t, (&listFlag{}).Set("b\xe4r:1"), errNotUTF8)
}

func TestFlagListReplacesDefault(t *testing.T) {
	f := listFlag{items: []string{"default"}}
	require.Error(t, f.Set(""))
	require.Equal(t, []string{"default"}, f.items)
	require.NoError(t, f.Set("a, b"))
	require.NoError(t, f.Set("c"))
	require.Equal(t, []string{"a", "b", "c"}, f.items)

	args := []string{"--id", "1", "--cluster", "1=http://h:1", "--client-hosts", "x, y", "--client-hosts", "z"}
	o := must.Do(parse(args))
	require.Equal(t, []string{"x", "y", "z"}, o.member.ClientHosts)
}

func TestFlagEndpointsFromEnvironment(t *testing.T) {
	t.Setenv(endpointsVariable, "h:1, h:2")
	set := flag.NewFlagSet("", flag.ContinueOnError)
	r := remoteFlags(set)
	require.Equal(t, []string{"h:1", "h:2"}, r.endpoints.items)
	require.NoError(t, set.Parse([]string{"--endpoints", "h:3", "--endpoints", "h:4"}))
	require.Equal(t, []string{"h:3", "h:4"}, r.endpoints.items, "flags replace the environment")

	t.Setenv(endpointsVariable, "")
	require.Equal(t, []string{"127.0.0.1:12380"}, remoteFlagsWith(flag.NewFlagSet("", flag.ContinueOnError), "127.0.0.1:12380").endpoints.items)
}

func TestFlagFilesFromEnvironment(t *testing.T) {
	t.Setenv(caVariable, "ca.pem")
	t.Setenv(certVariable, "alice.pem")
	t.Setenv(keyVariable, "alice.key")
	t.Setenv(tokenVariable, "token")
	set := flag.NewFlagSet("", flag.ContinueOnError)
	r := remoteFlags(set)
	require.Equal(t, certs.Files{CA: "ca.pem", Cert: "alice.pem", Key: "alice.key"}, r.files)
	require.Equal(t, "token", r.tokenFile)
	require.NoError(t, set.Parse([]string{"--ca", "other.pem", "--token-file", ""}))
	require.Equal(t, "other.pem", r.files.CA, "flags replace the environment")
	require.Empty(t, r.tokenFile, "flags replace the environment")
}
