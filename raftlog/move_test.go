package raftlog_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// A busy group keeps its log since its older snapshot. On a slow disk, many more entries arrive
// while it saves a snapshot, so over half of the log is still needed after the compaction.
func TestSmallRecordDoesNotPreventReuse(t *testing.T) {
	const interval, size, fileSize = 120, 10 << 10, 64 << 10 // 24 files in an interval
	note := func(b *raftlog.Batch, log *raftlog.Log) error { return b.SetNote(log.Group(1), make([]byte, 100)) }
	for _, tt := range []struct {
		name   string
		during int // the entries that arrive during a snapshot
		pin    func(*raftlog.Batch, *raftlog.Log) error
	}{
		{"no record, slow disk", interval / 3, func(*raftlog.Batch, *raftlog.Log) error { return nil }},
		{"a note, fast disk", 0, note},
		{"a note, slow disk", interval / 3, note},
		{"an idle group, slow disk", interval / 3, func(b *raftlog.Batch, log *raftlog.Log) error {
			return b.Save(log.Group(2), nil, entry(1, 100), nil)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			files := &measuredFS{FS: memfs.New(), free: 1 << 40}
			log := openLog(t, files)
			require.NoError(t, write(log, func(b *raftlog.Batch) error { return tt.pin(b, log) }))
			const warmUp, measured = 3 * interval, 6 * interval
			for index := 1; index <= warmUp+measured; index++ {
				require.NoError(t, save(log, 1, entry(index, size)))
				if snapshot := index - tt.during; snapshot > interval && snapshot%interval == 0 {
					compact(t, log, 1, snapshot-interval)
				}
				if index == warmUp {
					files.made = 0
				}
			}
			zeros := float64(files.made*fileSize) / (measured * size)
			require.Less(t, zeros, 0.03, "zeros for each byte of the entries")
		})
	}
}

func TestMostlyNeededLogMovesOnlyLittleOfFewGroups(t *testing.T) {
	for _, tt := range []struct {
		name                  string
		groups                uint64
		entry, note, snapshot int // their sizes in each idle group
		moves                 bool
	}{
		{name: "small records", groups: 3, entry: 100, note: 100, snapshot: 100, moves: true},
		{name: "many groups", groups: 8},
		{name: "a large entry", groups: 1, entry: 5000},
		{name: "large notes in sum", groups: 2, note: 2500},
		{name: "a large snapshot", groups: 1, snapshot: 5000},
	} {
		t.Run(tt.name, func(t *testing.T) {
			fs, log := newLog(t)
			for id := uint64(2); id < 2+tt.groups; id++ {
				require.NoError(t, save(log, id, entry(1, tt.entry)))
				var b raftlog.Batch
				require.NoError(t, b.SetNote(log.Group(id), make([]byte, tt.note)))
				require.NoError(t, b.CreateSnapshot(log.Group(id), 1, soleVoter(1), make([]byte, tt.snapshot)))
				require.NoError(t, log.Write(&b))
			}
			idle, oldest := view(t, log.Group(2)), filesOf(t, fs, ".log")[0]
			for index := 1; index <= 150; index++ {
				require.NoError(t, save(log, 1, entry(index, 10<<10)))
				if index == 100 {
					compact(t, log, 1, 10)
				}
			}
			require.Equal(t, tt.moves, filesOf(t, fs, ".log")[0] != oldest)
			fs.PowerFailure(nil, 0)
			require.Equal(t, idle, view(t, openLog(t, fs).Group(2)))
		})
	}
}
