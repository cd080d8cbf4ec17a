package main

import (
	"bytes"
	"encoding/json"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/client"
	"github.com/raft/raft/raftexample/internal/certs"
	"github.com/raft/raft/raftexample/internal/must"
)

// say runs a command on the cluster. It returns the exit status and both outputs.
func (c *machines) say(args ...string) (status int, out, errs string) {
	c.t.Helper()
	endpoints := strings.Join([]string{c.clients[1], c.clients[2], c.clients[3]}, ",")
	flags := []string{args[0], "--endpoints", endpoints, "--timeout", patience.String()}
	return ran(c.t, append(flags, args[1:]...)...)
}

// says runs a command that must succeed, and returns its output.
func (c *machines) says(args ...string) string {
	c.t.Helper()
	status, out, errs := c.say(args...)
	require.Zero(c.t, status, "%q: %s", args, errs)
	return out
}

func TestCommandKeys(t *testing.T) {
	c := newMachines(t)
	c.leader()
	revision := strings.TrimSpace(c.says("put", "a/b", "one"))
	require.Equal(t, "one", c.says("get", "a/b"))
	require.Equal(t, revision+"\n", c.says("get", "a/b", "--revision", "--stale"))
	var out bytes.Buffer
	piped := streams{strings.NewReader("from a pipe"), &out, io.Discard}
	args := []string{"--endpoints", c.clients[1], "--if-revision", revision, "a/b"}
	require.Zero(t, commands()["put"].run(t.Context(), "put", args, piped))
	require.NotEqual(t, revision+"\n", out.String())
	require.Equal(t, "from a pipe", c.says("get", "a/b"))
	for _, args := range [][]string{
		{"put", "--if-revision", revision, "a/b", "x"}, {"del", "--if-revision", revision, "a/b"}, {"put", "--create", "a/b", "x"},
	} {
		status, _, errs := c.say(args...)
		require.Equal(t, 1, status, args)
		require.Contains(t, errs, "condition does not hold", args)
	}

	c.says("put", "--create", "--", "-c", "")
	require.Regexp(t, `^\d+\t-c\n\d+\ta/b\n$`, c.says("list"))
	require.Regexp(t, `^\d+\ta/b\t"from a pipe"\n$`, c.says("list", "a", "--values"))
	for _, key := range []string{"\x00\xff\n", "50%25", "ü b", "%", "\u2028"} {
		encoded := encodedKey(key)
		c.says("put", "--encoded", encoded, key)
		require.Contains(t, c.says("list"), "\t"+encoded+"\n", "list prints the encoded key")
		require.Equal(t, key, c.says("get", "--encoded", encoded), "get accepts the encoded key")
		if !strings.Contains(key, "\x00") { // an argument cannot contain a zero byte
			require.Equal(t, key, c.says("get", key))
		}
		c.says("del", "--encoded", encoded)
	}
	require.Equal(t, "%00%FF%0A", encodedKey("\x00\xff\n"))
	require.Equal(t, "ü a/b", encodedKey("ü a/b"))
	c.says("del", "a/b")
	status, _, errs := c.say("get", "a/b")
	require.Equal(t, 1, status)
	require.Contains(t, errs, "no such key")
}

