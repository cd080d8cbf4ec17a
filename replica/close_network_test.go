//go:build slow

package replica_test

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// rudeListener and rudeConn call a function in place of Close.
type (
	rudeListener struct {
		net.Listener
		accept func() (net.Conn, error)
		close  func()
	}
	rudeConn struct {
		net.Conn
		close func()
	}
)

func (l rudeListener) Accept() (net.Conn, error) { return l.accept() }
func (l rudeListener) Close() error              { l.close(); return nil }
func (c rudeConn) Close() error                  { c.close(); return nil }

func rudeConns(cfg *replica.Config, instead func()) {
	l, dial := cfg.Listener, cfg.Dial
	wrap := func(conn net.Conn, err error) (net.Conn, error) { return rudeConn{conn, instead}, err }
	cfg.Listener = rudeListener{l, func() (net.Conn, error) { return wrap(l.Accept()) }, func() { _ = l.Close() }}
	cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) { return wrap(dial(ctx, address)) }
}

func TestCloseEndsAlthoughTheNetworkDoesNot(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		// late returns a connection after Close has returned.
		misbehave func(cfg *replica.Config, hang func(), late func() (net.Conn, error))
		warns     string
	}{
		"Accept goes on": {func(cfg *replica.Config, _ func(), late func() (net.Conn, error)) {
			cfg.Listener = rudeListener{cfg.Listener, late, func() {}}
		}, "Accept of Config.Listener"},
		"Close of the listener hangs": {func(cfg *replica.Config, hang func(), _ func() (net.Conn, error)) {
			l := cfg.Listener
			cfg.Listener = rudeListener{l, l.Accept, func() { _ = l.Close(); hang() }}
		}, "Close of Config.Listener"},
		"Dial ignores its context": {func(cfg *replica.Config, _ func(), late func() (net.Conn, error)) {
			cfg.Dial = func(context.Context, string) (net.Conn, error) { return late() }
		}, "Config.Dial"},
		"Close of a connection hangs": {misbehave: func(cfg *replica.Config, hang func(), _ func() (net.Conn, error)) {
			rudeConns(cfg, hang)
		}},
		"Close of a connection does nothing": {misbehave: func(cfg *replica.Config, _ func(), _ func() (net.Conn, error)) {
			rudeConns(cfg, func() {})
		}},
	} {
		runInBubble(t, name, func(t *testing.T) {
			closed, remotes := make(chan struct{}), make(chan net.Conn, 100)
			hang := func() { <-closed }
			late := func() (net.Conn, error) {
				hang()
				conn, remote := net.Pipe()
				remotes <- remote
				return conn, nil
			}
			var log logText
			c := newCluster(t, 3)
			c.add(1, 1)
			c.stop(3)
			c.Start(3, log.collects, func(cfg *replica.Config) { tt.misbehave(cfg, hang, late) })
			time.Sleep(time.Second)

			began := time.Now()
			c.stop(3)
			assert.Less(t, time.Since(began), 4*time.Second)
			if tt.warns == "" {
				assert.NotContains(t, log.String(), "shutdown timed out waiting")
			} else {
				assert.Contains(t, log.String(), "["+tt.warns+"]")
			}
			close(closed)
			synctest.Wait()
			for range len(remotes) {
				_, err := (<-remotes).Read(make([]byte, 1))
				require.ErrorIs(t, err, io.EOF)
			}
		})
	}
}
