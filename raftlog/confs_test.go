package raftlog_test

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

// soleVoter returns a configuration with this voter, or nil for 0.
func soleVoter(id uint64) *raftpb.ConfState {
	if id == 0 {
		return nil
	}
	return &raftpb.ConfState{Voters: []uint64{id}}
}

func TestSnapshotInheritsTheConfiguration(t *testing.T) {
	type call struct {
		name         string
		index, voter uint64
	}
	flush, reopen := call{name: "write"}, call{name: "reopen"}
	for _, tt := range []struct {
		name              string
		calls             []call
		snapshot, applied uint64 // the voter of the snapshot, and that after entry 9
	}{
		{"of a written snapshot", []call{{"snap", 2, 1}, flush, {"snap", 5, 0}}, 1, 1},
		{"of snapshots in the batch", []call{{"snap", 1, 1}, flush, {"snap", 2, 2}, {"snap", 3, 0}, {"snap", 5, 0}}, 2, 2},
		{"for an empty one", []call{{"snap", 2, 1}, {"empty", 5, 0}}, 1, 1},
		{"set in the batch", []call{{"snap", 2, 1}, {"set", 3, 2}, {"snap", 5, 0}}, 2, 2},
		{"set before a restart", []call{{"set", 3, 2}, flush, reopen, {"snap", 5, 0}}, 2, 2},
		{"set before a compaction", []call{{"set", 2, 1}, {"set", 3, 2}, {"compact", 4, 0}, {"snap", 5, 0}}, 2, 2},
		{"set before another snapshot", []call{{"set", 1, 1}, {"snap", 2, 2}, {"snap", 5, 0}}, 2, 2},
		{"set for a later entry too", []call{{"set", 3, 1}, {"set", 6, 2}, {"snap", 5, 0}}, 1, 2},
		{"set only for a later entry", []call{{"set", 6, 2}, flush, reopen, {"snap", 5, 0}}, 0, 2},
		{"set after the first snapshot", []call{{"snap", 5, 0}, {"set", 5, 2}}, 2, 2},
		{"set after its write", []call{{"applied", 0, 0}, {"snap", 5, 0}, flush, {"set", 5, 2}}, 2, 2},
		{"set after a restart", []call{{"applied", 0, 0}, {"snap", 4, 0}, flush, reopen, {"snap", 5, 0}, flush, reopen, {"set", 3, 2}}, 0, 2},
		{"set late", []call{{"set", 1, 1}, {"snap", 5, 0}, flush, {"set", 3, 2}, {"set", 6, 3}}, 2, 3},
		{"set again by a replay", []call{{"set", 1, 1}, {"set", 3, 2}, {"snap", 5, 0}, {"set", 1, 1}}, 2, 2},
		{"unless it has its own", []call{{"set", 1, 1}, {"snap", 4, 0}, {"snap", 5, 2}, {"set", 6, 3}}, 2, 3},
	} {
		t.Run(tt.name, func(t *testing.T) {
			fs, log := newLog(t)
			for index := 1; index <= 9; index++ {
				require.NoError(t, save(log, 1, anyChange(index)))
			}
			var b raftlog.Batch
			for _, c := range append(tt.calls, flush, reopen) {
				switch g := log.Group(1); c.name {
				case "snap":
					require.NoError(t, b.CreateSnapshot(g, c.index, soleVoter(c.voter), []byte("state")))
				case "empty":
					require.NoError(t, b.CreateSnapshot(g, c.index, &raftpb.ConfState{}, []byte("state")))
				case "set":
					require.NoError(t, b.SetConfState(g, c.index, soleVoter(c.voter)))
				case "compact":
					require.NoError(t, b.Compact(g, c.index))
				case "applied":
					require.NoError(t, g.SetApplied(c.index))
				case "write":
					require.NoError(t, log.Write(&b))
					b.Reset()
				case "reopen":
					fs.PowerFailure(nil, 0)
					log = openLog(t, fs)
				}
			}
			g := log.Group(1)
			snap, err := g.Snapshot()
			require.NoError(t, err)
			require.EqualValues(t, 5, snap.Metadata.Index)
			require.Equal(t, "state", string(snap.Data))
			require.Equal(t, soleVoter(tt.snapshot).GetVoters(), snap.Metadata.ConfState.GetVoters())
			require.NoError(t, g.SetApplied(9))
			_, cs, err := g.InitialState()
			require.NoError(t, err)
			require.Equal(t, []uint64{tt.applied}, cs.GetVoters())
		})
	}
}

// fixedVoters is the storage of a program that keeps its configuration outside the log.
type fixedVoters struct{ *raftlog.Group }

func (s fixedVoters) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	hs, _, err := s.Group.InitialState()
	return hs, soleVoter(1), err
}

