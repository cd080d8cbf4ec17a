package raftlog_test

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

const dir = "log"

func options(fs raftlog.FS) raftlog.Options {
	return raftlog.Options{
		FS: fs, ID: 1, Synchronous: true, FileSize: 64 << 10, CacheSize: 8 << 10,
		Logger: slog.New(slog.NewTextHandler(io.Discard, nil)),
	}
}

func openLog(t *testing.T, fs raftlog.FS) *raftlog.Log {
	t.Helper()
	log, err := raftlog.Open(dir, options(fs))
	require.NoError(t, err)
	return log
}

func newLog(t *testing.T) (*memfs.FS, *raftlog.Log) {
	fs := memfs.New()
	return fs, openLog(t, fs)
}

// model is the expected content of the log: a plain storage for each group.
type model map[uint64]*raft.MemoryStorage

func (m model) clone() model {
	c := model{}
	for id, s := range m {
		c[id] = s.Clone()
	}
	return c
}

func (m model) group(id uint64) *raft.MemoryStorage {
	if m[id] == nil {
		m[id] = raft.NewMemoryStorage()
	}
	return m[id]
}

// view describes everything that a storage returns, one value on each line.
func view(t *testing.T, s raft.Storage) string {
	t.Helper()
	hs, cs, err := s.InitialState()
	require.NoError(t, err)
	first, err := s.FirstIndex()
	require.NoError(t, err)
	last, err := s.LastIndex()
	require.NoError(t, err)
	start, err := s.Term(first - 1)
	require.NoError(t, err)
	snap, err := s.Snapshot()
	require.True(t, err == nil || errors.Is(err, raft.ErrSnapshotTemporarilyUnavailable), "%v", err)
	text := fmt.Sprintf("state %v\nconfiguration %v\nfrom %d, after term %d\nsnapshot %v %x\n",
		hs, cs, first, start, snap.GetMetadata(), snap.GetData())
	var entries []*raftpb.Entry
	if last >= first {
		entries, err = s.Entries(first, last+1, math.MaxUint64)
		require.NoError(t, err)
	}
	for _, e := range entries {
		text += fmt.Sprintf("entry %d of term %d: %v, %d bytes, %x\n", e.Index, e.Term, e.Type, len(e.Data), crc32.ChecksumIEEE(e.Data))
	}
	return text
}

// difference compares a log with a model. It returns the differences, or "". It skips groups that
// have lost data.
func (m model) difference(t *testing.T, log *raftlog.Log) string {
	t.Helper()
	ids := log.Groups()
	for id := range m {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if log.Group(id).Err() != nil {
			continue
		}
		want := raft.NewMemoryStorage()
		if m[id] != nil {
			want = m[id]
		}
		if want, have := view(t, want), view(t, log.Group(id)); want != have {
			return fmt.Sprintf("group %d:\n%s", id, cmp.Diff(want, have))
		}
	}
	return ""
}

// writer writes random batches, as Raft would, and keeps a model of the expected content.
type writer struct {
	t     *testing.T
	rng   *rand.Rand
	log   *raftlog.Log
	saved model // the durable content
	next  model // the content after the current batch
}

func newWriter(t *testing.T, seed uint64, log *raftlog.Log) *writer {
	return &writer{t: t, rng: rand.New(rand.NewPCG(seed, 0)), log: log, saved: model{}}
}

func (w *writer) bytes(most int) []byte {
	b := make([]byte, w.rng.IntN(most))
	for i := range b {
		b[i] = byte(w.rng.Uint32())
	}
	return b
}

// step writes a batch with records of up to three groups. Groups 1 and 2 get most of the records.
func (w *writer) step() error {
	w.next = w.saved.clone()
	var b raftlog.Batch
	for _, id := range []uint64{1, 2, 3 + uint64(w.rng.IntN(4))} {
		if busy := id < 3; w.rng.IntN(20) == 0 || busy && w.rng.IntN(2) == 0 {
			w.change(&b, id)
		}
	}
	if err := w.log.Write(&b); err != nil {
		return err
	}
	w.saved = w.next
	return nil
}

