package raftnode

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/kvstore"
	"github.com/raft/raft/raftpb"
)

// within returns a context that ends after d, in the virtual time of the test.
func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func requestIn(data []byte) kvstore.RequestID {
	return must.Do(kvstore.DecodeCommand(data)).ID
}

// commits configures the fake raft, so that it commits every proposal immediately.
func (b *bench) commits(t *testing.T) {
	index := uint64(0)
	b.machine.results = func(e *raftpb.Entry) (kvstore.Result, bool) {
		return kvstore.Result{ID: requestIn(e.Data), Index: e.Index}, true
	}
	b.raft.propose = func(_ context.Context, term uint64, data []byte) error {
		index++
		b.raft.ready <- raft.Ready{CommittedEntries: []*raftpb.Entry{{Index: index, Term: term, Data: data}}, Mark: index}
		return nil
	}
}

func TestWriteEndsWhenApplied(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.commits(t)
		require.NoError(t, b.Put(within(t, time.Second), "a", []byte("1")))
		require.NoError(t, b.Delete(within(t, time.Second), "a"))
		require.EqualValues(t, 2, b.machine.Applied())
		require.Zero(t, b.waiting.len())
	})
}

func TestWriteTimesOut(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.raft.propose = func(context.Context, uint64, []byte) error { return nil }
		err := b.Put(within(t, time.Second), "a", []byte("1"))
		require.ErrorIs(t, err, ErrUnknownOutcome)
		require.ErrorContains(t, err, "no leader is known")
		require.Zero(t, b.waiting.len(), "a request that has ended does not wait any more")
	})
}

func TestWriteRepeatsDroppedProposal(t *testing.T) {
	for _, reason := range []raft.DropReason{raft.DropNoLeader, raft.DropTransferring, raft.DropOtherTerm} {
		onBench(t, Config{}, func(t *testing.T, b *bench) {
			b.commits(t)
			take, attempts := b.raft.propose, 0
			var ids []kvstore.RequestID
			b.raft.propose = func(ctx context.Context, term uint64, data []byte) error {
				ids = append(ids, requestIn(data))
				if attempts++; attempts < 5 {
					return &raft.ProposalDroppedError{Reason: reason, Target: 2}
				}
				return take(ctx, term, data)
			}
			require.NoError(t, b.Put(within(t, time.Second), "a", []byte("1")))
			require.Len(t, ids, 5)
			require.Equal(t, ids[0], ids[4], "each attempt has the same request id")
		})
	}
}

func TestWriteRetriesAtOnceWithNewLeader(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		start, attempts := time.Now(), 0
		b.raft.propose = func(context.Context, uint64, []byte) error {
			if attempts++; attempts == 1 {
				return &raft.ProposalDroppedError{Reason: raft.DropNoLeader}
			}
			return errUnexpected
		}
		done := begin(func() error { return b.Put(t.Context(), "a", nil) })
		synctest.Wait()
		b.raft.ready <- raft.Ready{SoftState: &raft.SoftState{Lead: 2}}
		require.ErrorIs(t, <-done, errUnexpected)
		require.Zero(t, time.Since(start))
	})
}

func TestWriteDroppedHasNoEffect(t *testing.T) {
	for _, tt := range []struct {
		name     string
		reason   raft.DropReason
		attempts int
	}{
		{"without a leader, the write waits until its timeout", raft.DropNoLeader, 10},
		{"over the limit of uncommitted data, it fails at once", raft.DropTooMuchUncommitted, 1},
		{"if this member is not in the cluster, it fails at once", raft.DropNotMember, 1},
	} {
		benchCase(t, tt.name, func(t *testing.T, b *bench) {
			attempts := 0
			b.raft.propose = func(context.Context, uint64, []byte) error {
				attempts++
				return &raft.ProposalDroppedError{Reason: tt.reason}
			}
			err := b.Put(within(t, retryPause*10-1), "a", nil)
			require.ErrorIs(t, err, ErrNotServed)
			require.NotErrorIs(t, err, ErrUnknownOutcome)
			require.ErrorIs(t, err, raft.ErrProposalDropped)
			require.ErrorContains(t, err, tt.reason.String())
			require.Equal(t, tt.attempts, attempts)
			require.Zero(t, b.waiting.len())
		})
	}
}

