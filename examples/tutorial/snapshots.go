package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// Step 7: snapshots and compaction. The log stores only a snapshot's index, term and ConfState.
// The state is in a file.

const snapshotPrefix = "snapshot-"

// snapshotFile returns names that sort by index.
func snapshotFile(index uint64) string { return fmt.Sprintf("%s%020d", snapshotPrefix, index) }

// maybeSnapshot writes the file first, so that the log never refers to a missing one.
func (m *member) maybeSnapshot() error {
	index := m.applied.Index
	if index-m.snapshotIndex < m.snapshotEvery {
		return nil
	}
	err := m.dir.write(snapshotFile(index), func(w io.Writer) error { return encodeState(w, m.applied, m.state) })
	if err != nil {
		return err
	}
	if err := m.batch.CreateSnapshot(m.group, index, m.conf, nil); err != nil {
		return err
	}
	// Keep some entries, so that a follower that lags a little needs no snapshot.
	if err := m.batch.Compact(m.group, index-m.snapshotEvery/2); err != nil {
		return err
	}
	if err := m.writeBatch(); err != nil {
		return err
	}
	m.snapshotIndex = index
	m.removeOldSnapshots()
	return nil
}

// removeOldSnapshots spares newer files, whose snapshots may be about to arrive in a Ready.
func (m *member) removeOldSnapshots() {
	m.dir.removeIf(func(name string) bool {
		return strings.HasPrefix(name, snapshotPrefix) && name < snapshotFile(m.snapshotIndex)
	})
}

func (m *member) sendSnapshot(msg *raftpb.Message) {
	index := msg.Snapshot.Metadata.Index
	file, err := m.dir.open(snapshotFile(index))
	if err == nil {
		m.sendFile(msg, file)
		return
	}
	m.node.ReportSnapshot(msg.To, raft.SnapshotFailure)
	// The file may be gone only if a newer snapshot has replaced it.
	if latest, _ := m.group.Snapshot(); latest.GetMetadata().GetIndex() <= index {
		m.stop(err)
	}
}

// ReceiveSnapshot is called by the transport. It leaves the state machine alone,
// because the core may still ignore this snapshot.
func (m *member) ReceiveSnapshot(_ context.Context, msg *raftpb.Message, body io.Reader) error {
	source := &transfer{body: body}
	err := m.dir.write(snapshotFile(msg.GetSnapshot().GetMetadata().GetIndex()), func(w io.Writer) error {
		_, err := io.Copy(w, source)
		return err
	})
	if err != nil && !source.broken {
		m.stop(err)
	}
	return err
}

// transfer tells an error of the network, after which the leader tries again, from one of the disk.
type transfer struct {
	body   io.Reader
	broken bool
}

func (t *transfer) Read(p []byte) (int, error) {
	n, err := t.body.Read(p)
	t.broken = err != nil && err != io.EOF
	return n, err
}

// install applies the snapshot of a saved Ready.
func (m *member) install(snap *raftpb.SnapshotMetadata) error {
	if err := m.restore(snap); err != nil {
		return err
	}
	m.proposals.failBefore(snap.Term+1, errUnknownOutcome) // the snapshot may include them
	m.updatePeers()
	m.removeOldSnapshots()
	return nil
}

// restore replaces the state, its position and its ConfState.
func (m *member) restore(snap *raftpb.SnapshotMetadata) error {
	file, err := m.dir.open(snapshotFile(snap.Index))
	if err != nil {
		return err
	}
	defer file.Close()
	m.conf = snap.ConfState // or our next snapshot would get outdated voters
	m.snapshotIndex = snap.Index
	return m.changeState(func() (err error) {
		m.applied, err = decodeState(file, m.state)
		return err
	})
}

// encodeState writes the position as a line of JSON, and then the state.
func encodeState(w io.Writer, at position, state stateMachine) error {
	if err := json.NewEncoder(w).Encode(at); err != nil {
		return err
	}
	return state.Snapshot(w)
}

func decodeState(file io.Reader, state stateMachine) (at position, err error) {
	r := bufio.NewReader(file)
	line, err := r.ReadBytes('\n')
	if err != nil {
		return at, err
	}
	if err := json.Unmarshal(line, &at); err != nil {
		return at, err
	}
	return at, state.Restore(r)
}
