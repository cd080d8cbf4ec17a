//go:build slow

package replica_test

import (
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// boundedConn fails the test for a write of over 256 KiB.
type boundedConn struct {
	net.Conn
	t *testing.T
}

func (c boundedConn) Write(b []byte) (int, error) {
	assert.LessOrEqual(c.t, len(b), 256<<10)
	return c.Conn.Write(b)
}

type boundedListener struct {
	net.Listener
	t *testing.T
}

func (l boundedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return boundedConn{conn, l.t}, err
}

func TestCommandsAndSnapshotsTravelInWritesOf256KiB(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3,
			wrapsDialed(func(conn net.Conn) net.Conn { return boundedConn{conn, t} }),
			func(cfg *replica.Config) { cfg.Listener = boundedListener{cfg.Listener, t} })
		ctx, m := within(t, time.Minute), c.Member(1)
		require.NoError(t, m.Lead(ctx, 1))
		for range 3 {
			_, err := m.Do(ctx, Add{strings.Repeat("x", 600<<10), 1})
			require.NoError(t, err)
			time.Sleep(time.Second)
			require.NoError(t, m.Snapshot(ctx))
		}
		require.NoError(t, m.Add(ctx, 4, c.join(4)))
		assert.Positive(t, c.Member(4).Metrics().SnapshotsReceived)
	})
}
