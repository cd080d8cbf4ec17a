package member_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/sys/checked"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/internal/certs"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/member"
	"github.com/raft/raft/rafthttp"
	replicacerts "github.com/raft/raft/replica/certs"
)

func newAuthority(t *testing.T) *certs.Authority {
	return must.Do(certs.OpenAuthority(t.TempDir()))
}

func memberFiles(a *certs.Authority, id uint64) certs.Files {
	return must.Do(a.Member("raftexample", id, nil, time.Hour))
}

// secured returns a cluster without members. Members that start later use TLS.
func secured(t *testing.T, base member.Config) *cluster {
	t.Helper()
	c := prepare(t, base)
	c.scheme, c.authority = "https", newAuthority(t)
	return c
}

// presenting returns a TLS configuration with the certificate in the files, if there is one.
func presenting(files certs.Files) *tls.Config {
	cfg := &tls.Config{InsecureSkipVerify: true}
	if certs.Enabled(files) {
		cfg.Certificates = []tls.Certificate{must.Do(tls.LoadX509KeyPair(files.Cert, files.Key))}
	}
	return cfg
}

// dialTLS performs a TLS handshake with the address, and returns the error.
func dialTLS(t *testing.T, addr string, files certs.Files) error {
	t.Helper()
	conn, err := tls.Dial("tcp", addr, presenting(files))
	if err != nil {
		return err
	}
	defer conn.Close() //nolint:errcheck // nothing was written
	require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
	// In TLS 1.3, the client learns that it was refused only when it reads.
	_, err = conn.Read(make([]byte, 1))
	return err
}

func TestTLSPeersNeedCertificates(t *testing.T) {
	c := secured(t, member.Config{})
	c.startAll(3)
	c.leader()
	c.put(1, "a", "1")
	require.Equal(t, "1", c.get(2, "a"))
	c.must(204, c.follower(), "POST", "/members/2/leader", "")

	client := must.Do(c.authority.Client("alice", time.Hour))
	elsewhere := must.Do(c.authority.Member("another", 2, nil, time.Hour))
	// This one is for clients and servers, and names the members' host.
	service := certs.Files{Cert: filepath.Join(t.TempDir(), "web.pem"), Key: filepath.Join(t.TempDir(), "web.key")}
	ca := must.Do(replicacerts.OpenAuthority(client.CA, filepath.Join(filepath.Dir(client.CA), "ca.key"), ""))
	require.NoError(t, ca.Issue(service.Cert, service.Key, replicacerts.ForHosts("web", []string{"127.0.0.1"}), time.Hour))
	for name, files := range map[string]certs.Files{
		"another service's":             service,
		"no certificate":                {},
		"another authority's":           memberFiles(newAuthority(t), 2),
		"a client's":                    client,
		"a member's of another cluster": elsewhere,
	} {
		require.ErrorContains(t, dialTLS(t, c.addrs[1], files), "certificate", name)
	}
}

// peerStatus sends a request to member 1's address for peers, with the given certificate if there
// is one. It returns the status.
func (c *cluster) peerStatus(as certs.Files, method, path string, header http.Header) int {
	c.t.Helper()
	client := &http.Client{
		Timeout:   patience,
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: presenting(as)},
	}
	r := must.Do(http.NewRequestWithContext(c.t.Context(), method, c.url(1)+path, nil))
	r.Header = header.Clone()
	if path != rafthttp.Path {
		r.Header.Set("Raft-Sum", member.RequestSum(r, nil))
	}
	resp := must.Do(client.Do(r))
	require.NoError(c.t, resp.Body.Close())
	return resp.StatusCode
}

// hello returns the headers for a stream to member 1.
func hello(from int, scheme string) http.Header {
	h := http.Header{"Connection": {"Upgrade"}, "Upgrade": {"raft-stream"}}
	for name, value := range map[string]string{
		"Raft-Version": "1", "Raft-Cluster": strconv.FormatUint(member.ClusterID("raftexample"), 10),
		"Raft-From": strconv.Itoa(from), "Raft-To": "1", "Raft-Stream": "control", "Raft-Url": scheme + "://127.0.0.1:1",
		"Raft-Checks": "crc32c", "Raft-Instance": "1", "Raft-Progress": "1s",
	} {
		h.Set(name, value)
	}
	var summed []byte
	for _, name := range []string{"Checks", "Version", "Cluster", "From", "To", "Stream", "Url", "Max-Frame"} {
		summed = fmt.Appendln(summed, h.Get("Raft-"+name))
	}
	h.Set("Raft-Sum", fmt.Sprintf("%08x", checked.Sum(summed)))
	return h
}

