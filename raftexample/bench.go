package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"maps"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raft/raft/internal/cli/cmdline"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/client"
	"github.com/raft/raft/raftexample/httpapi"
)

const benchUsage = `raftexample bench writes and reads bench/0, bench/1, ...; prints latencies.

  --clients N     number of concurrent clients                           (16)
  --share N       clients that share one Go client and its connections    (1)
  --gather N      maximum operations that it batches in one request     (128)
  --duration D    how long to run                                       (10s)
  --reads N       percentage of requests that are reads                   (0)
  --size N        value size in bytes                                   (100)
  --keys N        number of distinct keys                              (1000)
` + remoteUsage

// bench sends requests to a cluster and measures them.
type bench struct {
	clients, share, gather, reads, size, keys int
	duration                                  time.Duration
}

func benchCommand(set *flag.FlagSet) task {
	b := &bench{}
	set.IntVar(&b.clients, "clients", 16, "")
	set.IntVar(&b.share, "share", 1, "")
	set.IntVar(&b.gather, "gather", 128, "")
	cmdline.DurationVar(set, &b.duration, "duration", 10*time.Second)
	set.IntVar(&b.reads, "reads", 0, "")
	set.IntVar(&b.size, "size", 100, "")
	set.IntVar(&b.keys, "keys", 1000, "")
	r := remoteFlags(set)
	return func(ctx context.Context, _ []string, s streams) error {
		switch {
		case b.clients < 1 || b.keys < 1 || b.duration <= 0 || r.timeout <= 0:
			return usagef("--clients, --keys, --duration and --timeout must be positive")
		case b.share < 1 || b.gather < 1 || b.gather > api.MaxBatchOps:
			return usagef("--share must be positive, and --gather must be 1 to %d", api.MaxBatchOps)
		case b.reads < 0 || b.reads > 100:
			return usagef("--reads is a percentage, 0 to 100")
		case b.size < 0 || b.size > httpapi.MaxValueBytes:
			return usagef("--size must be 0 to %d", httpapi.MaxValueBytes)
		}
		return b.run(ctx, r, s)
	}
}

func (b *bench) run(ctx context.Context, r *remote, s streams) error {
	cfg, err := r.config()
	if err != nil {
		return err
	}
	clients, err := b.open(cfg)
	if err != nil {
		return err
	}
	total, recent := &latencies{}, &latencies{}
	ctx, cancel := context.WithTimeout(ctx, b.duration)
	defer cancel()
	var workers sync.WaitGroup
	start := time.Now()
	for _, c := range clients {
		workers.Go(func() { b.work(ctx, c, r.timeout, total, recent) })
	}
	b.report(ctx, start, recent, s)
	workers.Wait()
	return total.print(time.Since(start), s)
}

// open returns a client for each worker. Each client is shared by b.share workers.
func (b *bench) open(cfg client.Config) ([]*client.Client, error) {
	cfg.Gather = b.gather
	clients := make([]*client.Client, b.clients)
	for i := range clients {
		if i%b.share > 0 {
			clients[i] = clients[i-1]
			continue
		}
		// Each client begins with a different endpoint, so that all members get requests.
		own := cfg
		at := i / b.share % len(cfg.Endpoints)
		own.Endpoints = slices.Concat(cfg.Endpoints[at:], cfg.Endpoints[:at])
		c, err := newClient(own)
		if err != nil {
			return nil, err
		}
		clients[i] = c
	}
	return clients, nil
}

// work sends one request after the other until ctx ends. It adds their durations to all sinks.
func (b *bench) work(ctx context.Context, c *client.Client, timeout time.Duration, sinks ...*latencies) {
	value := bytes.Repeat([]byte("v"), b.size)
	for ctx.Err() == nil {
		key := fmt.Sprint("bench/", rand.IntN(b.keys))
		start := time.Now()
		// Do not cancel a request at the end of the benchmark: it would count as failed.
		err := b.request(context.WithoutCancel(ctx), c, timeout, key, value)
		for _, l := range sinks {
			l.add(time.Since(start), err)
		}
	}
}

func (b *bench) request(ctx context.Context, c *client.Client, timeout time.Duration, key string, value []byte) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if rand.IntN(100) >= b.reads {
		_, err := c.Put(ctx, key, value, api.Condition{})
		return err
	}
	if _, err := c.Get(ctx, key, false); err != nil && err != client.ErrNotFound {
		return err
	}
	return nil
}

// report prints a line every second until ctx ends.
func (b *bench) report(ctx context.Context, start time.Time, recent *latencies, s streams) {
	last := start
	notify.Every(ctx.Done(), time.Second, func() {
		now := time.Now()
		l := recent.take()
		_, _ = fmt.Fprintf(s.err, "%4.0fs of %v: %6.0f/s, median %v, 99 in 100 within %v, %d failed\n", now.Sub(start).Seconds(),
			b.duration, float64(l.count)/now.Sub(last).Seconds(), l.quantile(0.5), l.quantile(0.99), l.failed)
		last = now
	})
}

// latencies counts requests by their duration, rounded to three significant digits.
type latencies struct {
	mu sync.Mutex
	counts
}

type counts struct {
	times         map[time.Duration]int
	count, failed int
	lastErr       error
}

func (l *latencies) add(d time.Duration, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.failed, l.lastErr = l.failed+1, err
		return
	}
	if l.times == nil {
		l.times = map[time.Duration]int{}
	}
	l.count++
	l.times[rounded(d)]++
}

// take returns the counts, and starts again at 0.
func (l *latencies) take() counts {
	l.mu.Lock()
	defer l.mu.Unlock()
	taken := l.counts
	l.counts = counts{}
	return taken
}

// quantile returns a quantile of the durations of successful requests, such as the median for
// q=0.5.
func (c counts) quantile(q float64) time.Duration {
	seen := 0
	for _, d := range slices.Sorted(maps.Keys(c.times)) {
		if seen += c.times[d]; float64(seen) >= q*float64(c.count) {
			return d
		}
	}
	return 0
}

func rounded(d time.Duration) time.Duration {
	unit := time.Duration(1)
	for d/unit >= 1000 {
		unit *= 10
	}
	return d.Round(unit)
}

// print prints quantiles, and a histogram with one line for each factor of two. If no request has
// succeeded, it returns the last error.
func (l *latencies) print(took time.Duration, s streams) error {
	all := l.take()
	s.printf("%d requests in %v: %.0f/s; %d failed\n", all.count, rounded(took), float64(all.count)/took.Seconds(), all.failed)
	if all.lastErr != nil {
		s.printf("the last failure: %v\n", all.lastErr)
	}
	if all.count == 0 {
		return all.lastErr
	}
	for _, q := range []float64{0.5, 0.9, 0.99, 0.999} {
		s.printf("%5.1f%% within %v\n", 100*q, all.quantile(q))
	}
	powers := map[int]int{}
	for d, n := range all.times {
		powers[bits.Len64(uint64(d))] += n
	}
	most := slices.Max(slices.Collect(maps.Values(powers)))
	shown := slices.Sorted(maps.Keys(powers))
	for p := shown[0]; p <= shown[len(shown)-1]; p++ {
		s.printf("%8v %8d %s\n", rounded(time.Duration(1)<<p), powers[p], strings.Repeat("#", (50*powers[p]+most-1)/most))
	}
	return nil
}
