package memnet_test

import (
	"context"
	"io"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest/internal/memnet"
)

func TestKilledProcessSeesOrdinaryErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := connect(t)
		p.one.Kill(true)
		require.NoError(t, p.from.SetDeadline(time.Now().Add(time.Second)))
		_, read := p.from.Read(make([]byte, 1))
		_, write := p.from.Write(make([]byte, 1))
		for _, err := range []error{read, write} {
			require.ErrorIs(t, err, syscall.ECONNRESET)
			require.ErrorIs(t, err, net.ErrClosed)
		}
		_, err := p.one.Dial(t.Context(), "two")
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		require.NoError(t, p.from.Close())
		require.NoError(t, p.one.Close())
	})
}

func TestWriterNoticesAPowerFailureAfterTheReboot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := connect(t)
		p.two.Kill(true)
		for range 3 {
			_, err := io.WriteString(p.from, "lost")
			require.NoError(t, err)
		}
		p.net.Spawn(2)
		_, err := io.WriteString(p.from, "refused")
		require.ErrorIs(t, err, syscall.EPIPE)
	})
}

func TestRefusalTakesARoundTrip(t *testing.T) {
	for _, tt := range []struct {
		name           string
		killed         bool
		timeout, takes time.Duration
		want           error
	}{
		{"no listener", false, time.Hour, 2 * time.Second, syscall.ECONNREFUSED},
		{"a killed caller", true, time.Hour, 2 * time.Second, syscall.ECONNREFUSED},
		{"an earlier deadline", false, time.Second, time.Second, context.DeadlineExceeded},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := memnet.Net{Shape: func(memnet.Flow) memnet.Delivery { return memnet.Delivery{Delay: time.Second} }}
				p, start := n.Spawn(1), time.Now()
				if tt.killed {
					p.Kill(false)
				}
				ctx, cancel := context.WithTimeout(t.Context(), tt.timeout)
				defer cancel()
				_, err := p.Dial(ctx, "two:1")
				require.ErrorIs(t, err, tt.want)
				require.Equal(t, tt.takes, time.Since(start))
			})
		})
	}
}