func TestTLSCertificateOfOtherMember(t *testing.T) {
	c := secured(t, member.Config{})
	c.startAll(1)
	c.leader()
	two := memberFiles(c.authority, 2)
	require.Equal(t, 401, c.peerStatus(two, "GET", "/raft/v1/stream", hello(3, "https")))
	require.Equal(t, 101, c.peerStatus(two, "GET", "/raft/v1/stream", hello(2, "https")))

	// A sender that is not in the cluster must not change the members.
	id := http.Header{"Raft-Cluster-Id": {strconv.FormatUint(member.ClusterID("raftexample"), 16)}}
	require.Equal(t, 403, c.peerStatus(two, "DELETE", "/raftexample/v1/members/1", id))
	require.Equal(t, 200, c.peerStatus(two, "GET", "/raftexample/v1/membership?member=2", id))
}

func TestUnknownMembersAreLimited(t *testing.T) {
	c := newCluster(t, 1, member.Config{})
	c.leader()
	admitted := 0
	for id := 100; id < 140; id++ {
		switch status := c.peerStatus(certs.Files{}, "GET", "/raft/v1/stream", hello(id, "http")); status {
		case 101:
			admitted++
		default:
			require.Equal(t, 403, status)
		}
	}
	require.Equal(t, 16, admitted)
	require.Equal(t, 101, c.peerStatus(certs.Files{}, "GET", "/raft/v1/stream", hello(100, "http")), "a member that was admitted before is admitted again")
}

func TestTLSCertificatesAreReloaded(t *testing.T) {
	c := secured(t, member.Config{})
	c.startAll(2)
	c.put(c.leader(), "a", "1")
	away := c.follower()
	c.shutdown(away)

	// Both members get certificates from a new authority. The stopped member restarts with its new
	// certificate. The running member must accept that certificate without a restart.
	stayed := 3 - away
	fresh := newAuthority(t)
	for id := range c.addrs {
		replaceFiles(t, memberFiles(c.authority, id), memberFiles(fresh, id))
	}
	c.authority = nil
	cfg := c.config(away)
	cfg.TLS = memberFiles(fresh, away)
	c.start(cfg)
	c.put(stayed, "a", "2")
}

func replaceFiles(t *testing.T, old, fresh certs.Files) {
	t.Helper()
	for from, to := range map[string]string{fresh.Cert: old.Cert, fresh.Key: old.Key, fresh.CA: old.CA} {
		require.NoError(t, os.WriteFile(to, must.Do(os.ReadFile(from)), 0o600))
	}
}

func TestTLSAndTokenOfClients(t *testing.T) {
	a := newAuthority(t)
	files := memberFiles(a, 1)
	token := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(token, []byte("0123456789abcdef\n"), 0o600))
	c := newCluster(t, 1, member.Config{ClientTLS: files, TokenFile: token})
	alice := must.Do(a.Client("alice", time.Hour))
	cert := must.Do(tls.LoadX509KeyPair(alice.Cert, alice.Key))
	pem := must.Do(os.ReadFile(alice.CA))
	pool := x509.NewCertPool()
	require.True(t, pool.AppendCertsFromPEM(pem))
	trust := &tls.Config{RootCAs: pool}

	c.client.Transport = &http.Transport{TLSClientConfig: trust}
	require.ErrorContains(t, must.Fail(c.ask(1, "GET", "/status", "")), "certificate required")

	trust = trust.Clone()
	trust.Certificates = []tls.Certificate{cert}
	c.client.Transport = &http.Transport{TLSClientConfig: trust}
	c.must(401, 1, "GET", "/status", "")
	c.must(200, 1, "GET", "/healthz", "")

	c.client.Transport = withToken{c.client.Transport, "0123456789abcdef"}
	c.put(1, "a", "1")
}

// withToken adds a bearer token to requests.
type withToken struct {
	http.RoundTripper
	token string
}

func (w withToken) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+w.token)
	return w.RoundTripper.RoundTrip(r)
}

