package rafthttp

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// cutConn delivers only so many reads.
type cutConn struct {
	net.Conn
	reads int
}

func (c *cutConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.reads == 0 {
		time.Sleep(10 * time.Millisecond)
		return 0, io.EOF
	}
	c.reads--
	return n, err
}

func TestBackoffHoldsIfAcceptedConnectionsFail(t *testing.T) {
	for reads, name := range []string{"the response is lost", "the first frame is lost"} {
		runVirtual(t, name, func(t *testing.T) {
			var dials atomic.Int64
			cut := withConns(func(c net.Conn) net.Conn {
				dials.Add(1)
				return &cutConn{Conn: c, reads: reads}
			})
			n := &pipeNet{}
			members := []*member{n.member(t, 1, cut), n.member(t, 2, cut), n.member(t, 3, cut)}
			for i, m := range members {
				next := members[(i+1)%3]
				require.NoError(t, m.AddPeer(next.id, next.url))
				require.NoError(t, next.AddPeer(m.id, m.url))
			}
			wait(5 * time.Second)
			dials.Store(0)
			wait(20 * time.Second)
			require.LessOrEqual(t, dials.Load(), int64(12*20), "each of 12 streams pauses for a second or more")
		})
	}
}

func TestBackoffEndsAtEachRestart(t *testing.T) {
	slow := func(cfg *Config, _ *fakeRaft) { cfg.BackoffMin = time.Hour }
	pipePair(t, func(t *testing.T, n *pipeNet, a, b *member) {
		for range 10 {
			b.stop()
			wait(time.Millisecond)
			b = n.member(t, 2, slow)
			require.NoError(t, b.AddPeer(1, a.url))
			wait(time.Millisecond)
			requireActive(t, true, a.peer(2))
		}
	}, slow)
}

// The peer has not restarted, so its instance stays the same.
func TestBackoffEndsAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := arrivals{cfg: &Config{DialTimeout: DefaultDialTimeout, BackoffMax: DefaultBackoffMax, IdleTimeout: DefaultIdleTimeout}}
		require.True(t, a.connected(0))
		a.disconnected(time.Millisecond)
		wait(DefaultBackoffMax)
		require.False(t, a.connected(0), "the peer repeats its attempt")
		a.disconnected(2 * DefaultBackoffMax)
		require.True(t, a.connected(0), "the last connection worked")
		wait(time.Minute)
		require.True(t, a.connected(0), "the peer was silent")
	})
}
