//go:build slow

package replica_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// congestion slows some links. Their delay grows to 1.2 s, unless they have a rate or their own delay, or are cut.
type congestion struct {
	hits  func(from, to uint64) bool
	rate  int // the bytes per second of a connection
	delay func(since time.Duration) time.Duration
	cuts  bool
	began atomic.Pointer[time.Time]
}

func (c *congestion) begin(t *testing.T) {
	c.began.Store(new(time.Now()))
	t.Cleanup(func() { c.end(); time.Sleep(2 * time.Second) }) // lets the writes end
}

func (c *congestion) end() { c.began.Store(nil) }

func (c *congestion) attach(cfg *replica.Config) {
	dial, from := cfg.Dial, cfg.ID
	cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dial(ctx, address)
		if to := uint64(address[len(address)-1] - '0'); err != nil || !c.hits(from, to) {
			return conn, err
		}
		return &congestedConn{Conn: conn, of: c}, nil
	}
}

type congestedConn struct {
	net.Conn
	of   *congestion
	last chan struct{} // closed when the last delayed write has ended
}

func (c *congestedConn) Write(b []byte) (int, error) {
	for rest := bytes.Clone(b); len(rest) > 0; {
		packet := rest[:min(len(rest), 8<<10)]
		rest = rest[len(packet):]
		switch began := c.of.began.Load(); {
		case began == nil:
			c.send(packet, 0)
		case c.of.cuts:
			return 0, net.ErrClosed
		case c.of.delay != nil:
			c.send(packet, c.of.delay(time.Since(*began)))
		case c.of.rate != 0:
			time.Sleep(time.Duration(len(packet)) * time.Second / time.Duration(c.of.rate))
			c.send(packet, 0)
		default:
			c.send(packet, min(time.Since(*began)/10, 1200*time.Millisecond))
		}
	}
	return len(b), nil
}

// Read limits the rate of snapshots, which their receiver fetches.
func (c *congestedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b[:min(len(b), 8<<10)])
	if c.of.rate != 0 && c.of.began.Load() != nil {
		time.Sleep(time.Duration(n) * time.Second / time.Duration(c.of.rate))
	}
	return n, err
}

func (c *congestedConn) send(packet []byte, delay time.Duration) {
	before, done := c.last, make(chan struct{})
	c.last = done
	go func() {
		defer close(done)
		time.Sleep(delay)
		if before != nil {
			<-before
		}
		_, _ = c.Conn.Write(packet)
	}()
}

func linksOfFirst(from, to uint64) bool { return from == 1 || to == 1 }