func TestFirstSnapshotWithoutConfigurationIsStored(t *testing.T) {
	for _, tt := range []struct {
		name       string
		given, set *raftpb.ConfState
		warnings   int
	}{
		{name: "kept elsewhere", warnings: 1},
		{name: "given", given: soleVoter(1)},
		{name: "set afterwards", set: soleVoter(1)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var logged strings.Builder
			fs := memfs.New()
			opts := options(fs)
			opts.Logger = slog.New(slog.NewTextHandler(&logged, nil))
			log, err := raftlog.Open(dir, opts)
			require.NoError(t, err)
			g := log.Group(1)
			for index := uint64(1); index <= 2; index++ {
				require.NoError(t, save(log, 1, entry(int(index), 1)))
				var b raftlog.Batch
				require.NoError(t, b.Save(g, nil, nil, &raftpb.HardState{Term: 1, Commit: index}))
				require.NoError(t, b.CreateSnapshot(g, index, tt.given, nil))
				require.ErrorIs(t, b.CreateSnapshot(g, index, tt.given, nil), raft.ErrSnapOutOfDate)
				require.NoError(t, b.Compact(g, index))
				if tt.set != nil {
					require.NoError(t, b.SetConfState(g, index, tt.set))
				}
				require.NoError(t, log.Write(&b))
			}
			require.NoError(t, log.Close())

			_, err = raft.NewRawNode(&raft.Config{ID: 1, Storage: fixedVoters{openLog(t, fs).Group(1)}, Applied: 2})
			require.NoError(t, err)
			require.Equal(t, tt.warnings, strings.Count(logged.String(), "ApplyConfChange"))
		})
	}
}

// Both stores get the same random calls, valid or not. The manual lists the calls that are left out.
func TestGroupAnswersLikeMemoryStorage(t *testing.T) {
	for seed := range tier.Size[uint64](40, 1000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			fs, log := newLog(t)
			memory := raft.NewMemoryStorage()
			for term := uint64(1); term <= 60; term++ {
				changeBoth(t, rng, term, memory, log)
				if rng.IntN(8) == 0 {
					fs.PowerFailure(nil, 0)
					log = openLog(t, fs)
				}
				readBoth(t, rng, memory, log.Group(1))
			}
		})
	}
}

// indexNear returns an index in the log, or just outside it.
func indexNear(rng *rand.Rand, s raft.Storage) uint64 {
	first, _ := s.FirstIndex()
	last, _ := s.LastIndex()
	low := first - min(first, 2)
	return low + rng.Uint64N(last+3-low)
}

func changeBoth(t *testing.T, rng *rand.Rand, term uint64, memory *raft.MemoryStorage, log *raftlog.Log) {
	g, index, data := log.Group(1), indexNear(rng, memory), fmt.Append(nil, term)
	hs := []*raftpb.HardState{nil, {}, {Term: term, Vote: 1}, {Term: term, CatchUp: term, TwoHistories: term%3 != 0, DataLoss: term%3 != 1}}[rng.IntN(4)]
	var b raftlog.Batch
	var want, got error
	switch rng.IntN(10) {
	case 0:
		snap := &raftpb.Snapshot{Data: data, Metadata: &raftpb.SnapshotMetadata{Index: index, Term: term, ConfState: soleVoter(term)}}
		want, got = memory.Save(snap, nil, hs), b.Save(g, snap, nil, hs)
	case 1:
		want, got = memory.Compact(index), b.Compact(g, index)
	case 2, 3, 4:
		cs := soleVoter(term * rng.Uint64N(2))
		if _, stored, _ := memory.InitialState(); len(stored.GetVoters()) == 0 {
			cs = soleVoter(term)
		} else if _, err := memory.Snapshot(); err != nil {
			cs = proto.CloneOf(stored) // after Open, the log does not know the entries that were compacted beyond the snapshot
		}
		_, want = memory.CreateSnapshot(index, cs, data)
		got = b.CreateSnapshot(g, index, cs, data)
		clear(cs.GetVoters()) // both stores have a copy
	default:
		first, _ := memory.FirstIndex()
		var entries []*raftpb.Entry
		for i := range rng.Uint64N(6) {
			entries = append(entries, &raftpb.Entry{Index: max(index, first) + i, Term: term, Data: data})
		}
		want, got = memory.Save(nil, entries, hs), b.Save(g, nil, entries, hs)
	}
	requireSameError(t, want, errors.Join(got, log.Write(&b)))
}

func readBoth(t *testing.T, rng *rand.Rand, memory, group raft.Storage) {
	require.Equal(t, view(t, memory), view(t, group))
	lo, hi, maxBytes := indexNear(rng, memory), indexNear(rng, memory), rng.Uint64N(40)
	wantTerm, want := memory.Term(lo)
	gotTerm, got := group.Term(lo)
	requireSameError(t, want, got)
	require.Equal(t, wantTerm, gotTerm)
	wantEntries, want := memory.Entries(lo, hi, maxBytes)
	gotEntries, got := group.Entries(lo, hi, maxBytes)
	requireSameError(t, want, got)
	require.Equal(t, fmt.Sprint(wantEntries), fmt.Sprint(gotEntries))
}

func requireSameError(t *testing.T, want, got error) {
	t.Helper()
	for _, kind := range []error{nil, raft.ErrCompacted, raft.ErrUnavailable, raft.ErrSnapOutOfDate, raft.ErrConfig} {
		require.Equal(t, errors.Is(want, kind), errors.Is(got, kind), "want %v, got %v", want, got)
	}
}
