package main

import (
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/raftexample/internal/certs"
	"github.com/raft/raft/raftexample/internal/must"
)

// curl sends the request that a printed curl command describes. It uses a shell to split the
// command into words.
func curl(t *testing.T, line string) (status int) {
	t.Helper()
	// Each word ends with a zero byte, which no word contains.
	words, err := exec.Command("sh", "-c", `printf '%s\0' `+strings.TrimPrefix(strings.TrimSpace(line), "curl ")).Output()
	require.NoError(t, err, line)
	var files certs.Files
	method, body, user, url := "GET", "", "", ""
	args := strings.Split(strings.TrimSuffix(string(words), "\x00"), "\x00")
	for i := 0; i < len(args); i++ {
		if !strings.HasPrefix(args[i], "-") {
			url = args[i]
			continue
		}
		i++
		switch args[i-1] {
		case "-X":
			method = args[i]
		case "-d":
			body = args[i]
		case "-u":
			user = args[i]
		case "--cert":
			files.Cert = args[i]
		case "--key":
			files.Key = args[i]
		case "--cacert":
			files.CA = args[i]
		default:
			require.FailNow(t, "unknown flag", args[i-1])
		}
	}
	r := must.Do(http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body)))
	if name, password, found := strings.Cut(user, ":"); found {
		r.SetBasicAuth(name, password)
	}
	client := &http.Client{Timeout: patience, Transport: &http.Transport{TLSClientConfig: must.Do(clientTLS(files))}}
	defer client.CloseIdleConnections()
	resp, err := client.Do(r)
	require.NoError(t, err, line)
	require.NoError(t, resp.Body.Close())
	return resp.StatusCode
}

// requireCurl runs the three commands that the program has printed for the user.
func requireCurl(t *testing.T, p *process) {
	t.Helper()
	ran := 0
	for line := range strings.Lines(p.said()) {
		if strings.HasPrefix(line, "  curl ") {
			require.Less(t, curl(t, line), 300, line)
			ran++
		}
	}
	require.Equal(t, 3, ran, "%s", p.said())
}

func TestGreetingWorksWithTLSAndToken(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "it's here")
	files := must.Do(must.Do(certs.OpenAuthority(dir)).Member("raftexample", 1, []string{"localhost"}, time.Hour))
	token := filepath.Join(dir, "token")
	require.NoError(t, os.WriteFile(token, []byte("secret-secret-secret-secret\n"), 0o600))
	peer := ports.Reserve(t)
	common := []string{"--id", "1", "--cluster", "1=https://" + peer, "--listen-client", ":0", "--tick", "30ms",
		"--peer-cert", files.Cert, "--peer-key", files.Key, "--peer-ca", files.CA, "--client-cert", files.Cert, "--client-key", files.Key}
	for _, extra := range [][]string{{"--insecure"}, {"--client-ca", files.CA}, {"--token-file", token}, {"--client-ca", files.CA, "--token-file", token}} {
		p := launch(t, append(common[:len(common):len(common)], extra...)...)
		require.Eventually(t, func() bool { return strings.Contains(p.said(), "Ctrl-C stops it") }, patience, 10*time.Millisecond)
		require.Contains(t, p.said(), "https://127.0.0.1:")
		requireCurl(t, p)
		p.kill(t)
	}
}

func TestGreetingOnlyOnTerminal(t *testing.T) {
	file := must.Do(os.Create(filepath.Join(t.TempDir(), "log")))
	defer file.Close() //nolint:errcheck // an error does not matter
	require.True(t, (&options{}).greets(terminal{file}))
	require.False(t, (&options{format: formatJSON}).greets(terminal{file}), "programs read logs in JSON")
	require.False(t, (&options{}).greets(file))
	require.False(t, (&options{}).greets(io.Discard))
}

func TestGreetingURLMatchesCertificate(t *testing.T) {
	named := &x509.Certificate{DNSNames: []string{"a.example"}}
	numbered := &x509.Certificate{IPAddresses: []net.IP{net.IPv4(192, 0, 2, 1)}}
	for _, tt := range []struct {
		leaf      *x509.Certificate
		addr, url string
	}{
		{nil, "127.0.0.1:1", "http://127.0.0.1:1"},
		{nil, "[::]:1", "http://127.0.0.1:1"},
		{named, "0.0.0.0:1", "https://a.example:1"},
		{numbered, "127.0.0.1:1", "https://192.0.2.1:1"},
		{numbered, "192.0.2.1:1", "https://192.0.2.1:1"},
	} {
		require.Equal(t, tt.url, way{leaf: tt.leaf}.url(tt.addr))
	}
}
