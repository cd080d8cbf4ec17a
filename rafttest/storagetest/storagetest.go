// Package storagetest checks that a raft.Storage follows its contract, and
// keeps its data in a crash.
//
// Pass Run a function that opens an empty store:
//
//	func TestStorage(t *testing.T) {
//		storagetest.Run(t, func(t *testing.T) storagetest.Store {
//			return &adapter{open(t, t.TempDir())}
//		})
//	}
//
// The more interfaces the adapter implements, the more Run can find. The example implements all four.
//
//   - [Store]: wrong results, errors and limits.
//   - [Reopener]: data that is lost at a restart, including snapshot data.
//   - [PowerLoser]: missing syncs, also in a compaction and at start.
//   - [Interrupter]: a wrong order of writes, torn writes, and ignored errors.
//
// Run skips the checks that the adapter does not support, and go test -v lists them. A failure names
// a rule of https://github.com/raft/raft/blob/main/docs/core/contract.md, the values and the fix.
// Run opens an Interrupter some thousand times, so prefer a disk in memory, such as raftlog/memfs.
//
// Shrink the store's segments and caches for the test, to about 8 entries or a few KiB. Most of Run's
// logs are short, and none exceeds a few thousand entries or a few MiB. With production sizes, the code
// that removes a segment or evicts an entry may never run.
//
// Apart from a few writes that every store must refuse, Run makes only writes that raft would make.
// These follow the rules below, so a store is free to refuse any write that breaks a rule:
//
//   - New entries follow the log, or replace entries that are not committed.
//   - Terms never decrease, and there is one vote in a term.
//   - The term of the hard state is at least that of the last entry. Its commit index is within
//     the log, and at least that of the snapshot.
package storagetest

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/rule"
)

// Store is a raft.Storage with methods for writing. Run closes a Store that is also an io.Closer.
type Store interface {
	raft.Storage

	// Save stores the contents of a Ready in one step. First, the snapshot replaces the whole log.
	// Then the entries replace the log from the index of the first new entry on. Then the hard
	// state is saved. Parts that are nil or empty change nothing. The caller may use the arguments
	// afterwards, so Save must not change them.
	//
	// If the store already has a snapshot at the same index or a later one, the error is
	// raft.ErrSnapOutOfDate. It is also an error if the new entries would leave a gap in the log.
	// After these errors, nothing has changed.
	//
	// Save must sync, as for a Ready with MustSync. A store may keep a snapshot's Data elsewhere. But if
	// Snapshot returns the Data, it must do so after a crash too.
	Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error

	// CreateSnapshot records that the state machine has applied the committed entries up to index
	// i, and that cs is the configuration after them. From then on, Snapshot returns a snapshot at
	// i, and InitialState returns cs. The index i is always greater than that of the last snapshot.
	CreateSnapshot(i uint64, cs *raftpb.ConfState) error

	// Compact removes the entries up to index i. If entry i is no longer in the log, the error is
	// raft.ErrCompacted. If the log ends before i, there must be an error, too. Apart from testing
	// these errors, Run never compacts beyond the latest snapshot.
	//
	// The effects of CreateSnapshot and Compact need not be durable before the next Save. But a
	// crash must not keep a compaction and lose the snapshot that covers it.
	Compact(i uint64) error
}

// Reopener is a Store whose data survives the end of the process.
type Reopener interface {
	Store
	// Reopen abandons the store without closing it, as a crash does, and opens it again. All
	// saved data must still be there. The receiver is not used afterwards.
	Reopen() (Store, error)
}

