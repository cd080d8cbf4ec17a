package raftnode

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/kvstore"
	"github.com/raft/raft/raftpb"
)

func TestReadyAcknowledgedAfterWrite(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.handle(raft.Ready{Entries: entries(1, 2), MustSync: true, Mark: 1})
		b.handle(raft.Ready{CommittedEntries: entries(1, 2), HardState: &raftpb.HardState{Commit: 2}, Mark: 2})
		require.Equal(t, []string{"save", "ack append", "apply", "ack apply"}, b.journal.get(), "a commit index alone is not written")
		require.EqualValues(t, 2, b.raft.acked)
	})
}

func TestApplyWhileSaving(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.log.gate = make(chan struct{})
		b.handle(raft.Ready{Entries: entries(3, 4), CommittedEntries: entries(1, 1), MustSync: true, Mark: 1})
		b.handle(raft.Ready{CommittedEntries: entries(2, 2), HardState: &raftpb.HardState{Commit: 2}, Mark: 2})
		require.Equal(t, []string{"apply", "ack apply", "apply", "ack apply"}, b.journal.get())
		close(b.log.gate)
		synctest.Wait()
		require.Equal(t, []string{"save", "ack append"}, b.journal.get()[4:])
	})
}

func TestMembershipChangeWaitsForCommitIndex(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.log.gate = make(chan struct{})
		b.raft.conf = &raftpb.ConfState{Voters: []uint64{1, 2, 3}, Learners: []uint64{4}}
		add := confEntry(1, &raftpb.ConfChange{Type: raftpb.ConfChangeAddLearnerNode, NodeId: 4})
		b.raft.ready <- raft.Ready{
			CommittedEntries: []*raftpb.Entry{add}, HardState: &raftpb.HardState{Commit: 1}, MustSync: true, Mark: 1,
		}
		synctest.Wait()
		b.handle(raft.Ready{CommittedEntries: entries(2, 2), HardState: &raftpb.HardState{Commit: 2}, Mark: 2})
		require.Empty(t, b.journal.get(), "later entries wait, too")
		close(b.log.gate)
		synctest.Wait()
		require.Equal(t, []string{"save", "ack append", "apply conf change", "apply", "ack apply", "apply", "ack apply"}, b.journal.get())
	})
}

func TestMessagesDoNotWaitForSave(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.log.gate = make(chan struct{})
		b.raft.ready <- raft.Ready{
			Entries: entries(1, 1), MustSync: true, Mark: 1,
			Messages: []*raftpb.Message{{Type: raftpb.MsgApp, To: 2}, {Type: raftpb.MsgApp, To: 3}},
		}
		synctest.Wait()
		require.Equal(t, []uint64{2, 3}, b.transport.sentTo)
		require.Empty(t, b.journal.get(), "the write is not acknowledged yet")
		close(b.log.gate)
		synctest.Wait()
		require.Equal(t, []string{"save", "ack append"}, b.journal.get())
	})
}

func TestTicksDoNotWaitForSave(t *testing.T) {
	onBench(t, Config{TickInterval: time.Second}, func(t *testing.T, b *bench) {
		b.log.gate = make(chan struct{})
		b.raft.ready <- raft.Ready{Entries: entries(1, 1), MustSync: true, Mark: 1}
		time.Sleep(10*time.Second + 1)
		synctest.Wait()
		require.Equal(t, []int{1, 1, 1, 1, 1, 1, 1, 1, 1, 1}, b.raft.ticks)
		b.handle(raft.Ready{Messages: []*raftpb.Message{{Type: raftpb.MsgHeartbeat, To: 2}}})
		require.Equal(t, []uint64{2}, b.transport.sentTo, "heartbeats do not wait either")
		close(b.log.gate)
	})
}

func TestTicksAfterPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, Config{TickInterval: time.Second})
		time.Sleep(2*time.Second + 1)
		b.raft.pause.Store(int64(5 * time.Second)) // the next tick, at 3 s, takes 5 s
		time.Sleep(time.Second)
		b.raft.pause.Store(0)
		time.Sleep(7 * time.Second) // until 10 s have passed
		synctest.Wait()
		sum := 0
		for _, k := range b.raft.ticks {
			sum += k
		}
		require.Equal(t, 10, sum, "as many ticks as seconds: %v", b.raft.ticks)
		require.Contains(t, b.raft.ticks, 5)
	})
}

func TestSaveCombinesWaitingWrites(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.log.gate = make(chan struct{})
		for i := range uint64(10) {
			b.handle(raft.Ready{Entries: entries(i+1, i+1), MustSync: true, Mark: i + 1})
		}
		close(b.log.gate)
		synctest.Wait()
		require.Len(t, b.log.saves, 2, "one save for the first write, and one for the nine that waited")
		require.Len(t, b.log.saves[1].Entries, 9)
		require.EqualValues(t, 10, b.log.saves[1].Mark)
	})
}

