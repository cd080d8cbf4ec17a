package storagetest

import (
	"flag"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/simtest"
)

// sound is a correct store. Its data survive Reopen.
type sound struct{ *raft.MemoryStorage }

func newSound() sound { return sound{raft.NewMemoryStorage()} }

func (s sound) CreateSnapshot(i uint64, cs *raftpb.ConfState) error {
	_, err := s.MemoryStorage.CreateSnapshot(i, cs, nil)
	return err
}

func (s sound) Reopen() (Store, error) { return s, nil }

func TestCorrectStorePasses(t *testing.T) {
	Run(t, func(*testing.T) Store { return newSound() })
}

// Each of the following stores breaks one rule.

type endsLate struct{ sound }

func (s endsLate) Entries(lo, hi, limit uint64) ([]*raftpb.Entry, error) {
	if last, err := s.LastIndex(); err != nil || hi > last {
		return s.sound.Entries(lo, hi, limit)
	}
	return s.sound.Entries(lo, hi+1, limit)
}

type returnsNone struct{ sound }

func (s returnsNone) Entries(lo, hi, limit uint64) ([]*raftpb.Entry, error) {
	entries, err := s.sound.Entries(lo, hi, limit)
	if uint64(raftpb.EntriesSize(entries)) > limit {
		return nil, err
	}
	return entries, err
}

type countsDataOnly struct{ sound }

func (s countsDataOnly) Entries(lo, hi, limit uint64) ([]*raftpb.Entry, error) {
	entries, err := s.sound.Entries(lo, hi, math.MaxUint64)
	n, size := 0, uint64(0)
	for _, e := range entries {
		size += uint64(len(e.Data))
		if size > limit && n > 0 {
			break
		}
		n++
	}
	return entries[:n:n], err
}

type confusesErrors struct{ sound }

func (s confusesErrors) Entries(lo, hi, limit uint64) ([]*raftpb.Entry, error) {
	entries, err := s.sound.Entries(lo, hi, limit)
	if err != nil {
		return nil, raft.ErrUnavailable
	}
	return entries, nil
}

type forgetsTerm struct{ sound }

func (s forgetsTerm) Term(i uint64) (uint64, error) {
	if first, err := s.FirstIndex(); err != nil || i == first-1 && i > 0 {
		return 0, raft.ErrCompacted
	}
	return s.sound.Term(i)
}

type keepsSuffix struct{ sound }

func (s keepsSuffix) Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	if len(entries) > 0 && snap == nil {
		next := entries[len(entries)-1].Index + 1
		if last, err := s.LastIndex(); err == nil && next <= last {
			rest, err := s.sound.Entries(next, last+1, math.MaxUint64)
			if err != nil {
				return err
			}
			entries = append(slices.Clip(entries), rest...)
		}
	}
	return s.sound.Save(snap, entries, hs)
}

type acceptsGap struct{ sound }

func (s acceptsGap) Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	if last, err := s.LastIndex(); err == nil && snap == nil && len(entries) > 0 && entries[0].Index > last+1 {
		entries = nil
	}
	return s.sound.Save(snap, entries, hs)
}

type forgetsIncarnation struct{ sound }

func (s forgetsIncarnation) Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	if hs != nil {
		hs = proto.CloneOf(hs)
		hs.Incarnation = 0
	}
	return s.sound.Save(snap, entries, hs)
}

type keepsLogBehindSnapshot struct{ sound }

func (s keepsLogBehindSnapshot) Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	last, err := s.LastIndex()
	if index := snap.GetMetadata().GetIndex(); err == nil && snap != nil && len(entries) == 0 && index < last {
		if entries, err = s.sound.Entries(index+1, last+1, math.MaxUint64); err != nil {
			return err
		}
	}
	return s.sound.Save(snap, entries, hs)
}

type acceptsOldSnapshot struct{ *sound }

func (s acceptsOldSnapshot) Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	if snap != nil {
		*s.sound = newSound()
	}
	return s.sound.Save(snap, entries, hs)
}

type compactsNothing struct{ sound }

