package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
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

const (
	entryOverhead = 32       // about the bytes that the log needs for an entry, besides its data
	largeLog      = 64 << 20 // bytes
)

// snapshotIsDue waits until the log has grown by the size of the last snapshot. So however large the state is,
// snapshots cost about as much as the log does. A small state also waits for snapshotEvery entries, or a large log.
func (m *member) snapshotIsDue() bool {
	return m.logSize >= m.snapshotSize && (m.applied.Index-m.snapshotIndex >= m.snapshotEvery || m.logSize >= largeLog)
}

// writtenSnapshot is the outcome of a write in the background.
type writtenSnapshot struct {
	index uint64
	conf  *raftpb.ConfState
	size  int64
	err   error
}

// maybeSnapshot takes the state, its position and its ConfState together. Another goroutine writes the file.
func (m *member) maybeSnapshot() error {
	if m.writing != nil || !m.snapshotIsDue() {
		return nil
	}
	if err := m.state.Freeze(); err != nil {
		return err
	}
	at, conf, done := m.applied, m.conf, make(chan writtenSnapshot, 1)
	m.writing, m.logSize = done, 0
	m.tasks.Go(func() {
		file := &meter{ctx: m.running}
		err := m.dir.write(snapshotFile(at.Index), func(w io.Writer) error {
			file.w = w
			return encodeState(file, at, m.state)
		})
		done <- writtenSnapshot{index: at.Index, conf: conf, size: file.size, err: err}
	})
	return nil
}

// meter counts the bytes of a snapshot, and ends it when the member stops.
type meter struct {
	ctx  context.Context
	w    io.Writer
	size int64
}

func (m *meter) Write(p []byte) (int, error) {
	if err := m.ctx.Err(); err != nil {
		return 0, err
	}
	m.size += int64(len(p))
	return m.w.Write(p)
}

// finishSnapshot runs when the file is durable, so the log never refers to a missing one.
func (m *member) finishSnapshot(snap writtenSnapshot) error {
	if m.writing = nil; snap.err != nil {
		return snap.err
	}
	if err := m.batch.CreateSnapshot(m.group, snap.index, snap.conf, nil); err != nil {
		return err
	}
	// Keep the entries since the previous snapshot, for a follower that lags a little, or is still receiving that one.
	if err := m.batch.Compact(m.group, m.snapshotIndex); err != nil && !errors.Is(err, raft.ErrCompacted) {
		return err
	}
	if err := m.writeBatch(); err != nil {
		return err
	}
	m.snapshotIndex, m.snapshotSize = snap.index, snap.size
	m.removeOldSnapshots()
	return nil
}

// removeOldSnapshots spares newer files, whose snapshots may be about to arrive in a Ready.
func (m *member) removeOldSnapshots() {
	current := snapshotFile(m.snapshotIndex)
	m.tasks.Go(func() { // deleting a large file takes long
		m.dir.removeIf(func(name string) bool { return strings.HasPrefix(name, snapshotPrefix) && name < current })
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
	if m.writing != nil { // our own snapshot is older, so the log does not get it; but Restore must not overlap it
		own := <-m.writing
		if m.writing = nil; own.err != nil {
			return own.err
		}
	}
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
	m.snapshotIndex, m.snapshotSize, m.logSize = snap.Index, file.Size(), 0
	return m.changeState(func() (err error) {
		m.applied, err = decodeState(file, m.state)
		return err
	})
}

// encodeState writes the position as a line of JSON, and then the frozen state.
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