func TestSnapshotWaitsForApply(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.machine.gate = make(chan struct{})
		b.handle(raft.Ready{Entries: entries(3, 3), CommittedEntries: entries(1, 2), MustSync: true, Mark: 1})
		meta := &raftpb.SnapshotMetadata{Index: 9, Term: 1, ConfState: &raftpb.ConfState{Voters: []uint64{1, 2, 4}}}
		b.handle(raft.Ready{Snapshot: &raftpb.Snapshot{Metadata: meta}, MustSync: true, Mark: 2})
		require.Equal(t, []string{"save", "ack append"}, b.journal.get(), "the snapshot waits while entries are being applied")

		b.machine.conf.set(meta.ConfState)
		b.machine.members.set(membersAt(1, 2, 4))
		close(b.machine.gate)
		synctest.Wait()
		done := b.journal.get()
		first := slices.Index(done, "ack apply") // the entries may be acknowledged at any time after they are applied
		require.Greater(t, first, slices.Index(done, "apply"))
		require.Equal(t, []string{"save", "ack append", "apply", "save snapshot", "ack append", "ack apply"}, slices.Delete(done, first, first+1))
		require.EqualValues(t, 9, b.raft.acked)
		require.Equal(t, "http://h:4", b.transport.peers[4], "the members in the snapshot become peers")
		require.Len(t, b.Members(), 3)
	})
}

func TestFailureStopsMember(t *testing.T) {
	boom := errors.New("boom")
	save := raft.Ready{Entries: entries(2, 2), MustSync: true, Mark: 1}
	apply := raft.Ready{CommittedEntries: entries(1, 1)}
	for _, tt := range []struct {
		name string
		fail func(b *bench)
		says string
	}{
		{"a failed save is not acknowledged", func(b *bench) { b.log.saveErr = boom; b.raft.ready <- save }, "save: boom"},
		{"a failed apply is not acknowledged", func(b *bench) { b.machine.applyErr = boom; b.raft.ready <- apply }, "apply: boom"},
		{"a failed compaction", func(b *bench) { b.log.saveErr = boom; b.compact(cut{soft: 1}) }, "compact: boom"},
		{"a storage that fails by itself", func(b *bench) { b.log.failure = boom; close(b.log.failed) }, "storage: boom"},
		{"consensus that ends by itself", func(b *bench) { b.raft.err = boom; b.raft.Stop() }, "consensus: boom"},
	} {
		benchCase(t, tt.name, func(t *testing.T, b *bench) {
			applied := b.waiting.add(kvstore.RequestID{Member: 1, Seq: 1}, 1, 0)
			tt.fail(b)
			<-b.Done()
			require.ErrorIs(t, b.Err(), boom)
			require.EqualError(t, b.Err(), tt.says)
			require.Empty(t, b.journal.get())
			require.Equal(t, errEnded, (<-applied).err)
			require.ErrorIs(t, b.Health(), boom)
			require.ErrorIs(t, b.Health(), raft.ErrStopped)
			require.NotContains(t, b.Health().Error(), boom.Error(), "probes and clients get this text")
			require.ErrorIs(t, must.Fail(b.WaitLeader(t.Context())), boom)
			<-b.raft.Done()
		})
	}
}

func TestFailureWithoutReason(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.raft.Stop()
		<-b.Done()
		require.ErrorContains(t, b.Err(), "without a request")
	})
}

func TestStopIsNoFailure(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.raft.ready <- raft.Ready{Entries: entries(2, 2), CommittedEntries: entries(1, 1), MustSync: true, Mark: 1}
		b.Stop()
		require.NoError(t, b.Err())
		require.ErrorIs(t, b.Health(), ErrShuttingDown)
		b.Stop()
	})
}

func TestStopBeforeStart(t *testing.T) {
	log := &fakeLog{MemoryStorage: raft.NewMemoryStorage(), failed: make(chan struct{})}
	n := must.Do(New(Config{ID: 1, Log: log, Machine: &fakeMachine{}}))
	n.ReportUnreachable(2)
	n.ReportSnapshot(2, raft.SnapshotFailure)
	require.False(t, n.IsIDRemoved(2))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, n.Process(ctx, &raftpb.Message{}), context.Canceled, "messages wait for the start")
	n.Stop()
	require.ErrorIs(t, n.Process(t.Context(), &raftpb.Message{}), raft.ErrStopped)
}

