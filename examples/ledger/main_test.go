//go:build unix

package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	reflectionpb "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"

	"github.com/raft/raft/examples/ledger/ledgerpb"
	"github.com/raft/raft/replica/certs"
)

// TestProgramsOfThePage builds both programs as docs/grpc.md says, and runs each as processes with TLS.
func TestProgramsOfThePage(t *testing.T) {
	for _, layer := range []string{onReplica, onCore} {
		t.Run(layer, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, layer)
			for _, step := range []func(){
				c.bootstrap, c.requestsApplyOnce, c.invalidRequestsAreRefused, c.strangersAreRefused, c.leaderIsKilled,
				c.majorityIsLost, c.leaderStopsGracefully, c.clientIsNoMember, c.memberIsAdded,
			} {
				step()
			}
		})
	}
}

func (c *cluster) bootstrap() {
	c.create(0, "bootstrap")
	if c.layer == onReplica { // first, because a complete cluster on loopback does not wait for the request
		require.Eventually(c, func() bool { return c.reports(0, "replica_leader", "0") }, patience, poll)
		c.raftctl("bootstrap")
	}
	c.create(1, "bootstrap")
	c.create(2, "bootstrap")
}

func (c *cluster) requestsApplyOnce() {
	for i := range 3 {
		require.Equal(c, ledgerpb.Receipt_DONE, c.retry(i, transfer("1", bank, "ann", 10)).GetVerdict())
		require.EqualValues(c, 7, c.retry(i, transfer("2", "ann", "bob", 3)).GetBalance())
		c.requireBalance((i+1)%3, "ann", 7)
	}
	require.Equal(c, ledgerpb.Receipt_REQUEST_ID_IN_USE, c.retry(0, transfer("2", "ann", "bob", 4)).GetVerdict())
	require.Equal(c, ledgerpb.Receipt_INSUFFICIENT_FUNDS, c.retry(0, transfer("3", "ann", "bob", 8)).GetVerdict())
	require.True(c, c.reports(0, "replica_log_sync_duration_seconds_count", "[1-9].*"))
}

func (c *cluster) invalidRequestsAreRefused() {
	later := deposit("ann")
	later.ProtoReflect().SetUnknown([]byte{15 << 3, 1})
	for _, t := range []*ledgerpb.TransferRequest{later, transfer("", bank, "ann", 1), transfer("4", "bob", "ann", -1), deposit(strings.Repeat("a", maxNameSize+1))} {
		_, err := c.clients[0].Transfer(c.Context(), t)
		require.Equal(c, codes.InvalidArgument, status.Code(err), t)
	}
}

func (c *cluster) strangersAreRefused() {
	_, err := ledgerpb.NewLedgerClient(c.dial(0, operatorName)).Transfer(c.Context(), deposit("ann"))
	require.Equal(c, codes.PermissionDenied, status.Code(err))
	for name, want := range map[string]codes.Code{operatorName: codes.PermissionDenied, customerName: codes.OK} {
		stream, err := reflectionpb.NewServerReflectionClient(c.dial(0, name)).ServerReflectionInfo(c.Context())
		require.NoError(c, err)
		// Recv returns the error.
		_ = stream.Send(&reflectionpb.ServerReflectionRequest{MessageRequest: &reflectionpb.ServerReflectionRequest_ListServices{}})
		_, err = stream.Recv()
		require.Equal(c, want, status.Code(err), name)
		require.NoError(c, stream.CloseSend())
	}

	path := map[string]string{onReplica: "/raft/remove", onCore: "/members"}[c.layer]
	code, text := c.request(0, c.tlsOf(customerName), path, "{}")
	require.Contains(c, text, "needs a certificate with the common name "+operatorName, code)
	code, _ = c.request(0, c.tlsOf(operatorName), "/write", "no command")
	require.GreaterOrEqual(c, code, http.StatusBadRequest)
	anonymous, err := certs.Files{CA: filepath.Join(c.dir, "certs/ca.crt")}.ClientConfig()
	require.NoError(c, err)
	code, _ = c.request(0, anonymous, "/metrics", "")
	require.Zero(c, code)
}

// whileWriting calls event between writes of eight clients, and returns how many writes were acknowledged.
func (c *cluster) whileWriting(account string, first int, event func()) int64 {
	var written atomic.Int64
	var over atomic.Bool
	var clients sync.WaitGroup
	for range 8 {
		clients.Go(func() {
			for !over.Load() && c.retry(first, deposit(account)) != nil {
				written.Add(1)
			}
		})
	}
	progress := func() {
		before := written.Load()
		assert.Eventually(c, func() bool { return written.Load() > before+30 }, patience, poll)
	}
	progress()
	event()
	progress()
	over.Store(true)
	clients.Wait()
	return written.Load()
}

func (c *cluster) leaderIsKilled() {
	leader, _, _ := c.leader()
	written := c.whileWriting("kill", leader, func() { _ = c.end(leader, syscall.SIGKILL) })
	c.start(leader)
	for i := range 3 {
		c.requireBalance(i, "kill", written)
	}
}