func TestWriteTimesOutInProposal(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.raft.propose = func(ctx context.Context, _ uint64, _ []byte) error { <-ctx.Done(); return ctx.Err() }
		require.ErrorIs(t, b.Put(within(t, time.Second), "a", nil), ErrUnknownOutcome)
	})
}

func TestRequestsEndWithMember(t *testing.T) {
	boom := errors.New("boom")
	for _, tt := range []struct {
		name string
		end  func(b *bench)
		want error
	}{
		{"the member is stopped", func(b *bench) { b.Stop() }, ErrShuttingDown},
		{"the member fails", func(b *bench) { b.log.failure = boom; close(b.log.failed) }, boom},
		{"the member is removed", func(b *bench) { b.Remove() }, ErrRemoved},
	} {
		benchCase(t, tt.name, func(t *testing.T, b *bench) {
			b.raft.propose = func(context.Context, uint64, []byte) error { return nil }
			write, read, change := make(chan error, 1), make(chan error, 2), make(chan error, 1)
			get := func() { _, _, err := b.Get(t.Context(), "a"); read <- err }
			b.raft.read = func(context.Context) (uint64, error) { return 7, nil } // index 7 is never applied
			go get()
			synctest.Wait()
			b.raft.read = func(context.Context) (uint64, error) { <-b.raft.done; return 0, raft.ErrStopped }
			go get()
			go func() { write <- b.Put(t.Context(), "a", nil) }()
			b.leading(t)
			b.raft.change = func(context.Context, raftpb.ConfChangeI) error { return &raft.ConfChangeError{PendingIndex: 7} }
			go func() { change <- b.RemoveMember(t.Context(), 2, api.Checked) }()
			synctest.Wait()
			tt.end(b)
			err := <-write
			require.ErrorIs(t, err, ErrUnknownOutcome)
			require.ErrorIs(t, err, tt.want)
			for range 2 {
				err = <-read
				require.ErrorIs(t, err, ErrNotServed)
				require.ErrorIs(t, err, tt.want)
			}
			require.Error(t, <-change)
			// After a member has stopped, raft may still run for a moment. So the member must
			// refuse a new write itself, and not pass it to raft.
			err = b.Put(t.Context(), "a", nil)
			require.ErrorIs(t, err, ErrNotServed, "a write to a stopped member has no effect")
			require.ErrorIs(t, err, tt.want)
			require.ErrorIs(t, b.RemoveMember(t.Context(), 2, api.Checked), tt.want)
		})
	}
}

func TestWriteLimits(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		require.ErrorIs(t, b.Put(t.Context(), "", nil), ErrInvalid)
		require.ErrorIs(t, b.Put(t.Context(), strings.Repeat("k", kvstore.MaxKeySize+1), nil), ErrInvalid)
		require.ErrorIs(t, b.Put(t.Context(), "a", make([]byte, kvstore.MaxValueSize+1)), ErrInvalid)
		require.ErrorIs(t, b.Delete(t.Context(), ""), ErrInvalid)
	})
}

func TestWriteMalformedEntry(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.commits(t)
		b.machine.results = func(e *raftpb.Entry) (kvstore.Result, bool) {
			return kvstore.Result{ID: requestIn(e.Data), Err: kvstore.ErrMalformed}, true
		}
		require.ErrorIs(t, b.Put(t.Context(), "a", nil), kvstore.ErrMalformed)
	})
}

func TestReadWaitsForIndex(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.machine.value = "1"
		b.raft.read = func(context.Context) (uint64, error) { return 7, nil }
		done := make(chan error, 1)
		go func() {
			value, found, err := b.Get(t.Context(), "a")
			if err == nil && (!found || string(value.Data) != "1") {
				err = errUnexpected
			}
			done <- err
		}()
		synctest.Wait()
		require.Empty(t, done, "index 7 is not applied")
		b.machine.setApplied(6)
		synctest.Wait()
		require.Empty(t, done, "index 7 is not applied")
		b.machine.setApplied(7)
		require.NoError(t, <-done)
	})
}

