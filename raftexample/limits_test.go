package main

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ci"
	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftexample/internal/certs"
	"github.com/raft/raft/raftexample/internal/must"
)

// The load from misbehaving clients, and what a member must achieve under it.
const (
	openClients      = 512
	stuckClients     = 1500 // the environment variable STUCK_CLIENTS overrides it
	mostMemoryKiB    = 300 << 10
	stuckAtPeers     = 400
	filledMiB        = 100 // data in the store before these clients connect
	answersInTime    = 10 * time.Second * raceOverhead
	requestOfStuck   = "PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000\r\n\r\n"
	readOfStuck      = "GET /kv/large-1 HTTP/1.1\r\nHost: localhost\r\n\r\n"
	batchReadOfStuck = "POST /batch HTTP/1.1\r\nHost: localhost\r\nContent-Length: 38\r\n\r\n" + `{"ops":[{"op":"get","key":"large-1"}]}`
	listOfStuck      = "GET /kv/?values=true HTTP/1.1\r\nHost: localhost\r\n\r\n"
	batchOfStuck     = "POST /batch HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2000000\r\n\r\n{\"ops\":["
)

// requireAnswer checks the first line of the answer on a connection.
func requireAnswer(t *testing.T, conn net.Conn, status string) {
	t.Helper()
	require.NoError(t, conn.SetReadDeadline(time.Now().Add(patience)))
	require.Contains(t, must.Do(bufio.NewReader(conn).ReadString('\n')), status)
}

// requireClosed waits until the member has closed the connection.
func requireClosed(t *testing.T, conn net.Conn) {
	t.Helper()
	require.NoError(t, conn.SetReadDeadline(time.Now().Add(patience)))
	require.NotErrorIs(t, must.Fail(io.Copy(io.Discard, conn)), os.ErrDeadlineExceeded, "the connection is still open")
}

// alone starts a cluster of one member, and returns it with its addresses for clients and peers.
func alone(t *testing.T, args ...string) (p *process, client, peer string) {
	t.Helper()
	addrs := ports.ReserveMany(t, 2)
	p = launch(t, append([]string{
		"--id", "1", "--cluster", "1=http://" + addrs[1], "--listen-client", addrs[0], "--tick", "30ms", "--log-level", "error",
	}, args...)...)
	eventually(t, 200, addrs[0], "GET", "/healthz", "")
	return p, addrs[0], addrs[1]
}

func residentKiB(t *testing.T, p *process) int {
	t.Helper()
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
	if err != nil {
		ci.Missing(t, "this system does not show the memory of a process: ", err)
	}
	for line := range strings.Lines(string(data)) {
		if rest, ok := strings.CutPrefix(line, "VmRSS:"); ok {
			return must.Do(strconv.Atoi(strings.Fields(rest)[0]))
		}
	}
	require.FailNow(t, "no VmRSS")
	return 0
}

// door is one address of a member, with the HTTP client and TLS configuration to reach it.
type door struct {
	addr string
	tls  *tls.Config // nil without TLS
	http *http.Client
}

// open sends bytes on a new connection. It ignores an error of the write, because the member may
// close the connection at once.
func open(t *testing.T, addr, send string) net.Conn {
	conn := must.Do(net.Dial("tcp", addr))
	t.Cleanup(func() { _ = conn.Close() })
	_, _ = io.WriteString(conn, send)
	return conn
}

// enter sends bytes on a new connection, over TLS if d.tls is set.
func (d door) enter(t *testing.T, send string) net.Conn {
	t.Helper()
	if d.tls == nil {
		return open(t, d.addr, send)
	}
	conn := tls.Client(open(t, d.addr, ""), d.tls)
	_, _ = io.WriteString(conn, send)
	return conn
}

// stuckAt returns functions that each open a connection and stop at a different point of the TLS
// handshake. Without TLS, it returns none.
func (d door) stuckAt(t *testing.T) []func() {
	t.Helper()
	if d.tls == nil {
		return nil
	}
	hello := helloOf(t, d.tls)
	return []func(){
		func() { open(t, d.addr, hello[:1]) },
		func() { open(t, d.addr, hello[:len(hello)/2]) },
		func() { open(t, d.addr, hello) },
	}
}

