package rafthttp

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// startAs starts a process with id 2 at a host, which it advertises. It connects to member 1.
func (n *pipeNet) startAs(t *testing.T, host uint64) *member {
	m := n.member(t, host, func(cfg *Config, _ *fakeRaft) { cfg.ID, cfg.AdvertiseURL = 2, "http://m"+formatID(host) })
	require.NoError(t, m.AddPeer(1, "http://m1"))
	return m
}

// Member 1 has the URL of host 2 for member 2.
func TestNoDetourToDuplicateID(t *testing.T) {
	const start, stop = 1, -1
	for _, tt := range []struct {
		name    string
		steps   []int // start*host or stop*host
		reaches uint64
	}{
		{"the member stops beside a duplicate", []int{start * 2, start * 3, stop * 2}, 0},
		{"the member returns", []int{start * 2, start * 3, stop * 2, start * 2}, 2},
		{"the duplicate restarts while the member is down", []int{start * 2, start * 3, stop * 2, stop * 3, start * 3}, 0},
		{"two duplicates", []int{start * 2, start * 3, start * 4, stop * 2}, 0},
		{"the member returns after a detour", []int{start * 2, stop * 2, start * 3, start * 2}, 2},
		{"the member moves", []int{start * 2, stop * 2, start * 3}, 3},
		{"the member moves back and forth", []int{start * 3, stop * 3, start * 2, stop * 2, start * 3, stop * 3, start * 4}, 4},
		{"the member moves after the duplicate is gone", []int{start * 2, start * 3, stop * 3, stop * 2, start * 4}, 4},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, running := &pipeNet{}, map[int]*member{}
				a := n.member(t, 1)
				require.NoError(t, a.AddPeer(2, "http://m2"))
				for _, step := range tt.steps {
					if step > 0 {
						running[step] = n.startAs(t, uint64(step))
					} else {
						running[-step].stop()
						delete(running, -step)
					}
					wait(10 * time.Second)
				}
				for host, m := range running {
					require.Equal(t, uint64(host) == tt.reaches, m.peer(1).Bulk.ReceiveActive, "host %d", host)
				}
			})
		})
	}
}

func TestDuplicateIsNoticedAtOnceAndUpdatePeerOverrides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, log := &pipeNet{}, &warnings{}
		a := n.member(t, 1, log.collect)
		require.NoError(t, a.AddPeer(2, "http://m2"))
		first := n.startAs(t, 2)
		wait(time.Second)
		second := n.startAs(t, 3)
		wait(DefaultPingInterval / 2)
		require.Contains(t, log.String(), "advertised=[http://m3]")
		first.stop()
		require.NoError(t, a.UpdatePeer(2, second.url))
		wait(10 * time.Second)
		require.True(t, a.Connected(2))
	})
}

// Member 1 was paused while member 2 moved. The handshakes of the stopped process arrive between those of the new one.
func TestLateHandshakesAreNoDuplicate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &pipeNet{}
		a := n.member(t, 1)
		require.NoError(t, a.AddPeer(2, "http://m2"))
		old := n.startAs(t, 2)
		wait(time.Second)
		p, _ := old.known(1)
		old.stop()
		moved := n.startAs(t, 3)
		answered := 0
		for range 20 {
			wait(3 * time.Second)
			if c, err := old.dialAt(t.Context(), p, p.base(), hello{kind: kindControl}); err == nil { // the new process may be back sooner
				answered++
				_ = c.Close()
			}
		}
		require.Greater(t, answered, 10)
		wait(10 * time.Second)
		require.True(t, moved.peer(1).Bulk.ReceiveActive)
	})
}
