// Package load runs requests of many concurrent clients. Each client sends one request at a time.
package load

import (
	"context"
	"fmt"
	"math"
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raft/raft/compare/internal/measure"
	"github.com/raft/raft/internal/testing/ports"
)

// The names of the figures for latency.
const (
	P50  = "p50"
	P99  = "p99"
	P999 = "p99.9"
)

// Patience limits the time for all requests of a run.
const Patience = 5 * time.Minute

// Run performs n requests, and returns their throughput and latencies. Request i is sent by
// client i % clients. Each client has its own context, as in real programs.
func Run(clients, n int, request func(ctx context.Context, client, i int) error) ([]measure.Figure, error) {
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	var mu sync.Mutex
	latencies := make([]time.Duration, 0, n)
	group, ctx := errgroup.WithContext(ctx)
	runtime.GC() // free the garbage of earlier runs
	start := time.Now()
	for client := range clients {
		group.Go(func() error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			own := make([]time.Duration, 0, n/clients+1)
			for i := client; i < n; i += clients {
				begun := time.Now()
				if err := request(ctx, client, i); err != nil {
					return err
				}
				own = append(own, time.Since(begun))
			}
			mu.Lock()
			defer mu.Unlock()
			latencies = append(latencies, own...)
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	elapsed := time.Since(start)
	slices.Sort(latencies)
	return []measure.Figure{
		{Name: measure.Throughput, Unit: "/s", More: true, Value: float64(n) / elapsed.Seconds()},
		{Name: P50, Unit: "µs", Value: float64(Percentile(latencies, 50)) / 1e3},
		{Name: P99, Unit: "µs", Value: float64(Percentile(latencies, 99)) / 1e3},
	}, nil
}

// Percentile returns a percentile of the sorted latencies. There must be at least one.
func Percentile(sorted []time.Duration, p float64) time.Duration {
	perMille := int64(math.Round(10 * p))
	rank := (int64(len(sorted))*perMille + 999) / 1000 // rounded up
	return sorted[max(0, rank-1)]
}

// Counter counts the commands that a member has applied, and computes a digest of them. The
// digest does not depend on their order, because the order of concurrent commands is random.
type Counter struct {
	work measure.Work
	// target is the number of commands to wait for. reached is closed after the last of them.
	target  uint64
	reached chan struct{}
}

// NewCounter returns a counter that waits for this number of commands.
func NewCounter(target int) *Counter {
	return &Counter{target: uint64(target), reached: make(chan struct{})}
}

// Add counts a command. Only one goroutine at a time may call it.
func (c *Counter) Add(data []byte) {
	before := c.work.Digest
	c.work.Digest = 0
	c.work.Add(data)
	c.work.Digest += before
	if c.work.Done == c.target {
		close(c.reached)
	}
}

// Agreed waits up to a minute for each member to reach its target, and returns their common work. It
// fails if the members have done different work.
func Agreed(members ...*Counter) (measure.Work, error) {
	for i, c := range members {
		select {
		case <-c.reached:
		case <-time.After(time.Minute):
			return measure.Work{}, fmt.Errorf("a member has not applied all %d commands", c.target)
		}
		if c.work != members[0].work {
			return c.work, fmt.Errorf("member %d has applied %+v, member 1 %+v", i+1, c.work, members[0].work)
		}
	}
	return members[0].work, nil
}

// FreeAddresses returns unused local addresses, for libraries that open their own listeners.
// They are reserved for a minute, by which time their members listen.
func FreeAddresses(n int) ([]string, error) {
	var reserved ports.Set
	addresses, err := reserved.Addresses(n)
	time.AfterFunc(time.Minute, reserved.Close)
	return addresses, err
}
