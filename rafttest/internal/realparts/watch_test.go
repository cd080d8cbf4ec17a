package realparts

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/rafttest"
)

// realCluster has three members with real sockets, files and time.
type realCluster struct {
	t         *testing.T
	parts     parts
	watch     func(*raft.Config)
	addresses map[uint64]string
	dirs      map[uint64]string
	members   map[uint64]*Member
}

func startRealCluster(t *testing.T, p parts) *realCluster {
	c := &realCluster{
		t: t, parts: p, watch: rafttest.Watch(t),
		addresses: map[uint64]string{}, dirs: map[uint64]string{}, members: map[uint64]*Member{},
	}
	for id := uint64(1); id <= 3; id++ {
		l := ports.Listen(t)
		c.addresses[id] = l.Addr().String()
		c.dirs[id] = t.TempDir()
		require.NoError(t, l.Close())
	}
	t.Cleanup(func() {
		for id := range c.members {
			c.stop(id)
		}
	})
	for id := range c.addresses {
		c.start(id)
	}
	return c
}

func dialTCP(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

func (c *realCluster) start(id uint64) {
	l, err := net.Listen("tcp", c.addresses[id])
	require.NoError(c.t, err)
	db, err := c.parts.database(rafttest.Server{Dir: c.dirs[id]})
	require.NoError(c.t, err)
	m, err := Start(Config{
		ID: id, Members: c.addresses,
		Listener: l, Transport: c.parts.transport(dialTCP), Database: db,
		SnapshotEvery: 20, Fail: func(err error) { c.t.Error(err) }, Watch: c.watch,
	})
	require.NoError(c.t, err)
	c.members[id] = m
}

func (c *realCluster) stop(id uint64) {
	m := c.members[id]
	delete(c.members, id)
	require.NoError(c.t, m.Close())
}

// retry repeats a call until it succeeds. Only a hang reaches its limit.
func (c *realCluster) retry(call func(context.Context) error) {
	require.Eventually(c.t, func() bool {
		ctx, cancel := context.WithTimeout(c.t.Context(), sendTimeout)
		defer cancel()
		return call(ctx) == nil
	}, 2*time.Minute, tickInterval)
}

func (c *realCluster) put(id uint64, key, value string) {
	c.retry(func(ctx context.Context) error { return c.members[id].Put(ctx, key, value) })
}

func (c *realCluster) get(id uint64, key string) (value string) {
	c.retry(func(ctx context.Context) (err error) {
		value, err = c.members[id].Get(ctx, key)
		return err
	})
	return value
}

func realPebble(s rafttest.Server) (Database, error) {
	return OpenPebble(s.Dir, &pebble.Options{Logger: quietLogger{pebble.DefaultLogger}})
}

func realBolt(s rafttest.Server) (Database, error) { return OpenBolt(s.Dir, nil) }

// A member catches up from a snapshot of 5 MiB. Then all members restart.
func TestWatchWithRealSockets(t *testing.T) {
	const keys = 40
	value := strings.Repeat("v", 128<<10)
	for name, p := range map[string]parts{
		"HTTP and Pebble": {NewHTTP, realPebble},
		"HTTP and bbolt":  {NewHTTP, realBolt},
	} {
		t.Run(name, func(t *testing.T) {
			c := startRealCluster(t, p)
			c.put(3, "first", "1")
			c.stop(3)
			c.get(1, "first") // waits for a leader
			for i := range keys {
				c.put(1, fmt.Sprint(i), value)
			}
			c.start(3)
			require.Equal(t, len(value), len(c.get(3, "0")))
			for id := range c.addresses {
				c.stop(id)
				c.start(id)
			}
			for id := range c.addresses {
				require.Equal(t, "1", c.get(id, "first"))
				require.Equal(t, len(value), len(c.get(id, fmt.Sprint(keys-1))))
			}
		})
	}
}
