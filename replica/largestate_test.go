//go:build slow

package replica_test

import (
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"runtime"
	"runtime/metrics"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/replica"
)

// filler is a state machine with a state of any size. To save memory, Restore drops what it reads.
type filler struct{ pieces [][]byte }

const fillerPiece = 1 << 20

func (f *filler) Apply(pieces int) int {
	for range pieces {
		piece := make([]byte, fillerPiece)
		for i := range piece {
			piece[i] = byte(i)
		}
		f.pieces = append(f.pieces, piece)
	}
	return len(f.pieces)
}

func (f *filler) Snapshot() (func(io.Writer) error, error) {
	pieces := f.pieces[:len(f.pieces):len(f.pieces)]
	return func(w io.Writer) error {
		for _, piece := range pieces {
			if _, err := w.Write(piece); err != nil {
				return err
			}
		}
		return nil
	}, nil
}

func (f *filler) Restore(r io.Reader) error {
	_, err := io.Copy(io.Discard, r)
	return err
}

// used returns the memory that Go has taken from the operating system, in bytes.
func used() uint64 {
	sample := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64() - sample[1].Value.Uint64()
}

// BenchmarkLargeState writes, sends and receives a snapshot of 1 GiB in one process. It
// measures the memory that this needs besides the state.
func BenchmarkLargeState(b *testing.B) {
	const size = 1 << 30
	for range b.N {
		addresses := map[uint64]string{1: ports.Reserve(b)}
		dir := b.TempDir()
		open := func(id uint64) *replica.Member[*filler, int, int] {
			m, err := replica.Open(b.Context(), replica.Config{
				ID: id, Dir: filepath.Join(dir, fmt.Sprint(id)), Members: addresses, SnapshotBytes: 1, Logger: slog.New(slog.DiscardHandler),
			}, &filler{})
			require.NoError(b, err)
			b.Cleanup(func() { require.NoError(b, m.Close()) })
			return m
		}
		m := open(1)
		for m.Status().FirstIndex < 3 { // until old entries are removed from the log
			_, err := m.Do(b.Context(), 0)
			require.NoError(b, err)
		}
		_, err := m.Do(b.Context(), size/fillerPiece)
		require.NoError(b, err)
		filled := m.Status().LastIndex
		runtime.GC()

		var peak uint64
		stop := make(chan struct{})
		var watching sync.WaitGroup
		watching.Go(func() {
			for {
				select {
				case <-stop:
					return
				case <-time.After(time.Millisecond):
					peak = max(peak, used())
				}
			}
		})
		for m.Status().Snapshot < filled {
			_, err := m.Do(b.Context(), 0)
			require.NoError(b, err)
		}
		addresses = map[uint64]string{1: addresses[1], 2: ports.Reserve(b)}
		start := time.Now()
		joiner := open(2)
		require.NoError(b, m.Add(b.Context(), 2, addresses[2]))
		require.EqualValues(b, 1, joiner.Metrics().SnapshotsReceived)
		b.ReportMetric(time.Since(start).Seconds(), "s/join")
		close(stop)
		watching.Wait()
		b.ReportMetric(float64(peak-size)/(1<<20), "MiB-beside-state")
	}
}

// BenchmarkRestart measures how long a member with a log of 1 GiB takes to start and answer.
func BenchmarkRestart(b *testing.B) {
	cfg := replica.Config{
		ID: 1, Dir: b.TempDir(), Members: map[uint64]string{1: "127.0.0.1:0"}, SnapshotBytes: 1 << 40,
		Logger: slog.New(slog.NewTextHandler(b.Output(), nil)),
	}
	open := func() *replica.Member[*last, []byte, int] {
		m, err := replica.Open(b.Context(), cfg, &last{})
		require.NoError(b, err)
		return m
	}
	const size, clients = 4096, 64
	m := open()
	var writers sync.WaitGroup
	for range clients {
		writers.Go(func() {
			for range 1 << 30 / size / clients {
				if _, err := m.Do(b.Context(), make([]byte, size)); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	writers.Wait()
	require.NoError(b, m.Close())
	for b.Loop() {
		start := time.Now()
		m := open()
		opened := time.Since(start)
		require.NoError(b, m.Read(b.Context(), func(*last) {}))
		b.ReportMetric(opened.Seconds(), "s/open")
		b.ReportMetric(time.Since(start).Seconds(), "s/restart")
		require.NoError(b, m.Close())
	}
}
