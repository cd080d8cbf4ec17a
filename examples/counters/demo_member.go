package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

// demoDirVariable is set in the environment of the demo's members. It names the demo's directory.
const demoDirVariable = "COUNTERS_DEMO_DIR"

// runInDemo is the program of a member that the demo has started. Its standard input is a pipe from
// the demo, which closes if the demo is killed. The member then stops, and cleans up in its place.
func runInDemo(cfg replica.Config, clients string) error {
	signal.Ignore(os.Interrupt, syscall.SIGHUP, syscall.SIGQUIT) // the demo gets these from the terminal, too
	signal.Reset(syscall.SIGTERM)
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer cancel()
		_, _ = io.Copy(io.Discard, os.Stdin) // an error also means that the demo is gone
	}()
	err := run(ctx, cfg, clients, "")
	if ctx.Err() != nil {
		return os.RemoveAll(os.Getenv(demoDirVariable))
	}
	return err
}

// demoMember is a member as the demo sees it: a process that runs this program with -id.
type demoMember struct {
	id, port int
	dir      string

	process   *os.Process   // nil while the member is down
	exited    chan struct{} // closed when the process has ended
	serving   bool          // the process has answered a read
	stoppedAt time.Time
}

func (m *demoMember) start() error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	logFile, err := os.OpenFile(m.logPath(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer logFile.Close()
	cmd := exec.Command(program, "-id", strconv.Itoa(m.id), "-port", strconv.Itoa(m.port), "-dir", m.dir)
	cmd.Env = append(os.Environ(), demoDirVariable+"="+m.dir, "RAFT_CLIENT_TOKEN=") // the printed lines send no token
	cmd.Stderr = logFile
	if _, err := cmd.StdinPipe(); err != nil { // stays open until Wait returns
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	m.process = cmd.Process
	m.exited = make(chan struct{})
	go func() {
		_ = cmd.Wait() // the log has the reason
		close(m.exited)
	}()
	return nil
}

func (m *demoMember) startError() error {
	lines, _ := os.ReadFile(m.logPath()) // the error is of use without them, too
	return fmt.Errorf("member %d exited during startup. If its port is in use, choose other ports with -port. "+
		"Its output:\n%s", m.id, lines)
}

func (m *demoMember) hasExited() bool {
	select {
	case <-m.exited:
		return true
	default:
		return false
	}
}

func (m *demoMember) noteExit() {
	m.process = nil
	m.serving = false
	m.stoppedAt = time.Now()
}

func (m *demoMember) kill() {
	if m.process != nil {
		_ = m.process.Kill() // it may have ended already
		<-m.exited
	}
}

// killCommand returns a line for the user's shell.
func (m *demoMember) killCommand() string {
	if runtime.GOOS == "windows" {
		return fmt.Sprintf("taskkill -F -PID %d", m.process.Pid) // Git Bash takes /F for a path
	}
	return fmt.Sprintf("kill -9 %d", m.process.Pid)
}

func (m *demoMember) logPath() string { return filepath.Join(m.dir, strconv.Itoa(m.id)+".log") }

func (m *demoMember) url() string { return "http://" + loopback(m.port+1000+m.id) }

func (m *demoMember) answersReads(ctx context.Context) bool {
	var visits int
	return m.get(ctx, "/visits", &visits) == nil
}

func (m *demoMember) leads(ctx context.Context) bool {
	var status admin.Status
	err := m.get(ctx, "/raft/status", &status)
	return err == nil && status.Leader != 0 && status.Leader == status.Asked
}

// get sends a request to the member, and decodes its JSON answer into result.
func (m *demoMember) get(ctx context.Context, path string, result any) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, m.url()+path, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(os.Getenv("RAFT_TOKEN"))) // the members inherit it
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return json.NewDecoder(response.Body).Decode(result)
}
