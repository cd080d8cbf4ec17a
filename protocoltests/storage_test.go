package protocoltests

import (
	"bytes"
	"errors"
	"math"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/strictstore"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/storagetest"
)

// These tests check MemoryStorage, and how a member handles errors and lost data of its storage.

func TestStorageErrorAtStart(t *testing.T) {
	broken := errors.New("sector 7 cannot be read")
	start := func(change func(*fakeStorage)) (*raft.RawNode, error) {
		s := fake(storageOf(t, &raftpb.HardState{Term: 3, Commit: 11}, []uint64{1, 2, 3},
			command(11, 3), command(12, 3)))
		change(s)
		return raft.NewRawNode(&raft.Config{ID: 1, Storage: s})
	}
	for method, change := range map[string]func(*fakeStorage){
		"InitialState": func(s *fakeStorage) {
			s.OnInitialState = func() (*raftpb.HardState, *raftpb.ConfState, error) { return nil, nil, broken }
		},
		"FirstIndex": func(s *fakeStorage) { s.OnFirstIndex = func() (uint64, error) { return 0, broken } },
		"LastIndex":  func(s *fakeStorage) { s.OnLastIndex = func() (uint64, error) { return 0, broken } },
		"Term":       func(s *fakeStorage) { s.OnTerm = func(uint64) (uint64, error) { return 0, broken } },
		"Entries": func(s *fakeStorage) {
			s.OnEntries = func(_, _, _ uint64) ([]*raftpb.Entry, error) { return nil, broken }
		},
	} {
		t.Run(method, func(t *testing.T) {
			_, err := start(change)
			require.ErrorIs(t, err, broken)
			require.ErrorContains(t, err, "raft: reading ")
		})
	}
	t.Run("the first index does not fit", func(t *testing.T) {
		for _, first := range []uint64{0, 98} {
			_, err := start(func(s *fakeStorage) { s.OnFirstIndex = func() (uint64, error) { return first, nil } })
			require.ErrorIs(t, err, raft.ErrConfig)
			require.ErrorContains(t, err, "must be at least 1, and at most one above LastIndex (12)")
		}
	})
	t.Run("the configuration is invalid", func(t *testing.T) {
		for name, voters := range map[string][]uint64{"a voter twice": {1, 1}, "a voter without an id": {0}} {
			_, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: storageOf(t, &raftpb.HardState{Term: 3, Commit: 10}, voters)})
			require.ErrorIs(t, err, raft.ErrConfig, name)
			require.ErrorContains(t, err, "illegal configuration", name)
		}
	})
	t.Run("committed entries are lost", func(t *testing.T) {
		storage := storageOf(t, &raftpb.HardState{Term: 3, Commit: 13}, []uint64{1, 2, 3}, command(11, 3), command(12, 3))
		_, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: storage})
		require.ErrorIs(t, err, raft.ErrDataLoss)
		require.NotErrorIs(t, err, raft.ErrConfig)
		require.ErrorContains(t, err, "the stored commit index 13 lies beyond the last stored entry 12")
		require.ErrorContains(t, err, "move its data aside, and replace this member by one with a new id")
		var loss *raft.DataLossError
		require.ErrorAs(t, err, &loss)
	})
}

// If entries or a snapshot cannot be read, the leader stops with an error.
// TestLogSliceChecksStorage tests other wrong answers of a storage.
func TestStorageErrorStopsMember(t *testing.T) {
	broken := errors.New("the disk is broken")
	for name, p := range map[string]stored{
		"Entries fails":  {log: []uint64{1, 1, 1, 2, 2, 2}},
		"Snapshot fails": {log: []uint64{1, 1, 1, 2, 2, 2}, compacted: 5},
	} {
		t.Run(name, func(t *testing.T) {
			l := startMember(t, p)
			s := fake(l.disk)
			l.conf.Storage = s
			l.restart()
			l.become(raft.StateLeader)
			s.OnEntries = func(_, _, _ uint64) ([]*raftpb.Entry, error) { return nil, broken }
			s.OnSnapshot = func() (*raftpb.Snapshot, error) { return nil, broken }
			_ = l.Step(&raftpb.Message{
				Type: raftpb.MsgAppResp, To: 1, From: 2, Term: 3, Index: 6, Reject: true, RejectHint: 1, LogTerm: 1,
			})
			requireStopped(t, l.RawNode, "the disk is broken")
		})
	}
}

