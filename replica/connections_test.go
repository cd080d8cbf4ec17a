//go:build slow

package replica_test

import (
	"bytes"
	"context"
	"maps"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/transport"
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

func TestConnectionsOfASurveyEndAfterIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var open openConns
		c := newCluster(t, 3, open.counts)
		time.Sleep(5 * time.Second)
		before := open.Load()
		for range 2 {
			for range 30 {
				require.Empty(t, c.Member(1).Survey(t.Context())[0].MustStay)
				require.Equal(t, before+4, open.Load(), "both ends of one connection from each other member")
				time.Sleep(time.Second)
			}
			time.Sleep(20 * time.Second)
			require.Equal(t, before, open.Load())
		}
	})
}

func TestSurveyAsItsConnectionsEndRaisesNoAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		for range 10 {
			time.Sleep(2 * transport.SettledAfter)
			require.Empty(t, c.Member(1).Survey(t.Context())[0].MustStay)
		}
	})
}

// lateConn writes nothing before a time.
type lateConn struct {
	net.Conn
	from time.Time
}

func (c lateConn) Write(b []byte) (int, error) {
	time.Sleep(time.Until(c.from))
	return c.Conn.Write(b)
}

func TestCheckBeforeAStopWaitsForSlowHandshakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var delay atomic.Int64
		c := newCluster(t, 3, wrapsDialed(func(conn net.Conn) net.Conn { return lateConn{conn, time.Now().Add(time.Duration(delay.Load()))} }))
		time.Sleep(5 * time.Second)
		delay.Store(int64(13 * tick))
		own := c.Member(1).Survey(context.WithValue(t.Context(), engine.DiskTestKey{}, engine.AwaitDisks))[0]
		require.Empty(t, own.MustStay)
		require.Equal(t, 1, own.Spare)
	})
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

// dialCounts counts the dials of each address.
type dialCounts struct {
	mu    sync.Mutex
	dials map[string]int
}

func (d *dialCounts) counts(cfg *replica.Config) {
	dial := cfg.Dial
	cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		d.mu.Lock()
		d.dials[address]++
		d.mu.Unlock()
		return dial(ctx, address)
	}
}

// take returns the addresses that were dialed since the last call.
func (d *dialCounts) take() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	defer clear(d.dials)
	return slices.Collect(maps.Keys(d.dials))
}

// settledGoroutines returns the number of goroutines when unused connections have ended.
func settledGoroutines() int {
	time.Sleep(2 * time.Minute)
	synctest.Wait()
	stacks := make([]byte, 8<<20) // NumGoroutine also counts those of other tests, and is not exact during a collection
	return bytes.Count(stacks[:runtime.Stack(stacks, true)], []byte("synctest bubble"))
}

func TestFormerMembersCostNoGoroutinesDialsOrWarnings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const last = 13
		dials := &dialCounts{dials: map[string]int{}}
		c := newCluster(t, 3, dials.counts, slowTicks)
		c.add(1, 1)
		before := settledGoroutines()
		for id := uint64(4); id <= last; id++ {
			c.stop(id - 1)
			require.NoError(t, c.Member(1).Replace(within(t, time.Minute), id-1, id, c.join(id, joins)))
		}
		c.add(2, 2) // member 2 stores with this command that the last change is committed
		assert.Less(t, settledGoroutines(), before+5)

		var log logText
		c.stop(2)
		c.Start(2, log.collects)
		c.add(2, 3)
		synctest.Wait()
		dials.take() // an entry of the log may have caused one frame for the members of its time
		assert.Less(t, settledGoroutines(), before+5)
		assert.Subset(t, []string{c.Address(1), c.Address(2), c.Address(last)}, dials.take())
		assert.NotContains(t, log.String(), "WARN")

		c.Start(5, joins)
		assert.ErrorIs(t, c.ended(5), replica.ErrRemoved)
	})
}

func TestHostNeedsNoConnectionsWithoutGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 6, slowTicks)
		before := settledGoroutines()
		require.Positive(t, before)
		for round := range uint64(2) { // the second time, the hosts have forgotten each other
			h.start(round+1, 1, 2, 3, 4, 5, 6)
			h.add(1, round+1, 1)
			for id, host := range h.hosts {
				require.NoError(t, h.members[id][round+1].Close())
				require.NoError(t, host.Remove(round+1))
			}
			assert.Less(t, settledGoroutines(), before+15)
		}
	})
}
