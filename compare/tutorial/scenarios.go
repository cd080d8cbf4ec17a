package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/compare/internal/load"
)

// failover measures the time from the signal until a write on a survivor, sent right after it, is acknowledged.
func failover(c *cluster, o options, out io.Writer) error {
	if err := c.bootstrap(o.roundTrip); err != nil {
		return err
	}
	var pauses []time.Duration
	last := ""
	for i := range o.kills {
		leader, err := c.awaitLeader()
		if err != nil {
			return err
		}
		time.Sleep(time.Second) // the followers connect to each other
		survivor := c.members[(leader.id+i%2)%3]
		began := time.Now()
		wait := c.kill(leader)
		previous, err := c.write(survivor, "kills", fmt.Sprint(i))
		pauses = append(pauses, time.Since(began))
		wait()
		if err != nil {
			return err
		}
		if previous != last {
			return fmt.Errorf("after kill %d, the value is %q, but %q was acknowledged", i+1, previous, last)
		}
		last = fmt.Sprint(i)
		if err := c.start(leader); err != nil {
			return err
		}
	}
	report(out, "the next write after a kill", pauses)
	return nil
}

// snapshots overwrites the keys in turn, until each member has replaced one snapshot of the whole state by the next.
// So the run includes the compaction of a log that is as large as the state.
func snapshots(c *cluster, o options, out io.Writer) error {
	if err := c.bootstrap(0); err != nil {
		return err
	}
	leader, err := c.awaitLeader()
	if err != nil {
		return err
	}
	keys, value := int64(o.state/o.value), strings.Repeat("v", o.value)
	var (
		next, busyAt atomic.Int64 // busyAt: when a snapshot was last seen in progress
		done         atomic.Bool
		clients      sync.WaitGroup
		mu           sync.Mutex
		times        = map[bool][]time.Duration{} // by whether the write was near a snapshot
		failure      error
	)
	for range o.clients {
		clients.Go(func() {
			for !done.Load() {
				n, began := next.Add(1), time.Now()
				_, err := c.write(leader, fmt.Sprint(n%keys), value)
				took, near := time.Since(began), began.Add(-aftermath).UnixNano() < busyAt.Load()
				mu.Lock()
				if failure = cmp.Or(failure, err); failure != nil {
					done.Store(true)
				}
				if n > keys {
					times[near] = append(times[near], took)
				}
				mu.Unlock()
			}
		})
	}
	seen := map[string]bool{}
	for !done.Load() {
		time.Sleep(20 * time.Millisecond)
		if c.watchSnapshots(seen, int64(o.state)) {
			busyAt.Store(time.Now().UnixNano())
		} else if len(seen) >= 2*len(c.members) && time.Since(time.Unix(0, busyAt.Load())) > aftermath {
			done.Store(true)
		}
	}
	clients.Wait()
	if failure != nil {
		return failure
	}
	fmt.Fprintf(out, "%d snapshots of at least %d bytes, on all members together\n", len(seen), o.state)
	report(out, "writes during a snapshot, or within a second after it", times[true])
	report(out, "other writes", times[false])
	return nil
}

// aftermath is the time after a snapshot in which its member compacts the log, and deletes the previous file.
const aftermath = time.Second

// watchSnapshots adds the complete snapshots of at least this size to seen. It reports whether it has found a new one,
// or one that is being written.
func (c *cluster) watchSnapshots(seen map[string]bool, size int64) (busy bool) {
	names, _ := filepath.Glob(filepath.Join(c.dir, "?", "*-*"))
	for _, name := range names {
		if strings.HasPrefix(filepath.Base(name), "partial-") {
			busy = true
		} else if info, err := os.Stat(name); err == nil && info.Size() >= size && !seen[name] {
			seen[name], busy = true, true
		}
	}
	return busy
}

func report(out io.Writer, what string, times []time.Duration) {
	if len(times) == 0 {
		fmt.Fprintf(out, "%s: none\n", what)
		return
	}
	slices.Sort(times)
	at := func(percent float64) time.Duration {
		return load.Percentile(times, percent).Round(100 * time.Microsecond)
	}
	fmt.Fprintf(out, "%s: %d times, median %v, p99 %v, longest %v\n", what, len(times), at(50), at(99), at(100))
}