func TestReadErrors(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.raft.read = func(ctx context.Context) (uint64, error) { <-ctx.Done(); return 0, ctx.Err() }
		_, _, err := b.Get(within(t, time.Second), "a")
		require.ErrorIs(t, err, ErrNotServed)
		require.ErrorContains(t, err, "no leader is known")

		b.raft.read = func(context.Context) (uint64, error) { return 7, nil }
		_, _, err = b.Get(within(t, time.Second), "a")
		require.ErrorIs(t, err, ErrNotServed)
		require.ErrorContains(t, err, "index 7 is not applied here")

		b.raft.read = func(context.Context) (uint64, error) { return 0, &raft.ReadDroppedError{Reason: "too many wait"} }
		_, _, err = b.Get(within(t, time.Second), "a")
		require.ErrorIs(t, err, ErrNotServed)
		require.ErrorContains(t, err, "too many wait")
	})
}

func TestReadMissingKey(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		_, found, err := b.GetStale("a", nil)
		require.NoError(t, err)
		require.False(t, found)
	})
}

func TestWaitLeader(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		require.ErrorIs(t, must.Fail(b.WaitLeader(within(t, time.Second))), context.DeadlineExceeded)
		require.ErrorContains(t, b.Health(), "no leader")
		b.raft.ready <- raft.Ready{SoftState: &raft.SoftState{Lead: 2}}
		require.EqualValues(t, 2, must.Do(b.WaitLeader(t.Context())))
		require.NoError(t, b.Health())
	})
}

// The method leading makes the member the leader of members 1, 2 and 3. From then on, each proposed
// configuration change is committed at once, and appended to the returned list.
func (b *bench) leading(t *testing.T) *[]*raftpb.ConfChange {
	b.raft.status.set(raft.Status{BasicStatus: raft.BasicStatus{RaftState: raft.StateLeader, Lead: 1, Commit: 10}, Progress: []raft.PeerStatus{
		{ID: 1, Match: 10, RecentActive: true},
		{ID: 2, Match: 8, RecentActive: true},
		{ID: 3, Match: 9, RecentActive: true},
	}})
	var changes []*raftpb.ConfChange
	var id kvstore.RequestID
	b.raft.conf = b.machine.conf.get()
	b.machine.results = func(e *raftpb.Entry) (kvstore.Result, bool) { return kvstore.Result{ID: id, Index: e.Index}, true }
	b.raft.change = func(_ context.Context, cc raftpb.ConfChangeI) error {
		change := cc.(*raftpb.ConfChange)
		changes = append(changes, change)
		var err error
		id, _, err = kvstore.DecodeMembers(change.Context)
		require.NoError(t, err)
		index := uint64(len(changes))
		b.raft.ready <- raft.Ready{CommittedEntries: []*raftpb.Entry{confEntry(index, change)}, Mark: index}
		return nil
	}
	return &changes
}

// change is a membership change with the option Checked.
type change func(b *bench, ctx context.Context) error

func setting(id uint64, url string, learner bool) change {
	return func(b *bench, ctx context.Context) error { return b.SetMember(ctx, id, url, learner, api.Checked) }
}

func removing(id uint64) change {
	return func(b *bench, ctx context.Context) error { return b.RemoveMember(ctx, id, api.Checked) }
}

