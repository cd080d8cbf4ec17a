package raftlog_test

import (
	"log/slog"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

// changingLog is a group that has begun with a snapshot at index 1, whose only voter is 1.
type changingLog struct {
	t      *testing.T
	fs     *memfs.FS
	log    *raftlog.Log
	batch  raftlog.Batch
	logged strings.Builder
	// refused counts the errors that note has got.
	refused int
}

func newChangingLog(t *testing.T) *changingLog {
	l := &changingLog{t: t, fs: memfs.New()}
	l.open()
	snap := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: 1, Term: 1, ConfState: soleVoter(1)}}
	require.NoError(t, l.batch.Save(l.group(), snap, nil, nil))
	return l
}

func (l *changingLog) open() {
	opts := options(l.fs)
	opts.Logger = slog.New(slog.NewTextHandler(&l.logged, nil))
	log, err := raftlog.Open(dir, opts)
	require.NoError(l.t, err)
	l.t.Cleanup(func() { _ = log.Close() })
	l.log = log
}

func (l *changingLog) group() *raftlog.Group { return l.log.Group(1) }

func (l *changingLog) write() {
	require.NoError(l.t, l.log.Write(&l.batch))
	l.batch.Reset()
}

func (l *changingLog) reopen() {
	l.write()
	require.NoError(l.t, l.log.Close())
	l.open()
}

// save writes the entries from this index up to 9, and commits them. They begin with the changes.
func (l *changingLog) save(first uint64, changes ...raftpb.ConfChangeI) {
	var entries []*raftpb.Entry
	for index := first; index <= 9; index++ {
		entries = append(entries, &raftpb.Entry{Term: 1, Index: index})
	}
	for i, cc := range changes {
		data, err := proto.Marshal(cc)
		require.NoError(l.t, err)
		entries[i].Type, entries[i].Data = cc.EntryType(), data
	}
	require.NoError(l.t, l.batch.Save(l.group(), nil, entries, &raftpb.HardState{Term: 1, Commit: 9}))
	l.write()
}

func (l *changingLog) snapshot(index uint64, voters ...uint64) {
	var cs *raftpb.ConfState
	if voters != nil {
		cs = &raftpb.ConfState{Voters: voters}
	}
	require.NoError(l.t, l.batch.CreateSnapshot(l.group(), index, cs, nil))
}

func (l *changingLog) set(index uint64, voters ...uint64) {
	require.NoError(l.t, l.batch.SetConfState(l.group(), index, &raftpb.ConfState{Voters: voters}))
}

func (l *changingLog) note(err error) {
	if err != nil {
		require.ErrorIs(l.t, err, raft.ErrConfig)
		require.ErrorContains(l.t, err, "differs from the last stored one")
		l.refused++
	}
}

func (l *changingLog) compact(index uint64) { require.NoError(l.t, l.batch.Compact(l.group(), index)) }

func addition(id uint64) raftpb.ConfChangeI {
	return &raftpb.ConfChange{Type: raftpb.ConfChangeAddNode, NodeId: id}
}

func TestSnapshotInheritsNoOutdatedConfiguration(t *testing.T) {
	removal := &raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode, NodeId: 2}
	joint := &raftpb.ConfChangeV2{Transition: raftpb.ConfChangeTransitionJointExplicit}
	// Each order of calls ends with a snapshot at index 7, after the changes at 2 and 3.
	orders := map[string]func(*changingLog){
		"at once":                       func(l *changingLog) { l.snapshot(7) },
		"after a restart":               func(l *changingLog) { l.reopen(); l.snapshot(7) },
		"after an unwritten compaction": func(l *changingLog) { l.compact(6); l.snapshot(7) },
		"after a written compaction":    func(l *changingLog) { l.compact(6); l.write(); l.snapshot(7) },
		"after both":                    func(l *changingLog) { l.reopen(); l.compact(6); l.snapshot(7) },
		"after another snapshot":        func(l *changingLog) { l.snapshot(5); l.compact(5); l.write(); l.snapshot(7) },
		"after that and a restart":      func(l *changingLog) { l.snapshot(5); l.compact(5); l.reopen(); l.snapshot(7) },
	}
	for name, tt := range map[string]struct {
		changes  []raftpb.ConfChangeI
		inherits bool
	}{
		"an addition":             {changes: []raftpb.ConfChangeI{addition(2)}},
		"a joint configuration":   {changes: []raftpb.ConfChangeI{joint}},
		"no change":               {inherits: true},
		"the addition of a voter": {changes: []raftpb.ConfChangeI{addition(1)}, inherits: true},
		"an undone addition":      {changes: []raftpb.ConfChangeI{addition(2), removal}, inherits: true},
		"an illegal change":       {changes: []raftpb.ConfChangeI{&raftpb.ConfChangeV2{}}, inherits: true},
	} {
		for order, calls := range orders {
			t.Run(name+"/"+order, func(t *testing.T) {
				l := newChangingLog(t)
				l.save(2, tt.changes...)
				calls(l)
				l.compact(7)
				l.reopen()
				node, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: l.group(), Applied: 7})
				warnings := strings.Count(l.logged.String(), "has no configuration")
				if tt.inherits {
					require.NoError(t, err)
					require.Equal(t, []uint64{1}, node.Status().Config.GetVoters())
					require.Zero(t, warnings)
					return
				}
				require.ErrorIs(t, err, raft.ErrConfig)
				require.Equal(t, 1, warnings)
				_, err = raft.NewRawNode(&raft.Config{ID: 1, Storage: fixedVoters{l.group()}, Applied: 7})
				require.NoError(t, err, "a program that has rejected the change can supply its configuration")
			})
		}
	}
}

