package raftfsm

import (
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// batching is a BatchingFSM whose results name the method that was called.
type batching struct{ raft.FSM }

func (batching) Apply(*raft.Log) any { return "Apply" }

func (batching) ApplyBatch(entries []*raft.Log) (results []any) {
	for _, entry := range entries {
		results = append(results, fmt.Sprintf("ApplyBatch %v %s", entry.Type, entry.Data))
	}
	return results
}

// overriding inherits ApplyBatch, so hashicorp/raft never calls its Apply.
type overriding struct{ batching }

func (overriding) Apply(*raft.Log) any { return "override" }

func TestBatchingFSMGetsCommandsThroughApplyBatch(t *testing.T) {
	for _, tc := range []struct {
		name string
		fsm  raft.FSM
		want string
	}{
		{"own ApplyBatch", batching{}, "ApplyBatch LogCommand x"},
		{"inherited ApplyBatch", overriding{}, "ApplyBatch LogCommand x"},
		{"ApplyBatch hidden as the manual advises", struct{ raft.FSM }{overriding{}}, "override"},
	} {
		for _, former := range []bool{false, true} {
			result := New(tc.fsm).Apply(Command{Data: []byte("x"), Former: former})
			assert.Equal(t, tc.want, result, "%s, Former: %v", tc.name, former)
		}
	}
}

type withoutResults struct{ raft.FSM }

func (withoutResults) ApplyBatch([]*raft.Log) []any { return nil }

func TestApplyBatchMustReturnOneResult(t *testing.T) {
	assert.PanicsWithValue(t, "raftfsm: ApplyBatch returned 0 results for one command", func() {
		New(withoutResults{}).Apply(Command{})
	})
}

// persisting is an FSM with a given Persist.
type persisting struct {
	*store
	persist func(raft.SnapshotSink) error
}

func (p persisting) Snapshot() (raft.FSMSnapshot, error) { return p, nil }

func (p persisting) Persist(sink raft.SnapshotSink) error { return p.persist(sink) }

func TestConcurrentSinksHaveDifferentIDs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ids := make(chan string, 3)
		finish := make(chan struct{})
		defer close(finish)
		m := New(persisting{newStore(), func(sink raft.SnapshotSink) error {
			ids <- sink.ID()
			<-finish
			return nil
		}})
		m.Resume(progressAfter(replica.Position{Index: 100, Term: 10}))
		m.At(replica.Position{Index: 7, Term: 2})
		m.Apply(Command{Time: int64(5 * time.Second)})
		for range cap(ids) {
			write, err := m.Snapshot()
			require.NoError(t, err)
			go func() { assert.NoError(t, write(io.Discard)) }()
		}
		assert.ElementsMatch(t, []string{"12-107-5000", "12-107-5001", "12-107-5002"}, []string{<-ids, <-ids, <-ids})
	})
}

func TestPersistMayStoreTheSinkID(t *testing.T) {
	writeID := func(sink raft.SnapshotSink) error {
		_, err := io.WriteString(sink, sink.ID())
		return err
	}
	synctest.Test(t, func(t *testing.T) {
		c := cluster{rafttest.NewCluster(t, 3, func(string) *Machine { return New(persisting{newStore(), writeID}) }, quiet)}
		c.set(t, "key", "new")
		backup(t, c.Member(1))
		require.NoError(t, c.Member(1).Verify(t.Context()), "an earlier snapshot of one member changes no id")

		files := newSnapshots(t)
		id, err := MoveBack(t.Context(), c.Member(1), files)
		require.NoError(t, err)
		_, file, err := files.Open(id)
		require.NoError(t, err)
		defer file.Close()
		written, err := io.ReadAll(file)
		require.NoError(t, err)
		assert.Equal(t, id, string(written))
	})
}