func TestMembershipProposals(t *testing.T) {
	for _, tt := range []struct {
		name string
		make change
		want raftpb.ConfChangeType
		id   uint64
		url  string
	}{
		{"a new voter", setting(4, "http://h:4", false), raftpb.ConfChangeAddNode, 4, "http://h:4"},
		{"a new learner", setting(4, "http://h:4", true), raftpb.ConfChangeAddLearnerNode, 4, "http://h:4"},
		{"a voter that moves", setting(3, "http://h:9", false), raftpb.ConfChangeUpdateNode, 3, "http://h:9"},
		{"a voter that becomes a learner", setting(3, "", true), raftpb.ConfChangeAddLearnerNode, 3, "http://h:3"},
		{"a removal", removing(3), raftpb.ConfChangeRemoveNode, 3, ""},
	} {
		benchCase(t, tt.name, func(t *testing.T, b *bench) {
			changes := b.leading(t)
			require.NoError(t, tt.make(b, within(t, time.Second)))
			require.Len(t, *changes, 1)
			change := (*changes)[0]
			require.Equal(t, tt.want, change.Type)
			require.Equal(t, tt.id, change.NodeId)
			_, members, err := kvstore.DecodeMembers(change.Context)
			require.NoError(t, err)
			if tt.url == "" {
				require.Empty(t, members)
			} else {
				require.Equal(t, []kvstore.Member{{ID: tt.id, URL: tt.url}}, members)
			}
			require.Zero(t, b.waiting.len())
		})
	}
}

func TestMembershipIllegalChanges(t *testing.T) {
	for _, tt := range []struct {
		name string
		make change
		want error
		says string
	}{
		{"a new member without a URL", setting(4, "", false), ErrInvalid, "peer URL"},
		{"an invalid URL", setting(4, "h:4", false), ErrInvalid, "peer URL"},
		{"the URL of another member", setting(4, "http://h:2", false), ErrConflict, "member 2"},
		{"a URL of another scheme", setting(4, "https://h:4", false), ErrConflict, "speak http"},
		{"the id of a member that was removed", func(b *bench, ctx context.Context) error {
			b.machine.removed.set(4)
			return b.SetMember(ctx, 4, "http://h:4", true, api.Forced)
		}, ErrConflict, "choose an id that was never used"},
		{"the removal of an unknown member", removing(4), ErrConflict, "4 is not a member"},
		{"a transfer to an unknown member", func(b *bench, ctx context.Context) error { return b.TransferLeader(ctx, 4) },
			ErrConflict, "4 is not a member"},
	} {
		benchCase(t, tt.name, func(t *testing.T, b *bench) {
			changes := b.leading(t)
			err := tt.make(b, within(t, time.Second))
			require.ErrorIs(t, err, tt.want)
			require.ErrorContains(t, err, tt.says)
			require.Empty(t, *changes)
			b.raft.status.set(raft.Status{BasicStatus: raft.BasicStatus{RaftState: raft.StateFollower, Lead: 2}})
			require.ErrorIs(t, tt.make(b, t.Context()), raft.ErrNotLeader, "only the leader checks changes")
		})
	}
}

func TestMembershipUnchanged(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		changes := b.leading(t)
		require.NoError(t, b.SetMember(t.Context(), 3, "http://h:3", false, api.Checked))
		require.NoError(t, b.SetMember(t.Context(), 3, "", false, api.Checked))
		require.Empty(t, *changes)
	})
}

func TestTransferToTheLeaderAsksAMajority(t *testing.T) {
	for _, tt := range []struct {
		name string
		read func(*bench) error
		want error
	}{
		{"it still leads", func(*bench) error { return nil }, nil},
		{"no majority responds", func(*bench) error { return context.DeadlineExceeded }, ErrNotServed},
		{"it was replaced", func(b *bench) error {
			b.raft.status.set(raft.Status{BasicStatus: raft.BasicStatus{RaftState: raft.StateFollower, Lead: 2}})
			return nil
		}, raft.ErrNotLeader},
	} {
		benchCase(t, tt.name, func(t *testing.T, b *bench) {
			b.leading(t)
			b.raft.read = func(context.Context) (uint64, error) { return 1, tt.read(b) }
			require.ErrorIs(t, b.TransferLeader(t.Context(), 1), tt.want)
		})
	}
}

func TestMembershipRefusedByRaft(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.leading(t)
		b.raft.change = func(context.Context, raftpb.ConfChangeI) error {
			return &raft.ConfChangeError{Reason: "no voter would be left"}
		}
		err := b.RemoveMember(within(t, time.Second), 3, api.Checked)
		require.ErrorIs(t, err, raft.ErrConfChangeRefused)
		require.ErrorContains(t, err, "no voter")
	})
}