// Entry 3 adds member 2, and entry 4 adds member 3.
func TestSnapshotChecksOnlyChangesSinceTheStoredConfiguration(t *testing.T) {
	for name, tt := range map[string]struct {
		calls func(*changingLog)
		want  []uint64
	}{
		"they come later":            {func(l *changingLog) { l.snapshot(2) }, []uint64{1}},
		"the second snapshot":        {func(l *changingLog) { l.reopen(); l.snapshot(2); l.snapshot(7) }, nil},
		"they are compacted":         {func(l *changingLog) { l.compact(6); l.write(); l.snapshot(7) }, nil},
		"they are replaced":          {func(l *changingLog) { l.save(3); l.compact(6); l.write(); l.snapshot(7) }, []uint64{1}},
		"a restart, replaced":        {func(l *changingLog) { l.reopen(); l.save(3); l.snapshot(7) }, []uint64{1}},
		"compacted before a restart": {func(l *changingLog) { l.compact(6); l.reopen(); l.snapshot(7) }, nil},
		"compacted before a search":  {func(l *changingLog) { l.reopen(); l.compact(6); l.write(); l.snapshot(7) }, nil},
		"set, compacted, a restart":  {func(l *changingLog) { l.set(4, 1, 2, 3); l.compact(6); l.reopen(); l.snapshot(7) }, []uint64{1, 2, 3}},
		"a snapshot has them":        {func(l *changingLog) { l.snapshot(4, 1, 2, 3); l.compact(6); l.write(); l.snapshot(7) }, []uint64{1, 2, 3}},
		"a snapshot has one":         {func(l *changingLog) { l.snapshot(3, 1, 2); l.compact(3); l.snapshot(7) }, nil},
		"both are set":               {func(l *changingLog) { l.set(3, 1, 2); l.set(4, 1, 2, 3); l.snapshot(7) }, []uint64{1, 2, 3}},
		"one is set":                 {func(l *changingLog) { l.set(3, 1, 2); l.snapshot(5); l.compact(5); l.write(); l.snapshot(7) }, nil},
		"both are set late":          {func(l *changingLog) { l.snapshot(7); l.set(3, 1, 2); l.set(4, 1, 2, 3) }, []uint64{1, 2, 3}},
		"one is set late":            {func(l *changingLog) { l.snapshot(7); l.set(3, 1, 2) }, nil},
		"rejected ones, and set":     {func(l *changingLog) { l.set(4, 1); l.snapshot(7) }, []uint64{1}},
	} {
		t.Run(name, func(t *testing.T) {
			l := newChangingLog(t)
			l.save(2)
			l.save(3, addition(2), addition(3))
			tt.calls(l)
			l.reopen()
			snap, err := l.group().Snapshot()
			require.NoError(t, err)
			require.Equal(t, tt.want, snap.Metadata.ConfState.GetVoters())
		})
	}
}

