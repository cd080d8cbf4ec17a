package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

// startOnServers starts three new members whose addresses look like those of servers.
func startOnServers(t *testing.T, adjust func(*replica.Config)) (nodes []*node, u user) {
	t.Chdir(t.TempDir())
	all, names, ports := configs(3), map[uint64]string{}, map[string]string{}
	for id, address := range all[0].Members {
		names[id] = fmt.Sprintf("server-%d:7000", id)
		ports[names[id]] = address
	}
	var urls []string
	for _, cfg := range all {
		cfg.Members = names
		cfg.Dial = func(ctx context.Context, name string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", ports[name])
		}
		adjust(&cfg)
		n := startNode(t, cfg)
		nodes, urls = append(nodes, n), append(urls, n.url)
	}
	return nodes, user{t: t, env: map[string]string{"RAFTCTL_URL": strings.Join(urls, ","), "RAFTCTL_TOKEN": token}}
}

func TestBootstrapChecksEveryURLFirst(t *testing.T) {
	n, u := startOnServers(t, func(*replica.Config) {})
	used := startAlone(t, 9, false)
	used.add(t, 1)
	readOnly := serve(t, admin.Handler(n[1].Member, admin.Options{Logger: quiet}))
	broken := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	u.expect(cli.ExitCritical, "status", "volumes are mounted.*raftctl bootstrap")
	for _, tt := range []struct {
		flags, says string
		status      int
	}{
		{"--url " + used.url, "has data", cli.ExitWarning},
		{"--wait 1h --url " + broken + "," + used.url, "has data", cli.ExitWarning},
		{"--url " + broken, "may have data", cli.ExitFailed},
		{"--url " + readOnly, "read-only", cli.ExitFailed},
		{"--token wrong", "token", cli.ExitFailed},
	} {
		u.expect(tt.status, "bootstrap --url "+n[0].url+" "+tt.flags, tt.says)
		require.True(t, n[0].Status().NeedsBootstrap, tt.flags)
	}

	var asked atomic.Int32
	handler := admin.Handler(n[2].Member, admin.Options{Token: token, Logger: quiet})
	late := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if asked.Add(1) == 1 {
			w.WriteHeader(http.StatusBadGateway)
		} else {
			handler.ServeHTTP(w, r)
		}
	}))
	u.expect(0, "bootstrap --wait 1m --url "+n[0].url+","+n[1].url+","+late)
	u.expect(0, "status --wait 50s")
	n[1].add(t, 7)
	u.expect(cli.ExitWarning, "bootstrap", "has data")
	require.Equal(t, 7, n[0].add(t, 0))
}

func TestBootstrapNeedsOneMemberWithoutJoin(t *testing.T) {
	n, u := startOnServers(t, func(cfg *replica.Config) { cfg.Join = cfg.ID != 2 })
	u.expect(cli.ExitFailed, "bootstrap --url "+n[0].url+","+n[2].url, "Join is set")
	u.expect(0, "bootstrap")
	u.expect(0, "status --wait 50s")
}

func TestBootstrapReportsForeignData(t *testing.T) {
	_, u := startOnServers(t, func(cfg *replica.Config) {
		if cfg.ID == 3 {
			require.NoError(t, os.Mkdir(cfg.Dir, 0o700))
			save(t, cfg.Dir+"/raft.db", "")
		}
	})
	u.expect(cli.ExitFailed, "bootstrap", "hashicorp/raft")
}
