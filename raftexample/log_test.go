//go:build unix

package main

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ports"
)

// memberInto starts a member that writes its standard error to the given file. It returns the
// process, and the member's address for clients.
func memberInto(t *testing.T, stderr *os.File, args ...string) (*process, string) {
	t.Helper()
	addrs := ports.ReserveMany(t, 2)
	p := launchAs(t, func(cmd *exec.Cmd) {
		cmd.Stderr = stderr
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // without a terminal, like a service
	}, append([]string{"--id", "1", "--cluster", "1=http://" + addrs[1], "--listen-client", addrs[0], "--tick", "30ms"}, args...)...)
	eventually(t, 204, addrs[0], "PUT", "/kv/a", "1")
	return p, addrs[0]
}

// fullPipe returns a pipe with a full buffer, so that further writes block.
func fullPipe(t *testing.T) (reader, writer *os.File) {
	t.Helper()
	reader, writer, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() { _ = errors.Join(reader.Close(), writer.Close()) })
	require.NoError(t, writer.SetWriteDeadline(time.Now().Add(100*time.Millisecond)))
	for err == nil {
		_, err = writer.Write(make([]byte, 1000))
	}
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	return reader, writer
}

func TestLogReaderMayEnd(t *testing.T) {
	reader, writer, err := os.Pipe()
	require.NoError(t, err)
	p, addr := memberInto(t, writer)
	require.NoError(t, errors.Join(reader.Close(), writer.Close()))
	status, _ := ask(addr, "POST", "/members/2?learner=true", "http://127.0.0.1:1") // this writes a log line
	require.Equal(t, 204, status)
	eventually(t, 204, addr, "PUT", "/kv/a", "1")
	require.Eventually(t, func() bool {
		_, all := ask(addr, "GET", "/metrics", "")
		return strings.Contains(all, "\nraftexample_log_dropped_lines_total ") &&
			!strings.Contains(all, "\nraftexample_log_dropped_lines_total 0\n")
	}, patience, 10*time.Millisecond)
	p.signal(t, syscall.SIGTERM)
	require.Zero(t, p.wait(t))
}

func TestLogReaderMayStall(t *testing.T) {
	_, writer := fullPipe(t)
	p, addr := memberInto(t, writer, "--log-level", "debug")
	eventually(t, 204, addr, "PUT", "/kv/a", "1")
	p.signal(t, syscall.SIGTERM)
	require.Zero(t, p.wait(t))
}

func TestCrashExitStatus(t *testing.T) {
	_, writer := fullPipe(t)
	p, _ := memberInto(t, writer)
	p.signal(t, syscall.SIGQUIT) // this ends a Go program like a panic
	require.Equal(t, 2, p.wait(t))
	require.NotEqual(t, statusMisused, p.cmd.ProcessState.ExitCode())
}

func TestSIGHUPReloadsService(t *testing.T) {
	// Under nohup, the test process ignores SIGHUP, and the member would inherit that setting.
	// After signal.Notify, the test process no longer ignores SIGHUP, so neither does the member.
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP)
	defer signal.Stop(signals)
	reader, writer, err := os.Pipe()
	require.NoError(t, err)
	p, addr := memberInto(t, writer)
	require.NoError(t, writer.Close())
	defer reader.Close() //nolint:errcheck // the file was only read
	p.signal(t, syscall.SIGHUP)
	require.NoError(t, reader.SetReadDeadline(time.Now().Add(patience)))
	said := ""
	for !strings.Contains(said, "msg=\"SIGHUP") {
		buf := make([]byte, 1000)
		n, err := reader.Read(buf)
		require.NoError(t, err, said)
		said += string(buf[:n])
	}
	eventually(t, 204, addr, "PUT", "/kv/a", "1")
	p.signal(t, syscall.SIGTERM)
	require.Zero(t, p.wait(t))
}

func TestSIGHUPEndsMembersOfTerminal(t *testing.T) {
	h := &hangUps{signals: make(chan os.Signal, 1), terminal: true}
	ctx, stop := h.untilClosed(t.Context())
	defer stop()
	require.NoError(t, ctx.Err())
	h.signals <- syscall.SIGHUP
	<-ctx.Done()
}
