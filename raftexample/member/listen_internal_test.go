package member

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/internal/must"
)

func TestListenWaitsForAddress(t *testing.T) {
	for _, flag := range []string{"--listen-peer", "--listen-client"} {
		var log bytes.Buffer
		m := &Member{log: slog.New(slog.NewTextHandler(&log, nil))}
		m.cfg.PeerAddr, m.cfg.ClientAddr = "127.0.0.1:0", "127.0.0.1:0"
		if flag == "--listen-peer" {
			m.cfg.PeerAddr = "192.0.2.1:0" // reserved for documentation, so no machine has it
		} else {
			m.cfg.ClientAddr = "192.0.2.1:0"
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		require.ErrorIs(t, m.listen(ctx), context.Canceled)
		require.Contains(t, log.String(), "set a local one with "+flag)
		if m.peerListener != nil {
			require.NoError(t, m.peerListener.Close())
		}
	}
}

func TestListenWarnsOfLoopbackName(t *testing.T) {
	for _, test := range []struct {
		name, own, other, listen string
		warns                    bool
	}{
		{"the name resolves to a loopback address", "https://a.example:1", "https://b.example:1", "127.0.0.1:0", true},
		{"all members are on this machine", "http://localhost:1", "http://localhost:2", "127.0.0.1:0", false},
		{"an address was chosen", "http://127.0.0.1:1", "http://127.0.0.2:1", "127.0.0.1:0", false},
		{"all addresses of the machine", "https://a.example:1", "https://b.example:1", ":0", false},
	} {
		t.Run(test.name, func(t *testing.T) {
			var log bytes.Buffer
			listener := must.Do(net.Listen("tcp", test.listen))
			defer listener.Close() //nolint:errcheck // nothing was sent
			m := &Member{log: slog.New(slog.NewTextHandler(&log, nil)), peerListener: listener}
			m.cfg.ID = 1
			m.cfg.Cluster = []api.Member{{ID: 1, URL: test.own}, {ID: 2, URL: test.other}}
			m.warnIfHidden()
			if !test.warns {
				require.Empty(t, log.String())
				return
			}
			require.Contains(t, log.String(), "give --listen-peer")
		})
	}
}

func TestFileLimitLeavesRoomForDatabase(t *testing.T) {
	for _, tt := range []struct {
		allowed     uint64
		asked, want int
	}{
		{0, 0, 1024}, {65536, 0, 1024}, {1 << 63, 5000, 5000}, {1024, 0, 576}, {400, 0, 186}, {1024, 100, 100}, {64, 0, 16},
	} {
		var log strings.Builder
		m := &Member{cfg: Config{MaxConns: tt.asked}, log: slog.New(slog.NewTextHandler(&log, nil))}
		m.limitFiles(tt.allowed)
		require.Equal(t, tt.want, m.cfg.MaxConns, "%+v", tt)
		require.Equal(t, tt.want < max(tt.asked, 1024) && tt.want != tt.asked, strings.Contains(log.String(), "ulimit"), "%+v", tt)
	}
}
