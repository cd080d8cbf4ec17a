package replica_test

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// openConns counts the ends of connections that members have not closed yet.
type openConns struct{ atomic.Int64 }

func (o *openConns) counts(cfg *replica.Config) {
	dial := cfg.Dial
	cfg.Listener = openConnsListener{cfg.Listener, o}
	cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) { return o.track(dial(ctx, address)) }
}

func (o *openConns) track(conn net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	o.Add(1)
	return openConn{conn, sync.OnceFunc(func() { o.Add(-1) })}, nil
}

type openConnsListener struct {
	net.Listener
	open *openConns
}

func (l openConnsListener) Accept() (net.Conn, error) { return l.open.track(l.Listener.Accept()) }

type openConn struct {
	net.Conn
	closed func()
}

func (c openConn) Close() error {
	c.closed()
	return c.Conn.Close()
}

func TestEveryConnectionIsClosed(t *testing.T) {
	for name, history := range map[string]func(*cluster){
		"a snapshot is sent": func(c *cluster) {
			c.stop(3)
			time.Sleep(time.Second) // the leader keeps no log for a silent member
			for n := 2; n < 60; n++ {
				c.addAndSettle(1, n)
			}
			require.NoError(c.t, c.Start(3).Read(within(c.t, time.Minute), func(Counters) {}))
			require.NotZero(c.t, c.Member(3).Metrics().SnapshotsReceived)
		},
		"greetings are refused": func(c *cluster) {
			require.Error(c.t, c.Member(1).Add(within(c.t, time.Second), 5, c.join(4, joins)))
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			var open openConns
			c := newCluster(t, 3, open.counts, func(cfg *replica.Config) { cfg.SnapshotBytes = 100 })
			c.add(1, 1)
			history(c)
			for id := range c.running {
				c.stop(id)
			}
			synctest.Wait()
			assert.Zero(t, open.Load())
		})
	}
}