// Each case runs once for each of its reads of the storage, and only that read fails. The member must not go on with
// a guess, such as that the entries differ, or that no membership change is pending.
func TestStorageErrorInAnyReadStopsMember(t *testing.T) {
	log := []uint64{1, 2, 3, 4, 5}
	receive := func(msgs ...*raftpb.Message) func(*testMember) {
		return func(l *testMember) {
			for _, m := range msgs {
				m.From, m.To, m.Term = 2, 1, 6
				_ = l.Step(m)
			}
		}
	}
	campaign := func(l *testMember) { _ = l.Campaign() }
	become := func(role raft.StateType) func(*testMember) { return func(l *testMember) { l.become(role) } }
	// Only a member that starts without voters has not noted the sizes of its uncommitted entries.
	joiner := stored{log: log, voters: []uint64{}}
	joinAndBecome := func(role raft.StateType) func(*testMember) {
		return func(l *testMember) {
			for id := range uint64(3) {
				_, err := l.ApplyConfChange(changeOf(single(addVoter, id+1)))
				require.NoError(l.t, err)
			}
			l.become(role)
		}
	}
	rejection := func(index, hint uint64) *raftpb.Message {
		return &raftpb.Message{Type: raftpb.MsgAppResp, Index: index, Reject: true, RejectHint: hint, LogTerm: hint}
	}
	for name, tt := range map[string]struct {
		stored
		before, call func(*testMember)
	}{
		"an append that conflicts": {stored{log: log}, nil,
			receive(&raftpb.Message{Type: raftpb.MsgApp, Index: 1, LogTerm: 1, Entries: entries(2, 2, 6)})},
		"an append that is rejected": {stored{log: log}, nil, receive(&raftpb.Message{Type: raftpb.MsgApp, Index: 3, LogTerm: 2})},
		"a snapshot":                 {stored{log: log}, nil, receive(&raftpb.Message{Type: raftpb.MsgSnap, Snapshot: snapshotOf(2, 2)})},
		"a permit": {stored{log: log, config: followerCommit}, nil,
			receive(&raftpb.Message{Type: raftpb.MsgApp, Index: 2, LogTerm: 6, FollowerCommit: true})},
		"a vote request with a commit index": {stored{log: log}, nil,
			receive(&raftpb.Message{Type: raftpb.MsgVote, Index: 5, LogTerm: 5, Commit: 2, RejectHint: 2})},
		"a campaign before entries are applied": {stored{log: log, commit: 3}, nil, campaign},
		"the deciding vote":                     {joiner, joinAndBecome(raft.StateCandidate), receive(&raftpb.Message{Type: raftpb.MsgVoteResp})},
		"the first commit":                      {joiner, joinAndBecome(raft.StateLeader), receive(&raftpb.Message{Type: raftpb.MsgAppResp, Index: 6})},
		"repeated rejections":                   {stored{log: log}, become(raft.StateLeader), receive(rejection(5, 3), rejection(3, 1))},
	} {
		t.Run(name, func(t *testing.T) {
			for failing := 1; ; failing++ {
				l := startMember(t, tt.stored)
				s := fake(l.disk)
				l.conf.Storage = s
				l.restart()
				if tt.before != nil {
					tt.before(l)
				}
				reads := s.failRead(failing, errors.New("the disk is broken"))
				tt.call(l)
				if *reads < failing {
					require.Greater(t, failing, 1, "the call reads nothing")
					return
				}
				requireStopped(t, l.RawNode, "the disk is broken")
			}
		})
	}
}

