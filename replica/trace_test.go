package replica_test

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// nap is a command that takes a while on one member, or on all if On is 0.
type nap struct {
	For     time.Duration
	On      uint64
	Padding string
}

type napper struct{ id uint64 }

func (n *napper) Apply(c nap) bool {
	if c.On == 0 || c.On == n.id {
		time.Sleep(c.For)
	}
	return true
}

func (*napper) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}
func (*napper) Restore(io.Reader) error { return nil }

// distantListener delays all that the other members send to its member.
type distantListener struct {
	net.Listener
	delay time.Duration
}

func (l distantListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		conn.(interface{ Delay(time.Duration) }).Delay(l.delay)
	}
	return conn, err
}

type nappers = rafttest.Cluster[*napper, nap, bool]

// newNappers starts three members, of which member 1 leads. Each packet takes as long as delay says.
func newNappers(t *testing.T, delay time.Duration) *nappers {
	c := rafttest.NewCluster(t, 0, func(string) *napper { return nil }, func(cfg *replica.Config) {
		cfg.Join, cfg.SnapshotBytes = false, 1<<30
		cfg.Listener = distantListener{cfg.Listener, delay}
	})
	for id := uint64(1); id <= 3; id++ {
		_, err := c.Open(id, func(string) *napper { return &napper{id} }, func(cfg *replica.Config) {
			cfg.Members = map[uint64]string{1: c.Address(1), 2: c.Address(2), 3: c.Address(3)}
		})
		require.NoError(t, err)
	}
	require.NoError(t, c.Member(1).Lead(within(t, time.Minute), 1))
	for id := uint64(1); id <= 3; id++ {
		_, err := c.Member(id).Do(within(t, time.Minute), nap{})
		require.NoError(t, err)
	}
	time.Sleep(time.Second)
	return c
}

// traceOf makes a call, and checks what holds for every trace. The race detector finds a report on another goroutine.
func traceOf(t *testing.T, timeout time.Duration, call func(context.Context) error) replica.Trace {
	var all []replica.Trace
	began := time.Now()
	err := call(replica.WithTrace(within(t, timeout), func(trace replica.Trace) { all = append(all, trace) }))
	if !assert.Len(t, all, 1) {
		return replica.Trace{}
	}
	t.Cleanup(func() { assert.Len(t, all, 1, "a report after the call") })
	trace := all[0]
	steps := []time.Time{began, trace.Start, trace.Admitted, trace.Proposed, trace.Committed, trace.Applied, trace.End, time.Now()}
	if err == nil {
		assert.NotContains(t, steps, time.Time{})
	}
	assert.True(t, slices.IsSortedFunc(slices.DeleteFunc(steps, time.Time.IsZero), time.Time.Compare), "%+v", trace)
	assert.Equal(t, err, trace.Err)
	assert.Equal(t, trace.Committed.IsZero(), trace.Index == 0)
	return trace
}

func doNap(c *nappers, id uint64, command nap) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := c.Member(id).Do(ctx, command)
		return err
	}
}

func readNap(c *nappers, id uint64) func(context.Context) error {
	return func(ctx context.Context) error { return c.Member(id).Read(ctx, func(*napper) {}) }
}

// waits has the time of each stage.
type waits struct{ queue, retry, commit, apply time.Duration }

func waitsOf(t replica.Trace) waits {
	return waits{t.Admitted.Sub(t.Start), t.Proposed.Sub(t.Admitted), t.Committed.Sub(t.Proposed), t.Applied.Sub(t.Committed)}
}