func TestCommandMembersStatusHealthBench(t *testing.T) {
	c := newMachines(t)
	next := 1 + c.leader()%3
	require.Eventually(t, func() bool {
		status, _, _ := c.say("members", "lead", strconv.Itoa(next))
		return status == 0
	}, patience, 10*time.Millisecond)
	require.Equal(t, next, c.leader())
	require.Regexp(t, `(?s)ENDPOINT.*VERSION\n.*leader.*\(devel\)`, c.says("status"))
	var states []endpointState
	require.NoError(t, json.Unmarshal([]byte(c.says("status", "--json")), &states))
	require.Len(t, states, 3)
	require.EqualValues(t, next, states[0].Status.Leader)
	require.NotEmpty(t, states[0].Status.Version)
	status, _, errs := c.say("members", "add", "4")
	require.Equal(t, 2, status)
	require.Contains(t, errs, "members add 4 http://host:12379")
	c.says("members", "add", "4", "http://127.0.0.1:1", "--learner")
	require.Regexp(t, `(?m)^4 +learner +http://127.0.0.1:1$`, c.says("members"))
	require.Eventually(t, func() bool {
		return strings.Contains(c.says("status"), "\nmember 4, learner at http://127.0.0.1:1: not reached at any endpoint, and the leader has no contact with it\n")
	}, patience, 10*time.Millisecond, "status shows a member that was never started")
	c.says("members", "remove", "4")
	require.Equal(t, 3, strings.Count(c.says("members"), "voter"))

	removed := c.running[next]
	delete(c.running, next)
	removed.kill(t)
	status, out, errs := c.say("health")
	require.Equal(t, 1, status, "health fails if one of three members does not answer")
	require.Equal(t, 2, strings.Count(out, " is healthy"), "%s%s", out, errs)
	require.Contains(t, errs, c.clients[next])
	c.says("put", "a", "still here")
	requireStatusWithout(t, c.says("status"), c.clients[next])
	out = c.says("bench", "--duration", "1100ms", "--clients", "4", "--reads", "50")
	require.Regexp(t, `^\d+ requests in .*; 0 failed\n`, out)
	require.Contains(t, out, "##")
	out = c.says("bench", "--duration", "500ms", "--clients", "16", "--share", "8", "--gather", "4", "--reads", "50")
	require.Regexp(t, `^\d+ requests in .*; 0 failed\n`, out)
	for _, p := range c.running {
		p.kill(t)
	}
	c.running = nil
}

// requireStatusWithout checks the output of "raftexample status" when one of three members does not
// answer. The table must still have three rows. The line below the table must show the endpoint of
// that member, and the error.
func requireStatusWithout(t *testing.T, out, endpoint string) {
	t.Helper()
	lines := strings.Split(strings.TrimSpace(out), "\n")
	require.Len(t, lines, 6, out)
	role := strings.Index(lines[0], "ROLE")
	for _, line := range lines[1:4] {
		require.Regexp(t, `^ (leader|follower|-) `, line[role-1:], out)
	}
	require.Contains(t, lines[4], endpoint+": ")
	require.Contains(t, lines[4], "refused")
	require.Regexp(t, `^member \d, voter at http://.*: not reached at any endpoint`, lines[5])
}

func TestBenchSharesClients(t *testing.T) {
	cfg := client.Config{Endpoints: []string{"http://a", "http://b"}}
	for share, want := range map[int]string{1: "abababa", 3: "aaabbba", 7: "aaaaaaa", 9: "aaaaaaa"} {
		clients := must.Do((&bench{clients: 7, share: share, gather: 128}).open(cfg))
		first, different := "", map[*client.Client]bool{}
		for _, c := range clients {
			first += strings.TrimPrefix(c.Endpoints()[0], "http://")
			different[c] = true
		}
		require.Equal(t, want, first)
		require.Len(t, different, (7+share-1)/share)
	}
}

func TestBenchFailsWithoutMembers(t *testing.T) {
	down := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(503) }))
	defer down.Close()
	status, out, _ := ran(t, "bench", "--endpoints", down.URL, "--duration", "10ms", "--timeout", "5ms", "--clients", "1")
	require.Equal(t, 1, status)
	require.Contains(t, out, "0 requests")
	requireFails(t, 1, "no leader answers", "status", "--endpoints", down.URL)
}

func TestCertsCommand(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "certs")
	cluster := "1=https://a.example:12379,2=https://127.0.0.1:1"
	out := asked(t, "certs", "--dir", dir, "--cluster", cluster, "--client", "alice,bob")
	for _, name := range []string{"ca", "member-1", "member-2", "client-alice", "client-bob"} {
		require.FileExists(t, filepath.Join(dir, name+".pem"))
		require.FileExists(t, filepath.Join(dir, name+".key"))
	}
	require.Equal(t, 4, strings.Count(out, ".pem\n"))
}

