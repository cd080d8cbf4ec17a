package member_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/member"
)

func TestIdentityLostDirectoryIsRefused(t *testing.T) {
	c := newCluster(t, 3, member.Config{})
	leader := c.leader()
	behind, wiped := leader%3+1, (leader+1)%3+1
	c.shutdown(behind)
	c.put(leader, "acknowledged", "by two")
	c.shutdown(leader)
	c.shutdown(wiped)
	cfg := c.config(wiped)
	require.NoError(t, os.RemoveAll(cfg.Dir))

	c.start(c.config(behind))
	for _, join := range []bool{false, true} {
		cfg.Join, cfg.PeerListener = join, c.listenAgain(wiped)
		requireMisuse(t, cfg, "with other data", "another id and an empty data directory")
		require.NoError(t, os.RemoveAll(cfg.Dir))
	}
	c.start(c.config(leader))
	require.Equal(t, "by two", c.get(behind, "acknowledged"))
}

// An older copy has the identity that the others know, so only the leader's heartbeat shows the loss. Member 2 is a
// learner, so that the leader cannot change.
func TestOlderCopyStaysDownOnceItIsNoticed(t *testing.T) {
	c := newCluster(t, 1, member.Config{})
	listener := c.reserve(2)
	c.must(204, c.leader(), "POST", "/members/2?learner=true", c.url(2))
	c.join(2, listener)
	c.put(2, "a", "1")
	c.shutdown(2)
	cfg, older := c.config(2), t.TempDir()
	require.NoError(t, os.CopyFS(older, os.DirFS(cfg.Dir)))

	c.start(cfg)
	c.put(2, "a", "2")
	c.eventually(func() bool {
		s := c.members[1].Status()
		return slices.ContainsFunc(s.Peers, func(p api.PeerProgress) bool { return p.ID == 2 && p.Match == s.Commit })
	}, "member 2 has acknowledged the write")
	c.shutdown(2)

	cfg.Dir, cfg.Watch = older, nil
	m, err := member.Start(t.Context(), cfg)
	if err == nil {
		err = c.stopped(m)
	}
	require.ErrorIs(t, err, raft.ErrDataLoss)
	c.shutdown(1)
	_, err = member.Start(t.Context(), cfg)
	require.ErrorIs(t, err, raft.ErrDataLoss)
}

func TestStartWaitsForMajority(t *testing.T) {
	c := prepare(t, member.Config{})
	for id := uint64(1); id <= 3; id++ {
		require.NoError(t, c.reserve(id).Close())
	}
	type started struct {
		member *member.Member
		err    error
	}
	results := make(chan started, 3)
	start := func(ctx context.Context, id uint64, listener net.Listener) {
		cfg := c.config(id)
		cfg.PeerListener = listener
		go func() {
			m, err := member.Start(ctx, cfg)
			results <- started{m, err}
		}()
	}
	// On a busy computer, the two members may need longer to hear each other.
	for wait, heard := time.Second, 0; heard < 2; wait *= 2 {
		require.Less(t, wait, patience, "the errors must name only member 3")
		ctx, stop := context.WithTimeout(t.Context(), wait)
		start(ctx, 1, c.listenAgain(1))
		start(ctx, 2, c.listenAgain(2))
		heard = 0
		for range 2 {
			r := <-results
			require.ErrorIs(t, r.err, context.DeadlineExceeded)
			if strings.Contains(r.err.Error(), "waiting for a response from members [3]") {
				heard++
			}
		}
		stop()
	}
	start(t.Context(), 1, c.listenAgain(1))
	start(t.Context(), 2, c.listenAgain(2))
	start(t.Context(), 3, c.listenAgain(3))
	for range 3 {
		r := <-results
		require.NoError(t, r.err)
		c.members[r.member.ID()] = r.member
	}
	c.put(c.leader(), "a", "1")
}

func TestStartAfterRemovals(t *testing.T) {
	c := newCluster(t, 3, member.Config{})
	gone := c.follower()
	c.shutdown(gone)
	c.must(204, c.leader(), "DELETE", fmt.Sprint("/members/", gone), "")
	cfg := c.config(gone)
	for _, join := range []bool{false, true} {
		require.NoError(t, os.RemoveAll(cfg.Dir))
		cfg.Join, cfg.PeerListener = join, c.listenAgain(gone)
		requireMisuse(t, cfg, "an id that was never used")
	}
	require.NoError(t, c.reserve(4).Close())
	c.must(204, c.leader(), "POST", "/members/4?learner=true", c.url(4))
	c.must(204, c.leader(), "DELETE", "/members/4", "")

	// Member 5 starts with a list that includes removed members. It must not wait for those members.
	listener := c.reserve(5)
	c.must(204, c.leader(), "POST", "/members/5?learner=true", c.url(5))
	c.put(c.leader(), "a", "1")
	c.join(5, listener)
	require.Equal(t, "1", c.get(5, "a"))
}

func TestStartTellsClientsWhyItWaits(t *testing.T) {
	c := prepare(t, member.Config{})
	cfg := c.config(1)
	cfg.PeerListener = c.reserve(1)
	require.NoError(t, c.reserve(2).Close())
	cfg.Cluster = c.config(1).Cluster
	clients := must.Do(net.Listen("tcp", "127.0.0.1:0"))
	cfg.ClientListener = clients
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		_, err := member.Start(ctx, cfg)
		ended <- err
	}()
	for _, path := range []string{"/healthz", "/metrics", "/kv/a"} {
		c.eventually(func() bool {
			resp := must.Do(c.client.Get("http://" + clients.Addr().String() + path))
			body, err := io.ReadAll(resp.Body)
			require.NoError(t, errors.Join(err, resp.Body.Close()))
			require.Equal(t, http.StatusServiceUnavailable, resp.StatusCode)
			return strings.Contains(string(body), "[2] have not")
		}, path)
	}
	stop()
	require.ErrorIs(t, <-ended, context.Canceled)
}

func TestStartWithOtherClusterName(t *testing.T) {
	c := newCluster(t, 1, member.Config{})
	listener := c.reserve(2)
	c.must(204, 1, "POST", "/members/2?learner=true", c.url(2))
	for _, join := range []bool{false, true} {
		wrong := c.config(2)
		wrong.ClusterName, wrong.Join, wrong.PeerListener = "wrong", join, listener
		log := logOf(&wrong)
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- must.Fail(member.Start(ctx, wrong)) }()
		for _, says := range []string{"level=WARN", "--cluster-name", "this member belongs to cluster"} {
			c.eventually(func() bool { return strings.Contains(log.String(), says) }, says)
		}
		stop()
		require.ErrorIs(t, <-ended, context.Canceled)
		listener = c.listenAgain(2)
	}
	c.put(1, "a", "1")
	right := c.config(2)
	right.PeerListener = listener
	requireMisuse(t, right, "start it with --join")
	c.join(2, c.listenAgain(2))
	require.Equal(t, "1", c.get(2, "a"))
}
