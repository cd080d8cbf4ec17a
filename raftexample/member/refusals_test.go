package member_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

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
	require.Equal(t, 403, ask(peers, "evil.example", "/raftexample/v1/membership", "http://evil.example"))
}