func TestCommandMisuse(t *testing.T) {
	t.Chdir(t.TempDir()) // some commands write certificates to the current directory
	for _, tt := range []struct{ args, says string }{
		{"put", "a key"}, {"put a b c", "a key"}, {"put a b --create --if-revision 3", "only one of them"}, {"get", "one key"}, {"get a%2 --encoded", "--encoded"},
		{"del a b", "one key"}, {"list a b", "prefix"}, {"members add", "add: expected add, remove or lead, followed by a member id"}, {"members add x", "not the id"},
		{"members lead 0", "not the id"}, {"members rename 3", "unexpected"}, {"status x", "unexpected"}, {"health x", "unexpected"}, {"bench x", "unexpected"},
		{"bench --reads 101", "percentage"}, {"bench --clients 0", "positive"}, {"bench --size -1", "--size"},
		{"bench --share 0", "--share"}, {"bench --gather 0", "--gather"}, {"bench --gather 1025", "1 to 1024"},
		{"put a b --if-revision 0", "--create"}, {"del a --if-revision 0", "no key has"}, {"put a b --if-revision x", "a revision"},
		{"get a --endpoints ftp://h:1", "endpoint"}, {"get a --cert c.pem", "must be given together"}, {"get a --timeout 0s", "positive"}, {"get a --unknown", "unknown"},
		{"get a --timeout 5", "a duration, such as 90s"}, {"put neg -5", "put -- before"}, {"members add 4 10.0.0.1:1", "must begin with http://"},
		{"restore x --cluster-name y --url 10.0.0.1:1", "must begin with http://"},
		{"certs", "no certificate to make"}, {"certs --client a b", "unexpected"}, {"certs --client a --days 0", "--days"},
		{"certs --client a/b", "invalid client name"}, {"certs --cluster 1=http://", "host and port"}, {"certs --cluster 1=http://%", "peer URL"},
	} {
		requireFails(t, 2, tt.says, strings.Fields(tt.args)...)
	}
	for _, name := range []string{"get", "put", "del"} { // a script passes an empty key if a variable is not set
		requireFails(t, 1, "raftexample "+name+": the key is empty\n", name, "")
	}
	for _, args := range []string{"get a --ca missing.pem", "get a --token-file missing", "get a --cert missing --key missing"} {
		requireFails(t, 1, "missing", strings.Fields(args)...)
	}
}

func TestClientNamesWrongScheme(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	args := []string{"get", "a", "--timeout", "1s", "--endpoints", "127.0.0.1:1," + server.Listener.Addr().String()}
	requireFails(t, 1, "HTTP request to an HTTPS server", args...)

	args[5] = "127.0.0.1:1,127.0.0.1:2"
	_, _, errs := ran(t, args...)
	require.Regexp(t, `(?m)^  http://127.0.0.1:1: .*refused$`, errs)
	require.Regexp(t, `(?m)^  http://127.0.0.1:2: .*refused$`, errs)
}

