package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafthttp"
)

// TestMain lets the tests run this binary as the program.
func TestMain(m *testing.M) {
	if os.Getenv("RUN_MAIN") != "" {
		main()
		return
	}
	m.Run()
}

// processes runs the program with real files and sockets.
type processes struct {
	*testing.T
	dir       string
	addresses []string // of three initial members, and one more
}

// newProcesses reserves a block of ports. It avoids port 0, because the system may give such a port to
// another test while no member listens there.
func newProcesses(t *testing.T) processes {
	const lowest, blocks, size = 20_000, 400, 5
	var err error
	for range blocks {
		var addresses []string
		if addresses, err = reserve(t, lowest+size*rand.IntN(blocks), size); err == nil {
			return processes{T: t, dir: t.TempDir(), addresses: addresses}
		}
	}
	t.Fatal("no block of ports is free:", err)
	return processes{}
}

// reserve keeps the first port of a block open until the test ends, as a lock. It returns the other addresses.
func reserve(t *testing.T, first, size int) (addresses []string, _ error) {
	lock, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", first))
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { _ = lock.Close() })
	for port := first + 1; port < first+size; port++ {
		l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			return nil, err
		}
		defer l.Close()
		addresses = append(addresses, l.Addr().String())
	}
	return addresses, nil
}

func (p processes) command(args ...string) *exec.Cmd {
	args = append(args, "-dir", p.dir, "-peers", strings.Join(p.addresses[:3], ","), "-snapshot-every", "10")
	cmd := exec.CommandContext(p.Context(), os.Args[0], args...)
	cmd.Env = append(os.Environ(), "RUN_MAIN=1")
	return cmd
}

func (p processes) newCluster() (id string) {
	output, err := p.command("-new-cluster").Output()
	require.NoError(p, err)
	return strings.TrimSpace(string(output))
}

func (p processes) start(args ...string) *exec.Cmd {
	cmd := p.command(args...)
	cmd.Stderr = p.Output()
	require.NoError(p, cmd.Start())
	p.Cleanup(func() { _ = cmd.Wait() })
	return cmd
}

// A living member answers within requestTimeout. Under Wine, a connection of a killed one may stay open and silent.
var httpClient = &http.Client{Timeout: 2 * requestTimeout}

func post(address, path string, body []byte) (result []byte, ok bool) {
	resp, err := httpClient.Post("http://"+address+path, "text/plain", bytes.NewReader(body))
	if err != nil {
		return nil, false
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return bytes.TrimSuffix(text, []byte("\n")), err == nil && resp.StatusCode == http.StatusOK
}

// request tries the addresses until one succeeds.
func (p processes) request(path string, body []byte, addresses ...string) (result []byte) {
	require.Eventually(p, func() (ok bool) {
		for _, address := range addresses {
			if result, ok = post(address, path, body); ok {
				break
			}
		}
		return ok
	}, time.Minute, 10*time.Millisecond)
	return result
}

func TestDemo(t *testing.T) {
	t.Parallel()
	p := newProcesses(t)
	p.start()
	p.request("/write", commandToSet("greeting", "hello"), p.addresses[0])
	require.NoError(t, p.command("-id", "4", "-init", "join").Run())
	fourth := p.start("-id", "4", "-address", p.addresses[3])
	p.request("/members", []byte("add=4&remove=3&address="+p.addresses[3]), p.addresses...)
	require.Equal(t, "hello", valueIn(p.request("/read", questionFor("greeting"), p.addresses[3])))
	if runtime.GOOS != "windows" {
		require.NoError(t, fourth.Process.Signal(syscall.SIGTERM))
		require.NoError(t, fourth.Wait())
	}
}

func TestKillLosesNoAcknowledgedWrite(t *testing.T) {
	t.Parallel()
	p := newProcesses(t)
	ids, cluster := []string{"1", "2", "3"}, p.newCluster()
	var running []*exec.Cmd
	for _, id := range ids {
		require.NoError(t, p.command("-id", id, "-cluster", cluster, "-init", "bootstrap").Run())
		running = append(running, p.start("-id", id, "-cluster", cluster))
	}
	p.request("/read", questionFor("key"), p.addresses[0]) // waits for a leader

	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	var acknowledged sync.Map
	var count atomic.Int64
	for client, address := range p.addresses[:3] {
		clients.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				key := fmt.Sprint(client, "-", i)
				if _, ok := post(address, "/write", commandToSet(key, key)); ok {
					acknowledged.Store(key, true)
					count.Add(1)
				}
			}
		})
	}
	require.Eventually(t, func() bool { return count.Load() > 50 }, time.Minute, time.Millisecond)
	for _, cmd := range running {
		require.NoError(t, cmd.Process.Kill())
	}
	cancel()
	clients.Wait()
	for i, id := range ids {
		require.Error(t, running[i].Wait())
		p.start("-id", id, "-cluster", cluster)
	}
	for key := range acknowledged.Range {
		for _, address := range p.addresses[:3] {
			require.Equal(t, key, valueIn(p.request("/read", questionFor(key.(string)), address)))
		}
	}
}