func TestSnapshotWithAnUnexplainedConfigurationIsRefused(t *testing.T) {
	type step = func(*changingLog)
	save := func(first uint64, changes ...raftpb.ConfChangeI) step {
		return func(l *changingLog) { l.save(first, changes...) }
	}
	snapshot := func(index uint64, voters ...uint64) step {
		return func(l *changingLog) {
			l.note(l.batch.CreateSnapshot(l.group(), index, &raftpb.ConfState{Voters: voters}, nil))
		}
	}
	set := func(index uint64, voters ...uint64) step {
		return func(l *changingLog) {
			l.note(l.batch.SetConfState(l.group(), index, &raftpb.ConfState{Voters: voters}))
		}
	}
	receiveAt := func(index uint64, voters ...uint64) step {
		meta := &raftpb.SnapshotMetadata{Index: index, Term: 1, ConfState: &raftpb.ConfState{Voters: voters}}
		return func(l *changingLog) {
			require.NoError(l.t, l.batch.Save(l.group(), &raftpb.Snapshot{Metadata: meta}, nil, nil))
		}
	}
	receive := func(voters ...uint64) step { return receiveAt(3, voters...) }
	compact := func(l *changingLog) { l.compact(5) }
	reopen := (*changingLog).reopen
	removal := &raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode, NodeId: 2}
	for _, tt := range []struct {
		name   string
		errors int
		steps  []step
	}{
		{"ignores a received snapshot", 2, []step{receive(1, 2), save(4), snapshot(6, 1), snapshot(7, 1)}},
		{"ignores one after a restart", 1, []step{save(2), reopen, receive(1, 2), save(4), snapshot(6, 1)}},
		{"a restart without entries", 1, []step{reopen, save(2), snapshot(6, 1, 2)}},
		{"a later change", 1, []step{save(2), save(7, addition(2)), snapshot(6, 1, 2)}},
		{"an earlier change", 1, []step{save(2, addition(2)), snapshot(2, 1, 2), compact, snapshot(6, 1)}},
		{"an overwritten change", 1, []step{save(2, addition(2)), reopen, save(2), snapshot(6, 1, 2)}},
		{"differs from SetConfState", 1, []step{save(2, addition(2)), set(2, 1, 2), snapshot(6, 1)}},
		{"entries from before a restart", 1, []step{save(2), reopen, snapshot(6, 1, 2)}},
		{"SetConfState", 1, []step{save(2), set(6, 1, 2), snapshot(6, 1)}},
		{"SetConfState after a restart", 1, []step{save(2), reopen, set(6, 1, 2)}},
		{"SetConfState at the snapshot", 1, []step{save(2, addition(2)), snapshot(2, 1, 2), set(2, 1)}},

		{"a change from before a restart", 0, []step{save(2, addition(2)), reopen, snapshot(6, 1, 2)}},
		{"a replay", 0, []step{save(2, addition(2)), set(2, 1, 2), reopen, set(2, 1, 2), set(2, 1)}},
		{"applied after a snapshot was saved", 0, []step{save(2, addition(2), addition(3)), receiveAt(20, 1, 2, 3), set(2, 1, 2), set(3, 1, 2, 3)}},
		{"SetConfState before its entry", 0, []step{set(2, 1, 2), save(2, addition(2))}},
		{"another order", 0, []step{receive(1, 2), save(4), snapshot(6, 2, 1)}},
		{"no earlier configuration", 0, []step{receive(), save(4), snapshot(6, 1, 2)}},
		{"a change", 0, []step{save(2, addition(2)), snapshot(2, 1, 2)}},
		{"a rejected change", 0, []step{save(2, addition(2)), snapshot(6, 1)}},
		{"a compacted change", 0, []step{save(2, addition(2)), compact, snapshot(6, 1, 2)}},
		{"a change that a search misses", 0, []step{save(2, addition(2)), compact, reopen, snapshot(6), snapshot(7, 1, 2)}},
		{"forgotten changes", 0, []step{save(2, addition(2), removal), snapshot(6), snapshot(7, 1, 2)}},
		{"a later SetConfState", 0, []step{save(2), save(7, addition(2)), set(7, 1, 2), snapshot(6, 1)}},
		{"a forced cluster", 0, []step{receive(1, 2), reopen, save(4, removal), reopen, snapshot(6, 1)}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := newChangingLog(t)
			for _, step := range tt.steps {
				step(l)
			}
			l.write()
			require.Equal(t, tt.errors, l.refused)
		})
	}
}

// A corrupt entry proves nothing about the voters. The snapshot may be what lets the member drop it.
func TestUnreadableEntriesAllowAnyConfiguration(t *testing.T) {
	l := newChangingLog(t)
	l.save(2)
	l.reopen()
	l.fs.ReadFault = func(string) error { return syscall.EIO }
	_, err := l.group().Entries(2, 3, raft.NoLimit)
	require.Error(t, err)
	l.snapshot(6, 1, 2)
}

// An application may encrypt its entries before it saves them.
func TestUndecodableChangeExplainsAConfiguration(t *testing.T) {
	for name, voters := range map[string][]uint64{"given": {1, 2}, "inherited": nil} {
		t.Run(name, func(t *testing.T) {
			l := newChangingLog(t)
			sealed := &raftpb.Entry{Term: 1, Index: 2, Type: raftpb.EntryConfChange, Data: []byte{0xff}}
			require.NoError(t, l.batch.Save(l.group(), nil, []*raftpb.Entry{sealed}, nil))
			l.save(3)
			l.snapshot(6, voters...)
			l.snapshot(7, 1, 2)
			l.write()
			require.NotRegexp(t, "level=(WARN|ERROR)", l.logged.String())
		})
	}
}
