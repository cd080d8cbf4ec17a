package raftlog

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftpb"
)

const commandSize = 256

func openBench(b *testing.B) *Log {
	log, err := Open(b.TempDir(), Options{Logger: slog.New(slog.DiscardHandler)})
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, log.Close()) })
	return log
}

// member saves entries to its group, and compacts them now and then.
type member struct {
	group *Group
	last  uint64
	batch Batch
}

func (m *member) fill(b *testing.B, entries int) {
	m.batch.Reset()
	if m.last > 0 && m.last%10_000 < uint64(entries) {
		require.NoError(b, m.batch.Compact(m.group, m.last))
	}
	slab, saved := make([]raftpb.Entry, entries), make([]*raftpb.Entry, entries)
	data := make([]byte, commandSize)
	for i := range slab {
		m.last++
		slab[i].Index, slab[i].Term, slab[i].Data = m.last, 3, data
		saved[i] = &slab[i]
	}
	require.NoError(b, m.batch.Save(m.group, nil, saved, &raftpb.HardState{Term: 3, Vote: 1, Commit: m.last - uint64(entries)}))
}

func report(b *testing.B, entries int, log *Log) {
	b.ReportMetric(float64(entries)/b.Elapsed().Seconds(), "entries/s")
	b.ReportMetric(float64(log.Stats().Bytes)/float64(entries*commandSize), "written/byte")
}

// BenchmarkWrite writes batches to one group. Each batch has one entry per client.
func BenchmarkWrite(b *testing.B) {
	for _, clients := range []int{1, 64, 512} {
		b.Run(fmt.Sprintf("clients=%d", clients), func(b *testing.B) {
			log := openBench(b)
			m := member{group: log.Group(1)}
			b.ReportAllocs()
			for b.Loop() {
				m.fill(b, clients)
				require.NoError(b, log.Write(&m.batch))
			}
			report(b, b.N*clients, log)
		})
	}
}

// BenchmarkWriter uses a Writer. Each group submits an entry only after its previous one is durable.
func BenchmarkWriter(b *testing.B) {
	for _, groups := range []int{1, 64, 512} {
		b.Run(fmt.Sprintf("groups=%d", groups), func(b *testing.B) {
			log := openBench(b)
			writer := NewWriter(log)
			defer writer.Close()
			free := make(chan *member, groups)
			for i := range groups {
				free <- &member{group: log.Group(uint64(i + 1))}
			}
			b.ReportAllocs()
			for b.Loop() {
				m := <-free
				m.fill(b, 1)
				writer.Submit(&m.batch, func(err error) {
					if err != nil {
						b.Error(err)
					}
					free <- m
				})
			}
			for range groups {
				<-free
			}
			report(b, b.N, log)
		})
	}
}
