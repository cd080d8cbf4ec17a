package replica_test

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// spoil changes the state of one member, as a bug in Apply would.
func (c *cluster) spoil(id uint64, by int) {
	require.NoError(c.t, c.Member(id).Read(c.t.Context(), func(c Counters) { c["visits"] += by }))
}

func divergedMembers(s replica.Status) (ids []uint64) {
	for _, m := range s.Members {
		if m.Diverged {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

func TestVerifyNamesDivergedMembers(t *testing.T) {
	for name, tt := range map[string]struct {
		spoiled, down, diverged []uint64
		message                 string
	}{
		"all are equal":     {},
		"one is down":       {down: []uint64{3}},
		"one differs":       {spoiled: []uint64{3}, diverged: []uint64{3}, message: "members [3] have another state than members [1 2]"},
		"the caller":        {spoiled: []uint64{2}, diverged: []uint64{2}, message: "members [2] have another state than members [1 3]"},
		"one against one":   {spoiled: []uint64{1}, down: []uint64{3}, diverged: []uint64{1, 2}, message: "[[1] [2]]"},
		"each has its own ": {spoiled: []uint64{1, 2}, diverged: []uint64{1, 2, 3}, message: "implement replica.Digester"},
	} {
		runInBubble(t, name, func(t *testing.T) {
			var log logText
			c := newCluster(t, 3, log.collects)
			c.add(1, 1)
			for _, id := range tt.spoiled {
				c.spoil(id, int(id))
			}
			for _, id := range tt.down {
				c.stop(id)
			}
			err := c.Member(2).Verify(within(t, time.Minute))
			if tt.message == "" {
				require.NoError(t, err)
			} else {
				require.ErrorIs(t, err, replica.ErrDiverged)
				require.ErrorContains(t, err, tt.message)
			}
			time.Sleep(10 * tick)
			assert.Equal(t, tt.message != "", log.has("level=ERROR"))
			var text strings.Builder
			require.NoError(t, c.Member(1).Metrics().WritePrometheus(&text))
			assert.Equal(t, tt.message != "", strings.Contains(text.String(), `replica_diverged{member="1"} 1`))
			assert.Equal(t, tt.diverged, divergedMembers(c.Member(1).Status()))
		})
	}
}

func TestVerifyEveryNoticesAndForgets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 3, func(cfg *replica.Config) { cfg.Quiesce, cfg.VerifyEvery = true, 10*time.Second })
		h.startEach(5, 1, 2, 3)
		h.addEach(5, 1, 1)
		for _, tt := range []struct{ by, diverged int }{{0, 0}, {1, 1}, {-1, 0}} {
			require.NoError(t, h.members[2][4].Read(t.Context(), func(c Counters) { c["visits"] += tt.by }))
			time.Sleep(11 * time.Second)
			m := h.hosts[1].Metrics()
			assert.Equal(t, tt.diverged, m.Diverged)
			assert.GreaterOrEqual(t, m.Resting, 4)
		}
	})
}

func TestVerifyUnderCommandsAndRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(cfg *replica.Config) { cfg.SnapshotBytes, cfg.VerifyEvery = 2000, 3*tick })
		for round := range 60 {
			for range 20 {
				c.Member(1).Submit(t.Context(), Add{fmt.Sprint(round), 1})
			}
			if round%5 == 0 {
				c.Crash(3)
				c.Start(3)
			}
			require.NoError(t, c.Member(uint64(round%2+1)).Verify(within(t, time.Minute)))
		}
	})
}

// shuffled writes equal states in different bytes.
type shuffled struct{ Counters }

func (s shuffled) Snapshot() (func(io.Writer) error, error) {
	write, err := s.Counters.Snapshot()
	return func(w io.Writer) error { _, _ = io.WriteString(w, rand.Text()); return write(w) }, err
}

func (s shuffled) Digest() (func(replica.DigestWriter) error, error) {
	write, err := s.Counters.Snapshot()
	return func(w replica.DigestWriter) error { return write(w) }, err
}

func TestVerifyUsesTheDigestOfAMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, func(string) shuffled { return shuffled{Counters{}} })
		require.NoError(t, c.Member(1).Verify(t.Context()))
		require.NoError(t, c.Member(2).Read(t.Context(), func(s shuffled) { s.Counters["visits"]++ }))
		require.ErrorIs(t, c.Member(1).Verify(t.Context()), replica.ErrDiverged)
	})
}

// heldUp is a machine whose Apply and snapshot writer can be held up.
type heldUp struct {
	Counters
	apply, write chan struct{}
}

func (g heldUp) Apply(a Add) int {
	if g.apply != nil {
		<-g.apply
	}
	return g.Counters.Apply(a)
}

func (g heldUp) Snapshot() (func(io.Writer) error, error) {
	write, err := g.Counters.Snapshot()
	return func(w io.Writer) error {
		if g.write != nil {
			<-g.write
		}
		return write(w)
	}, err
}

