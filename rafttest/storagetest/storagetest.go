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
// Apart from a few writes that every store must refuse, Run makes only writes that raft would make.
// These follow the rules below, so a store is free to refuse any write that breaks a rule:
//
//   - New entries follow the log, or replace entries that are not committed.
//   - Terms never decrease, and there is one vote in a term.
//   - The term of the hard state is at least that of the last entry. Its commit index is within
//     the log, and at least that of the snapshot.
package storagetest

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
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
	// After an error, nothing has changed.
	Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error

	// CreateSnapshot records that the state machine has applied the committed entries up to index
	// i, and that cs is the configuration after them. From then on, Snapshot returns a snapshot at
	// i, and InitialState returns cs. The index i is always greater than that of the last snapshot.
	CreateSnapshot(i uint64, cs *raftpb.ConfState) error

	// Compact removes the entries up to index i. If entry i is no longer in the log, the error is
	// raft.ErrCompacted. If the log ends before i, there must be an error, too. Apart from testing
	// these errors, Run never compacts beyond the latest snapshot.
	//
	// The effects of CreateSnapshot and Compact need not be durable before the next Save.
	Compact(i uint64) error
}

// Reopener is a Store whose data survive the end of the process.
type Reopener interface {
	Store
	// Reopen abandons the store without closing it, as a crash does, and opens it again. All
	// saved data must still be there. The receiver is not used afterwards.
	Reopen() (Store, error)
}

// PowerLoser is a Store that distinguishes two kinds of crashes. If the process ends, the operating
// system keeps all written data, synced or not. If power fails, only synced data are left.
//
// A store must sync its files when it is opened, before it returns any data. The previous process
// may have ended between a write and its sync, so a power failure could still lose that write. But a
// member that starts treats everything in its storage as durable, and may promise it to others.
type PowerLoser interface {
	Store
	// SaveUnsynced is like Save, but returns before the sync. The next call is always Restart.
	SaveUnsynced(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error
	// Restart opens the store again, as after the end of the process. The receiver is not used
	// afterwards.
	Restart() (Store, error)
	// LosePower is like Restart, but first drops all data that were not synced.
	LosePower() (Store, error)
}

// Run tests an implementation of Store, in subtests. Each call of open must return a new, empty
// store. If the stores implement Reopener or PowerLoser, Run also tests which data survive a crash.
func Run(t *testing.T, open func(t *testing.T) Store) {
	t.Helper()
	outlives, losesPower := false, false
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			s := open(t)
			defer func() { closeStore(t, s) }()
			c.run(t, s)
			_, outlives = s.(Reopener)
			_, losesPower = s.(PowerLoser)
		})
	}
	if outlives {
		t.Run("saved data survive a crash", func(t *testing.T) { testReopen(t, open(t).(Reopener)) })
	}
	if losesPower {
		for _, w := range writes {
			t.Run("saved data survive a power failure: "+w.name, func(t *testing.T) {
				testPowerFailureAfterSave(t, open(t).(PowerLoser), w)
			})
			t.Run("data that a restarted store returns survive a power failure: "+w.name, func(t *testing.T) {
				testPowerFailureAfterRestart(t, open(t).(PowerLoser), w)
			})
		}
	}
	t.Run("random writes have the same result as in a simple model", func(t *testing.T) {
		rapid.Check(t, func(rt *rapid.T) { testModel(rt, open(t)) })
	})
}

// tester is the part of testing.T that the cases need.
type tester interface {
	require.TestingT
	Helper()
}

func closeStore(t tester, s Store) {
	t.Helper()
	if c, ok := s.(io.Closer); ok {
		require.NoError(t, c.Close())
	}
}

type testCase struct {
	name string
	run  func(t tester, s Store)
}

var cases = []testCase{
	{"an empty storage has no entries and begins at 1", testEmpty},
	{"a range includes its first index and excludes its last", testHalfOpen},
	{"one entry is returned even if it is larger than the limit", testAtLeastOne},
	{"entries are returned as long as their sizes fit exactly", testLimit},
	{"entries before the first are compacted, those beyond the last unavailable", testBounds},
	{"entries keep all fields", testFields},
	{"large entries are stored completely", testLarge},
	{"a new entry replaces the old one and all that follow it", testReplace},
	{"entries that overlap the log replace only its end", testOverlap},
	{"entries that leave a gap are refused", testGap},
	{"the hard state keeps all fields", testHardState},
	{"the configuration is that of the last snapshot", testConfState},
	{"a created snapshot has the requested index and configuration, and the right term", testCreateSnapshot},
	{"compaction drops a prefix and keeps the term of its last entry", testCompact},
	{"a refused compaction changes nothing", testCompactRefused},
	{"a snapshot replaces the whole log, even later entries", testSnapshotDiscardsLog},
	{"a snapshot beyond the log leaves no gap", testSnapshotBeyond},
	{"Save can store a snapshot together with the entries after it", testSnapshotWithEntries},
	{"a snapshot that is not newer is refused and changes nothing", testSnapshotOutOfDate},
	{"returned entries do not change when the log changes", testReturnedStays},
	{"appending to a returned slice does not change the log", testAppendToReturned},
	{"concurrent readers see a log without gaps", testConcurrent},
}