// requireStopped checks that the member has stopped: its methods return the fatal error.
func requireStopped(t *testing.T, rn *raft.RawNode, want string) {
	t.Helper()
	term := rn.BasicStatus().Term
	require.True(t, rn.HasReady())
	rd, err := rn.Ready()
	require.ErrorContains(t, err, want)
	require.Empty(t, rd.Messages)
	_, readErr := rn.ReadIndex()
	_, confErr := rn.ApplyConfChange(changeOf(single(addVoter, 9)))
	for name, got := range map[string]error{
		"Step":              rn.Step(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, To: 1, Term: term}),
		"Propose":           rn.Propose(nil),
		"Campaign":          rn.Campaign(),
		"ReadIndex":         readErr,
		"ApplyConfChange":   confErr,
		"AckAppend":         rn.AckAppend(0),
		"AckApply":          rn.AckApply(0),
		"TransferLeader":    rn.TransferLeader(3),
		"ForgetLeader":      rn.ForgetLeader(),
		"ProposeConfChange": rn.ProposeConfChange(changeOf(single(addVoter, 9))),
	} {
		require.Equal(t, err, got, name)
	}
	rn.Tick()
	rn.TickN(50)
	rn.ReportUnreachable(2)
	rn.Advance()
	require.NoError(t, rn.CheckInvariants())
	require.Equal(t, term, rn.BasicStatus().Term)
}

// A member stops with an error if it has lost a part of its log, or if the leader contradicts its
// committed entries. It must neither go on nor panic.
func TestStorageDataLossStopsMember(t *testing.T) {
	for _, tt := range []struct {
		name string
		msg  *raftpb.Message
		want string
		// twoHistories is set if this member may be the intact one.
		twoHistories bool
	}{
		{"the member has acknowledged more entries", &raftpb.Message{Type: raftpb.MsgHeartbeat, Commit: 5},
			"knows that this member held entry 5, but this member's log ends at index 3", false},
		{"a committed entry has another term on the leader", &raftpb.Message{Type: raftpb.MsgApp, Index: 2, LogTerm: 3}, "", true},
		{"the leader sends another entry in place of a committed one",
			&raftpb.Message{Type: raftpb.MsgApp, Index: 1, LogTerm: 1, Entries: entries(2, 3, 3)}, "", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := startMember(t, stored{log: []uint64{1, 1, 1}, commit: 2})
			l.handle()
			tt.msg.From, tt.msg.To, tt.msg.Term = 2, 1, 3
			var loss *raft.DataLossError
			require.ErrorAs(t, l.Step(tt.msg), &loss)
			assert.ErrorIs(t, loss, raft.ErrDataLoss)
			assert.Equal(t, tt.twoHistories, errors.Is(loss, raft.ErrTwoHistories))
			assert.Equal(t, !tt.twoHistories, strings.Contains(loss.Error(), "replace this member"), "%v", loss)
			assert.NotEmpty(t, loss.Reason)
			assert.Contains(t, loss.Reason, tt.want)
			assert.NotContains(t, loss.Reason, "=", "the reason is a sentence, without key=value pairs")
			l.saveMark()
			requireStopped(t, l.RawNode, loss.Reason)
		})
	}
}

// A member must apply each committed entry once and in order, and never lower the stored commit
// index, even if the storage returns more or fewer entries than requested.
func TestStorageReturnsOtherNumberOfEntries(t *testing.T) {
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 6))
		l := startMember(t, stored{log: terms(1, 40, 2), commit: 1 + rng.Uint64N(40), config: func(c *raft.Config) {
			c.MaxCommittedSizePerReady = 1 + rng.Uint64N(40)
		}})
		storage := fake(l.disk)
		storage.OnEntries = func(lo, hi, _ uint64) ([]*raftpb.Entry, error) {
			ents, err := l.disk.Entries(lo, hi, raft.NoLimit)
			if err != nil || rng.IntN(2) == 0 {
				return ents, err
			}
			return ents[:1+rng.IntN(len(ents))], nil
		}
		l.conf.Storage = storage
		l.restart()
		l.handle()
		l.receive(&raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: 1, Index: 40, LogTerm: 1, Entries: entries(41, 1, 1), Commit: 42})
		require.Len(t, l.applied, 42)
		for i, e := range l.applied {
			require.Equal(t, uint64(i)+1, e.Index)
		}
		require.Equal(t, uint64(42), l.hard.Commit)
	}
}

// conformingMemory is a MemoryStorage with the interface of package storagetest.
type conformingMemory struct{ *raft.MemoryStorage }

func (m conformingMemory) CreateSnapshot(i uint64, cs *raftpb.ConfState) error {
	_, err := m.MemoryStorage.CreateSnapshot(i, cs, nil)
	return err
}

