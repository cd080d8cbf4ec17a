//go:build slow

package replica_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

// links shapes the connections of a cluster, from the call of begin on.
type links struct {
	rate  int           // the bytes per second of a connection, or 0 for no limit
	delay time.Duration // each way
	only  uint64        // if not 0, only the connections from and to this member are shaped
	// breakEvery breaks the connection that carries each such number of bytes.
	breakEvery int64
	// dropsLarge: a write of more than 1 KiB breaks its connection.
	dropsLarge bool
	// holdsLarge delays each write of more than 1 KiB by the member `only`, like a proxy that hides the progress of a slow link.
	holdsLarge time.Duration

	address string // of the member `only`
	on      atomic.Bool
	sent    atomic.Int64
}

type shapedConn struct {
	net.Conn
	*links
	from uint64
}

func (c shapedConn) Write(b []byte) (int, error) {
	if !c.on.Load() {
		return c.Conn.Write(b)
	}
	if c.rate > 0 {
		time.Sleep(time.Duration(len(b)) * time.Second / time.Duration(c.rate))
	}
	if len(b) > 1<<10 && c.from == c.only {
		time.Sleep(c.holdsLarge)
	}
	sent := c.sent.Add(int64(len(b)))
	if c.breakEvery > 0 && sent%c.breakEvery < int64(len(b)) || c.dropsLarge && len(b) > 1<<10 {
		_ = c.Close()
	}
	return c.Conn.Write(b)
}

// begin returns three members, of which member 1 leads.
func (l *links) begin(t *testing.T) *cluster {
	c := planCluster(t, 3, func(cfg *replica.Config) {
		dial, from := cfg.Dial, cfg.ID
		cfg.Tick = 50 * time.Millisecond
		cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := dial(ctx, address)
			if err != nil || l.only != 0 && from != l.only && address != l.address {
				return conn, err
			}
			if l.delay > 0 {
				conn = newDistantConn(conn, &l.on, l.delay)
			}
			return shapedConn{conn, l, from}, nil
		}
	})
	if l.only != 0 {
		l.address = c.Address(l.only)
	}
	for id := range uint64(3) {
		c.Start(id + 1)
	}
	require.NoError(t, c.Member(1).Lead(t.Context(), 1))
	c.add(2, 1)
	l.on.Store(true)
	t.Cleanup(func() { l.on.Store(false); time.Sleep(time.Minute) }) // lets the writes end
	return c
}

func stateOfKiB(visits, kib int) *strings.Reader {
	return strings.NewReader(fmt.Sprintf(`{"visits": %d, %q: 1}`, visits, strings.Repeat("k", kib<<10)))
}

// Member 2 restores. Each byte must reach the leader, and from there both followers.
func TestRestoreEndsOnAnyLink(t *testing.T) {
	tier.Long(t)
	for name, tt := range map[string]struct {
		links  *links
		kib    int
		within time.Duration
		copies float64 // how often the state may cross the shaped links
	}{
		"400 kB/s":                    {&links{rate: 400e3}, 3 << 10, 25 * time.Second, 3.1},
		"10 kB/s":                     {&links{rate: 10e3}, 256, 90 * time.Second, 4},
		"long round trips":            {&links{delay: 200 * time.Millisecond}, 4 << 10, 15 * time.Second, 3.1},
		"slow for the caller":         {&links{rate: 30e3, only: 2}, 1 << 10, 90 * time.Second, 2.2},
		"slow for the other follower": {&links{rate: 200e3, only: 3}, 3 << 10, time.Second, 1.1},
		"a proxy hides the progress":  {&links{holdsLarge: 3 * time.Second, only: 2}, 128, 2 * time.Minute, 3.5},
		"connections break":           {&links{rate: 400e3, breakEvery: 1500 << 10}, 3 << 10, 40 * time.Second, 5},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := tt.links.begin(t)
			require.NoError(t, c.Member(2).RestoreRaw(within(t, tt.within), stateOfKiB(7, tt.kib), Counters{}))
			assert.Equal(t, []int{7, 7}, []int{c.visits(1), c.visits(3)})
			assert.Less(t, float64(tt.links.sent.Load())/float64(tt.kib<<10), tt.copies)
		})
	}
}

func TestCancelledRestoreReleasesTheCommands(t *testing.T) {
	tier.LongWithRace(t)
	runInBubble(t, "on a slow link", func(t *testing.T) {
		c := (&links{rate: 30e3}).begin(t)
		result := c.beginRestore(within(t, 10*time.Second))
		assert.ErrorIs(t, <-result, replica.ErrNoEffect)
		sum, err := c.Member(3).Do(within(t, 5*time.Second), Add{"visits", 1})
		require.NoError(t, err)
		assert.Equal(t, 2, sum)
	})
}

// Small packets pass, so each attempt could begin with an empty piece, and hold the commands again.
func TestStalledRestoreHoldsCommandsOnlyOnce(t *testing.T) {
	tier.LongWithRace(t)
	for name, repaired := range map[string]bool{"the fault lasts": false, "the fault ends": true} {
		runInBubble(t, name, func(t *testing.T) {
			l := &links{dropsLarge: true, only: 2}
			c := l.begin(t)
			result := c.beginRestore(t.Context())
			time.Sleep(100 * time.Millisecond)
			for timeout, end := 3*time.Second, time.Now().Add(25*time.Second); time.Now().Before(end); timeout = 100 * time.Millisecond {
				_, err := c.Member(3).Do(within(t, timeout), Add{"visits", 1})
				require.NoError(t, err)
				time.Sleep(time.Second)
			}
			require.Empty(t, result)
			l.on.Store(!repaired)
			time.Sleep(10 * time.Second)
			require.Len(t, result, 1)
			if err := <-result; repaired {
				require.NoError(t, err)
				assert.Equal(t, 7, c.visits(3))
			} else {
				assert.ErrorIs(t, err, replica.ErrNoEffect)
				assert.ErrorContains(t, err, "has made no progress")
			}
		})
	}
}

// beginRestore lets member 2 restore 2 MiB in the background.
func (c *cluster) beginRestore(ctx context.Context) <-chan error {
	result := make(chan error, 1)
	go func() { result <- c.Member(2).RestoreRaw(ctx, bytes.NewReader(stateOfSize(7, 2)), Counters{}) }()
	return result
}
