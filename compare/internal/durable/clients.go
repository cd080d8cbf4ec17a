package durable

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/compare/internal/load"
	"github.com/raft/raft/compare/internal/measure"
	"github.com/raft/raft/replica"
)

// Load describes clients in the process of a member. One of Clients, Rate and Ordered is set.
type Load struct {
	Member uint64
	// Clients each send one request after the other, and wait for Pause in between.
	Clients int
	Pause   time.Duration
	// Rate is the number of requests a second. They do not wait for each other, and the latency of each
	// counts from the time at which it was due.
	Rate int
	// Skip and Tail are the times at the beginning and the end of a Rate whose requests do not count.
	Skip, Tail time.Duration
	// Ordered is the number of writes that a single goroutine has under way.
	Ordered int

	// The load ends after For, or after Count requests of Clients.
	For   time.Duration
	Count int

	// Size is the size of a command. Default valueSize.
	Size int
	// Reads is the share of reads among the requests, from 0 to 1.
	Reads float64
	// With Tokens, a read need only see the earlier calls of its client. Only this library can do that.
	Tokens bool
	// With Barrier, hashicorp/raft reads by Barrier instead of VerifyLeader.
	Barrier bool
	// Requests go to all groups in turn.
	// With OwnGroups, only the groups that the member leads are used, by their share of Clients.
	OwnGroups bool
	// Attempt is the timeout of a request. If it is set, errors are counted and do not end the load.
	Attempt time.Duration
}

// Outcome is the result of a Load. The rate and the latencies are those of the successful requests.
type Outcome struct {
	Done, Failed   uint64
	Reads          uint64 // among those that are done
	PerSecond      float64
	P50, P99, P999 time.Duration
}

// loadRun is a Load in progress.
type loadRun struct {
	Load
	member  *member
	command []byte
	groups  []int
	ctx     context.Context
	fail    context.CancelCauseFunc
	end     time.Time

	failed, reads atomic.Uint64
	mu            sync.Mutex
	latencies     []time.Duration
}

func (l Load) run(m *member) (Outcome, error) {
	r := newLoadRun(l, m)
	const grace = 15 * time.Second // for the last requests
	ctx, cancel := context.WithTimeout(context.Background(), r.For+grace)
	defer cancel()
	r.ctx, r.fail = context.WithCancelCause(ctx)
	begun := time.Now()
	r.end = begun.Add(r.For)
	switch {
	case l.Rate > 0:
		r.atRate(begun)
	case l.Ordered > 0:
		r.ordered()
	default:
		r.clients()
	}
	o := Outcome{Done: uint64(len(r.latencies)), Failed: r.failed.Load(), Reads: r.reads.Load()}
	if o.Done > 0 {
		o.PerSecond = float64(o.Done) / time.Since(begun).Seconds()
		slices.Sort(r.latencies)
		o.P50 = load.Percentile(r.latencies, 50)
		o.P99 = load.Percentile(r.latencies, 99)
		o.P999 = load.Percentile(r.latencies, 99.9)
	}
	return o, context.Cause(r.ctx)
}

// newLoadRun fills in the defaults of a load, and chooses its groups and their share of the clients.
func newLoadRun(l Load, m *member) *loadRun {
	l.For = cmp.Or(l.For, load.Patience)
	r := &loadRun{Load: l, member: m, command: measure.Payloads(1, cmp.Or(l.Size, valueSize))[0]}
	for group := 1; group <= m.cfg.Groups; group++ {
		if !l.OwnGroups || m.leader(group) == l.Member {
			r.groups = append(r.groups, group)
		}
	}
	r.Clients = l.Clients * len(r.groups) / m.cfg.Groups
	return r
}

func (r *loadRun) record(latencies ...time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.latencies = append(r.latencies, latencies...)
}

// request makes request number n, and reports whether it has succeeded.
func (r *loadRun) request(ctx context.Context, n int) bool {
	if r.Attempt > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, r.Attempt)
		defer cancel()
	}
	group := r.groups[n%len(r.groups)]
	read := r.Reads > 0 && rand.Float64() < r.Reads
	for {
		var err error
		if read {
			err = r.member.read(ctx, group)
		} else {
			err = r.member.write(ctx, group, r.command)
		}
		switch {
		case err == nil:
			if read {
				r.reads.Add(1)
			}
			return true
		case errors.Is(err, errNotTaken) && ctx.Err() == nil:
			time.Sleep(ms)
			continue
		case r.Attempt == 0:
			r.fail(err)
		case !errors.Is(err, errNotTaken):
			r.failed.Add(1)
			time.Sleep(ms)
		}
		return false
	}
}

func (r *loadRun) clients() {
	var clients sync.WaitGroup
	for client := range r.Clients {
		clients.Go(func() {
			ctx, cancel := context.WithCancel(r.ctx) // each client has its own, as in real programs
			defer cancel()
			if r.Tokens {
				ctx = context.WithValue(ctx, tokenKey{}, new(replica.Token))
			}
			if r.Barrier {
				ctx = context.WithValue(ctx, barrierKey{}, true)
			}
			var own []time.Duration
			for n := client; ctx.Err() == nil && (r.Count == 0 || n < r.Count); n += r.Clients {
				begun := time.Now()
				if begun.After(r.end) && n > 0 {
					break
				}
				if r.request(ctx, n) {
					own = append(own, time.Since(begun))
				}
				time.Sleep(r.Pause)
			}
			r.record(own...)
		})
	}
	clients.Wait()
}

func (r *loadRun) atRate(begun time.Time) {
	var requests sync.WaitGroup
	for n := 0; r.ctx.Err() == nil; n++ {
		due := begun.Add(time.Duration(n) * time.Second / time.Duration(r.Rate))
		if due.After(r.end) {
			break
		}
		time.Sleep(time.Until(due))
		requests.Go(func() {
			succeeded := r.request(r.ctx, n)
			counts := due.Sub(begun) >= r.Skip && r.end.Sub(due) >= r.Tail
			if succeeded && counts {
				r.record(time.Since(due))
			}
		})
	}
	requests.Wait()
}

func (r *loadRun) ordered() {
	type submitted struct {
		at   time.Time
		wait func() error
	}
	var queue []submitted
	finish := func() {
		if err := queue[0].wait(); err != nil {
			r.fail(err)
		}
		r.latencies = append(r.latencies, time.Since(queue[0].at))
		queue = queue[1:]
	}
	m := r.member
	for n := 0; ; n++ {
		now := time.Now()
		timeIsUp := n > 0 && !now.Before(r.end) // the first write is always made
		if timeIsUp || r.ctx.Err() != nil {
			break
		}
		command := slices.Clone(r.command)
		binary.BigEndian.PutUint64(command, m.position.Add(1))
		wait := m.submit(r.ctx, command)
		queue = append(queue, submitted{now, wait})
		if len(queue) == r.Ordered {
			finish()
		}
	}
	for len(queue) > 0 {
		finish()
	}
}