// PowerLoser is a Store that distinguishes two kinds of crashes. If the process ends, the operating
// system keeps all written data, synced or not. If power fails, only synced data is left.
//
// A store must sync its files when it is opened, before it returns any data. The previous process
// may have ended between a write and its sync, so a power failure could still lose that write. But a
// member that starts treats everything in its storage as durable, and may promise it to others.
//
// Before that sync, the store must also write again all data whose sync may have failed, because a
// second sync may skip it. Run does not check this.
type PowerLoser interface {
	Store
	// SaveUnsynced is like Save, but returns before the sync. Run always calls Restart next, to simulate a
	// process that crashes between a write and its sync.
	SaveUnsynced(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error
	// Restart opens the store again, as after the end of the process. The receiver is not used
	// afterwards.
	Restart() (Store, error)
	// LosePower is like Restart, but first drops all unsynced data.
	LosePower() (Store, error)
}

// Interrupter is a Store that can simulate a crash in the middle of a call. Run crashes it after each
// step of Save, CreateSnapshot and Compact. If it is also a PowerLoser, Run cuts power there too.
//
// An interrupted Save may leave nothing, everything, or a prefix in this order: snapshot, entries,
// hard state. A call that returns nil counts as complete. If your application repairs the store at
// start, for example by removing a log that a snapshot has replaced, the adapter must do so too.
type Interrupter interface {
	Reopener
	// FailAfter injects a disk failure that begins after n more successful steps. A step is a change of
	// the disk, such as a write, a sync, a rename or a transaction. All later steps fail, although a
	// failing write may store a part of its data. The store may then return an error, or panic.
	//
	// After FailAfter, Run makes one call of Save, CreateSnapshot or Compact, and then calls Reopen or
	// LosePower. Both must turn the injected failure off.
	//
	// After a failed sync, reads may return data that never becomes durable. So Run simulates a power
	// failure after that Reopen only if it knows that the failed step was not a sync: the error must wrap
	// an fs.PathError that names another operation, as the errors of raftlog/memfs do.
	FailAfter(n int)
}

// The reasons for skipped checks.
const (
	earlierFailure = "not checked: fix the failure above first"
	noReopener     = "not checked: the store does not implement storagetest.Reopener, so it may lose any data in a crash"
	noPowerLoser   = "not checked: the store does not implement storagetest.PowerLoser; unless Reopen drops unsynced data, " +
		"a missing sync goes unnoticed"
	noInterrupter = "not checked: the store does not implement storagetest.Interrupter, " +
		"so torn writes and a wrong order of writes go unnoticed"
)

// Run tests an implementation of Store, in subtests. Each call of open must return a new, empty store.
// If the stores implement Reopener, PowerLoser or Interrupter, Run also tests which data survives a
// crash. Otherwise it skips those subtests, and go test -v shows why.
func Run(t *testing.T, open func(t *testing.T) Store) {
	t.Helper()
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			s := open(t)
			defer closeStore(t, s)
			c.run(ruled{t, c.rule}, s)
		})
	}
	t.Run("saved data survive a crash", func(t *testing.T) {
		testReopen(ruled{t, rule.KeepAcknowledged}, as[Reopener](t, open(t), noReopener))
	})
	for _, w := range writes {
		t.Run("saved data survive a power failure: "+w.name, func(t *testing.T) {
			testPowerFailureAfterSave(ruled{t, rule.KeepAcknowledged}, as[PowerLoser](t, open(t), noPowerLoser), w)
		})
		t.Run("data that a restarted store returns survive a power failure: "+w.name, func(t *testing.T) {
			testPowerFailureAfterRestart(ruled{t, rule.SyncAtStart}, as[PowerLoser](t, open(t), noPowerLoser), w)
		})
	}
	t.Run("crashes", func(t *testing.T) { testCrashes(t, open) })
	failed := t.Failed()
	t.Run("random writes have the same result as in a simple model", func(t *testing.T) {
		if failed {
			t.Skip(earlierFailure) // a long list of random draws would bury it
		}
		rapid.Check(t, func(rt *rapid.T) { testModel(rt, open(t)) })
	})
}

// as returns the store as an optional interface. If it is none, as closes it and skips the test.
func as[S Store](t *testing.T, s Store, reason string) S {
	t.Helper()
	optional, ok := s.(S)
	if !ok {
		closeStore(t, s)
		t.Skip(reason)
	}
	return optional
}

// ruled is a tester whose failures name a rule and its fix.
type ruled struct {
	tester
	rule rule.Rule
}

func (r ruled) Errorf(format string, args ...any) {
	r.Helper()
	text := strings.TrimRight(fmt.Sprintf(format, args...), "\n")
	if r.rule == rule.ReadOnlyData {
		text += "\n  Copy the log before you overwrite entries, and return slices without spare capacity."
	}
	r.tester.Errorf("%v\n  See %s", rule.Finding{Rule: r.rule, Text: text}, rule.Manual)
}

// tester is the part of testing.T that the cases need.
type tester interface {
	require.TestingT
	Helper()
}

func closeStore(t tester, s Store) {
	t.Helper()
	if c, ok := s.(io.Closer); ok {
		require.NoError(t, c.Close(), "Close()")
	}
}

type testCase struct {
	name string
	run  func(t tester, s Store)
	rule rule.Rule
}

var cases = []testCase{
	{"an empty storage has no entries and begins at 1", testEmpty, rule.ReadBack},
	{"a range includes its first index and excludes its last", testHalfOpen, rule.ReadBack},
	{"one entry is returned even if it is larger than the limit", testAtLeastOne, rule.ReadBack},
	{"entries are returned as long as their sizes fit exactly", testLimit, rule.ReadBack},
	{"entries before the first are compacted, those beyond the last unavailable", testBounds, rule.ReadBack},
	{"entries keep all fields", testFields, rule.ReadBack},
	{"large entries are stored completely", testLarge, rule.ReadBack},
	{"a new entry replaces the old one and all that follow it", testReplace, rule.ReadBack},
	{"a large batch replaces small entries, also in a cache", testLargeOverwrite, rule.ReadBack},
	{"entries that overlap the log replace only its end", testOverlap, rule.ReadBack},
	{"entries that leave a gap are refused", testGap, rule.ReadBack},
	{"the hard state keeps all fields", testHardState, rule.ReadBack},
	{"the configuration is that of the last snapshot", testConfState, rule.SnapshotMatchesIndex},
	{"a created snapshot has the requested index and configuration, and the right term", testCreateSnapshot, rule.SnapshotMatchesIndex},
	{"compaction drops a prefix and keeps the term of its last entry", testCompact, rule.ReadBack},
	{"a refused compaction changes nothing", testCompactRefused, rule.ReadBack},
	{"a snapshot replaces the whole log, even later entries", testSnapshotDiscardsLog, rule.ReadBack},
	{"a snapshot beyond the log leaves no gap", testSnapshotBeyond, rule.ReadBack},
	{"Save can store a snapshot together with the entries after it", testSnapshotWithEntries, rule.ReadBack},
	{"a snapshot that is not newer is refused and changes nothing", testSnapshotOutOfDate, rule.ReadBack},
	{"returned entries do not change when the log changes", testReturnedStays, rule.ReadOnlyData},
	{"appending to a returned slice does not change the log", testAppendToReturned, rule.ReadOnlyData},
	{"concurrent readers see a log without gaps", testConcurrent, rule.ReadBack},
}
