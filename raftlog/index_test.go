package raftlog

import (
	"log/slog"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftpb"
)

// A new leader replaces the first entry after a compaction. The former span is then left with compacted entries only.
func TestSpanOfCompactedEntriesReleasesItsFile(t *testing.T) {
	log, err := Open(t.TempDir(), Options{Synchronous: true, FileSize: 64 << 10, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	t.Cleanup(func() { _ = log.Close() })
	group := log.Group(1)
	var saved, compacted, replaced Batch
	require.NoError(t, saved.Save(group, nil, []*raftpb.Entry{{Index: 1, Term: 1}, {Index: 2, Term: 1}}, nil))
	require.NoError(t, log.Write(&saved))
	require.NoError(t, compacted.Compact(group, 1))
	require.NoError(t, log.Write(&compacted))
	references := log.files.references

	require.NoError(t, replaced.Save(group, nil, []*raftpb.Entry{{Index: 2, Term: 2}}, nil))
	require.NoError(t, log.Write(&replaced))
	require.Equal(t, references, log.files.references)
}

// indexModel changes an index at random, and keeps the position of each entry apart from it.
type indexModel struct {
	*rand.Rand
	files   files
	index   index
	start   uint64
	term    uint64
	end     position
	records map[uint64]position
}

// place returns a record with these entries, and its position at the end of the log.
func (m *indexModel) place(first entryID, last uint64) (*record, position) {
	r, at := &record{at: first, last: last, size: 1 + m.IntN(maxExtent/4)}, m.end
	m.end.offset += uint32(r.size)
	for i := first.index; i <= last; i++ {
		m.records[i] = at
	}
	return r, at
}

func (m *indexModel) step() {
	x := &m.index
	first := x.last + 1
	if x.last > m.start {
		first -= m.Uint64N(x.last - m.start)
	}
	switch n := m.IntN(40); {
	case n == 0:
		m.end = position{file: m.end.file + 1}
		m.files.list = append(m.files.list, &file{number: m.end.file})
	case n == 1:
		m.start = first - 1
	case n == 2:
		m.term++
		r, at := m.place(entryID{term: m.term, index: first}, first+m.Uint64N(3))
		x.replace(&m.files, r, at)
	case n < 8 && first <= x.last:
		k := x.find(first)
		r, at := m.place(entryID{term: x.spans[k].term, index: first}, min(first+m.Uint64N(9), x.end(k)))
		x.move(&m.files, r, at)
	case n < 20: // another group writes
		m.end.offset += 100
		m.files.entriesEnd = m.end
	default:
		r, at := m.place(entryID{term: m.term, index: x.last + 1}, x.last+1+m.Uint64N(3))
		x.replace(&m.files, r, at)
	}
	x.compact(&m.files, m.start)
}

func TestIndexLocatesEachEntry(t *testing.T) {
	for seed := range uint64(20) {
		const start = 1<<32 - 50 // extents hold only the lower half of an index
		m := indexModel{Rand: rand.New(rand.NewPCG(seed, 1)), start: start, term: 1, end: position{file: 1}, records: map[uint64]position{}}
		m.files.list, m.index.last = []*file{{number: 1}}, start
		for range 500 {
			m.step()
			extents := 0
			for _, s := range m.index.spans {
				extents += len(s.extents)
			}
			require.Equal(t, extents, m.files.extents, "seed %d", seed)
			require.Len(t, m.index.spans, m.files.references, "seed %d", seed)
			for i := m.start + 1; i <= m.index.last; i++ {
				k := m.index.find(i)
				e, last := m.index.locate(k, i)
				if last < i || last > m.index.end(k) {
					t.Fatalf("seed %d: the extent of entry %d ends with entry %d", seed, i, last)
				}
				for _, at := range []position{m.records[i], m.records[last]} {
					if at.file != m.index.spans[k].file || at.offset-e.offset >= e.size {
						t.Fatalf("seed %d: entries %d to %d are not in %+v: one is at %+v", seed, i, last, e, at)
					}
				}
			}
		}
	}
}

func TestHugeIndexLetsExtentsIncludeOtherGroups(t *testing.T) {
	own := extent{offset: firstFrame, size: 100}
	fs := files{entriesEnd: position{file: 1, offset: firstFrame + 200}, extents: manyExtents - 1}
	require.False(t, fs.near(own, 1, firstFrame+300))
	fs.extents++
	require.True(t, fs.near(own, 1, firstFrame+maxExtent))
	require.False(t, fs.near(own, 1, firstFrame+2*maxExtent))
	fs.extents += 1 << 20
	require.True(t, fs.near(own, 1, firstFrame+2*maxExtent))
}

func TestGroupReadsOnlyItsOwnEntriesFromASharedExtent(t *testing.T) {
	log, err := Open(t.TempDir(), Options{Synchronous: true, FileSize: 64 << 10, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	t.Cleanup(func() { _ = log.Close() })
	log.files.extents += manyExtents
	for index := uint64(1); index <= 2; index++ {
		for _, id := range []uint64{1, 2} {
			var b Batch
			require.NoError(t, b.Save(log.Group(id), nil, []*raftpb.Entry{{Index: index, Term: 1, Data: []byte{byte(id)}}}, nil))
			require.NoError(t, log.Write(&b))
		}
	}
	// Entry 2 of group 1 lies between the entries of group 2.
	group := log.Group(2)
	require.Len(t, group.index.spans[0].extents, 1)
	group.ReleaseMemory()
	entries, err := group.Entries(1, 3, 1<<10)
	require.NoError(t, err)
	require.Len(t, entries, 2)
	for _, e := range entries {
		require.Equal(t, []byte{2}, e.Data, "entry %d", e.Index)
	}
}