// The snapshot writer of member 3 hangs. The remedy is to replace that member.
func TestHungDigestHoldsUpNoOtherMember(t *testing.T) {
	for name, call := range map[string]func(*testing.T, *rafttest.Cluster[heldUp, Add, int]) error{
		"Verify": func(t *testing.T, c *rafttest.Cluster[heldUp, Add, int]) error {
			return c.Member(1).Verify(within(t, 2*time.Minute))
		},
		"Replace": func(t *testing.T, c *rafttest.Cluster[heldUp, Add, int]) error {
			c.Start(4)
			return c.Member(1).Replace(within(t, 2*time.Minute), 3, 4, c.Address(4))
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			hangs, started := make(chan struct{}), 0
			defer close(hangs)
			c := rafttest.NewCluster(t, 3, func(string) heldUp {
				if started++; started == 3 {
					return heldUp{Counters: Counters{}, write: hangs}
				}
				return heldUp{Counters: Counters{}}
			}, func(cfg *replica.Config) { cfg.VerifyEvery = time.Second })
			require.NoError(t, c.Member(1).Lead(t.Context(), 1))
			time.Sleep(2 * time.Second)
			assert.NoError(t, call(t, c))
		})
	}
}

// hashed has a Digest that writes a hash.
type hashed struct{ Counters }

func (h hashed) Digest() (func(replica.DigestWriter) error, error) {
	sum := sha256.Sum256(fmt.Append(nil, h.Counters))
	return func(w replica.DigestWriter) error { _, err := w.Write(sum[:]); return err }, nil
}

// If a machine had state before Open, the members log an error when one is added.
func TestStateFromBeforeOpenIsLoud(t *testing.T) {
	const loud = "level=ERROR"
	runInBubble(t, "new machines are quiet", func(t *testing.T) {
		var log logText
		c := newCluster(t, 3, log.collects)
		c.add(1, 1)
		require.NoError(t, c.Member(1).Add(t.Context(), 4, c.join(4, joins)))
		assert.False(t, log.has(loud))
	})
	runInBubble(t, "the same size", func(t *testing.T) {
		var log logText
		c := planCluster(t, 1, log.collects)
		m, err := c.Open(1, func(string) Counters { return Counters{"visits": 5} })
		require.NoError(t, err)
		c.add(1, 6)
		require.NoError(t, m.Add(t.Context(), 2, c.join(2, joins)))
		assert.True(t, c.visits(2) == 6 || log.has(loud), "member 2 votes with %d visits", c.visits(2))
	})
	runInBubble(t, "a Digest that writes a hash", func(t *testing.T) {
		var log logText
		before := Counters{"old": 1}
		c := rafttest.NewCluster(t, 1, func(string) hashed { defer clear(before); return hashed{maps.Clone(before)} }, log.collects)
		c.Start(2)
		require.NoError(t, c.Member(1).Add(t.Context(), 2, c.Address(2)))
		assert.True(t, log.has(loud))
	})
	runInBubble(t, "the leader shortens its log meanwhile", func(t *testing.T) {
		var log logText
		slow, started := make(chan struct{}), 0
		c := rafttest.NewCluster(t, 1, func(string) heldUp {
			if started++; started == 1 {
				return heldUp{Counters: Counters{"old": 1}}
			}
			return heldUp{Counters: Counters{}, apply: slow}
		}, log.collects)
		m, added := c.Member(1), make(chan error)
		_, err := m.Do(t.Context(), Add{"visits", 1})
		require.NoError(t, err)
		c.Start(2)
		go func() { added <- m.Add(t.Context(), 2, c.Address(2)) }()
		time.Sleep(time.Second)
		for range 2 {
			_, err := m.Do(t.Context(), Add{"visits", 1})
			assert.NoError(t, err)
			time.Sleep(time.Second)
			assert.NoError(t, m.Snapshot(t.Context()))
		}
		close(slow)
		require.NoError(t, <-added)
		require.NoError(t, c.Member(2).Read(t.Context(), func(g heldUp) { assert.True(t, g.Counters["old"] == 1 || log.has(loud)) }))
	})
	runInBubble(t, "one founder of three has data", func(t *testing.T) {
		var log logText
		c := planCluster(t, 3, log.collects)
		_, err := c.Open(1, func(string) Counters { return Counters{"old": 1} })
		require.NoError(t, err)
		c.Start(2)
		c.Start(3)
		require.NoError(t, c.Member(2).Lead(t.Context(), 2))
		c.add(1, 1)
		require.NoError(t, c.Member(2).Replace(t.Context(), 1, 4, c.join(4, joins)))
		require.ErrorIs(t, c.ended(1), replica.ErrRemoved)
		assert.True(t, log.has(loud), "the only copy of the data is gone")
	})
}
