package raftnode

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/kvstore"
	"github.com/raft/raft/raftpb"
)

// ledBy returns the status of a leader with id 1 and the given number of followers. The remaining
// arguments are the ids of the followers that answer the leader.
func ledBy(others int, active ...uint64) raft.Status {
	st := raft.Status{BasicStatus: raft.BasicStatus{RaftState: raft.StateLeader, Lead: 1}}
	for id := uint64(1); id <= uint64(others)+1; id++ {
		st.Progress = append(st.Progress, raft.PeerStatus{ID: id, Match: 1, RecentActive: slices.Contains(active, id)})
	}
	return st
}

func TestMajorityKeptByChanges(t *testing.T) {
	add, move, promote := setting(9, "http://h:9", false), setting(3, "http://h:9", false), setting(3, "", false)
	of := func(voters ...uint64) *raftpb.ConfState { return &raftpb.ConfState{Voters: voters} }
	withLearner := &raftpb.ConfState{Voters: []uint64{1, 2}, Learners: []uint64{3}}
	for _, tt := range []struct {
		name   string
		conf   *raftpb.ConfState
		active []uint64
		make   change
		says   string // the expected error; empty if the change is allowed
	}{
		{"a new voter, three of three voters answer", of(1, 2, 3), []uint64{2, 3}, add, ""},
		{"a second new voter, but the first has never answered", of(1, 2, 3, 4), []uint64{2, 3}, add, "4 are unreachable"},
		{"a new voter in a cluster of one member", of(1), nil, add, "9 would be unreachable"},
		{"a new voter, four of five voters answer", of(1, 2, 3, 4, 5), []uint64{2, 3, 4}, add, "5 are unreachable"},
		{"a new learner, one voter is silent", of(1, 2, 3), []uint64{2}, setting(9, "http://h:9", true), ""},
		{"the promotion of a learner that answers", withLearner, []uint64{2, 3}, promote, ""},
		{"the promotion of a learner, one voter is silent", withLearner, []uint64{3}, promote, ""},
		{"the promotion of a silent learner, one voter is silent", withLearner, nil, promote, "2, 3 would be unreachable"},
		{"a new URL for a silent member", of(1, 2, 3), []uint64{2}, move, ""},
		{"a new URL for a member that answers, another is silent", of(1, 2, 3), []uint64{3}, move, "2, 3 would be unreachable"},
		{"a new URL, three of three voters answer", of(1, 2, 3), []uint64{2, 3}, move, ""},
		{"a new URL for the only voter", of(1), nil, setting(1, "http://h:9", false), ""},
		{"the removal of a member that answers, another is silent", of(1, 2, 3), []uint64{3}, removing(3), "its voters would be 1, 2, of which 2 would be unreachable"},
		{"the demotion of a member that answers, another is silent", of(1, 2, 3), []uint64{3}, setting(3, "", true), "2 would be unreachable"},
		{"the removal of the silent member", of(1, 2, 3), []uint64{3}, removing(2), ""},
		{"a removal, three of three voters answer", of(1, 2, 3), []uint64{2, 3}, removing(3), ""},
		{"the removal of the leader, another member is silent", of(1, 2, 3), []uint64{3}, removing(1), "2 would be unreachable"},
	} {
		benchCase(t, tt.name, func(t *testing.T, b *bench) {
			changes := b.leading(t)
			b.machine.conf.set(tt.conf)
			b.raft.status.set(ledBy(4, tt.active...))
			err := tt.make(b, within(t, time.Minute))
			if tt.says == "" {
				require.NoError(t, err)
				require.Len(t, *changes, 1)
				return
			}
			require.ErrorIs(t, err, ErrConflict)
			require.ErrorContains(t, err, tt.says)
			require.ErrorContains(t, err, "force=true")
			require.Empty(t, *changes)
		})
	}
}

func TestMajorityForcedChange(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		changes := b.leading(t)
		b.raft.status.set(ledBy(2, 3))
		require.NoError(t, b.RemoveMember(within(t, time.Minute), 3, api.Forced))
		require.NoError(t, b.SetMember(within(t, time.Minute), 9, "http://h:9", false, api.Forced))
		require.Len(t, *changes, 2)
	})
}