func TestWrongCommandLine(t *testing.T) {
	p := newProcesses(t)
	for args, want := range map[string]string{
		"-id 1":                   "not initialized",
		"-id 4":                   "-address",
		"-init join":              "need -id",
		"-id 1 -init yes":         "bootstrap or join",
		"-id 1 -new-cluster":      "only with -peers",
		"-cluster 0":              "above 0",
		"-cluster 4711":           "pass -id",
		"-force":                  "need -id",
		"-id 1 -force":            "not initialized",
		"-id 1 -force -init join": "not both",
		"-id 1 -listen 0.0.0.0:1": "pass -tls, or -insecure",
		"-id 1 -listen :1":        "pass -tls, or -insecure",
		"-id 1 -listen 127.0.0.1:1 -address one.example:1": "pass -tls, or -insecure",
		"-id 1 -tls missing":     "tls.crt",
		"-id 1 -tls a -insecure": "not both",
		"-tls a":                 "needs -id",
	} {
		output, err := p.command(strings.Fields(args)...).CombinedOutput()
		require.Error(t, err, args)
		require.Contains(t, string(output), want)
	}

	// To the demo, a port in use looks like the address of another server.
	taken, err := net.Listen("tcp", p.addresses[1])
	require.NoError(t, err)
	defer taken.Close()
	output, err := p.command().CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(output), "without -id")
	names, err := os.ReadDir(p.dir)
	require.NoError(t, err)
	require.Empty(t, names)
}

// Alone, member 1 would elect itself, while members 2 and 3 elect another leader.
func TestInitialMembersNeedTheSamePeers(t *testing.T) {
	p := processes{T: t, dir: t.TempDir(), addresses: []string{"one:1", "two:1", "three:1"}} // nothing connects
	cluster := p.newCluster()
	bootstrap := func(peers string) (string, error) {
		cmd := p.command("-id", "1", "-cluster", cluster, "-init", "bootstrap")
		cmd.Args = append(cmd.Args, "-peers", peers)
		output, err := cmd.CombinedOutput()
		return string(output), err
	}
	for _, peers := range []string{"one:1", "one:1,three:1,two:1", "one:1,two:1,three:1,four:1"} {
		output, err := bootstrap(peers)
		require.Error(t, err, peers)
		require.Contains(t, output, "the same -peers")
	}
	output, err := bootstrap("one:1,two:1,three:1")
	require.NoError(t, err, output)
}

// A new ext4 volume is not empty.
func TestNewVolumeHasNoData(t *testing.T) {
	for name, isData := range map[string]bool{"lost+found": false, "photos": true} {
		p := newProcesses(t)
		require.NoError(t, os.MkdirAll(filepath.Join(p.dir, "1", name), 0o700))
		output, err := p.command("-id", "1", "-cluster", p.newCluster(), "-init", "bootstrap").CombinedOutput()
		require.Equal(t, isData, err != nil, "%s: %s", name, output)
	}
	p := newProcesses(t)
	require.NoError(t, os.Mkdir(filepath.Join(p.dir, "lost+found"), 0o700))
	p.start()
	p.request("/read", questionFor("key"), p.addresses[0])
}

func TestPlainHTTPServesOnlyLocalPrograms(t *testing.T) {
	t.Parallel()
	for _, insecure := range []bool{false, true} {
		p := newProcesses(t)
		p.start(fmt.Sprint("-insecure=", insecure))
		p.request("/read", questionFor("key"), p.addresses[0])
		for _, tt := range []struct {
			host, origin string
			served       bool
		}{
			{"localhost", "", true},
			{"one.example", "", insecure}, // DNS rebinding, or a proxy
			{"localhost", "https://page.example", false},
		} {
			r, err := http.NewRequest("POST", "http://"+p.addresses[0]+"/read", bytes.NewReader(questionFor("key")))
			require.NoError(t, err)
			r.Host = tt.host
			r.Header.Set("Origin", tt.origin)
			resp, err := httpClient.Do(r)
			require.NoError(t, err)
			require.NoError(t, resp.Body.Close())
			require.Equal(t, tt.served, resp.StatusCode != http.StatusForbidden, tt)
		}
	}
}

func TestRequestWithoutAHostIsServed(t *testing.T) {
	w := httptest.NewRecorder()
	config{}.authorize(http.NotFoundHandler()).ServeHTTP(w, &http.Request{Method: "GET"})
	require.Equal(t, http.StatusNotFound, w.Code)
}

// A proxy on this server makes a stranger look local.
func TestPlainHTTPRefusesMembersBehindAProxy(t *testing.T) {
	t.Parallel()
	for _, insecure := range []bool{false, true} {
		p := newProcesses(t)
		p.start(fmt.Sprint("-insecure=", insecure))
		p.request("/read", questionFor("key"), p.addresses[0])
		for _, header := range []string{"X-Forwarded-For", "X-Real-Ip", "Forwarded"} {
			r, err := http.NewRequest("GET", "http://"+p.addresses[0]+rafthttp.Path, nil)
			require.NoError(t, err)
			r.Header.Set("Raft-Version", "1")
			r.Header.Set(header, "192.0.2.1")
			resp, err := httpClient.Do(r)
			require.NoError(t, err)
			require.NoError(t, resp.Body.Close())
			require.Equal(t, !insecure, resp.StatusCode == http.StatusForbidden, header)
		}
	}
}