func TestConfigErrors(t *testing.T) {
	log := &fakeLog{}
	for name, cfg := range map[string]Config{
		"no id":            {Log: log, Machine: &fakeMachine{}},
		"no log":           {ID: 1, Machine: &fakeMachine{}},
		"no machine":       {ID: 1, Log: log},
		"a negative tick":  {ID: 1, Log: log, Machine: &fakeMachine{}, TickInterval: -1},
		"a negative grace": {ID: 1, Log: log, Machine: &fakeMachine{}, RemovalGrace: -1},
	} {
		require.ErrorIs(t, must.Fail(New(cfg)), errConfig, name)
	}
}

func confEntry(index uint64, cc *raftpb.ConfChange) *raftpb.Entry {
	return &raftpb.Entry{Type: raftpb.EntryConfChange, Index: index, Term: 1, Data: must.Do(proto.Marshal(cc))}
}

func TestMembershipChangeUpdatesPeers(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.raft.conf = &raftpb.ConfState{Voters: []uint64{1, 2, 3}, Learners: []uint64{4}}
		b.machine.members.set(membersAt(1, 2, 3, 4))
		add := confEntry(1, &raftpb.ConfChange{Type: raftpb.ConfChangeAddLearnerNode, NodeId: 4})
		b.handle(raft.Ready{CommittedEntries: []*raftpb.Entry{add}, Mark: 1})
		require.Equal(t, []string{"save", "ack append", "apply conf change", "apply", "ack apply"}, b.journal.get())
		require.Equal(t, "http://h:4", b.transport.peers[4])
		require.Equal(t, api.Member{ID: 4, URL: "http://h:4", Role: api.RoleLearner}, b.Members()[3])
	})
}

func TestRemovalStopsMember(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.raft.conf = &raftpb.ConfState{Voters: []uint64{2, 3}}
		remove := confEntry(1, &raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode, NodeId: 1})
		b.raft.ready <- raft.Ready{CommittedEntries: []*raftpb.Entry{remove}, Mark: 1}
		<-b.Done()
		require.ErrorIs(t, b.Err(), ErrRemoved)
		require.ErrorIs(t, b.Health(), ErrRemoved)
		require.False(t, b.IsMember())
	})
}

func TestRemovalByMessage(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.Remove()
		<-b.Done()
		require.ErrorIs(t, b.Err(), ErrRemoved)
	})
}

func TestRemovalNotBeforeJoining(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.machine.conf.set(nil)
		b.raft.conf = &raftpb.ConfState{Voters: []uint64{2, 3}}
		add := confEntry(1, &raftpb.ConfChange{Type: raftpb.ConfChangeAddNode, NodeId: 3})
		b.handle(raft.Ready{CommittedEntries: []*raftpb.Entry{add}, Mark: 1})
		require.NoError(t, b.running.Err(), "the member was not removed: it has not been added yet")
		require.Error(t, b.Health())
	})
}

func TestSnapshotSendError(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		msgs := []*raftpb.Message{{Type: raftpb.MsgApp, To: 2}, {Type: raftpb.MsgSnap, To: 3}, {Type: raftpb.MsgApp, To: 4}}
		b.handle(raft.Ready{Messages: msgs})
		require.Equal(t, []uint64{2, 4}, b.transport.sentTo)
		require.Equal(t, []raft.SnapshotStatus{raft.SnapshotFailure}, b.raft.snapshots)
		require.Equal(t, raftpb.MsgSnap, msgs[1].Type, "the slice is shared and must not change")
	})
}

func TestCompactionAfterApply(t *testing.T) {
	onBench(t, Config{SnapshotEntries: 10}, func(t *testing.T, b *bench) {
		for i := range uint64(3) {
			b.handle(raft.Ready{CommittedEntries: entries(10*i+1, 10*i+10), Mark: i + 1})
		}
		require.Equal(t, []uint64{10, 20}, b.log.compacted)
	})
}

func TestCompactionAfterRestart(t *testing.T) {
	log := &fakeLog{MemoryStorage: raft.NewMemoryStorage(), failed: make(chan struct{})}
	require.NoError(t, log.Append(entries(1, 25)))
	n := must.Do(New(Config{ID: 1, Log: log, Machine: &fakeMachine{applied: 24}, SnapshotEntries: 10}))
	trim := must.Do(n.measureLog())
	require.Equal(t, cut{soft: 10}, <-n.toCompact)
	require.EqualValues(t, 4, trim.entries)
	require.Equal(t, []uint64{10, 20}, trim.ends)
}

func TestSnapshotOutdatedIsReadToEnd(t *testing.T) {
	n := must.Do(New(Config{ID: 1, Log: &fakeLog{}, Machine: &fakeMachine{}}))
	body := bytes.NewReader([]byte("state"))
	m := &raftpb.Message{Type: raftpb.MsgSnap, Snapshot: &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: 1}}}
	require.NoError(t, n.ReceiveSnapshot(t.Context(), m, body))
	require.Zero(t, body.Len())
}
