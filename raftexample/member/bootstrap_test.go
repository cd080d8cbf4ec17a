package member_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/client"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/member"
)

const tick = 25 * time.Millisecond

var withoutKeepAlive = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// server runs a member whose peer URL has a host name, as beyond loopback. Its dialer maps all names to loopback.
type server struct {
	t      *testing.T
	cfg    member.Config
	client *client.Client
	log    *syncBuffer
	stop   func()
}

// newServers returns n stopped servers that list each other.
func newServers(t *testing.T, n int) []*server {
	addrs := ports.ReserveMany(t, 2*n)
	var all []api.Member
	for i, addr := range addrs[:n] {
		all = append(all, api.Member{ID: uint64(i + 1), URL: "http://" + strings.Replace(addr, "127.0.0.1", "server.test", 1)})
	}
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, strings.Replace(addr, "server.test", "127.0.0.1", 1))
	}
	var servers []*server
	for i, m := range all {
		s := &server{t: t, stop: func() {}, cfg: member.Config{
			ID: m.ID, Dir: filepath.Join(t.TempDir(), "data"), Cluster: all, PeerAddr: addrs[i], ClientAddr: addrs[n+i],
			DialContext: dial, TickInterval: tick,
		}}
		s.client = clientOf(s)
		t.Cleanup(func() { s.stop() })
		servers = append(servers, s)
	}
	return servers
}

func clientOf(servers ...*server) *client.Client {
	cfg := client.Config{HTTP: withoutKeepAlive}
	for _, s := range servers {
		cfg.Endpoints = append(cfg.Endpoints, "http://"+s.cfg.ClientAddr)
	}
	return must.Do(client.New(cfg))
}

// start stops the server if it runs, and starts it in the background.
func (s *server) start() {
	s.stop()
	s.log = logOf(&s.cfg)
	ctx, cancel := context.WithCancel(s.t.Context())
	ended := make(chan error, 1)
	go func(cfg member.Config) {
		m, err := member.Start(ctx, cfg)
		if err == nil {
			<-ctx.Done()
			err = m.Close()
		} else if ctx.Err() != nil {
			err = nil
		}
		ended <- err
	}(s.cfg)
	s.stop = func() {
		s.stop = func() {}
		cancel()
		require.NoError(s.t, <-ended)
	}
}

// await waits until the result of the health check contains the text.
func (s *server) await(text string) {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		return strings.Contains(fmt.Sprint(s.client.Health(s.t.Context(), s.client.Endpoints()[0])), text)
	}, patience, tick, "member %d: %s", s.cfg.ID, text)
}

const (
	healthy      = "<nil>"
	checkVolumes = "check --data, the volumes and the other servers. Only if the cluster is new, run raftexample bootstrap"
)

// startWaiting starts the servers, which must wait for a request even after all have answered each other.
func startWaiting(t *testing.T, servers ...*server) {
	t.Helper()
	for _, s := range servers {
		s.start()
		s.await(checkVolumes)
	}
	for _, s := range servers {
		s.start() // now the first introduction reaches all others
		s.await(checkVolumes)
		require.Eventually(t, func() bool { return strings.Contains(s.log.String(), checkVolumes) }, patience, tick)
		require.NoDirExists(t, filepath.Join(s.cfg.Dir, "db"))
	}
}

func TestClusterBeginsOnce(t *testing.T) {
	for _, n := range []int{1, 3} {
		t.Run(fmt.Sprint(n, " members"), func(t *testing.T) {
			servers := newServers(t, n)
			all := clientOf(servers...)
			startWaiting(t, servers...)
			require.NoError(t, all.Bootstrap(t.Context()))
			for _, s := range servers {
				s.await(healthy)
			}
			must.Do(all.Put(t.Context(), "a", []byte("1"), api.Condition{}))
			require.ErrorContains(t, all.Bootstrap(t.Context()), "has data")

			for _, s := range servers { // no volume is mounted
				s.stop()
				s.cfg.Dir += "-unmounted"
			}
			startWaiting(t, servers...)

			for _, s := range servers {
				s.stop()
			}
			for _, s := range servers {
				s.cfg.Dir = strings.TrimSuffix(s.cfg.Dir, "-unmounted")
				s.start()
			}
			require.Equal(t, "1", string(must.Do(all.Get(t.Context(), "a", false)).Data))
		})
	}
}

func TestBootstrapRequestLastsUntilTheMemberStops(t *testing.T) {
	servers := newServers(t, 2)
	first := servers[0]
	startWaiting(t, first)
	require.NoError(t, first.client.Bootstrap(t.Context()))
	first.await("members [2] have not")
	first.stop()
	startWaiting(t, servers...)
}

func TestLateInitialMemberNeedsNoRequest(t *testing.T) {
	servers := newServers(t, 5)
	startWaiting(t, servers[:4]...)
	require.Error(t, clientOf(servers...).Bootstrap(t.Context()), "member 5 may have data")
	require.NoError(t, clientOf(servers[:4]...).Bootstrap(t.Context()))
	servers[0].await(healthy)
	servers[0].stop()
	servers[4].start()
	servers[4].await(healthy)
}

func TestFirstServerWaitsAfterItLosesItsDisk(t *testing.T) {
	servers := newServers(t, 2)
	first, second := servers[0], servers[1]
	first.cfg.Cluster, second.cfg.Join = first.cfg.Cluster[:1], true
	startWaiting(t, first)
	require.NoError(t, first.client.Bootstrap(t.Context()))
	first.await(healthy)
	require.NoError(t, first.client.SetMember(t.Context(), 2, second.cfg.Cluster[1].URL, true, api.Checked))
	second.start()
	second.await(healthy)

	first.stop()
	require.NoError(t, os.RemoveAll(first.cfg.Dir))
	startWaiting(t, first)
	require.ErrorContains(t, clientOf(servers...).Bootstrap(t.Context()), "--join")
}

func TestNoBootstrapInADirectoryNamedTilde(t *testing.T) {
	cfg := stoppedWithData(t)
	t.Chdir(t.TempDir())
	empty := cfg
	for _, empty.Dir = range []string{"~", "~/data/1", "./~/data", must.Do(filepath.Abs("~/data"))} {
		requireMisuse(t, empty, "write the path in full")
		require.NoDirExists(t, "~")
	}
	require.NoError(t, os.Rename(cfg.Dir, "~"))
	for _, cfg.Dir = range []string{"~", "data~"} { // a member with data, and another name
		cfg.Watch = nil // these are two clusters
		require.NoError(t, must.Do(member.Start(t.Context(), cfg)).Close())
	}
}