func TestLeaderBehindCongestedLinksGivesWay(t *testing.T) {
	tier.Long(t)
	out := func(from, _ uint64) bool { return from == 1 }
	in := func(_, to uint64) bool { return to == 1 }
	all := func(_, _ uint64) bool { return true }
	for name, tt := range map[string]struct {
		hits      func(from, to uint64) bool
		members   int
		rate      int
		caller    uint64 // 0 for an idle cluster
		handovers uint64
		reads     bool
		staysSlow bool
	}{
		"both ways":         {hits: linksOfFirst, members: 5, caller: 2, handovers: 1},
		"outwards":          {hits: out, members: 3, caller: 1, handovers: 1},
		"inwards":           {hits: in, members: 3, caller: 2, handovers: 1},
		"only readers":      {hits: linksOfFirst, members: 3, caller: 2, reads: true, handovers: 1},
		"at rest":           {hits: linksOfFirst, members: 3, handovers: 1},
		"a follower":        {hits: func(from, to uint64) bool { return from == 3 || to == 3 }, members: 3, caller: 2},
		"all":               {hits: all, members: 3, caller: 2, staysSlow: true},
		"narrow, outwards":  {hits: out, members: 3, rate: 12e3, caller: 2, staysSlow: true},
		"narrow, both ways": {hits: linksOfFirst, members: 3, rate: 12e3, caller: 2, staysSlow: true},
		"very narrow":       {hits: out, members: 5, rate: 6e3, caller: 1, staysSlow: true},
		"all are narrow":    {hits: all, members: 3, rate: 16e3, caller: 1, staysSlow: true},
	} {
		runInBubble(t, name, func(t *testing.T) {
			links := &congestion{hits: tt.hits, rate: tt.rate}
			c := rafttest.NewCluster(t, tt.members, newCounters, links.attach, func(cfg *replica.Config) {
				cfg.Quiesce = tt.caller == 0
				cfg.Priority = int(1 / cfg.ID)
			})
			time.Sleep(3 * time.Second)
			require.EqualValues(t, 1, c.Leader())
			term := statusOf(c.Member(2)).Term
			command := Add{strings.Repeat("k", min(tt.rate, 4<<10)), 1}
			links.begin(t)
			var calls sync.WaitGroup
			for range 200 {
				if tt.reads {
					calls.Go(func() { _ = c.Member(tt.caller).Read(within(t, 2*time.Second), func(Counters) {}) })
				} else if tt.caller != 0 {
					calls.Go(func() { _, _ = c.Member(tt.caller).Do(within(t, 2*time.Second), command) })
				}
				time.Sleep(200 * time.Millisecond)
			}
			s := statusOf(c.Member(2))
			assert.Equal(t, tt.handovers == 0, s.Leader == 1)
			assert.Equal(t, tt.handovers, s.Term-term)
			for _, m := range s.Members {
				assert.NotContains(t, m.Trouble, "links are much slower", m.ID)
			}
			_, err := c.Member(2).Do(within(t, 100*time.Millisecond), command)
			assert.Equal(t, tt.staysSlow, err != nil, err)
			calls.Wait()
			if links.end(); tt.rate == 0 {
				time.Sleep(10 * time.Second)
				assert.EqualValues(t, 1, c.Leader())
				assert.Equal(t, term+2*tt.handovers, statusOf(c.Member(2)).Term)
				assert.Empty(t, statusOf(c.Member(1)).Warnings)
			}
		})
	}
}

func TestDistanceAndPausesAreNoCongestion(t *testing.T) {
	tier.Long(t)
	distant := func(time.Duration) time.Duration { return 280 * time.Millisecond }
	pauses := func(since time.Duration) time.Duration {
		return max(0, 350*time.Millisecond-since%(400*time.Millisecond)) // one more tick can cause an election
	}
	for name, tt := range map[string]struct {
		delay             func(time.Duration) time.Duration
		preferred, chosen uint64
	}{
		"a distant follower":         {delay: distant, preferred: 2},
		"a distant preferred leader": {delay: distant, preferred: 1},
		"a distant chosen leader":    {delay: distant, chosen: 1},
		"a leader that pauses":       {delay: pauses, preferred: 1},
	} {
		runInBubble(t, name, func(t *testing.T) {
			links := &congestion{hits: linksOfFirst, delay: tt.delay}
			links.begin(t)
			c := rafttest.NewCluster(t, 3, newCounters, links.attach, func(cfg *replica.Config) {
				if cfg.ID == tt.preferred {
					cfg.Priority = 1
				}
			})
			time.Sleep(20 * time.Second)
			if tt.chosen != 0 {
				require.NoError(t, c.Member(2).Lead(within(t, 20*time.Second), tt.chosen))
			}
			for range 30 {
				_, err := c.Member(2).Do(within(t, 5*time.Second), Add{"k", 1})
				require.NoError(t, err)
				time.Sleep(time.Second)
				s := statusOf(c.Member(1))
				require.Equal(t, max(tt.preferred, tt.chosen), s.Leader)
				require.Empty(t, s.Warnings)
				require.Empty(t, s.Unready+s.Members[0].Trouble)
				require.Equal(t, 1, s.Spare)
			}
		})
	}
}