func TestConfigFilesUnusable(t *testing.T) {
	a := newAuthority(t)
	good := memberFiles(a, 1)
	short := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(short, []byte("secret"), 0o600))
	for name, edit := range map[string]func(*member.Config){
		"no such certificate":        func(c *member.Config) { c.TLS.Cert += "x" },
		"no such CA":                 func(c *member.Config) { c.TLS.CA += "x" },
		"an invalid CA":              func(c *member.Config) { c.TLS.CA = c.TLS.Key },
		"another key":                func(c *member.Config) { c.TLS.Key = memberFiles(newAuthority(t), 1).Key },
		"another member's":           func(c *member.Config) { c.TLS = memberFiles(a, 2) },
		"no key for clients":         func(c *member.Config) { c.ClientTLS.Cert = good.Cert },
		"no certificate for clients": func(c *member.Config) { c.ClientTLS = certs.Files{Cert: good.Cert + "x", Key: good.Key} },
		"no such token":              func(c *member.Config) { c.TokenFile = short + "x" },
		"a short token":              func(c *member.Config) { c.TokenFile = short },
	} {
		cfg := member.Config{
			ID: 1, Dir: t.TempDir(), ClientAddr: "127.0.0.1:0", PeerAddr: "127.0.0.1:0", TLS: good,
			Cluster: []api.Member{{ID: 1, URL: "https://127.0.0.1:1"}},
		}
		edit(&cfg)
		_, err := member.Start(t.Context(), cfg)
		require.ErrorIs(t, err, member.ErrUsage, name)
		require.Equal(t, name != "no key for clients", errors.Is(err, member.ErrFile), "%s: ErrFile means that the file may be replaced while the member waits", name)
	}
}

func TestTLSNeededForOtherMachines(t *testing.T) {
	files := memberFiles(newAuthority(t), 1)
	serverOnly := certs.Files{Cert: files.Cert, Key: files.Key}
	token := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(token, []byte("0123456789abcdef\n"), 0o600))
	everywhere := func(c *member.Config) { c.ClientAddr, c.PeerAddr = "0.0.0.0:0", "0.0.0.0:0" }
	for _, tt := range []struct {
		name string
		edit func(*member.Config)
		says string
	}{
		{"all machines, no TLS", everywhere, "--peer-cert"},
		{"all machines, TLS between peers only", func(c *member.Config) { everywhere(c); c.TLS = files }, "--client-cert"},
		{"all machines, TLS for clients only", func(c *member.Config) { everywhere(c); c.ClientTLS = files }, "--peer-cert"},
		{"clients on all machines", func(c *member.Config) { c.ClientAddr = ":0" }, "--insecure"},
		{"TLS without a credential", func(c *member.Config) { c.ClientAddr, c.ClientTLS = ":0", serverOnly }, "--token-file or --client-ca"},
		{"a token without TLS", func(c *member.Config) { c.ClientAddr, c.TokenFile = ":0", token }, "--client-cert"},
		{"TLS and a token", func(c *member.Config) { c.ClientAddr, c.ClientTLS, c.TokenFile = ":0", serverOnly, token }, ""},
		{"TLS without a credential, this machine only", func(c *member.Config) { c.ClientTLS = serverOnly }, ""},
		{"TLS and client certificates", func(c *member.Config) { everywhere(c); c.TLS, c.ClientTLS = files, files }, ""},
		{"on request", func(c *member.Config) { everywhere(c); c.Insecure = true }, ""},
		{"this machine only", func(*member.Config) {}, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			cfg := member.Config{
				ID: 1, Dir: filepath.Join(t.TempDir(), "1"), ClientAddr: "localhost:0", PeerAddr: "127.0.0.1:0",
			}
			tt.edit(&cfg)
			scheme := map[bool]string{true: "https", false: "http"}[certs.Enabled(cfg.TLS)]
			cfg.Cluster = []api.Member{{ID: 1, URL: scheme + "://127.0.0.1:1"}}
			m, err := member.Start(t.Context(), cfg)
			if tt.says == "" {
				require.NoError(t, err)
				require.NoError(t, m.Close())
				return
			}
			require.ErrorIs(t, err, member.ErrUsage)
			require.ErrorContains(t, err, tt.says)
			require.NoDirExists(t, cfg.Dir)
		})
	}
}