// Before the leader refuses a change for lack of a majority, it must wait for new answers from the
// voters. After each election timeout it forgets which voters were active, so for a moment healthy
// voters look silent.
func TestMajorityWaitsForAnswers(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		b.leading(t)
		b.raft.status.set(ledBy(2))
		start := time.Now()
		time.AfterFunc(electionTicks*b.cfg.TickInterval/2, func() { b.raft.status.set(ledBy(2, 2, 3)) })
		require.NoError(t, b.RemoveMember(within(t, time.Minute), 3, api.Checked))
		require.GreaterOrEqual(t, time.Since(start), electionTicks*b.cfg.TickInterval/2)

		b.raft.status.set(ledBy(2))
		time.AfterFunc(time.Millisecond, func() {
			b.raft.status.set(raft.Status{BasicStatus: raft.BasicStatus{RaftState: raft.StateFollower, Lead: 2}})
		})
		require.ErrorIs(t, b.RemoveMember(within(t, time.Minute), 2, api.Checked), raft.ErrNotLeader)
	})
}

func TestMajorityNeedsAnswerOfNewVoter(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		changes := b.leading(t)
		b.machine.conf.set(&raftpb.ConfState{Voters: []uint64{1, 2, 3, 4}})
		st := ledBy(3, 2, 3, 4) // a new voter counts as active at first, even if it has never answered
		st.Progress[3].Match = 0
		b.raft.status.set(st)
		err := b.SetMember(within(t, time.Minute), 9, "http://h:9", false, api.Checked)
		require.ErrorContains(t, err, "4 are unreachable")
		require.Empty(t, *changes)
	})
}

func TestMajorityNeedsConnection(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		changes := b.leading(t)
		b.raft.status.set(ledBy(2, 2, 3))
		b.transport.away.set(2)
		require.ErrorContains(t, b.RemoveMember(within(t, time.Minute), 3, api.Checked), "2 would be unreachable")
		require.Empty(t, *changes)
	})
}

// Of two concurrent changes, the second must be checked against the result of the first. Here, each
// change would be allowed alone. Together, they would cost the majority, or give two members the
// same URL.
func TestMajorityOfConcurrentChanges(t *testing.T) {
	for _, tt := range []struct {
		name    string
		learner bool
		url     func(id uint64) string
		says    string
	}{
		{"two new voters that have never answered", false, func(id uint64) string { return fmt.Sprint("http://h:", id) }, "are unreachable"},
		{"two learners at one URL", true, func(uint64) string { return "http://h:9" }, "is the peer URL of member"},
	} {
		benchCase(t, tt.name, func(t *testing.T, b *bench) {
			b.leading(t)
			b.raft.status.set(ledBy(2, 2, 3))
			take := b.raft.change
			b.raft.change = func(ctx context.Context, cc raftpb.ConfChangeI) error {
				time.Sleep(time.Second) // the second change arrives during this sleep, and must wait
				change := cc.(*raftpb.ConfChange)
				conf := &raftpb.ConfState{Voters: []uint64{1, 2, 3}}
				if tt.learner {
					conf.Learners = []uint64{change.NodeId}
				} else {
					conf.Voters = append(conf.Voters, change.NodeId)
				}
				b.raft.conf = conf
				added := kvstore.Member{ID: change.NodeId, URL: tt.url(change.NodeId)}
				b.machine.members.set(append(b.machine.members.get(), added))
				return take(ctx, cc)
			}
			errs := make(chan error, 2)
			for _, id := range []uint64{8, 9} {
				go func() { errs <- b.SetMember(within(t, time.Minute), id, tt.url(id), tt.learner, api.Checked) }()
			}
			first, second := <-errs, <-errs
			if first != nil { // the refused call may return sooner
				first, second = second, first
			}
			require.NoError(t, first)
			require.ErrorIs(t, second, ErrConflict)
			require.ErrorContains(t, second, tt.says)
		})
	}
}

func TestMajorityKeepsOnlyVoter(t *testing.T) {
	onBench(t, Config{}, func(t *testing.T, b *bench) {
		changes := b.leading(t)
		b.machine.conf.set(&raftpb.ConfState{Voters: []uint64{1}})
		for _, err := range []error{
			b.RemoveMember(t.Context(), 1, api.Forced), b.SetMember(t.Context(), 1, "", true, api.Forced),
		} {
			require.ErrorIs(t, err, ErrConflict)
			require.ErrorContains(t, err, "member 1 is the only voter")
		}
		require.Empty(t, *changes)
	})
}
