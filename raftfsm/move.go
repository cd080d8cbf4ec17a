package raftfsm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raft/raft/replica"
)

type wrapping interface {
	replica.Machine[Command, any]
	wrapper() *Machine
}

func (m *Machine) wrapper() *Machine { return m }

// ErrUsed is the error of Move for a cluster that has had a command or a move.
var ErrUsed = errors.New("the new cluster has a state, which a move would erase")

var (
	errNotNew   = errors.New("the new cluster may have a state, because its snapshot or digest differs from that of a new FSM: start it with empty directories")
	errNoFiles  = errors.New("the store has no snapshots: open the parent of the directory snapshots")
	errStale    = errors.New("no snapshot has the last writes: call Barrier and Snapshot on the old leader, and copy its snapshots again")
	errWrongEnd = errors.New("the snapshot is past the given end: stop the writes, and note LastIndex and CurrentTerm again")
	errNotEmpty = errors.New("the store has snapshots, which a new one would displace")
)

// Move copies the newest snapshot of the old leader to an unused cluster. scratch wraps a new FSM.
// M is *Machine, or a type that embeds one.
// end has that leader's LastIndex and CurrentTerm after the last write. If your program adds to Log.Term, add the same here.
//
// The check and the copy are two steps, so no client or other move may write meanwhile.
func Move[M wrapping](ctx context.Context, m *replica.Member[M, Command, any], from raft.SnapshotStore, end replica.Position, scratch M) error {
	if err := requireUnused(ctx, m, scratch); err != nil {
		return err
	}
	newestFirst, err := from.List()
	if err != nil {
		return err
	}
	if len(newestFirst) == 0 {
		return errNoFiles
	}
	if newestFirst[0].Index < end.Index {
		return fmt.Errorf("moving up to index %d: %w", end.Index, errStale)
	}
	if newestFirst[0].Index > end.Index {
		return fmt.Errorf("moving up to index %d, with a snapshot at %d: %w", end.Index, newestFirst[0].Index, errWrongEnd)
	}
	meta, state, err := from.Open(newestFirst[0].ID)
	if err != nil {
		return err
	}
	defer state.Close()
	last := replica.Position{Index: meta.Index, Term: max(meta.Term, end.Term)}
	var header bytes.Buffer
	if err := writeProgress(&header, progressAfter(last)); err != nil {
		return err
	}
	return m.Restore(ctx, io.MultiReader(&header, state), scratch)
}

// MoveBack writes the state to an empty store, and returns the snapshot's id. Give the results of to.Open(id) to
// Raft.Restore, which goes on above the snapshot's Index, but not above its Term.
func MoveBack[M wrapping](ctx context.Context, m *replica.Member[M, Command, any], to raft.SnapshotStore) (id string, err error) {
	existing, err := to.List()
	if err != nil {
		return "", err
	}
	if len(existing) > 0 {
		return "", errNotEmpty
	}
	var last replica.Position
	var snapshot raft.FSMSnapshot
	readErr := m.Read(ctx, func(outer M) {
		w := outer.wrapper()
		last = w.progress.orDefault(time.Now(), w.at.Index).Last
		snapshot, err = w.capture()
	})
	if err := errors.Join(readErr, err); err != nil {
		return "", err
	}
	defer snapshot.Release()
	file, err := to.Create(raft.SnapshotVersionMax, last.Index, last.Term, raft.Configuration{}, 0, nil)
	if err != nil {
		return "", err
	}
	if err := persist(snapshot, file, file.ID()); err != nil {
		return "", errors.Join(err, file.Cancel())
	}
	return file.ID(), file.Close()
}
