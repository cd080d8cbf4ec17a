package raftsql_test

import (
	"cmp"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftsql/archive"
)

// usage holds figures that must level off, by their unit.
type usage map[string]float64

func writeOwnUsage(w io.Writer) error {
	runtime.GC()
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	descriptors, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return err
	}
	statm, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return err
	}
	var mapped, resident int
	if _, err := fmt.Sscan(string(statm), &mapped, &resident); err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(usage{
		"heap-MiB":     float64(memory.HeapAlloc) / (1 << 20),
		"objects":      float64(memory.HeapObjects),
		"resident-MiB": float64(resident*os.Getpagesize()) / (1 << 20),
		"goroutines":   float64(runtime.NumGoroutine()),
		"descriptors":  float64(len(descriptors)),
	})
}

// longLife is a cluster under steady calls. Its first member is never killed, so that a leak shows there.
type longLife struct {
	*processes
	archive          string
	answered, failed atomic.Int64

	mu        sync.Mutex
	latencies []float64 // in milliseconds, since the last measurement
	reached   int64     // the last link that a finished transaction has seen or made
}

func (l *longLife) startWithArchive(all ...int) {
	l.start(all...)
	for _, i := range all {
		l.order(i, "brief-archive", l.archive)
	}
}

func (l *longLife) call(i int, token int64) {
	l.mu.Lock()
	reached := l.reached
	l.mu.Unlock()
	began := time.Now()
	answer, err := l.try(i, "transact", fmt.Sprint(token))
	var s sight
	if err != nil || json.Unmarshal([]byte(answer), &s) != nil || s.Failure != "" {
		l.failed.Add(1)
		return
	}
	l.answered.Add(1)
	assert.Zero(l.t, s.Sum)
	assert.GreaterOrEqual(l.t, s.N, reached, "a transaction has missed an earlier one")
	if appends(token) {
		s.N++
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reached = max(l.reached, s.N)
	l.latencies = append(l.latencies, time.Since(began).Seconds()*1000)
}

// keepCalling makes ten calls a second on each member.
func (l *longLife) keepCalling() (stop func()) {
	var clients sync.WaitGroup
	var stopped atomic.Bool
	for i := range 3 {
		clients.Go(func() {
			r := rand.New(rand.NewPCG(1, uint64(i)))
			for due := time.Tick(100 * time.Millisecond); !stopped.Load(); <-due {
				l.call(i, r.Int64())
			}
		})
	}
	return func() {
		stopped.Store(true)
		clients.Wait()
	}
}

// insist repeats an order that a change of the leader may thwart.
func (l *longLife) insist(i int, order, argument string) {
	require.EventuallyWithT(l.t, func(c *assert.CollectT) {
		_, err := l.try(i, order, argument)
		require.NoError(c, err)
	}, 5*time.Minute, 100*time.Millisecond, order)
}

// disturb kills a member, which leads in every third round. In every fifth, it also loses its directory.
func (l *longLife) disturb(round int) {
	victim := 1 + round%2
	l.insist(round%3, "lead", "")
	l.kill(victim)
	if round%5 == 4 {
		_, dir := l.files(victim)
		require.NoError(l.t, os.RemoveAll(dir))
	}
	time.Sleep(time.Duration(round%4) * time.Second)
	l.startWithArchive(victim)
	l.insist(victim, "exec", "DELETE FROM chain WHERE n < (SELECT max(n) - 1000 FROM chain)")
}

func (l *longLife) measure() (u usage) {
	answer, err := l.try(0, "usage", "")
	require.NoError(l.t, err)
	require.NoError(l.t, json.Unmarshal([]byte(answer), &u))
	u["disk-MiB"] = float64(sizeBelow(l.files(0))) / (1 << 20)
	u["archive-MiB"] = float64(sizeBelow(raftlog.OS(), l.archive)) / (1 << 20)
	l.mu.Lock()
	defer l.mu.Unlock()
	require.NotEmpty(l.t, l.latencies, "no call was answered")
	slices.Sort(l.latencies)
	u["p50-ms"] = l.latencies[len(l.latencies)/2]
	u["p90-ms"] = l.latencies[len(l.latencies)*9/10]
	l.latencies = nil
	return u
}

func (l *longLife) requireWholeArchive() {
	const describe = "SELECT concat_ws(' ', max(n), count(*), sum(token % 1000)) FROM chain"
	require.EventuallyWithT(l.t, func(c *assert.CollectT) {
		want, err := l.try(0, "query", describe)
		require.NoError(c, err)
		file := filepath.Join(l.t.TempDir(), "newest.db")
		_, err = archive.Extract(l.t.Context(), archive.Dir(l.archive), time.Time{}, file)
		require.NoError(c, err)
		plain, err := sql.Open("sqlite3", file)
		require.NoError(c, err)
		defer plain.Close()
		got, err := joined(plain.Query(describe))
		require.NoError(c, err)
		require.Equal(c, want, got)
	}, time.Minute, 2*time.Second)
}

func medianOf(rounds []usage, unit string) float64 {
	sorted := slices.SortedFunc(slices.Values(rounds), func(a, b usage) int { return cmp.Compare(a[unit], b[unit]) })
	return sorted[len(sorted)/2][unit]
}

// Three processes live for $LIFE (default 20m), with a kill every half minute. The benchmark prints the medians of each
// quarter of that time. It fails if a resource has grown by a quarter from the second to the last.
func BenchmarkLongLife(b *testing.B) {
	const pause = 30 * time.Second
	span, err := time.ParseDuration(cmp.Or(os.Getenv("LIFE"), "20m"))
	require.NoError(b, err)
	quarter := max(1, int(span/pause/4))
	l := &longLife{archive: b.TempDir(), processes: newProcesses(b)}
	require.NoError(b, archive.Init(l.archive))
	l.client.Timeout = time.Minute
	l.startWithArchive(0, 1, 2)
	stop := l.keepCalling()
	defer stop()
	var rounds []usage
	due := time.Tick(pause)
	for round := range 4 * quarter {
		l.disturb(round)
		<-due
		rounds = append(rounds, l.measure())
		fmt.Printf("round %d of %d: %v\n", round+1, 4*quarter, rounds[round])
	}
	stop()
	l.insist(0, "verify", "")
	l.requireWholeArchive()
	fmt.Printf("%d calls were answered, and %d failed, with those of killed members\n", l.answered.Load(), l.failed.Load())
	for _, unit := range slices.Sorted(maps.Keys(rounds[0])) {
		var medians []float64
		for part := range slices.Chunk(rounds, quarter) {
			medians = append(medians, medianOf(part, unit))
		}
		fmt.Printf("%-13s %8.1f\n", unit, medians)
		if isTime := strings.HasSuffix(unit, "-ms"); !isTime {
			assert.LessOrEqual(b, medians[3], 1.25*medians[1], "%s has grown", unit)
		}
	}
}
