//go:build slow

package storagetest

import (
	"flag"
	"fmt"
	"math"
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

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
	// Each of these fields plants a bug.
	noSyncInSave, noSyncAtStart, forgetsCatchUp bool
}

func (s volatile) open() Store {
	s.sound = newSound()
	s.synced = raft.NewMemoryStorage()
	return &s
}

func (s *volatile) Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	err := s.sound.Save(snap, entries, hs)
	if !s.noSyncInSave {
		s.synced = s.Clone()
	}
	return err
}

func (s *volatile) SaveUnsynced(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	return s.sound.Save(snap, entries, hs)
}

func (s *volatile) Reopen() (Store, error) { return s.Restart() }

func (s *volatile) Restart() (Store, error) {
	if !s.noSyncAtStart {
		s.synced = s.Clone()
	}
	return s, nil
}

func (s *volatile) LosePower() (Store, error) {
	s.MemoryStorage = s.synced.Clone()
	hs, _, err := s.InitialState()
	if s.forgetsCatchUp && hs != nil {
		hs.CatchUp = 0
		s.SetHardState(hs)
	}
	return s, err
}

func TestStoreThatDoesNotSyncFails(t *testing.T) {
	for want, s := range map[string]volatile{
		"rule KeepAcknowledged: the log ends at index 0": {noSyncInSave: true},
		"rule SyncAtStart: the log ends at index 3":      {noSyncAtStart: true},
		"rule KeepAcknowledged: InitialState returns":    {forgetsCatchUp: true},
	} {
		failure, _ := runCrashTests(t, s.open)
		require.Contains(t, failure, want)
	}
	failure, _ := runCrashTests(t, volatile{}.open)
	require.Empty(t, failure)
}

// testSubject waits only briefly for a snapshot. So its stores must not make them in the background.
func testSubject(t testing.TB, open func() Store) *subject {
	return newSubject(t, 0, func(testing.TB) Store { return open() })
}

// caseFailure returns the failure of one case, or "".
func caseFailure(t testing.TB, open func() Store, run func(*trial)) string {
	sub := testSubject(t, open)
	return simtest.FailureOf(t, func(t testing.TB) { sub.runCase(skipRecorder{t, new([]string)}, testCase{run: run}) })
}

// modelFailure returns the failure of the model test, or "".
func modelFailure(t testing.TB, open func() Store) string {
	// The failures are expected, so rapid must neither shrink them nor write files about them.
	for name, value := range map[string]string{"rapid.nofailfile": "true", "rapid.shrinktime": "0s", "rapid.seed": "1"} {
		old := flag.Lookup(name).Value.String()
		require.NoError(t, flag.Set(name, value))
		defer func() { require.NoError(t, flag.Set(name, old)) }()
	}
	return simtest.FailureOf(t, testSubject(t, open).testModel)
}

// The case must find the store's mistake, and describe it. If byModel is set, the model must find it, too.
func TestBrokenStoreFails(t *testing.T) {
	for _, c := range []struct {
		open    func() Store
		byModel bool
		run     func(*trial)
		want    string
	}{
		{func() Store { return endsLate{newSound()} }, true, testRanges, "Entries(1, 2, no limit) returns entries 1-2"},
		{func() Store { return returnsNone{newSound()} }, true, testAtLeastOne, "Entries(1, 4, 0) returns no entries"},
		{func() Store { return countsDataOnly{newSound()} }, true, testLimit, "bytes (by raftpb.EntriesSize), which exceeds maxBytes"},
		{func() Store { return confusesErrors{newSound()} }, true, testCompact, "the error must be raft.ErrCompacted"},
		{func() Store { return forgetsTerm{newSound()} }, true, testCompact, "FirstIndex is 15, so Term(14) must succeed, but it fails"},
		{func() Store { return forgetsTerm{newSound()} }, false, testSnapshotBeyond, "Term(1000) must succeed, but it fails"},
		{func() Store { return keepsSuffix{newSound()} }, true, testReplace, "rule ReadBack: the log ends at index 6, but the saved log ends at index 4"},
		{func() Store { return forgetsIncarnation{newSound()} }, true, testHardState, "Incarnation:0"},
		{func() Store { return keepsLogBehindSnapshot{newSound()} }, true, testSnapshotDiscardsLog, "the log ends at index 10"},
		{func() Store { return reusesSlices{newSound(), new([64]*raftpb.Entry)} }, false, testReturnedStays, "rule ReadOnlyData"},
		{func() Store { return forgetsOnCrash{newSound()} }, true, testReopen, "rule KeepAcknowledged: the log ends at index 0"},
		{func() Store { return compactsVote{newSound(), new(bool)} }, true, testReopen, "InitialState returns {Term:0 Vote:0"},
		{func() Store { return staleLastIndex{newSound(), new(uint64)} }, true, testSnapshotDiscardsLog, "the log has the indexes 6 to 10"},
		{func() Store { return panicsBeyondLog{newSound()} }, false, testLateReads, "panic in storagetest_test.go"},
		{func() Store { return panicsBeyondLog{newSound()} }, false, testLateReads, "BackgroundFetch"},
		{func() Store { return zeroTerm{newSound()} }, true, testCompact, "Term(13) returns (0, <nil>)"},
	} {
		t.Run(fmt.Sprintf("%T", c.open()), func(t *testing.T) {
			failure := caseFailure(t, c.open, c.run)
			require.Contains(t, failure, c.want)
			require.Contains(t, failure, "Fix: ")
			if c.byModel {
				require.NotEmpty(t, modelFailure(t, c.open))
			}
		})
	}
}

// staleLastIndex caches its last index, which a received snapshot can only raise.
type staleLastIndex struct {
	sound
	last *uint64
}

func (s staleLastIndex) Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	*s.last = max(*s.last, indexOf(snap))
	if len(entries) > 0 {
		*s.last = entries[len(entries)-1].Index
	}
	return s.sound.Save(snap, entries, hs)
}

func (s staleLastIndex) LastIndex() (uint64, error) { return *s.last, nil }

type panicsBeyondLog struct{ sound }

func (s panicsBeyondLog) Entries(lo, hi, limit uint64) ([]*raftpb.Entry, error) {
	if last, _ := s.LastIndex(); hi > last+1 {
		panic("out of bounds")
	}
	return s.sound.Entries(lo, hi, limit)
}

type zeroTerm struct{ sound }

func (s zeroTerm) Term(i uint64) (uint64, error) {
	term, _ := s.sound.Term(i)
	return term, nil
}

// TestFailureStopsNoOtherTest runs itself in another process, where Run may fail.
func TestFailureStopsNoOtherTest(t *testing.T) {
	const child = "STORAGETEST_CHILD"
	if os.Getenv(child) != "" {
		Run(t, func(*testing.T) Store { return panicsInSave{newSound()} })
		return
	}
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v", "-rapid.nofailfile", "-rapid.shrinktime=0s")
	cmd.Env = append(os.Environ(), child+"=1")
	out, err := cmd.CombinedOutput()
	require.Error(t, err)
	for _, name := range []string{"entries_keep_all_fields", "crashes/random_calls_and_crashes", "random_writes_have"} {
		require.Contains(t, string(out), "--- FAIL: "+t.Name()+"/"+name)
	}
}

type panicsInSave struct{ sound }

func (panicsInSave) Save(*raftpb.Snapshot, []*raftpb.Entry, *raftpb.HardState) error { panic("broken") }
