package rafthttp

import (
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// warnings collects the lines that a member logs at Warn or above.
type warnings struct {
	mu   sync.Mutex
	text strings.Builder
}

func (w *warnings) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.Write(b)
}

func (w *warnings) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.String()
}

func (w *warnings) collect(cfg *Config, _ *fakeRaft) {
	cfg.Logger = slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

func TestOldURLOfConnectedPeer(t *testing.T) {
	for _, tt := range []struct {
		name string
		// Member 1 is given these URLs of member 2, one after the other.
		urls       []string
		advertised string
		reached    bool
	}{
		{"the peer advertises its URL", []string{"http://old"}, "http://m2", true},
		{"another member has the old URL", []string{"http://m3"}, "http://m2", true},
		{"old URLs replace the right one", []string{"http://m2", "http://older", "http://old"}, "", true},
		{"only the former URL works", []string{"http://m2", "http://old"}, "http://inside", true},
		{"the peer advertises another member", []string{"http://old"}, "http://m3", false},
		{"no other URL is known", []string{"http://old"}, "", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, log := &pipeNet{}, &warnings{}
				a := n.member(t, 1, log.collect)
				b := n.member(t, 2, func(cfg *Config, _ *fakeRaft) { cfg.AdvertiseURL = tt.advertised })
				n.member(t, 3)
				require.NoError(t, b.AddPeer(1, a.url))
				for _, url := range tt.urls {
					require.NoError(t, a.AddPeer(2, url))
					wait(15 * time.Second)
				}
				require.Equal(t, tt.reached, a.Connected(2))
				if !tt.reached {
					require.Contains(t, log.String(), "cannot connect back")
					return
				}
				a.Send([]*raftpb.Message{heartbeat(1), snapshotOf(5)})
				wait(time.Second)
				require.Len(t, b.raft.got(raftpb.MsgHeartbeat), 1)
				require.Equal(t, []snapshotReport{{2, raft.SnapshotFinish}}, a.raft.snapshotReports())
				require.Contains(t, log.String(), "answers_at=http://m2")
				require.Equal(t, "http://m2", a.Stats().Peers[0].URL)
			})
		})
	}
}

func TestDeadPeerCausesNoWarning(t *testing.T) {
	log := &warnings{}
	pipePair(t, func(t *testing.T, n *pipeNet, _, _ *member) {
		before := log.String() // a member may have dialed before the other knew it
		n.silent.Store(true)
		wait(time.Minute)
		require.Equal(t, before, log.String())
	}, log.collect)
}
