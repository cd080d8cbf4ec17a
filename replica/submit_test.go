package replica_test

import (
	"context"
	"encoding/json"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// Journal keeps the numbers that it gets, and where it got them. The result is its length.
type Journal struct {
	Numbers []int
	Places  []replica.Position
	at      replica.Position
}

func newJournal(string) *Journal { return &Journal{} }

func (j *Journal) At(p replica.Position) { j.at = p }

func (j *Journal) Apply(n int) int {
	j.Numbers, j.Places = append(j.Numbers, n), append(j.Places, j.at)
	return len(j.Numbers)
}

func (j *Journal) Snapshot() (func(io.Writer) error, error) {
	now := *j // Apply only appends
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(now) }, nil
}

func (j *Journal) Restore(r io.Reader) error {
	j.Numbers, j.Places = nil, nil
	return json.NewDecoder(r).Decode(j)
}

type journals = rafttest.Cluster[*Journal, int, int]

func readJournal(t *testing.T, m *replica.Member[*Journal, int, int]) (j Journal) {
	t.Helper()
	require.NoError(t, m.Read(within(t, time.Minute), func(now *Journal) { j = *now }))
	return j
}

func TestPositionsAreTheSameOnAllMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, newJournal)
		for id := uint64(1); id <= 3; id++ {
			require.NoError(t, c.Member(id).Lead(t.Context(), id))
			_, err := c.Member(id).Do(t.Context(), 0)
			require.NoError(t, err)
			s := statusOf(c.Member(id))
			assert.Equal(t, replica.Position{Index: s.LastIndex, Term: s.Term}, readJournal(t, c.Member(id)).Places[id-1])
		}
		c.Crash(1)
		assert.Equal(t, readJournal(t, c.Member(2)).Places, readJournal(t, c.Start(1)).Places)
	})
}

func TestSubmitKeepsItsOrder(t *testing.T) {
	t.Parallel()
	const commands, faults = 30_000, 30
	for name, fault := range map[string]func(t *testing.T, c *journals, round int){
		"handovers": func(t *testing.T, c *journals, round int) {
			assert.NoError(t, c.Member(2).Lead(t.Context(), c.Leader()%3+1))
		},
		"lost frames": func(_ *testing.T, c *journals, round int) {
			c.CutOff(uint64(round%3 + 1))
			time.Sleep(time.Duration(round*round) * 2 * time.Millisecond)
			c.Heal()
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := rafttest.NewCluster(t, 3, newJournal)
			require.NoError(t, c.Member(1).Lead(t.Context(), 2))
			futures := make([]*replica.Future[int], commands)
			var faulty sync.WaitGroup
			for i := range futures {
				if futures[i] = c.Member(1).Submit(t.Context(), i); i%(commands/faults) == 100 {
					faulty.Wait()
					faulty.Go(func() { fault(t, c, i/(commands/faults)) })
				}
			}
			last, err := c.Member(1).Do(t.Context(), commands)
			require.NoError(t, err)
			require.Equal(t, commands+1, last, "Do has overtaken")
			for i, f := range futures {
				place, err := f.Result()
				require.NoError(t, err)
				require.Equal(t, i+1, place)
			}
			faulty.Wait()
			assert.EqualValues(t, commands+1, c.Member(1).Metrics().Commands)
		})
	}
}

func TestSubmitLeavesNoGapWhenItsContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, newJournal)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var futures []*replica.Future[int]
		for i := range 3000 {
			switch futures = append(futures, c.Member(1).Submit(ctx, i)); i {
			case 1000:
				_, _ = futures[500].Result()
				c.CutOff(1)
			case 2000:
				time.Sleep(3 * time.Second)
				c.Heal()
				cancel()
			}
		}
		numbers := readJournal(t, c.Member(1)).Numbers
		for i, f := range futures {
			switch _, err := f.Result(); {
			case i < len(numbers):
				require.Equal(t, i, numbers[i])
				require.NotErrorIs(t, err, replica.ErrNoEffect)
			case i > 2000:
				require.ErrorIs(t, err, replica.ErrNoEffect)
				fallthrough
			default:
				require.ErrorIs(t, err, context.Canceled)
			}
		}
	})
}

func TestSubmitWaitsForRoom(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, tt := range map[string]struct{ size, fit int }{
		"8192 calls are under way":         {size: 1, fit: 8192},
		"32 MiB of commands are under way": {size: 4 << 20, fit: 8},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := planCluster(t, 2)
			m, command := c.Start(1), Add{Key: strings.Repeat("k", tt.size), By: 1}
			var last *replica.Future[int]
			for range tt.fit {
				last = m.Submit(t.Context(), command)
			}
			require.False(t, isClosed(last.Done()))
			refused := m.Submit(within(t, time.Second), command)
			require.True(t, isClosed(refused.Done()))
			_, err := refused.Result()
			assert.ErrorIs(t, err, replica.ErrNoEffect)
			assert.ErrorContains(t, err, name)

			c.Start(2)
			sum, err := m.Submit(within(t, time.Minute), command).Result()
			require.NoError(t, err)
			assert.Equal(t, tt.fit+1, sum)
		})
	}
}

func TestFuturesEndWithTheirMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := planCluster(t, 2)
		m := c.Start(1)
		before, invalid := m.Submit(context.Background(), Add{}), m.Submit(context.Background(), Add{Key: "\xff"})
		c.stop(1)
		for f, want := range map[*replica.Future[int]]error{before: replica.ErrClosed, m.Submit(t.Context(), Add{}): replica.ErrClosed, invalid: replica.ErrNoEffect} {
			_, err := f.Result()
			assert.ErrorIs(t, err, want)
			assert.ErrorIs(t, err, replica.ErrNoEffect)
		}
	})
}

func TestCommandIsNotProposedAfterItsContextHasEnded(t *testing.T) {
	for name, call := range map[string]func(context.Context, *counterMember) error{
		"Do": func(ctx context.Context, m *counterMember) error {
			_, err := m.Do(ctx, Add{"visits", 1})
			return err
		},
		"Submit": func(ctx context.Context, m *counterMember) error {
			_, err := m.Submit(ctx, Add{"visits", 1}).Result()
			return err
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 1)
			c.add(1, 1)
			ctx := lateContext{Context: context.Background(), done: make(chan struct{})}
			time.AfterFunc(time.Second, func() { close(ctx.done) })
			err := call(ctx, c.Member(1))
			assert.ErrorIs(t, err, replica.ErrNoEffect)
			assert.ErrorIs(t, err, context.Canceled)
			c.add(1, 2)
		})
	}
}

// lateContext has ended, but wakes its waiters later. It stands for a caller that gets no processor.
type lateContext struct {
	context.Context
	done chan struct{}
}

func (c lateContext) Done() <-chan struct{} { return c.done }
func (lateContext) Err() error              { return context.Canceled }