func TestClientNamesMissingTLSFlags(t *testing.T) {
	dir := t.TempDir()
	authority := must.Do(certs.OpenAuthority(dir))
	strange := must.Do(must.Do(certs.OpenAuthority(filepath.Join(dir, "other"))).Client("alice", time.Hour))
	files := must.Do(authority.Member("raftexample", 1, []string{"127.0.0.1"}, time.Hour))
	source := must.Do(certs.Open(files, slog.New(slog.DiscardHandler)))
	server := httptest.NewUnstartedServer(nil)
	server.TLS, server.Config.ErrorLog = source.ForClients(), log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	addr := server.Listener.Addr().String()
	for _, tt := range []struct {
		flags []string
		says  string
	}{
		{nil, "the members speak TLS: give https://"},
		{[]string{"--ca", strange.CA}, "give --ca"},
		{[]string{"--ca", files.CA}, "give --cert"},
	} {
		for _, command := range []string{"get", "health", "status"} {
			// A command that repeats a permanent error would never end.
			args := append([]string{command, "--endpoints", addr, "--timeout", "24h"}, tt.flags...)
			if command == "get" {
				args = append(args, "a")
			}
			status, out, errs := ran(t, args...)
			require.Equal(t, 1, status, args)
			said := strings.ReplaceAll(out+errs, addr+"  -", "")
			require.Contains(t, said, "\n"+tt.says, args)
			require.Equal(t, 1, strings.Count(said, addr), "the address is named once: %s", said)
		}
	}
}

func TestClientNeedsHTTPSForTokenAndCertificate(t *testing.T) {
	dir := t.TempDir()
	alice := must.Do(must.Do(certs.OpenAuthority(dir)).Client("alice", time.Hour))
	token := filepath.Join(dir, "token")
	require.NoError(t, os.WriteFile(token, []byte("secret"), 0o600))
	var mu sync.Mutex
	var requests []string
	plain := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		requests = append(requests, r.Header.Get("Authorization"))
	}))
	defer plain.Close()
	pair := []string{"--cert", alice.Cert, "--key", alice.Key}
	for _, tt := range []struct {
		endpoint string
		args     []string
		status   int
		says     string
	}{
		{strings.TrimPrefix(plain.URL, "http://"), pair, 1, "server gave HTTP response to HTTPS client"},
		{plain.URL, pair, 2, "for https"},
		{plain.URL, []string{"--ca", alice.CA}, 2, "for https"},
		{"192.0.2.1:12380", []string{"--token-file", token}, 2, "--insecure-token"},
		{plain.URL, []string{"--token-file", token}, 1, "no revision"},
	} {
		args := append([]string{"get", "a", "--timeout", "1s", "--endpoints", tt.endpoint}, tt.args...)
		requireFails(t, tt.status, tt.says, args...)
	}
	require.Equal(t, []string{"Bearer secret"}, requests, "only the last command sends a request without TLS")
}

func TestBenchQuantiles(t *testing.T) {
	l := &latencies{}
	for i := range 1000 {
		l.add(time.Duration(i+1)*time.Millisecond, nil)
	}
	all := l.take()
	require.Equal(t, 500*time.Millisecond, all.quantile(0.5))
	require.Equal(t, 990*time.Millisecond, all.quantile(0.99))
	require.Equal(t, time.Second, all.quantile(1))
	require.Zero(t, l.take().quantile(0.5))
	require.Equal(t, 1230*time.Microsecond, rounded(1234567))
}

func TestAnswersCannotControlTheTerminal(t *testing.T) {
	const text = "a\x1b[2J\nok"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/members") {
			_ = json.NewEncoder(w).Encode(map[string][]api.Member{"members": {{ID: 1, URL: text}}})
			return
		}
		w.Header().Set("ETag", `"1"`)
		_, _ = io.WriteString(w, text)
	}))
	defer server.Close()
	_, out, errs := ran(t, "members", "--endpoints", server.URL)
	require.Contains(t, out, `a\x1b[2J\nok`, errs)

	get := []string{"get", "--endpoints", server.URL, "key"}
	_, out, errs = ran(t, get...)
	require.Equal(t, text, out, "a pipe gets the exact value: %s", errs)
	screen, err := os.Create(filepath.Join(t.TempDir(), "screen"))
	require.NoError(t, err)
	defer screen.Close()
	require.Zero(t, run(t.Context(), get, terminal{screen}, io.Discard))
	shown, err := os.ReadFile(screen.Name())
	require.NoError(t, err)
	require.Equal(t, `"a\x1b[2J\nok"`+"\n", string(shown))
}
