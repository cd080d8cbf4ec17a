//go:build slow

package replica_test

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// blackHole is a connection that delivers nothing more after a large packet, for as long as its fault lasts.
type blackHole struct {
	net.Conn
	faulty  func() bool
	stalled bool
}

func (c *blackHole) Write(b []byte) (int, error) {
	faulty := c.faulty()
	if c.stalled = c.stalled || faulty && len(b) > 1500; !c.stalled {
		return c.Conn.Write(b)
	}
	if !faulty {
		c.Close()
		return 0, net.ErrClosed
	}
	return len(b), nil
}

// lonelyCaller is a cluster in which only member 3 has clients. Member 1 leads at first.
type lonelyCaller struct {
	*cluster
	t *testing.T
	// missed holds the addresses that the commands of member 3 do not reach.
	missed atomic.Pointer[[]string]
}

func newLonelyCaller(t *testing.T, members int) *lonelyCaller {
	c := &lonelyCaller{t: t}
	c.miss()
	c.cluster = newCluster(t, members, func(cfg *replica.Config) {
		cfg.Tick = 0 // the default, for which the manual gives the times
		from, dial := cfg.ID, cfg.Dial
		cfg.Dial = func(ctx context.Context, to string) (net.Conn, error) {
			conn, err := dial(ctx, to)
			if err != nil || from != 3 {
				return conn, err
			}
			return &blackHole{Conn: conn, faulty: func() bool { return slices.Contains(*c.missed.Load(), to) }}, nil
		}
	})
	require.NoError(t, c.Member(1).Lead(within(t, time.Minute), 1))
	time.Sleep(5 * time.Second)
	return c
}

func (c *lonelyCaller) miss(ids ...uint64) {
	var addresses []string
	for _, id := range ids {
		addresses = append(addresses, c.Address(id))
	}
	c.missed.Store(&addresses)
}

func (c *lonelyCaller) isServedWithin(d time.Duration) bool {
	for end := time.Now().Add(d); time.Now().Before(end); {
		if _, err := c.Member(3).Do(within(c.t, time.Second), Add{Key: strings.Repeat("k", 2000)}); err == nil {
			return true
		}
	}
	return false
}

func TestCommandsThatMissSeveralLeaders(t *testing.T) {
	runInBubble(t, "the second leader has served them for a moment", func(t *testing.T) {
		c := newLonelyCaller(t, 3)
		for range 3 {
			c.miss(c.Leader())
			require.True(t, c.isServedWithin(5*time.Second))
		}
	})
	runInBubble(t, "the fault of the first leader ends", func(t *testing.T) {
		c := newLonelyCaller(t, 3)
		c.miss(1, 2)
		require.False(t, c.isServedWithin(20*time.Second))
		c.miss(c.Leader())
		assert.True(t, c.isServedWithin(time.Minute))
	})
	runInBubble(t, "they reach only the last of four", func(t *testing.T) {
		c := newLonelyCaller(t, 5)
		c.miss(1, 2, 4)
		assert.True(t, c.isServedWithin(200*time.Second))
	})
	runInBubble(t, "they reach none", func(t *testing.T) {
		c := newLonelyCaller(t, 3)
		term := statusOf(c.Member(1)).Term
		c.miss(1, 2)
		require.False(t, c.isServedWithin(10*time.Minute))
		assert.Equal(t, term+4, statusOf(c.Member(1)).Term, "at once, and after 1, 3 and 7 minutes")
		assert.NotEqual(t, uint64(3), c.Leader())
		c.miss()
		assert.True(t, c.isServedWithin(5*time.Second))
	})
}