func TestTraceShowsEachDelayInItsStage(t *testing.T) {
	const d = 20 * time.Millisecond
	for _, tt := range []struct {
		name              string
		link, disk, apply time.Duration
		on                uint64
		read              bool
		want              waits
	}{
		{name: "no delay", on: 1},
		{name: "slow disks, leader", disk: d, on: 1, want: waits{commit: d}},
		{name: "slow disks, follower", disk: d, on: 2, want: waits{commit: d}},
		{name: "slow disks, read", disk: d, on: 1, read: true},
		{name: "slow links, leader", link: d, on: 1, want: waits{commit: 2 * d}},
		{name: "slow links, follower", link: d, on: 2, want: waits{commit: 2 * d}},
		{name: "slow links, read", link: d, on: 1, read: true, want: waits{commit: 2 * d}},
		{name: "slow Apply, leader", apply: d, on: 1, want: waits{apply: d}},
		{name: "slow Apply, follower", apply: d, on: 2, want: waits{apply: d}},
		{name: "slow Apply, read", apply: d, on: 2, read: true, want: waits{apply: d}},
	} {
		runInBubble(t, tt.name, func(t *testing.T) {
			c := newNappers(t, tt.link)
			for id := uint64(1); id <= 3; id++ {
				c.SlowDisk(id, tt.disk)
			}
			call := doNap(c, tt.on, nap{For: tt.apply})
			if tt.read {
				if tt.apply > 0 {
					c.Member(tt.on).Submit(t.Context(), nap{For: tt.apply})
					synctest.Wait()
				}
				call = readNap(c, tt.on)
			}
			trace := traceOf(t, time.Minute, call)
			assert.Equal(t, tt.want, waitsOf(trace))
			assert.Equal(t, tt.read, trace.Read)
			assert.Equal(t, 1, trace.Attempts)
			assert.Equal(t, c.Member(tt.on).Seen().Index(), trace.Index)
		})
	}
}

func TestTraceShowsOverloadBeforeAdmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newNappers(t, 0)
		call := doNap(c, 1, nap{For: 10 * time.Millisecond})
		for range 20 {
			assert.Zero(t, waitsOf(traceOf(t, time.Minute, call)).queue)
		}
		traces := make([]replica.Trace, 300)
		var callers sync.WaitGroup
		for i := range traces {
			callers.Go(func() { traces[i] = traceOf(t, 5*time.Second, call) })
		}
		callers.Wait()
		last := waitsOf(slices.MaxFunc(traces, func(a, b replica.Trace) int { return a.Applied.Compare(b.Applied) }))
		assert.Greater(t, last.queue, time.Second)
		assert.Zero(t, last.retry+last.commit)
	})
}

// Package raft hands out no committed entry while too many bytes wait for Apply.
func TestTraceBlamesApplyForCommittedEntriesThatAreHeldBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newNappers(t, 0)
		c.Member(1).Submit(t.Context(), nap{For: time.Second, On: 2})
		for range 5 {
			require.NoError(t, doNap(c, 1, nap{Padding: strings.Repeat("x", 1<<20)})(t.Context()))
		}
		got := waitsOf(traceOf(t, time.Minute, doNap(c, 2, nap{})))
		assert.Greater(t, got.apply, 900*time.Millisecond, "%+v", got)
	})
}

func TestTraceOfACallThatIsTriedAgain(t *testing.T) {
	for name, read := range map[string]bool{"command": false, "read": true} {
		runInBubble(t, name, func(t *testing.T) {
			c := newNappers(t, 0)
			c.CutOff(1)
			call := doNap(c, 2, nap{})
			if read {
				call = readNap(c, 2)
			}
			trace := traceOf(t, time.Minute, call)
			require.NoError(t, trace.Err)
			got := waitsOf(trace)
			assert.GreaterOrEqual(t, trace.Attempts, 2)
			assert.Greater(t, got.retry, 100*time.Millisecond)
			assert.Equal(t, waits{retry: got.retry}, got)
			c.Heal()
		})
	}
}

