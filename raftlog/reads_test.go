package raftlog_test

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

// turns is a log to which groups have written in turns, one entry of 100 bytes at a time.
type turns struct {
	dir             string
	opts            raftlog.Options
	groups, entries uint64
}

func (l turns) write(t testing.TB) {
	log, err := raftlog.Open(l.dir, l.opts)
	require.NoError(t, err)
	var batch raftlog.Batch
	for i := range l.entries {
		e := &raftpb.Entry{Term: 1, Index: i/l.groups + 1, Data: make([]byte, 100)}
		binary.BigEndian.PutUint64(e.Data, i)
		require.NoError(t, batch.Save(log.Group(i%l.groups), nil, []*raftpb.Entry{e}, &raftpb.HardState{Term: 1, Commit: e.Index - 1}))
		if (i+1)%256 == 0 {
			require.NoError(t, log.Write(&batch))
			batch.Reset()
		}
	}
	require.NoError(t, log.Close())
}

// read reads all entries, one group after another.
func (l turns) read(t testing.TB, log *raftlog.Log) {
	for group := range l.groups {
		for next, last := uint64(1), l.entries/l.groups; next <= last; {
			entries, err := log.Group(group).Entries(next, last+1, 256<<10)
			require.NoError(t, err)
			for _, e := range entries {
				if e.Index != next || binary.BigEndian.Uint64(e.Data) != (next-1)*l.groups+group {
					t.Fatalf("group %d: got %v, want entry %d", group, e, next)
				}
				next++
			}
		}
	}
}

func TestLogIsReadOnceByOpenAndOnceByAllGroups(t *testing.T) {
	for _, groups := range []uint64{1, 2, 16, 256, 4096} {
		t.Run(fmt.Sprint(groups), func(t *testing.T) {
			disk := &countedReads{FS: memfs.New()}
			l := turns{dir: dir, opts: options(disk), groups: groups, entries: 16 << 10}
			l.opts.FileSize = 256 << 10
			l.write(t)

			disk.bytes = 0
			log, err := raftlog.Open(l.dir, l.opts)
			require.NoError(t, err)
			defer log.Close()
			size := float64(log.Stats().Size)
			require.Less(t, float64(disk.bytes)/size, 1.2, "bytes that Open reads for each byte of the log")

			disk.bytes = 0
			l.read(t, log)
			require.Less(t, float64(disk.bytes)/size, 1.1, "bytes that the groups read for each byte of the log")
		})
	}
}

// A host with thousands of groups replays each in small pieces.
func TestSmallPiecesOfALargeBatchReadLittle(t *testing.T) {
	const count, size, piece = 2000, 100, 32 << 10
	disk, log := newLog(t)
	var entries []*raftpb.Entry
	for index := 1; index <= count; index++ {
		entries = append(entries, entry(index, size)...)
	}
	require.NoError(t, save(log, 1, entries))
	require.NoError(t, log.Close())

	counted := &countedReads{FS: disk}
	g := openLog(t, counted).Group(1)
	counted.bytes = 0
	for next := uint64(1); next <= count; {
		got, err := g.Entries(next, count+1, piece)
		require.NoError(t, err)
		next += uint64(len(got))
	}
	require.Less(t, counted.bytes, 2*count*size)
}

// BenchmarkReplay opens a log of 64 MiB, and reads all its entries.
func BenchmarkReplay(b *testing.B) {
	for _, groups := range []uint64{1, 16, 256, 4096} {
		b.Run(fmt.Sprintf("groups=%d", groups), func(b *testing.B) {
			disk := &countedReads{FS: raftlog.OS()}
			opts := raftlog.Options{FS: disk, Logger: slog.New(slog.DiscardHandler)}
			l := turns{dir: b.TempDir(), opts: opts, groups: groups, entries: 512 << 10}
			l.write(b)
			b.ReportAllocs()
			for b.Loop() {
				disk.bytes = 0
				log, err := raftlog.Open(l.dir, opts)
				require.NoError(b, err)
				l.read(b, log)
				b.ReportMetric(float64(disk.bytes)/float64(log.Stats().Size), "read/byte")
				require.NoError(b, log.Close())
			}
		})
	}
}