// change adds a random change of a group to the batch and to the model.
func (w *writer) change(b *raftlog.Batch, id uint64) {
	g, m := w.log.Group(id), w.next.group(id)
	hs, _, _ := m.InitialState()
	if hs == nil {
		hs = &raftpb.HardState{}
	}
	hs = proto.CloneOf(hs)
	first, _ := m.FirstIndex()
	last, _ := m.LastIndex()
	// Only entries from earlier batches are durable, so only they can be compacted.
	durable := uint64(0)
	if s := w.saved[id]; s != nil {
		durable, _ = s.LastIndex()
	}
	applied := min(hs.Commit, durable)
	switch kind := w.rng.IntN(20); {
	case kind == 1 && id > 2 && w.saved[id] != nil:
		b.Remove(g)
		delete(w.next, id)
	case kind == 0 && w.next[id] != nil && w.saved[id] != nil: // a snapshot from the leader
		hs.Term++
		hs.Commit = last + uint64(w.rng.IntN(5)) + 1
		snap := &raftpb.Snapshot{Data: w.bytes(50), Metadata: &raftpb.SnapshotMetadata{
			Index: hs.Commit, Term: hs.Term, ConfState: &raftpb.ConfState{Voters: []uint64{1, hs.Commit}},
		}}
		require.NoError(w.t, b.Save(g, snap, nil, hs))
		require.NoError(w.t, m.Save(snap, nil, hs))
	case kind < 5 && applied > first:
		cs, data := &raftpb.ConfState{Voters: []uint64{1, applied}}, w.bytes(50)
		if _, stored, _ := m.InitialState(); stored != nil {
			cs = stored // no entry changes it
		}
		if _, err := m.CreateSnapshot(applied, cs, data); err != nil {
			require.ErrorIs(w.t, err, raft.ErrSnapOutOfDate)
			require.Error(w.t, b.CreateSnapshot(g, applied, cs, data))
			return
		}
		require.NoError(w.t, b.CreateSnapshot(g, applied, cs, data))
		require.NoError(w.t, b.Compact(g, applied-1))
		require.NoError(w.t, m.Compact(applied-1))
	case kind < 7: // a vote, or a commit index
		hs.Term += uint64(w.rng.IntN(2))
		hs.Commit = max(hs.Commit, last-min(last, uint64(w.rng.IntN(3))))
		require.NoError(w.t, b.Save(g, nil, nil, hs))
		require.NoError(w.t, m.Save(nil, nil, hs))
	default:
		from := last + 1
		if w.rng.IntN(4) == 0 { // a new leader replaces entries
			hs.Term++
			from -= uint64(w.rng.IntN(int(last - hs.Commit + 1)))
		}
		hs.Term = max(hs.Term, 1)
		entries := make([]*raftpb.Entry, 1+w.rng.IntN(4))
		for i := range entries {
			entries[i] = &raftpb.Entry{Index: from + uint64(i), Term: hs.Term, Data: w.bytes(4000)}
		}
		require.NoError(w.t, b.Save(g, nil, entries, hs))
		require.NoError(w.t, m.Save(nil, entries, hs))
	}
}

// reopen opens the log after a crash. The log must hold all durable records, and either all or none
// of the records in the interrupted batch.
func (w *writer) reopen(fs *memfs.FS) {
	log := openLog(w.t, fs)
	if w.log != nil {
		require.GreaterOrEqual(w.t, log.Stats().Synced, w.log.Stats().Synced, "a crash must not look like an older copy")
	}
	w.log = log
	if w.next == nil {
		w.next = w.saved // the crash came before the log was created
	}
	if d := w.saved.difference(w.t, log); d != "" {
		require.Empty(w.t, w.next.difference(w.t, log), "the log holds neither the state before the last batch nor the state after it: %s", d)
		w.saved = w.next
	}
}