func (s compactsNothing) Compact(uint64) error { return nil }

type reusesSlices struct {
	sound
	buf *[64]*raftpb.Entry
}

func (s reusesSlices) Entries(lo, hi, limit uint64) ([]*raftpb.Entry, error) {
	entries, err := s.sound.Entries(lo, hi, limit)
	return s.buf[:copy(s.buf[:], entries)], err
}

type forgetsOnCrash struct{ sound }

func (s forgetsOnCrash) Reopen() (Store, error) { return forgetsOnCrash{newSound()}, nil }

// compactsVote is a store whose Compact erases the hard state on disk. A crash then loses the hard
// state, unless it was saved again.
type compactsVote struct {
	sound
	lost *bool
}

func (s compactsVote) Compact(i uint64) error {
	*s.lost = true
	return s.sound.Compact(i)
}

func (s compactsVote) Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	*s.lost = *s.lost && hs == nil
	return s.sound.Save(snap, entries, hs)
}

func (s compactsVote) Reopen() (Store, error) {
	if *s.lost {
		s.SetHardState(&raftpb.HardState{})
	}
	return s, nil
}

// volatile is a store that distinguishes written data from synced data.
type volatile struct {
	sound  // all written data
	synced *raft.MemoryStorage
	// syncsAtOpen: Restart syncs the data that it finds.
	syncsAtOpen bool
}

func newVolatile(syncsAtOpen bool) volatile {
	return volatile{newSound(), raft.NewMemoryStorage(), syncsAtOpen}
}

func (s volatile) Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	if err := s.synced.Save(snap, entries, hs); err != nil {
		return err
	}
	return s.sound.Save(snap, entries, hs)
}

func (s volatile) SaveUnsynced(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	return s.sound.Save(snap, entries, hs)
}

func (s volatile) Restart() (Store, error) {
	if s.syncsAtOpen {
		s.synced = s.MemoryStorage.Clone()
	}
	return s, nil
}

func (s volatile) LosePower() (Store, error) {
	s.MemoryStorage = s.synced.Clone()
	return s, nil
}

// neverSyncs is a store whose Save does not sync the data.
type neverSyncs struct{ volatile }

func (s neverSyncs) Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	return s.SaveUnsynced(snap, entries, hs)
}

func TestStoreThatDoesNotSyncFails(t *testing.T) {
	for _, w := range writes {
		t.Run(w.name, func(t *testing.T) {
			afterRestart := func(s PowerLoser) bool {
				return fails(t, func(t testing.TB) { testPowerFailureAfterRestart(t, s, w) })
			}
			afterSave := func(s PowerLoser) bool { return fails(t, func(t testing.TB) { testPowerFailureAfterSave(t, s, w) }) }
			require.True(t, afterRestart(newVolatile(false)))
			require.False(t, afterRestart(newVolatile(true)))
			require.True(t, afterSave(neverSyncs{newVolatile(true)}))
			require.False(t, afterSave(newVolatile(true)))
		})
	}
}

// forgetsCatchUp is a store that loses one field of the hard state if the power fails.
type forgetsCatchUp struct{ volatile }

func (s forgetsCatchUp) LosePower() (Store, error) {
	hs, _, err := s.InitialState()
	hs = proto.CloneOf(hs)
	hs.CatchUp = 0
	s.SetHardState(hs)
	return s, err
}

func TestStoreThatForgetsCatchUpFails(t *testing.T) {
	vote := writes[slices.IndexFunc(writes, func(w write) bool { return w.name == "a vote" })]
	require.True(t, fails(t, func(t testing.TB) { testPowerFailureAfterSave(t, forgetsCatchUp{newVolatile(true)}, vote) }))
}

func fails(t testing.TB, test func(testing.TB)) bool { return simtest.FailureOf(t, test) != "" }