// helloOf returns the first bytes that a TLS client sends.
func helloOf(t *testing.T, cfg *tls.Config) string {
	t.Helper()
	client, server := net.Pipe()
	go func() { _ = tls.Client(client, cfg).HandshakeContext(t.Context()) }()
	buf := make([]byte, 16<<10)
	n, err := server.Read(buf)
	require.NoError(t, errors.Join(err, server.Close()))
	return string(buf[:n])
}

func (d door) ask(method, path, body string) (status int, said string) {
	url := "http://" + d.addr + path
	if d.tls != nil {
		url = "https://" + d.addr + path
	}
	return askWith(d.http, method, url, body)
}

// newcomer returns a client that makes a new connection for every request. Reusing a connection
// could fail, because a member with many connections may close the idle ones.
func newcomer(cfg *tls.Config) *http.Client {
	return &http.Client{
		Transport: &http.Transport{TLSClientConfig: cfg, DisableKeepAlives: true}, Timeout: answersInTime,
	}
}

// aloneOverTLS starts a cluster of one member, with TLS for clients and peers.
func aloneOverTLS(t *testing.T) (p *process, client, peer door) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "certs")
	addrs := ports.ReserveMany(t, 2)
	cluster := "1=https://" + addrs[1]
	asked(t, "certs", "--dir", dir, "--cluster", cluster)
	file := func(name string) string { return filepath.Join(dir, name) }
	p = launch(t, "--id", "1", "--cluster", cluster, "--listen-client", addrs[0], "--tick", "30ms", "--log-level", "error",
		"--peer-cert", file("member-1.pem"), "--peer-key", file("member-1.key"), "--peer-ca", file("ca.pem"),
		"--client-cert", file("member-1.pem"), "--client-key", file("member-1.key"))
	cfg := must.Do(clientTLS(certs.Files{CA: file("ca.pem"), Cert: file("member-1.pem"), Key: file("member-1.key")}))
	cfg.ServerName = "127.0.0.1"
	client = door{addr: addrs[0], tls: cfg, http: newcomer(cfg)}
	peer = door{addr: addrs[1], tls: cfg}
	require.Eventually(t, func() bool {
		status, _ := client.ask("GET", "/healthz", "")
		return status == 200
	}, patience, 10*time.Millisecond)
	return p, client, peer
}

// insist sends a request. Under the race detector, the member may be so slow that it answers with
// status 503. In that case, insist repeats the request.
func (d door) insist(method, path, body string) (status int, said string) {
	for start := time.Now(); time.Since(start) < answersInTime; {
		status, said = d.ask(method, path, body)
		if status != http.StatusServiceUnavailable || raceOverhead == 1 {
			break
		}
	}
	return status, said
}

func TestLimitsStuckClients(t *testing.T) {
	tier.Long(t)
	p, client, peer := alone(t)
	letThemGetStuck(t, p, door{addr: client, http: newcomer(nil)}, door{addr: peer})
}

func TestLimitsStuckTLSClients(t *testing.T) {
	tier.Long(t)
	p, client, peer := aloneOverTLS(t)
	letThemGetStuck(t, p, client, peer)
}

