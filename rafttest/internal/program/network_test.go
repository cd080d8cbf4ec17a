package program_test

import (
	"bytes"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest/internal/program"
)

// idle returns a cluster of one without Raft. Each process calls start, and its Close calls the result.
func idle(start func(program.Server) (stop func())) program.Config {
	workload := counters()
	workload.Model.Step = nil
	return program.Config{Members: 1, Workload: workload, Start: func(s program.Server) (program.Process, error) {
		stop := start(s)
		return program.Process{
			Do:     func(context.Context, []byte) ([]byte, error) { return nil, nil },
			Closer: closerFunc(func() error { stop(); return nil }),
		}, nil
	}}
}

func TestCrashDoesNotFailAccept(t *testing.T) {
	for _, tt := range []struct {
		name          string
		closes, waits bool
		takes         time.Duration
	}{
		{name: "Close closes the listener", closes: true, waits: true},
		{name: "Close is slow", closes: true, waits: true, takes: 30 * time.Second},
		{name: "Close leaves the listener open"},
		{name: "Close only waits for Accept", waits: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			result := program.Run(t, idle(func(s program.Server) func() {
				var stopping atomic.Bool
				var accepting sync.WaitGroup
				accepting.Go(func() {
					_, err := s.Listener.Accept()
					assert.ErrorIs(t, err, net.ErrClosed)
					assert.True(t, stopping.Load(), "Accept has failed too early")
				})
				return func() {
					time.Sleep(tt.takes)
					stopping.Store(true)
					if tt.closes {
						assert.NoError(t, s.Listener.Close())
					}
					if tt.waits {
						accepting.Wait()
					}
				}
			}))
			require.Nil(t, result.Failure)
			require.Positive(t, result.Crashes)
		})
	}
}

func TestWaitsForAcceptDoNotAddUpToAnOutage(t *testing.T) {
	cfg := callerWith(nil, "leaves the listener open")
	cfg.Seed = 0
	result := program.Run(t, cfg)
	require.Nil(t, result.Failure)
	require.Greater(t, result.Crashes, 3)
}

// Once a run has waited for an open listener, Accept fails during each slow Close, which must still run to its end.
func TestSlowCloseMayFollowAnOpenListener(t *testing.T) {
	var leftOpen, slowCloseEnded atomic.Bool
	result := program.Run(t, idle(func(s program.Server) func() {
		var closing atomic.Bool
		var accepting sync.WaitGroup
		accepting.Go(func() {
			_, err := s.Listener.Accept()
			assert.ErrorIs(t, err, net.ErrClosed)
			assert.True(t, closing.Load(), "Accept has failed before Close")
		})
		return func() {
			closing.Store(true)
			if leftOpen.Swap(true) {
				time.Sleep(30 * time.Second)
				assert.NoError(t, s.Listener.Close())
				slowCloseEnded.Store(true)
			}
			accepting.Wait()
		}
	}))
	require.Nil(t, result.Failure)
	require.True(t, slowCloseEnded.Load())
}

func TestCrashEndsAnAcceptInStart(t *testing.T) {
	var failed atomic.Bool
	result := program.Run(t, idle(func(s program.Server) func() {
		time.Sleep(3 * time.Second) // so that a crash falls into Start
		_, _ = s.Dial(context.Background(), s.Members[s.ID])
		if _, err := s.Listener.Accept(); err != nil {
			failed.Store(true)
		}
		return func() {}
	}))
	require.Nil(t, result.Failure)
	require.True(t, failed.Load(), "no crash has fallen into Start")
}

func TestRedialWithoutAPauseLetsTimePass(t *testing.T) {
	result := program.Run(t, idle(func(s program.Server) func() {
		ctx, cancel := context.WithCancel(context.Background())
		go func() {
			for ctx.Err() == nil {
				_, err := s.Dial(ctx, "member-9:7000")
				assert.Error(t, err)
			}
		}()
		return cancel
	}))
	require.Nil(t, result.Failure)
}

// sharedConn lets a new goroutine make each write, under a mutex. Write returns without waiting for it.
type sharedConn struct {
	net.Conn
	mu      sync.Mutex
	pending chan []byte
	failed  atomic.Bool
}

func (c *sharedConn) Write(b []byte) (int, error) {
	if c.failed.Load() || len(c.pending) == cap(c.pending) {
		return 0, net.ErrClosed
	}
	c.pending <- bytes.Clone(b)
	go func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if _, err := c.Conn.Write(<-c.pending); err != nil {
			c.failed.Store(true)
		}
	}()
	return len(b), nil
}

// This is the twin of the planted bug "waits for a full queue". Even seeds block writes during a partition.
func TestWritersMayShareAMutex(t *testing.T) {
	cfg := callerWith(nil)
	start := cfg.Start
	cfg.Start = func(s program.Server) (program.Process, error) {
		dial := s.Dial
		s.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := dial(ctx, address)
			return &sharedConn{Conn: conn, pending: make(chan []byte, 1024)}, err
		}
		return start(s)
	}
	cfg.Seed = 2
	require.Nil(t, program.Run(t, cfg).Failure)
}
