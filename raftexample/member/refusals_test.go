package member_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/sys/checked"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/member"
)

// If the body of a request never arrives, the member's server for peers must close the connection.
func TestPeerBodyUnreadEndsConnection(t *testing.T) {
	c := newCluster(t, 1, member.Config{})
	c.leader()
	for _, line := range []string{"POST /nowhere", "GET /raftexample/v1/membership", "DELETE /raftexample/v1/members/2"} {
		conn := must.Do(net.Dial("tcp", strings.TrimPrefix(c.url(1), "http://")))
		require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
		must.Do(fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n", line))
		must.Do(io.Copy(io.Discard, conn)) // the member must end the connection
		require.NoError(t, conn.Close())
	}
}

// A mistaken removal, or a new member that never starts, must not stop a working cluster.
func TestMembershipKeepsMajorityUnlessForced(t *testing.T) {
	c := newCluster(t, 3, member.Config{})
	leader := c.leader()
	away := c.follower()
	c.shutdown(away)
	require.Eventually(t, func() bool {
		for _, p := range c.members[leader].Status().Peers {
			if p.ID == away {
				return !p.Active
			}
		}
		return false
	}, 10*time.Second, time.Millisecond, "the leader must notice that the member is away")
	asked := 6 - leader - away
	refused := c.must(409, asked, "DELETE", fmt.Sprint("/members/", asked), "")
	require.Contains(t, refused.body, "lose its majority")
	refused = c.must(409, asked, "POST", "/members/9", "http://127.0.0.1:1")
	require.Contains(t, refused.body, "is new")
	c.put(asked, "a", "1")

	c.must(204, asked, "POST", "/members/9?force=true", "http://127.0.0.1:1")
	require.Contains(t, c.must(200, asked, "GET", "/members", "").body, `"id":9`)
}

func TestHostAndOriginAreChecked(t *testing.T) {
	c := newCluster(t, 1, member.Config{ClientHosts: []string{"kv.internal"}})
	c.leader()
	ask := func(addr, host, path, origin string) int {
		r := must.Do(http.NewRequestWithContext(t.Context(), "GET", "http://"+addr+path, nil))
		r.Host = host
		r.Header.Set("Origin", origin)
		resp := must.Do(http.DefaultClient.Do(r))
		require.NoError(t, resp.Body.Close())
		return resp.StatusCode
	}
	clients, peers := c.members[1].ClientAddr(), strings.TrimPrefix(c.url(1), "http://")
	require.Equal(t, 421, ask(clients, "evil.example", "/status", ""))
	require.Equal(t, 200, ask(clients, "kv.internal:80", "/status", ""))
	require.Equal(t, 200, ask(clients, clients, "/status", ""))
	require.Equal(t, 403, ask(peers, peers, "/raftexample/v1/membership", "http://evil.example"))
}

// After DNS rebinding, a page's GET has neither Origin nor Sec-Fetch-Site, and may have any header of ours.
func TestPeerPortRefusesUnknownHostNames(t *testing.T) {
	c := newCluster(t, 1, member.Config{ClientHosts: []string{"kv.internal"}})
	c.leader()
	ask := func(method, host, path string) int {
		r := must.Do(http.NewRequestWithContext(t.Context(), method, c.url(1)+"/raftexample/v1"+path, nil))
		r.Host = host
		r.Header.Set("Raft-Cluster-Id", strconv.FormatUint(member.ClusterID("raftexample"), 16))
		route, query, _ := strings.Cut(path, "?")
		r.Header.Set("Raft-Sum", fmt.Sprintf("%08x", checked.Sum(fmt.Appendln(nil, method, route, query))))
		resp := must.Do(c.client.Do(r))
		require.NoError(t, resp.Body.Close())
		return resp.StatusCode
	}
	for _, path := range []string{"/membership?member=1", "/report", "/room"} {
		require.Equal(t, 421, ask("GET", "page.example", path), path)
		for _, host := range []string{c.addrs[1], "localhost:1", "kv.internal"} {
			require.Equal(t, 200, ask("GET", host, path), host)
		}
	}
	require.Equal(t, 200, ask("POST", "alias.internal", "/lives?life=a&member=2"), "a browser's POST has Origin")

	// The cluster may have stored another name than the member's flags.
	c.must(204, 1, "POST", "/members/1?force=true", "http://former.internal:1")
	require.Equal(t, 200, ask("GET", "former.internal:1", "/room"))
}

func TestMemberWithMissingLogRefusesWritesButServesBackup(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows moves no directory with open files")
	}
	c := newCluster(t, 1, member.Config{DiskReserve: 1})
	c.leader()
	c.put(1, "a", "1")
	log := filepath.Join(c.config(1).Dir, "db", "log")
	require.NoError(t, os.Rename(log, log+".moved"))
	putsGet := func(status int) func() bool {
		return func() bool { return must.Do(c.ask(1, "PUT", "/kv/b", "2")).status == status }
	}
	c.eventually(putsGet(507), "the member must refuse writes")
	c.must(507, 1, "DELETE", "/kv/a", "")
	require.Equal(t, "1", c.get(1, "a"))
	c.must(200, 1, "GET", "/backup", "")

	require.NoError(t, os.Rename(log+".moved", log))
	c.eventually(putsGet(204), "the files are back")
}
