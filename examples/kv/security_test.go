package main

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/examples/internal/processes"
	"github.com/raft/raft/replica/certs"
)

func TestAddressBeyondLoopbackNeedsTLSOrInsecure(t *testing.T) {
	for _, address := range []string{"0.0.0.0:1", "[::]:1", "two.example:1"} {
		members := map[uint64]string{1: "127.0.0.1:1", 2: address}
		require.Equal(t, errExposed, (&config{members: members}).secure(""))
		require.NoError(t, (&config{members: members, insecure: true}).secure(""))
	}
	cmd := processes.Command(t, "-dir", t.TempDir(), "-members", "1=0.0.0.0:1")
	cmd.Stderr = nil
	output, err := cmd.CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(output), errExposed.Error())
}

func TestPlainHTTPServesOnlyLocalPrograms(t *testing.T) {
	for _, tt := range []struct {
		host, origin     string
		insecure, served bool
	}{
		{"localhost:1", "", false, true},
		{"[::1]:1", "", false, true},
		{"", "", false, true},               // HTTP/1.0
		{"one.example:1", "", false, false}, // DNS rebinding, or a proxy
		{"one.example:1", "", true, true},
		{"localhost:1", "https://page.example", false, false},
	} {
		r := httptest.NewRequest("POST", "/bootstrap", nil)
		r.Host = tt.host
		r.Header.Set("Origin", tt.origin)
		require.Equal(t, tt.served, (&config{insecure: tt.insecure}).authorize(r) == nil, tt)
	}
}

// The status of another service could make a member store its directories, or stop for a loss of data.
func TestStatusOfAnotherServiceIsIgnored(t *testing.T) {
	dir := t.TempDir()
	ca, err := certs.OpenAuthority(filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key"), "ca")
	require.NoError(t, err)
	issue := func(name string) *tls.Config {
		files := certs.In(t.TempDir())
		require.NoError(t, ca.Issue(files.Cert, files.Key, certs.ForHosts(name, nil), 1000*time.Hour))
		require.NoError(t, ca.WriteTrusted(files.CA))
		config, err := files.Load(nil)
		require.NoError(t, err)
		return config
	}
	n := &node{config: config{tls: issue("members"), dial: dialTCP, logger: slog.New(slog.DiscardHandler)}}
	for name, want := range map[string]error{"members": nil, "web": errNotMember} {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"ID":2}`) }))
		server.TLS = issue(name)
		server.StartTLS()
		defer server.Close()
		_, err := n.askPeer(t.Context(), server.Listener.Addr().String())
		require.Equal(t, want, err)
	}
}