func TestMemoryStorageContract(t *testing.T) {
	open := func(*testing.T) storagetest.Store { return conformingMemory{raft.NewMemoryStorage()} }
	storagetest.Run(t, open)
	strictstore.Run(t, open)
}

// filled returns a storage with a snapshot at index 2 and entries 3 to 6.
func filled(t *testing.T) *raft.MemoryStorage {
	t.Helper()
	s := raft.NewMemoryStorage()
	require.NoError(t, s.Save(snapshotOf(1, 2), entries(3, 1, 1, 2, 2), &raftpb.HardState{Term: 2, Commit: 2}))
	return s
}

func TestMemoryStorageErrors(t *testing.T) {
	create := func(i uint64) func(*raft.MemoryStorage) error {
		return func(s *raft.MemoryStorage) error {
			_, err := s.CreateSnapshot(i, nil, nil)
			return err
		}
	}
	for _, c := range []struct {
		name string
		call func(*raft.MemoryStorage) error
		err  error // nil means any error
	}{
		{"a nil entry", func(s *raft.MemoryStorage) error {
			return s.Append(append(entries(5, 3), nil))
		}, nil},
		{"a nil snapshot", func(s *raft.MemoryStorage) error { return s.ApplySnapshot(nil) }, raft.ErrSnapOutOfDate},
		{"a snapshot at a compacted index", create(1), raft.ErrSnapOutOfDate},
		{"a snapshot at the index of the last one", create(2), raft.ErrSnapOutOfDate},
		{"a snapshot after the last entry", create(7), raft.ErrUnavailable},
		{"compaction after the last entry", func(s *raft.MemoryStorage) error { return s.Compact(7) }, raft.ErrUnavailable},
		{"a range that ends before it starts", func(s *raft.MemoryStorage) error {
			_, err := s.Entries(5, 4, math.MaxUint64)
			return err
		}, nil},
		{"Save with invalid entries", func(s *raft.MemoryStorage) error {
			return s.Save(snapshotOf(2, 9), entries(11, 2), &raftpb.HardState{Term: 3})
		}, nil},
		{"Save with an old snapshot", func(s *raft.MemoryStorage) error {
			return s.Save(snapshotOf(1, 2), entries(7, 2), &raftpb.HardState{Term: 3})
		}, raft.ErrSnapOutOfDate},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := filled(t)
			err := c.call(s)
			require.Error(t, err)
			if c.err != nil {
				require.ErrorIs(t, err, c.err)
			}
			require.Equal(t, filled(t), s)
		})
	}
}

func TestMemoryStorageIgnoresCompactedEntries(t *testing.T) {
	s := filled(t)
	require.NoError(t, s.Append(entries(1, 9, 9)), "all are compacted")
	require.Equal(t, filled(t), s)
	require.NoError(t, s.Append(append(entries(1, 9, 9), entries(3, 1, 1, 2, 2)...)), "the first two are compacted")
	require.Equal(t, filled(t), s)
}

func TestMemoryStorageSnapshots(t *testing.T) {
	s := filled(t)
	snap, err := s.Snapshot()
	require.NoError(t, err)
	require.Equal(t, "state", string(snap.Data))
	require.NoError(t, s.Append([]*raftpb.Entry{{Index: 5, Term: 2, Type: raftpb.EntryConfChange}, {Index: 6, Term: 2}}))
	created, err := s.CreateSnapshot(5, &raftpb.ConfState{Voters: []uint64{1, 2}}, []byte("newer"))
	require.NoError(t, err)
	require.Equal(t, "newer", string(created.Data))
	require.EqualValues(t, 2, created.Metadata.Term)
	again, err := s.CreateSnapshot(6, nil, nil)
	require.NoError(t, err)
	require.Equal(t, []uint64{1, 2}, again.Metadata.ConfState.Voters, "nil keeps the configuration")
	snap, err = s.Snapshot()
	require.NoError(t, err)
	require.Same(t, again, snap)
}