func TestHostBehindCongestedLinksLeadsNoGroup(t *testing.T) {
	t.Parallel()
	runInBubble(t, "six idle groups", func(t *testing.T) {
		links := &congestion{hits: linksOfFirst}
		network := rafttest.NewNetwork(t, 3, links.attach)
		var first *replica.Host
		for id := uint64(3); id > 0; id-- {
			first = network.StartHost(id)
			for group := range uint64(6) {
				_, err := replica.Start(t.Context(), first, replica.Group{ID: group + 1}, Counters{})
				require.NoError(t, err)
			}
		}
		leaders := func() (ids []uint64) {
			for _, g := range first.Status() {
				ids = append(ids, g.Leader)
			}
			return ids
		}
		time.Sleep(5 * time.Second)
		require.Contains(t, leaders(), uint64(1))
		links.begin(t)
		time.Sleep(30 * time.Second)
		assert.Subset(t, []uint64{2, 3}, leaders())
		links.end()
		time.Sleep(15 * time.Second)
		assert.Contains(t, leaders(), uint64(1))
	})
}

func TestReadinessOutlastsABrokenLink(t *testing.T) {
	t.Parallel()
	for _, rests := range []bool{false, true} {
		runInBubble(t, fmt.Sprint("Quiesce ", rests), func(t *testing.T) {
			links := &congestion{hits: func(from, to uint64) bool { return !linksOfFirst(from, to) }, cuts: true}
			c := newWard(t, 1, links.attach, func(cfg *replica.Config) { cfg.Quiesce = rests })
			cutLeavesAllReady := func() {
				links.begin(t)
				c.serve(t, 5*time.Second, time.Second)
				assert.Empty(t, statusOf(c.Member(2)).Unready+statusOf(c.Member(3)).Unready)
				assert.Zero(t, statusOf(c.Member(1)).Spare)
				assert.NotEmpty(t, c.surveyed(t, 1).MustStay)
			}
			cutLeavesAllReady()
			require.NoError(t, c.Stop(3))
			c.Start(3)
			time.Sleep(15 * time.Second)
			assert.NotEmpty(t, statusOf(c.Member(3)).Unready, "a rolling restart must wait")
			links.end()
			time.Sleep(10 * time.Second)
			cutLeavesAllReady()
		})
	}
}

func TestRestartBehindOneWayLinkIsNotReady(t *testing.T) {
	t.Parallel()
	for _, cut := range [][2]uint64{{2, 3}, {3, 2}, {1, 3}, {3, 1}} {
		runInBubble(t, fmt.Sprint(cut), func(t *testing.T) {
			links := &congestion{hits: func(from, to uint64) bool { return cut == [2]uint64{from, to} }, cuts: true}
			c := newWard(t, 1, links.attach)
			require.NoError(t, c.Stop(3))
			links.begin(t)
			c.Start(3)
			time.Sleep(15 * time.Second)
			assert.NotEmpty(t, statusOf(c.Member(3)).Unready)
		})
	}
}

func TestSnapshotOnNarrowLinksKeepsTheLeader(t *testing.T) {
	tier.Long(t)
	runInBubble(t, "100 kB/s", func(t *testing.T) {
		links := &congestion{hits: linksOfFirst, rate: 100e3}
		c := rafttest.NewCluster(t, 3, newCounters, links.attach, func(cfg *replica.Config) { cfg.SnapshotBytes = 64 << 10 })
		require.NoError(t, c.Member(1).Lead(t.Context(), 1))
		require.NoError(t, c.Stop(3))
		for range 200 {
			_, err := c.Member(1).Do(t.Context(), Add{fmt.Sprint(rand.Perm(4000)), 1})
			require.NoError(t, err)
			time.Sleep(200 * time.Millisecond)
		}
		term := statusOf(c.Member(1)).Term
		links.begin(t)
		c.Start(3)
		time.Sleep(10 * time.Second)
		require.Contains(t, statusOf(c.Member(1)).Members[2].Trouble, "snapshot")
		time.Sleep(time.Minute)
		assert.Empty(t, statusOf(c.Member(3)).Unready)
		assert.Equal(t, term, statusOf(c.Member(1)).Term)
	})
}
