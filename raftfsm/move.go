package raftfsm

import (
	"bufio"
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

// ErrUsed is returned by [Move] if the target cluster is not empty: it has already applied a command, or received
// an earlier Move.
var ErrUsed = errors.New("the new cluster already contains data, which the migration would erase")

var (
	errNotNew = errors.New("migration refused: the new cluster may already contain data, because its snapshot or " +
		"digest differs from that of an empty FSM. Start the new cluster with empty data directories")
	errNoFiles = errors.New("the snapshot store has no snapshots: open the store on the parent of the \"snapshots\" directory")
	errStale   = errors.New("the newest snapshot is missing the last writes: call Barrier and Snapshot on the " +
		"old leader, and copy that leader's snapshots again")
	errWrongEnd = errors.New("the snapshot is newer than the end position passed to Move: stop writes to the old " +
		"cluster, then pass the old leader's current LastIndex and CurrentTerm as the end position")
	errNoBytes = errors.New("the newest snapshot is empty: copy the old leader's snapshots again, and check the FSM's " +
		"Persist method. If the old cluster really has no data, skip Move")
	errNotEmpty = errors.New("the target snapshot store is not empty, and a new snapshot could evict existing ones: use an empty store")
)

// Move migrates the state of a hashicorp/raft cluster to the new, unused cluster that m belongs to. The argument
// from is the old leader's snapshot store, and Move restores its newest snapshot, which must not be empty.
//
// end must hold the old leader's LastIndex and CurrentTerm after the last write. If your application adds an offset
// to Log.Term, add the same offset to end.Term. scratch must wrap a new FSM, and is used to validate the snapshot.
// M is *Machine, or a type that embeds it.
//
// Move checks that the new cluster is unused, but not atomically with the restore. So no client or other Move may
// write to the cluster during the call.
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
		return fmt.Errorf("migrating the state up to index %d: %w", end.Index, errStale)
	}
	if newestFirst[0].Index > end.Index {
		return fmt.Errorf("migrating the state up to index %d, from a snapshot at index %d: %w", end.Index, newestFirst[0].Index, errWrongEnd)
	}
	meta, state, err := from.Open(newestFirst[0].ID)
	if err != nil {
		return err
	}
	defer state.Close()
	content := bufio.NewReader(state)
	if _, err := content.Peek(1); err == io.EOF {
		return errNoBytes
	} else if err != nil {
		return err
	}
	last := replica.Position{Index: meta.Index, Term: max(meta.Term, end.Term)}
	var header bytes.Buffer
	if err := writeProgress(&header, progressAfter(last)); err != nil {
		return err
	}
	return m.RestoreRaw(ctx, io.MultiReader(&header, content), scratch)
}

// MoveBack exports the state for a migration back to hashicorp/raft. It writes a snapshot to the given store, which
// must be empty, and returns the snapshot's id. Pass the results of to.Open(id) to hashicorp's Raft.Restore. The
// hashicorp/raft cluster then assigns log indexes above the snapshot's Index. But it keeps its own term, so the FSM
// may see lower values of Log.Term than before the migration.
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
