//go:build slow

package recipes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// Add adds to a counter.
type Add struct {
	Key   string
	By    int
	Reset bool // the former release lacks it
}

// Counters is the state machine.
type Counters map[string]int

type counterMember = replica.Member[Counters, Add, int]

func newCounters(string) Counters { return Counters{} }

func (c Counters) Apply(a Add) int {
	if a.Reset {
		c[a.Key] = 0
	}
	c[a.Key] += a.By
	return c[a.Key]
}

func (c Counters) Snapshot() (func(io.Writer) error, error) {
	state := maps.Clone(c)
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(state) }, nil
}

func (c Counters) Restore(r io.Reader) error {
	clear(c)
	return json.NewDecoder(r).Decode(&c)
}

func outcome(ctx context.Context, member *counterMember, command Add) string {
	sum, err := member.Do(ctx, command)
	switch {
	case errors.Is(err, replica.ErrNoEffect):
		return "not applied, and it never will be: a retry is safe"
	case errors.Is(err, replica.ErrUnknownOutcome):
		return "it may have been applied, or may be applied later"
	}
	return fmt.Sprint(sum)
}

func submitAll(ctx context.Context, member *counterMember, commands []Add) (sums []int, _ error) {
	var futures []*replica.Future[int]
	for _, command := range commands {
		futures = append(futures, member.Submit(ctx, command))
	}
	for _, f := range futures {
		sum, err := f.Result()
		if err != nil {
			return sums, err
		}
		sums = append(sums, sum)
	}
	return sums, nil
}

func awaitVisits(ctx context.Context, member *counterMember) error {
	return member.Wait(ctx, func(c Counters) bool { return c["visits"] >= 100 })
}

func readVisits(ctx context.Context, member *counterMember, w http.ResponseWriter, r *http.Request) (n int, _ error) {
	var token replica.Token
	err := token.UnmarshalText([]byte(r.Header.Get("Seen"))) // an empty text is the beginning
	if err == nil {
		err = member.ReadAfter(ctx, token, func(c Counters) { n = c["visits"] })
	}
	if err == nil {
		w.Header().Set("Seen", member.Seen().String()) // do the same after Do
	}
	return n, err
}

// feed is a copy of the state outside the cluster.
type feed struct {
	cache Counters
	token replica.Token
}

func (f *feed) follow(ctx context.Context, member *counterMember) error {
	for {
		for c, err := range member.Commands(ctx, f.token) {
			if errors.Is(err, replica.ErrGap) {
				err = member.Read(ctx, func(s Counters) { f.cache, f.token = maps.Clone(s), member.Seen() })
			} else if err == nil {
				f.cache.Apply(c.Command)
				f.token = c.Token
			}
			if err != nil {
				return err // continue on another member, with the same token
			}
		}
	}
}

func visit(by int) Add { return Add{Key: "visits", By: by} }

func TestCallsReportTheirOutcomes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, newCounters, quiet)
		id := c.Leader()
		m := c.Member(id)
		waited := make(chan error)
		go func() { waited <- awaitVisits(soon(t), m) }()
		sums, err := submitAll(soon(t), m, []Add{visit(99), visit(2)})
		require.NoError(t, err)
		assert.Equal(t, []int{99, 101}, sums)
		assert.NoError(t, <-waited)
		assert.Equal(t, "102", outcome(soon(t), m, visit(1)))
		c.CutOff(id)
		assert.Contains(t, outcome(soon(t), m, visit(1)), "may have been applied")
		assert.Contains(t, outcome(soon(t), m, visit(1)), "not applied")
	})
}

type counterSetback = setback[Counters, Add, int]

func TestReadTokensWorkAfterRestores(t *testing.T) {
	eachSetback(t, newCounters, func(t *testing.T, s *counterSetback) {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		read := func(m *counterMember) int {
			w := httptest.NewRecorder()
			n, err := readVisits(soon(t), m, w, r)
			require.NoError(t, err)
			r.Header.Set("Seen", w.Header().Get("Seen"))
			return n
		}
		write := func(m *counterMember, by int) {
			do(t, m, visit(by))
			r.Header.Set("Seen", m.Seen().String())
		}
		write(s.Member(1), 1)
		s.save()
		for range 20 { // the token passes the end of the later log
			write(s.Member(1), 10)
		}
		assert.Equal(t, 201, read(s.Member(2)))

		m := s.goBack()
		assert.Equal(t, 1, read(m), "an old token is no error, and brings no write back")
		s.Start(4)
		require.NoError(t, m.Add(soon(t), 4, s.Address(4), replica.NonVoter))
		read(s.Member(4))
		s.CutOff(4)
		write(m, 1000)
		time.AfterFunc(time.Second, s.Heal)
		assert.Equal(t, 1001, read(s.Member(4)))
	})
}

// catchUp follows a member for a while. The cache must then equal its state.
func (f *feed) catchUp(t *testing.T, m *counterMember) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	require.ErrorIs(t, f.follow(ctx, m), context.DeadlineExceeded)
	require.NoError(t, m.Read(soon(t), func(c Counters) { assert.Equal(t, c, f.cache) }))
}

func TestFeedEqualsTheStateAfterRestores(t *testing.T) {
	eachSetback(t, newCounters, func(t *testing.T, s *counterSetback) {
		current, lagging, fresh := &feed{cache: Counters{}}, &feed{cache: Counters{}}, &feed{cache: Counters{}}
		do(t, s.Member(1), visit(1))
		lagging.catchUp(t, s.Member(2))
		do(t, s.Member(1), visit(10))
		s.save()
		do(t, s.Member(1), Add{Key: "undone", By: 1})
		current.catchUp(t, s.Member(2))

		m := s.goBack()
		for range 20 { // the log passes the old tokens
			do(t, m, visit(100))
		}
		for _, f := range []*feed{current, lagging, fresh} {
			f.catchUp(t, m)
			do(t, m, visit(1000))
			f.catchUp(t, m)
		}
	})
}

// formerAdd lacks Add.Reset.
type formerAdd struct {
	Key string
	By  int
}

type formerCounters struct{ Counters }

func (c formerCounters) Apply(a formerAdd) int { return c.Counters.Apply(Add{Key: a.Key, By: a.By}) }

func TestFeedEqualsTheStateThroughUpgrades(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &feed{cache: Counters{}}
		rollout[formerCounters, Counters, formerAdd, Add, int]{
			newFormer:  func() formerCounters { return formerCounters{Counters{}} },
			newPresent: func() Counters { return Counters{} },
			useFormer:  func(m *replica.Member[formerCounters, formerAdd, int]) { do(t, m, formerAdd{"visits", 1}) },
			usePresent: func(m *counterMember, allUpgraded bool) {
				do(t, m, Add{Key: "other", By: 1, Reset: allUpgraded})
				f.catchUp(t, m)
				(&feed{cache: Counters{}}).catchUp(t, m)
			},
		}.run(t)
	})
}