func TestMembershipChangeWaitsForPendingOne(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		changes := b.leading(t)
		take := b.raft.change
		b.raft.change = func(ctx context.Context, cc raftpb.ConfChangeI) error {
			if b.machine.Applied() < 5 {
				return &raft.ConfChangeError{Reason: "one is not applied yet", PendingIndex: 5}
			}
			return take(ctx, cc)
		}
		done := begin(func() error { return b.RemoveMember(within(t, time.Minute), 3, api.Checked) })
		synctest.Wait()
		require.Empty(t, *changes)
		b.machine.setApplied(5)
		require.NoError(t, <-done)

		b.raft.change = func(context.Context, raftpb.ConfChangeI) error {
			return &raft.ConfChangeError{Reason: "one is not applied yet", PendingIndex: 50}
		}
		require.ErrorIs(t, b.RemoveMember(within(t, time.Second), 3, api.Checked), raft.ErrConfChangeRefused)
	})
}

func TestMembershipRemovalAndAddTogether(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.leading(t)
		b.raft.change = func(context.Context, raftpb.ConfChangeI) error {
			return &raft.ConfChangeError{Reason: "the removal is not applied yet", PendingIndex: 5}
		}
		done := begin(func() error { return b.SetMember(within(t, time.Minute), 3, "", true, api.Checked) })
		synctest.Wait()
		b.machine.removed.set(3)
		b.machine.setApplied(5)
		require.ErrorIs(t, <-done, ErrConflict)
	})
}

func TestMembershipRefusedWhenApplied(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.leading(t)
		b.raft.confErr = &raft.ConfChangeError{Reason: "too late"}
		err := b.RemoveMember(within(t, time.Second), 3, api.Checked)
		require.ErrorIs(t, err, raft.ErrConfChangeRefused)
		require.ErrorContains(t, err, "too late")
		require.NoError(t, b.running.Err(), "the refused removal does not stop the member")
		require.Len(t, b.Members(), 3)
	})
}

func TestMembershipPromotionWaitsForLearner(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		changes := b.leading(t)
		b.machine.conf.set(&raftpb.ConfState{Voters: []uint64{1, 2}, Learners: []uint64{3}})
		progress := func(match uint64) raft.Status {
			return raft.Status{BasicStatus: raft.BasicStatus{RaftState: raft.StateLeader, Commit: 10}, Progress: []raft.PeerStatus{{ID: 2, Match: 10, RecentActive: true}, {ID: 3, Learner: true, Match: match}}}
		}
		b.raft.status.set(progress(4))
		err := b.SetMember(within(t, time.Second), 3, "", false, api.Checked)
		require.ErrorIs(t, err, ErrNotServed)
		require.ErrorContains(t, err, "it has 4 of 10")
		require.Empty(t, *changes)

		done := begin(func() error { return b.SetMember(within(t, time.Minute), 3, "", false, api.Checked) })
		time.Sleep(time.Second)
		require.Empty(t, *changes)
		b.raft.status.set(progress(10))
		require.NoError(t, <-done)
		require.Equal(t, raftpb.ConfChangeAddNode, (*changes)[0].Type)

		b.machine.conf.set(&raftpb.ConfState{Voters: []uint64{1, 2}, Learners: []uint64{3}})
		b.raft.status.set(progress(4))
		done = begin(func() error { return b.SetMember(within(t, time.Minute), 3, "", false, api.Checked) })
		time.Sleep(time.Second)
		b.raft.status.set(raft.Status{BasicStatus: raft.BasicStatus{RaftState: raft.StateFollower}})
		require.ErrorIs(t, <-done, raft.ErrNotLeader)
	})
}