// letThemGetStuck connects many clients that get stuck at different points. Meanwhile it
// measures the memory of the member, and sends requests to it.
func letThemGetStuck(t *testing.T, p *process, client, peer door) {
	t.Helper()
	stuck := stuckClients
	if n, err := strconv.Atoi(os.Getenv("STUCK_CLIENTS")); err == nil {
		stuck = n
	}
	// Write some data first, so that the database uses its write buffers.
	for i := range filledMiB {
		status, _ := client.ask("PUT", fmt.Sprintf("/kv/large-%d", i%40), strings.Repeat("v", 1<<20))
		require.Equal(t, 204, status)
	}
	before := residentKiB(t, p)
	for range openClients {
		conn := client.enter(t, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
		requireAnswer(t, conn, "200")
	}
	ways, atPeers := client.stuckAt(t), peer.stuckAt(t)
	for i, sent := range []string{
		"", "G", "GET /kv/a HTTP/1.1\r\nX: ", readOfStuck,
		requestOfStuck + strings.Repeat("v", 900), requestOfStuck + strings.Repeat("v", 10<<10), batchOfStuck,
		strings.Repeat(readOfStuck, 20), strings.Repeat(batchReadOfStuck, 20), strings.Repeat(listOfStuck, 20),
	} {
		ways = append(ways, func() { client.enter(t, sent) })
		if i < 3 {
			atPeers = append(atPeers, func() { peer.enter(t, sent) })
		}
	}
	most := 0
	for i := range stuck {
		ways[i%len(ways)]()
		if i%(1+stuck/stuckAtPeers) == 0 {
			atPeers[i/(1+stuck/stuckAtPeers)%len(atPeers)]()
		}
		if i%100 == 0 {
			most = max(most, residentKiB(t, p))
		}
	}
	slowest := time.Duration(0)
	for i := range 20 {
		start := time.Now()
		status, body := client.insist("PUT", "/kv/small", strconv.Itoa(i))
		require.Equal(t, 204, status, body)
		status, body = client.insist("GET", "/kv/small", "")
		require.Equal(t, 200, status, body)
		require.Equal(t, strconv.Itoa(i), body)
		slowest = max(slowest, time.Since(start))
		most = max(most, residentKiB(t, p))
	}
	t.Logf("%d open and %d stuck clients: at most %d MiB, %d MiB before; a small write and read took at most %v",
		openClients, stuck, most>>10, before>>10, slowest)
	require.Less(t, slowest, answersInTime)
	require.Less(t, most, mostMemoryKiB*raceOverhead)
}

func TestLimitsIdleConnections(t *testing.T) {
	p, client, peer := alone(t, "--max-clients", "20", "--log-level", "warn")
	for _, tt := range []struct {
		name, addr string
		most       int
	}{{"clients", client, 20}, {"peers", peer, 256}} {
		var waiting []net.Conn
		for range tt.most + 10 {
			waiting = append(waiting, open(t, tt.addr, ""))
		}
		// There are too many connections, so the member must close the first one. The member also
		// closes connections whose headers are slow, so the log must show the cause.
		require.NoError(t, waiting[0].SetReadDeadline(time.Now().Add(patience)))
		require.ErrorIs(t, must.Fail(waiting[0].Read(make([]byte, 1))), io.EOF, tt.name)
		require.Eventually(t, func() bool { return strings.Contains(p.said(), fmt.Sprintf(" limit=%d ", tt.most)) }, patience, time.Millisecond)
		requireAnswer(t, open(t, tt.addr, "GET /none HTTP/1.1\r\nHost: localhost\r\n\r\n"), "404")
	}
}

func TestLimitsSlowHeader(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	_, client, peer := alone(t)
	for _, addr := range []string{client, peer} {
		requireClosed(t, open(t, addr, "GET / HTTP/1.1\r\nHost: localhost\r\n"))
	}
}

func TestLimitsSlowHandshake(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	_, client, peer := aloneOverTLS(t)
	for _, d := range []door{client, peer} {
		hello := helloOf(t, d.tls)
		slow := []net.Conn{open(t, d.addr, ""), open(t, d.addr, hello[:len(hello)/2]), open(t, d.addr, hello), d.enter(t, "GET / HTTP/1.1\r\n")}
		for _, conn := range slow {
			requireClosed(t, conn)
		}
	}
}

func TestLimitsLargeHeader(t *testing.T) {
	_, client, peer := alone(t)
	for _, addr := range []string{client, peer} {
		header := "X: " + strings.Repeat("x", 64<<10)
		requireAnswer(t, open(t, addr, "GET / HTTP/1.1\r\nHost: localhost\r\n"+header+"\r\n\r\n"), "431")
	}
}