func (c *cluster) majorityIsLost() {
	leader, second, third := c.leader()
	// The signals take a moment, so a few writes may still succeed.
	var written int64
	var unknown *ledgerpb.TransferRequest
	var err error
	for ; err == nil; written++ {
		if written == 1 {
			c.signal(syscall.SIGSTOP, second, third)
		}
		unknown = deposit("lost")
		_, err = c.clients[leader].Transfer(c.Context(), unknown)
	}
	require.Equal(c, codes.Unavailable, status.Code(err), err)

	var read sync.WaitGroup
	read.Go(func() {
		_, err := c.clients[leader].Balance(c.Context(), &ledgerpb.BalanceRequest{Account: "lost"})
		assert.Equal(c, codes.Unavailable, status.Code(err), "a read without a majority")
	})
	_, err = c.clients[leader].Transfer(c.Context(), deposit("lost")) // it has stepped down by now
	read.Wait()
	require.Equal(c, codes.Aborted, status.Code(err), err)

	c.signal(syscall.SIGCONT, second, third)
	c.retry(second, unknown)
	c.requireBalance(third, "lost", written)
}

func (c *cluster) leaderStopsGracefully() {
	leader, second, third := c.leader()
	const traceID = "0af7651916cd43dd8448eb211c80319c"
	sampled := metadata.AppendToOutgoingContext(c.Context(), "traceparent", "00-"+traceID+"-b7ad6b7169203331-01")
	_, err := c.clients[leader].Transfer(sampled, deposit("traced"))
	require.NoError(c, err)

	// These clients do not retry. A call that the stop cuts off would be applied, but not counted.
	var written atomic.Int64
	var clients sync.WaitGroup
	for range 16 {
		clients.Go(func() {
			for {
				if _, err := c.clients[leader].Transfer(c.Context(), deposit("stop")); err != nil {
					return
				}
				written.Add(1)
			}
		})
	}
	assert.Eventually(c, func() bool { return written.Load() > 50 }, patience, poll)
	c.signal(syscall.SIGSTOP, second, third) // keeps the calls open
	time.Sleep(10 * poll)
	c.signal(syscall.SIGTERM, leader)
	assert.Eventually(c, func() bool {
		_, err := c.clients[leader].Transfer(c.Context(), &ledgerpb.TransferRequest{})
		return status.Code(err) == codes.Unavailable
	}, patience, poll)
	stalled := written.Load()
	c.signal(syscall.SIGCONT, second, third)
	assert.NoError(c, c.wait(leader))
	clients.Wait()
	require.Greater(c, written.Load(), stalled, "the open calls must succeed")
	c.requireBalance(second, "stop", written.Load())
	if c.layer == onReplica {
		require.Regexp(c, `"Name":"commit".*"TraceID":"`+traceID, c.output(leader))
		require.Equal(c, 1, strings.Count(c.output(leader), `"Name":"replica.Do"`), "only one call was sampled")
	}
	c.start(leader)
	c.requireBalance(leader, "stop", written.Load())
}

// clientIsNoMember runs a member's own directory and address with a client's certificate.
func (c *cluster) clientIsNoMember() {
	// Beyond loopback, a client's certificate does not name a member's host. Here, that of raftctl would.
	template := certs.ForHosts(customerName, nil)
	template.DNSNames, template.IPAddresses = []string{"client.example"}, nil
	ca, err := certs.OpenAuthority(filepath.Join(c.dir, "certs/ca.crt"), filepath.Join(c.dir, "certs/ca.key"), "")
	require.NoError(c, err)
	dir := filepath.Join(c.dir, "certs/remote-client")
	require.NoError(c, os.Mkdir(dir, 0o700))
	files := certs.In(dir)
	require.NoError(c, ca.Issue(files.Cert, files.Key, template, time.Hour))
	require.NoError(c, ca.WriteTrusted(files.CA))
	leader, impostor, _ := c.leader()
	_, err = ledgerpb.NewLedgerClient(c.dial(leader, "remote-client")).Transfer(c.Context(), deposit("remote"))
	require.NoError(c, err)

	require.NoError(c, c.end(impostor, syscall.SIGTERM))
	before := len(c.output(leader))
	c.start(impostor, "-tls", dir)
	require.Eventually(c, func() bool {
		return c.reports(impostor, "replica_leader_known", "0") && strings.Contains(c.output(leader)[before:], "certificate")
	}, patience, poll)
	client := ledgerpb.NewLedgerClient(c.dial(impostor, customerName))
	_, err = client.Balance(c.Context(), &ledgerpb.BalanceRequest{Account: "ann"})
	require.ErrorContains(c, err, "this member cannot read now")
	_ = c.end(impostor, syscall.SIGKILL)
	c.start(impostor)
	c.requireBalance(impostor, "remote", 1)
}

func (c *cluster) memberIsAdded() {
	c.create(3, "join")
	if c.layer == onReplica {
		c.raftctl("members", "add", c.addresses[3])
	} else {
		require.Eventually(c, func() bool {
			leader, _, _ := c.leader()
			_, status := c.request(leader, c.tlsOf(operatorName), "/status", "")
			code, _ := c.request(leader, c.tlsOf(operatorName), "/members", "add=4&address="+c.addresses[3])
			return code == http.StatusOK && strings.HasPrefix(status, fmt.Sprint("leader ", leader+1))
		}, patience, poll)
	}
	require.EqualValues(c, 7, c.retry(3, transfer("2", "ann", "bob", 3)).GetBalance())
	c.requireBalance(3, "ann", 7)
	require.Eventually(c, func() bool { return c.reports(3, "replica_voters", "4") }, patience, poll)
}