func TestTraceOfAFailedCallEndsAtItsLastStep(t *testing.T) {
	for _, tt := range []struct {
		name                string
		fault               func(*nappers)
		command             nap
		want                error
		admitted, committed bool
	}{
		{name: "closed", fault: func(c *nappers) { _ = c.Member(1).Close() }, want: replica.ErrClosed},
		{name: "no encoding", command: nap{Padding: "\xff"}, want: replica.ErrNoEffect},
		{name: "no leader", fault: func(c *nappers) { c.CutOff(1); time.Sleep(10 * time.Second) }, want: replica.ErrNoEffect},
		{name: "no majority", fault: func(c *nappers) { c.CutOff(1) }, want: replica.ErrUnknownOutcome, admitted: true},
		{name: "slow Apply", command: nap{For: time.Second}, want: replica.ErrUnknownOutcome, admitted: true, committed: true},
	} {
		for _, method := range []string{"Do", "Submit"} {
			runInBubble(t, tt.name+", "+method, func(t *testing.T) {
				c := newNappers(t, 0)
				m := c.Member(1)
				if tt.fault != nil {
					tt.fault(c)
				}
				trace := traceOf(t, 100*time.Millisecond, func(ctx context.Context) (err error) {
					if method == "Do" {
						_, err = m.Do(ctx, tt.command)
						return err
					}
					future := m.Submit(ctx, tt.command)
					time.Sleep(5 * time.Second) // steps after the deadline do not count
					_, err = future.Result()
					return err
				})
				assert.ErrorIs(t, trace.Err, tt.want)
				assert.Equal(t, tt.admitted, !trace.Admitted.IsZero())
				assert.Equal(t, tt.committed, !trace.Committed.IsZero())
				assert.Zero(t, trace.Applied)
				assert.Less(t, trace.End.Sub(trace.Start), time.Second)
				c.Heal()
				time.Sleep(5 * time.Second)
			})
		}
	}
}

func TestTraceReportsOfEachMethod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newNappers(t, 0).Member(2)
		var reports []string
		see := func(*napper) {}
		ctx := replica.WithTrace(t.Context(), func(replica.Trace) { reports = append(reports, "outer") })
		ctx = replica.WithTrace(ctx, func(replica.Trace) {
			_, err := m.Do(within(t, time.Second), nap{}) // the report holds no lock, and blocks no worker
			assert.NoError(t, err)
			reports = append(reports, "inner")
		})
		var future *replica.Future[bool]
		result := func() error { _, err := future.Result(); return err }
		for _, tt := range []struct {
			name    string
			call    func() error
			reports bool
		}{
			{"the first ReadStale", func() error { return m.ReadStale(ctx, time.Hour, see) }, true},
			{"the next ReadStale", func() error { return m.ReadStale(ctx, time.Hour, see) }, false},
			{"Read", func() error { return m.Read(ctx, see) }, true},
			{"Read without a trace", func() error { return m.Read(t.Context(), see) }, false},
			{"ReadLocal", func() error { return m.ReadLocal(ctx, see) }, false},
			{"ReadAfter", func() error { return m.ReadAfter(ctx, m.Seen(), see) }, false},
			{"Wait", func() error { return m.Wait(ctx, func(*napper) bool { return true }) }, true},
			{"Submit", func() error { future = m.Submit(ctx, nap{}); <-future.Done(); return nil }, false},
			{"the first Result", result, true},
			{"the next Result", result, false},
		} {
			reports = nil
			require.NoError(t, tt.call(), tt.name)
			if tt.reports {
				assert.Equal(t, []string{"inner", "outer"}, reports, tt.name)
			} else {
				assert.Empty(t, reports, tt.name)
			}
		}
	})
}

// The deadlines fall on the instants of the steps, so the callers read their traces while the member writes them.
func TestTraceOfCallsThatGiveUpAtEachStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newNappers(t, time.Millisecond)
		var callers sync.WaitGroup
		var failed, succeeded atomic.Int32
		for i := range 24 {
			callers.Go(func() {
				id := uint64(i%3 + 1)
				for k := range 20 {
					call := []func(context.Context) error{doNap(c, id, nap{For: time.Millisecond}), readNap(c, id)}[k%2]
					if err := traceOf(t, time.Duration(i+k)*time.Millisecond, call).Err; errors.Is(err, context.DeadlineExceeded) {
						failed.Add(1)
					} else if err == nil {
						succeeded.Add(1)
					}
				}
			})
		}
		callers.Wait()
		assert.Positive(t, failed.Load())
		assert.Positive(t, succeeded.Load())
	})
}
