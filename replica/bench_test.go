package replica_test

import (
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// last is a state machine that does almost nothing: it stores the last command.
type last struct{ command []byte }

func (l *last) Apply(command []byte) int {
	l.command = command
	return len(command)
}

func (l *last) Snapshot() (func(io.Writer) error, error) {
	command := l.command
	return func(w io.Writer) error {
		_, err := w.Write(command)
		return err
	}, nil
}

func (l *last) Restore(r io.Reader) (err error) {
	l.command, err = io.ReadAll(r)
	return err
}

// BenchmarkDo measures commands of 256 bytes that clients give to the leader. The three members run
// in this process, and sync their logs.
func BenchmarkDo(b *testing.B) {
	for _, clients := range []int{1, 64, 512} {
		b.Run(fmt.Sprintf("clients=%d", clients), func(b *testing.B) {
			members := openThree(b, func() *last { return &last{} })
			_, err := members[1].Do(b.Context(), nil)
			require.NoError(b, err)
			leader := members[members[1].Status().Leader]
			b.ResetTimer()
			latencies := make([][]time.Duration, clients)
			var next atomic.Int64
			var running sync.WaitGroup
			for i := range clients {
				running.Go(func() {
					for next.Add(1) <= int64(b.N) {
						start := time.Now()
						if _, err := leader.Do(b.Context(), make([]byte, 256)); err != nil {
							b.Error(err)
							return
						}
						latencies[i] = append(latencies[i], time.Since(start))
					}
				})
			}
			running.Wait()
			b.StopTimer()
			all := slices.Concat(latencies...)
			slices.Sort(all)
			b.ReportMetric(float64(all[len(all)/2].Microseconds()), "µs/p50")
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "writes/s")
		})
	}
}

// openThree starts three members with state machines of any type.
func openThree[M replica.Machine[C, R], C, R any](t testing.TB, machine func() M) map[uint64]*replica.Member[M, C, R] {
	members := map[uint64]*replica.Member[M, C, R]{}
	usual := func(cfg *replica.Config) { cfg.Tick, cfg.Logger = 0, slog.New(slog.DiscardHandler) }
	s := newRealServers(t, 3)
	for id := uint64(1); id <= 3; id++ {
		m, err := replica.Open(t.Context(), s.config(id, usual), machine())
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, m.Close()) })
		members[id] = m
	}
	return members
}
