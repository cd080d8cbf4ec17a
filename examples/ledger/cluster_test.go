//go:build unix

package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/raft/raft/examples/ledger/ledgerpb"
	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/replica/certs"
)

// The layers, by their headings on the page.
const onReplica, onCore = "On replica", "On the core"

const patience, poll = time.Minute, 20 * time.Millisecond

// cluster runs an assembled program as processes. Members are numbered from 0, and member 3 is added later.
type cluster struct {
	*testing.T
	layer, dir     string
	id             string // on the core
	addresses, web []string
	processes      [4]*exec.Cmd
	clients        []ledgerpb.LedgerClient
}

func newCluster(t *testing.T, layer string) *cluster {
	c := &cluster{T: t, layer: layer, dir: assemble(t, layer), addresses: ports.ReserveMany(t, 4), web: ports.ReserveMany(t, 4)}
	for i := range c.addresses {
		c.clients = append(c.clients, ledgerpb.NewLedgerClient(c.dial(i, customerName)))
	}
	t.Cleanup(func() {
		for i, process := range c.processes {
			if process != nil {
				_ = c.end(i, syscall.SIGKILL)
			}
			if t.Failed() {
				t.Logf("member %d:\n%s", i, c.output(i))
			}
		}
	})
	return c
}

func (c *cluster) command(i int, flags ...string) *exec.Cmd {
	args := []string{"-dir", fmt.Sprint("data", i), "-tls", "certs/members", "-http", c.web[i], "-address", c.addresses[i]}
	if c.layer == onCore {
		args = append(args, "-peers", strings.Join(c.addresses[:3], ","), "-id", fmt.Sprint(i+1), "-cluster", c.id, "-snapshot-every", "20")
	} else {
		args = append(args, "-peers", strings.Join(c.addresses[:max(3, i+1)], ","))
	}
	cmd := exec.Command(filepath.Join(c.dir, "service"), append(args, flags...)...)
	cmd.Dir = c.dir
	return cmd
}

// create starts a new member. mode is the core's value of -init.
func (c *cluster) create(i int, mode string) {
	if c.layer == onCore && c.id == "" {
		id, err := exec.Command(filepath.Join(c.dir, "service"), "-new-cluster", "-peers", strings.Join(c.addresses[:3], ",")).Output()
		require.NoError(c, err)
		c.id = strings.TrimSpace(string(id))
	}
	if c.layer == onCore {
		output, err := c.command(i, "-init", mode).CombinedOutput()
		require.NoError(c, err, "%s", output)
	}
	c.start(i)
}

func (c *cluster) start(i int, flags ...string) {
	log, err := os.OpenFile(filepath.Join(c.dir, fmt.Sprint("log", i)), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	require.NoError(c, err)
	defer log.Close()
	cmd := c.command(i, flags...)
	cmd.Stdout, cmd.Stderr = log, log
	require.NoError(c, cmd.Start())
	c.processes[i] = cmd
}

func (c *cluster) output(i int) string {
	text, _ := os.ReadFile(filepath.Join(c.dir, fmt.Sprint("log", i)))
	return string(text)
}

func (c *cluster) signal(signal syscall.Signal, members ...int) {
	for _, i := range members {
		require.NoError(c, c.processes[i].Process.Signal(signal))
	}
}

// end sends a signal, and returns how the process has exited.
func (c *cluster) end(i int, signal syscall.Signal) error {
	c.signal(signal, i)
	return c.wait(i)
}

func (c *cluster) wait(i int) error {
	defer func() { c.processes[i] = nil }()
	return c.processes[i].Wait()
}

func (c *cluster) tlsOf(name string) *tls.Config {
	config, err := certs.Load(filepath.Join(c.dir, "certs", name))
	require.NoError(c, err)
	return config
}

func (c *cluster) dial(i int, name string) *grpc.ClientConn {
	conn, err := grpc.NewClient(c.addresses[i], grpc.WithTransportCredentials(credentials.NewTLS(c.tlsOf(name))),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: poll, MaxDelay: poll}, MinConnectTimeout: patience}))
	require.NoError(c, err)
	c.Cleanup(func() { _ = conn.Close() })
	return conn
}

// request calls a member's second port, with a POST if there is a body. The status is 0 if no response came.
func (c *cluster) request(i int, config *tls.Config, path, body string) (status int, text string) {
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	request, err := http.NewRequestWithContext(c.Context(), method, "https://"+c.web[i]+path, strings.NewReader(body))
	require.NoError(c, err)
	client := http.Client{Timeout: patience, Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	all, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(all)
}

// reports scrapes a member, and checks the value of a series, which is a regular expression.
func (c *cluster) reports(i int, series, value string) bool {
	_, text := c.request(i, c.tlsOf(operatorName), "/metrics", "")
	return regexp.MustCompile(`(?m)^` + series + `\{cluster_id="ledger",.*\} ` + value + `$`).MatchString(text)
}

// leader returns the leader of the first three members, and the other two.
func (c *cluster) leader() (leader, second, third int) {
	require.Eventually(c, func() bool {
		leader = (leader + 1) % 3
		return c.reports(leader, "replica_leader", "1")
	}, patience, poll)
	return leader, (leader + 1) % 3, (leader + 2) % 3
}

func (c *cluster) raftctl(args ...string) {
	cmd := exec.CommandContext(c.Context(), filepath.Join(c.dir, "raftctl"), args...)
	cmd.Dir = c.dir
	cmd.Env = append(cmd.Environ(), "RAFTCTL_URL=https://"+c.web[0]+"/raft/", "RAFTCTL_CA=certs/ca.crt",
		"RAFTCTL_CERT=certs/ledger-operator/tls.crt", "RAFTCTL_KEY=certs/ledger-operator/tls.key")
	output, err := cmd.CombinedOutput()
	require.NoError(c, err, "%s", output)
}

// retry sends a transfer as the page tells clients to, beginning with member i. It returns nil if the test fails.
func (c *cluster) retry(i int, t *ledgerpb.TransferRequest) *ledgerpb.Receipt {
	ctx, cancel := context.WithTimeout(c.Context(), patience)
	defer cancel()
	for ; ; i = (i + 1) % 3 {
		receipt, err := c.clients[i].Transfer(ctx, t)
		if code := status.Code(err); code != codes.Aborted && code != codes.Unavailable {
			assert.NoError(c, err)
			return receipt
		}
		time.Sleep(poll)
	}
}

// requireBalance waits until member i can read. Its first result must be right.
func (c *cluster) requireBalance(i int, account string, want int64) {
	var response *ledgerpb.BalanceResponse
	require.Eventually(c, func() bool {
		response, _ = c.clients[i].Balance(c.Context(), &ledgerpb.BalanceRequest{Account: account})
		return response != nil
	}, patience, poll)
	require.Equal(c, want, response.Balance, "the balance of %s on member %d", account, i)
}

func deposit(account string) *ledgerpb.TransferRequest {
	return transfer(rand.Text(), bank, account, 1)
}