func powerOffAt(fs *memfs.FS, number int) {
	fs.Fault = func(op memfs.Op) error {
		if op.Number == number {
			return memfs.ErrPower
		}
		return nil
	}
}

// The log must not lose durable records, whenever the power fails. Each run makes the same writes,
// and the power fails one operation later than in the run before. It fails again during recovery.
func TestPowerFailureAtEveryOperation(t *testing.T) {
	race.Skip(t)
	for number, finished := 1, false; !finished; number += tier.Size(5, 1) {
		rng := rand.New(rand.NewPCG(uint64(number), 2))
		fs := memfs.New()
		fs.Windows = number%2 == 0
		powerOffAt(fs, number)
		w := newWriter(t, 7, nil)
		var err error
		if w.log, err = raftlog.Open(dir, options(fs)); err == nil {
			for range 120 {
				if err = w.step(); err != nil {
					break
				}
			}
		}
		finished = err == nil
		fs.PowerFailure(rng, float64(number%3)/2)
		powerOffAt(fs, fs.Ops()+1+rng.IntN(8))
		if _, err := raftlog.Open(dir, options(fs)); err != nil {
			require.ErrorIs(t, err, memfs.ErrPower, "power off at %d", number)
		}
		fs.PowerFailure(rng, float64(number%4)/3)
		fs.Fault = nil
		w.reopen(fs)
		before := w.log.Stats()
		require.NoError(t, w.step())
		after := w.log.Stats()
		require.Equal(t, after.Writes > before.Writes, after.Synced > before.Synced)
		fs.PowerFailure(nil, 0)
		w.reopen(fs)
	}
}

// Repeated power failures must not lose an acknowledged record, or bring back a removed one.
func TestPowerFailuresInARow(t *testing.T) {
	race.Skip(t)
	for seed := range tier.Size[uint64](6, 22) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			fs := memfs.New()
			fs.Windows = seed%2 == 0
			w := newWriter(t, seed, openLog(t, fs))
			for range 25 {
				powerOffAt(fs, fs.Ops()+1+rng.IntN(150))
				var err error
				for err == nil {
					err = w.step()
				}
				require.ErrorIs(t, err, memfs.ErrPower)
				fs.PowerFailure(rng, []float64{0, 0.5, 0.9, 1}[rng.IntN(4)])
				fs.Fault = nil
				w.reopen(fs)
			}
		})
	}
}

// Open must not read a frame that is a mixture of two interrupted writes.
//
// The power fails during a write and, after a restart, during a second write to the same place.
// Each time, only some sectors reach the disk. The two writes differ only in their first sector, so
// the second write could supply the sectors that the first one lacks.
func TestTornWriteStaysCutOff(t *testing.T) {
	race.Skip(t)
	torn := 0
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 3))
		fs := memfs.New()
		for _, first := range []byte{'a', 'b'} {
			log := openLog(t, fs)
			if last, _ := log.Group(1).LastIndex(); last > 0 {
				break // the first write was not torn
			}
			torn++
			powerOffAt(fs, fs.Ops()+1)
			data := bytes.Repeat([]byte{'x'}, 2000)
			data[0] = first
			var b raftlog.Batch
			require.NoError(t, b.Save(log.Group(1), nil, []*raftpb.Entry{{Index: 1, Term: 1, Data: data}}, nil))
			require.ErrorIs(t, log.Write(&b), memfs.ErrPower)
			fs.PowerFailure(rng, 0.5)
			fs.Fault = nil
			if first == 'b' {
				log = openLog(t, fs)
				if entries, err := log.Group(1).Entries(1, 2, 0); err == nil {
					require.Equal(t, data, entries[0].Data, "seed %d", seed)
				}
			}
		}
	}
	require.Greater(t, torn, 300)
}
