//go:build unix

package rafthttp_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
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

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ci"
	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafthttp"
)

func TestNginxCarriesCluster(t *testing.T) {
	tier.Long(t)
	program := findNginx(t)
	for name, secure := range map[string]bool{"plain": false, "TLS ends at the proxy": true} {
		t.Run(name, func(t *testing.T) {
			ca := rafthttp.NewTestCA(t)
			d := newDeployment(t, func(cfg *rafthttp.Config) *tls.Config {
				if secure {
					useTLSToProxy(cfg, ca.Issue(cfg.ID), ca.Pool)
				}
				return nil
			})
			var proxies []*os.Process
			for id, backend := range d.addrs {
				dir, front := t.TempDir(), ports.Reserve(t)
				d.urls[id] = "http://" + front
				writeCertificates(t, dir, ca, id)
				proxies = append(proxies, startNginx(t, program, dir, nginxConfig(t, secure, front, backend)))
			}
			d.grow()
			reloadProxies(d, proxies)
			d.write([]byte("after the reload"))
			if secure {
				url := replaceOnce(t, d.urls[1], "http:", "https:")
				requireRefusal(t, ca, url, "No required SSL certificate")
				requireRefusal(t, ca, url, "403 Forbidden", ca.IssueTo("web"))
			}
		})
	}
}

func findNginx(t *testing.T) string {
	for _, name := range []string{"nginx", "/usr/sbin/nginx"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	ci.Missing(t, "nginx is not installed")
	return ""
}

// nginxConfig returns the manual's configuration, with other addresses, and without paths that need root.
func nginxConfig(t *testing.T, secure bool, front, backend string) string {
	page, err := os.ReadFile("../docs/core/rafthttp.md")
	require.NoError(t, err)
	blocks := regexp.MustCompile("(?s)```nginx\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	require.Len(t, blocks, 2)
	config := blocks[0][1]
	if secure {
		config = replaceOnce(t, config, "listen 8380;", blocks[1][1])
	}
	config = replaceOnce(t, config, "127.0.0.1:2380", backend)
	config = replaceOnce(t, config, "listen 8380", "listen "+front)
	paths := "access_log off;"
	for _, module := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		paths += fmt.Sprintf(" %s_temp_path %[1]s;", module)
	}
	return replaceOnce(t, config, "http {", "http { "+paths)
}

func replaceOnce(t *testing.T, text, old, replacement string) string {
	t.Helper()
	require.Equal(t, 1, strings.Count(text, old), "%q in %s", old, text)
	return strings.Replace(text, old, replacement, 1)
}

func writeCertificates(t *testing.T, dir string, ca rafthttp.TestCA, id uint64) {
	cert := ca.Issue(id)
	key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	require.NoError(t, err)
	for name, block := range map[string]*pem.Block{
		"ca.crt":     {Type: "CERTIFICATE", Bytes: ca.Cert.Raw},
		"member.crt": {Type: "CERTIFICATE", Bytes: cert.Certificate[0]},
		"member.key": {Type: "PRIVATE KEY", Bytes: key},
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), pem.EncodeToMemory(block), 0o600))
	}
}

func startNginx(t *testing.T, program, dir, config string) *os.Process {
	file := filepath.Join(dir, "nginx.conf")
	require.NoError(t, os.WriteFile(file, []byte(config), 0o600))
	cmd := exec.CommandContext(t.Context(), program, "-p", dir, "-c", file, "-g", "daemon off; pid nginx.pid; error_log stderr;")
	cmd.Stderr = t.Output()
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // SIGKILL would leave the worker running
	cmd.WaitDelay = time.Minute
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	return cmd.Process
}

// reloadProxies returns when all streams have left the old workers, and are connected again.
func reloadProxies(d *deployment, proxies []*os.Process) {
	awaitNewer := func(before []uint64) (connects []uint64) {
		d.await("all streams have a new connection", func() bool {
			connects = nil
			for i, stream := range allStreams(d.servers) {
				if stream.Active && stream.Connects > before[i] {
					connects = append(connects, stream.Connects)
				}
			}
			return len(connects) == len(before)
		})
		return connects
	}
	members := len(d.servers)
	before := awaitNewer(make([]uint64, 2*members*(members-1)))
	for _, proxy := range proxies {
		require.NoError(d.t, proxy.Signal(syscall.SIGHUP))
	}
	awaitNewer(before)
}

func allStreams(servers []*server) (streams []rafthttp.StreamStats) {
	for _, s := range servers {
		for _, peer := range s.transport.Stats().Peers {
			streams = append(streams, peer.Control, peer.Bulk)
		}
	}
	return streams
}

// requireRefusal checks that the proxy at url refuses a client with these certificates.
func requireRefusal(t *testing.T, ca rafthttp.TestCA, url, text string, certs ...tls.Certificate) {
	client := &http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.Pool, Certificates: certs}}}
	defer client.CloseIdleConnections()
	response, err := client.Get(url + rafthttp.Path)
	require.NoError(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.Contains(t, string(body), text)
}