func TestTransferOnlyToVoters(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.leading(t)
		var targets []uint64
		b.raft.transfer = func(_ context.Context, target uint64) error {
			targets = append(targets, target)
			return &raft.TransferError{Target: target, Reason: "it is slow"}
		}
		require.ErrorIs(t, b.TransferLeader(t.Context(), 2), raft.ErrTransferFailed)
		b.machine.conf.set(&raftpb.ConfState{Voters: []uint64{1, 2}, Learners: []uint64{3}})
		err := b.TransferLeader(t.Context(), 3)
		require.ErrorIs(t, err, ErrConflict)
		require.ErrorContains(t, err, "learner")
		require.Equal(t, []uint64{2}, targets)
	})
}

func TestHandoverChoosesLongestLog(t *testing.T) {
	leads := raft.BasicStatus{RaftState: raft.StateLeader}
	for _, tt := range []struct {
		name   string
		status raft.Status
		want   uint64
	}{
		{"the voter with the longest log", raft.Status{BasicStatus: leads, Progress: []raft.PeerStatus{
			{ID: 1, Match: 10, RecentActive: true}, {ID: 2, Match: 8, RecentActive: true}, {ID: 3, Match: 9, RecentActive: true}}}, 3},
		{"not a voter that is down", raft.Status{BasicStatus: leads, Progress: []raft.PeerStatus{
			{ID: 1, Match: 10, RecentActive: true}, {ID: 2, Match: 8, RecentActive: true}, {ID: 3, Match: 9}}}, 2},
		{"not a learner", raft.Status{BasicStatus: leads, Progress: []raft.PeerStatus{
			{ID: 1, Match: 10, RecentActive: true}, {ID: 2, RecentActive: true}, {ID: 3, Match: 9, Learner: true, RecentActive: true}}}, 2},
		{"no member if there is no other voter", raft.Status{BasicStatus: leads, Progress: []raft.PeerStatus{
			{ID: 1, Match: 10, RecentActive: true}}}, 0},
		{"no member if this one does not lead", raft.Status{BasicStatus: raft.BasicStatus{RaftState: raft.StateFollower}}, 0},
	} {
		benchCase(t, tt.name, func(t *testing.T, b *bench) {
			b.raft.status.set(tt.status)
			target := uint64(0)
			b.raft.transfer = func(_ context.Context, id uint64) error { target = id; return nil }
			require.NoError(t, b.Handover(t.Context()))
			require.Equal(t, tt.want, target)
		})
	}
}

func TestStatus(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.leading(t)
		b.machine.setApplied(9)
		s := b.Status()
		require.Equal(t, "leader", s.Role)
		require.EqualValues(t, 1, s.Leader)
		require.EqualValues(t, 10, s.Commit)
		require.EqualValues(t, 9, s.Applied)
		require.Len(t, s.Members, 3)
		require.Equal(t, []api.PeerProgress{
			{ID: 2, Match: 8, State: "probe", Active: true},
			{ID: 3, Match: 9, State: "probe", Active: true},
		}, s.Peers)
	})
}

func TestStatusOfLeavingMember(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.machine.conf.set(&raftpb.ConfState{Voters: []uint64{1, 2}, VotersOutgoing: []uint64{2, 3}, LearnersNext: []uint64{3}})
		require.Equal(t, []api.Member{
			{ID: 1, URL: "http://h:1", Role: api.RoleVoter},
			{ID: 2, URL: "http://h:2", Role: api.RoleVoter},
			{ID: 3, URL: "http://h:3", Role: api.RoleLeaving},
		}, b.Members())
	})
}

// A leader that is asked to remove itself must transfer leadership, and wait a little before it
// answers. After the answer, the client asks the new leader for the removal. Without the wait, the
// removal could come so early that the old leader never learns of it: see Node.retire.
func TestMembershipRemovalOfLeaderHandsOverFirst(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		changes := b.leading(t)
		target := uint64(0)
		b.raft.transfer = func(_ context.Context, id uint64) error { target = id; return nil }
		start := time.Now()
		require.ErrorIs(t, b.RemoveMember(t.Context(), 1, api.Checked), raft.ErrNotLeader, "the new leader makes the change")
		require.Equal(t, graceTicks*b.cfg.TickInterval, time.Since(start))
		require.EqualValues(t, 3, target)
		require.Empty(t, *changes)
	})
}