// brokenStores have one mistake each. The listed cases must find it. If byModel is set, testModel
// must find it, too.
var brokenStores = []struct {
	open    func() Store
	byModel bool
	cases   []string
}{
	{func() Store { return endsLate{newSound()} }, true, []string{"a range includes its first index and excludes its last"}},
	{func() Store { return returnsNone{newSound()} }, false, []string{"one entry is returned even if it is larger than the limit"}},
	{func() Store { return countsDataOnly{newSound()} }, false, []string{"entries are returned as long as their sizes fit exactly"}},
	{func() Store { return confusesErrors{newSound()} }, false, []string{
		"an empty storage has no entries and begins at 1",
		"entries before the first are compacted, those beyond the last unavailable",
	}},
	{func() Store { return forgetsTerm{newSound()} }, true, []string{
		"compaction drops a prefix and keeps the term of its last entry",
		"a snapshot beyond the log leaves no gap",
	}},
	{func() Store { return keepsSuffix{newSound()} }, true, []string{"a new entry replaces the old one and all that follow it"}},
	{func() Store { return acceptsGap{newSound()} }, false, []string{
		"entries that leave a gap are refused", "a snapshot beyond the log leaves no gap",
	}},
	{func() Store { return forgetsIncarnation{newSound()} }, true, []string{"the hard state keeps all fields"}},
	{func() Store { return keepsLogBehindSnapshot{newSound()} }, true, []string{
		"a snapshot replaces the whole log, even later entries",
	}},
	{func() Store { s := newSound(); return acceptsOldSnapshot{&s} }, false, []string{
		"a snapshot that is not newer is refused and changes nothing",
	}},
	{func() Store { return compactsNothing{newSound()} }, true, []string{
		"compaction drops a prefix and keeps the term of its last entry",
		"a refused compaction changes nothing",
	}},
	{func() Store { return reusesSlices{newSound(), new([64]*raftpb.Entry)} }, false, []string{
		"returned entries do not change when the log changes",
	}},
	// These stores lose data only in a crash. TestStoreThatLosesDataInCrashFails shows that
	// testReopen notices this.
	{func() Store { return forgetsOnCrash{newSound()} }, true, nil},
	{func() Store { return compactsVote{newSound(), new(bool)} }, true, nil},
}

func TestBrokenStoreFails(t *testing.T) {
	for _, c := range brokenStores {
		for _, name := range c.cases {
			t.Run(fmt.Sprintf("%T in %s", c.open(), name), func(t *testing.T) {
				i := slices.IndexFunc(cases, func(c testCase) bool { return c.name == name })
				require.NotEqual(t, -1, i, "no such case")
				require.True(t, fails(t, func(t testing.TB) { cases[i].run(t, c.open()) }))
				require.False(t, fails(t, func(t testing.TB) { cases[i].run(t, newSound()) }))
			})
		}
	}
}

func TestStoreThatLosesDataInCrashFails(t *testing.T) {
	require.True(t, fails(t, func(t testing.TB) { testReopen(t, forgetsOnCrash{newSound()}) }))
	require.True(t, fails(t, func(t testing.TB) { testReopen(t, compactsVote{newSound(), new(bool)}) }))
	require.False(t, fails(t, func(t testing.TB) { testReopen(t, newSound()) }))
}

func TestModelFindsBrokenStores(t *testing.T) {
	// The failures are expected, so rapid must not write files about them.
	require.NoError(t, flag.Set("rapid.nofailfile", "true"))
	t.Cleanup(func() { require.NoError(t, flag.Set("rapid.nofailfile", "false")) })
	// Nor need it shrink them.
	shrinkTime := flag.Lookup("rapid.shrinktime").Value.String()
	require.NoError(t, flag.Set("rapid.shrinktime", "0s"))
	t.Cleanup(func() { require.NoError(t, flag.Set("rapid.shrinktime", shrinkTime)) })
	for _, broken := range brokenStores {
		if !broken.byModel {
			continue
		}
		t.Run(fmt.Sprintf("%T", broken.open()), func(t *testing.T) {
			found := false
			for range 20 { // each run draws other operations
				found = found || fails(t, func(t testing.TB) {
					rapid.Check(t, func(rt *rapid.T) { testModel(rt, broken.open()) })
				})
			}
			require.True(t, found)
		})
	}
}