// A member that starts from a snapshot without voters could never campaign. So CreateSnapshot must
// not create such a snapshot.
func TestMemoryStorageSnapshotNeedsConfiguration(t *testing.T) {
	for name, cs := range map[string]*raftpb.ConfState{"none": nil, "no voters": {Learners: []uint64{2}}} {
		t.Run(name, func(t *testing.T) {
			s := raft.NewMemoryStorage()
			require.NoError(t, s.Append(entries(1, 1, 1)))
			_, err := s.CreateSnapshot(2, cs, []byte("state"))
			require.ErrorContains(t, err, "the configuration is missing")
			_, err = s.Snapshot()
			require.ErrorIs(t, err, raft.ErrSnapshotTemporarilyUnavailable, "nothing has changed")
			_, err = s.CreateSnapshot(2, &raftpb.ConfState{Voters: []uint64{1}}, []byte("state"))
			require.NoError(t, err)
		})
	}
}

// MemoryStorage must not return, accept or create a snapshot that is older than its last compaction.
// The entries right after such a snapshot are missing.
func TestMemoryStorageOldSnapshot(t *testing.T) {
	s := filled(t)
	require.NoError(t, s.Compact(4))
	_, err := s.Snapshot()
	require.ErrorIs(t, err, raft.ErrSnapshotTemporarilyUnavailable)
	require.ErrorIs(t, s.ApplySnapshot(snapshotOf(1, 3)), raft.ErrSnapOutOfDate)
	_, err = s.CreateSnapshot(3, nil, nil)
	require.ErrorIs(t, err, raft.ErrCompacted)
	_, err = s.CreateSnapshot(4, nil, nil)
	require.NoError(t, err)
	_, err = s.Snapshot()
	require.NoError(t, err)
}

func TestMemoryStorageConfigurationAtIndexZero(t *testing.T) {
	s := raft.NewMemoryStorage()
	require.NoError(t, s.ApplySnapshot(snapshotOf(0, 0)))
	_, cs, err := s.InitialState()
	require.NoError(t, err)
	require.Equal(t, []uint64{1, 2, 3}, cs.Voters)
	_, err = s.Snapshot()
	require.ErrorIs(t, err, raft.ErrSnapshotTemporarilyUnavailable, "it cannot be sent")
}

func TestMemoryStorageDoesNotCopy(t *testing.T) {
	s := raft.NewMemoryStorage()
	log := entries(1, 1, 1, 1)
	require.NoError(t, s.Append(log))
	a, err := s.Entries(1, 4, math.MaxUint64)
	require.NoError(t, err)
	b, err := s.Entries(2, 4, math.MaxUint64)
	require.NoError(t, err)
	require.Same(t, unsafe.SliceData(a[1:]), unsafe.SliceData(b), "a copy")
	require.Same(t, log[1], b[0], "a copy")
	require.Equal(t, len(a), cap(a))
	allocs := testing.AllocsPerRun(100, func() {
		_, err = s.Entries(1, 4, math.MaxUint64)
	})
	require.NoError(t, err)
	require.Zero(t, allocs)
}

// Removed entries and their array must become garbage, even while other entries remain.
func TestMemoryStorageFreesRemovedEntries(t *testing.T) {
	for _, c := range []struct {
		name string
		drop func(s *raft.MemoryStorage) error
	}{
		{"by compaction", func(s *raft.MemoryStorage) error { return s.Compact(3) }},
		{"by compaction of everything", func(s *raft.MemoryStorage) error { return s.Compact(4) }},
		{"by a snapshot", func(s *raft.MemoryStorage) error { return s.ApplySnapshot(snapshotOf(1, 9)) }},
		{"by new entries", func(s *raft.MemoryStorage) error { return s.Append(entries(1, 2)) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := raft.NewMemoryStorage()
			collected := make(chan struct{})
			func() {
				log := entries(1, 1, 1, 1, 1)
				log[1].Data = bytes.Repeat([]byte("x"), 1<<20)
				runtime.AddCleanup(&log[1].Data[0], func(struct{}) { close(collected) }, struct{}{})
				// The storage must not keep the array of this slice. That array points to the large
				// entry, and would prevent it from being freed.
				require.NoError(t, s.Append(log[:2]))
				require.NoError(t, s.Append(log[2:]))
			}()
			require.NoError(t, c.drop(s))
			require.Eventually(t, func() bool {
				runtime.GC()
				select {
				case <-collected:
					return true
				default:
					return false
				}
			}, time.Minute, time.Millisecond)
			runtime.KeepAlive(s)
		})
	}
}
