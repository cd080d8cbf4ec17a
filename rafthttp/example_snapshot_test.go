package rafthttp_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/rafthttp"
	"github.com/raft/raft/raftpb"
)

// snapshotDir is a directory with one file for each snapshot. A file's name is the snapshot's index.
// The files are in the gzip format, for its checksum.
type snapshotDir string

func (d snapshotDir) path(index uint64) string {
	return filepath.Join(string(d), strconv.FormatUint(index, 10))
}

// write stores a snapshot durably. The file gets its name only when it is complete.
func (d snapshotDir) write(index uint64, state io.Reader) error {
	f, err := os.CreateTemp(string(d), "partial-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // has no effect after the rename
	content := gzip.NewWriter(f)
	_, err = io.Copy(content, state)
	if err := errors.Join(err, content.Close(), f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), d.path(index)); err != nil {
		return err
	}
	return d.sync()
}

func (d snapshotDir) sync() error {
	if runtime.GOOS == "windows" {
		return nil // it cannot sync a directory
	}
	dir, err := os.Open(string(d))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// open returns the state in a snapshot. Reading ends with io.EOF only if the checksum is right.
func (d snapshotDir) open(index uint64) (io.ReadCloser, error) {
	f, err := os.Open(d.path(index))
	if err != nil {
		return nil, err
	}
	content, err := gzip.NewReader(f)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("reading %s: %w", f.Name(), err), f.Close())
	}
	return snapshotReader{file: f, content: content}, nil
}

type snapshotReader struct {
	file    *os.File
	content *gzip.Reader
}

// Read ends the process if the file is corrupt. Otherwise a leader would try to send it forever.
func (r snapshotReader) Read(p []byte) (int, error) {
	n, err := r.content.Read(p)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, os.ErrClosed) {
		log.Fatalf("reading %s: %v", r.file.Name(), err)
	}
	return n, err
}

func (r snapshotReader) Close() error { return r.file.Close() }

// ReceiveSnapshot implements rafthttp.SnapshotSink. It leaves the state machine alone, because the
// core may still ignore this snapshot.
func (d snapshotDir) ReceiveSnapshot(_ context.Context, m *raftpb.Message, body io.Reader) error {
	return d.write(m.GetSnapshot().GetMetadata().GetIndex(), body)
}

// fileMember is a member whose snapshots are files. It never deletes them;
// docs/core/large-snapshots.md says when a real member may.
type fileMember struct {
	node      *raft.Node
	disk      *raft.MemoryStorage // a real member keeps its log in files, too
	snapshots snapshotDir
	transport *rafthttp.Transport
	http      *httptest.Server
	restored  chan string // describes the state after a restore

	// Only for the loop.
	state                  []byte // all commands, in place of a large state machine
	conf                   *raftpb.ConfState
	applied, snapshotIndex uint64
}

// startFileMember bootstraps a cluster of peers. Without peers, the member waits to be added.
func startFileMember(id uint64, dir string, peers []raft.Peer) (m *fileMember, err error) {
	m = &fileMember{disk: raft.NewMemoryStorage(), snapshots: snapshotDir(dir), restored: make(chan string, 1)}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	cfg := &raft.Config{ID: id, Storage: m.disk}
	if peers != nil {
		m.node, err = raft.StartNode(cfg, peers)
	} else {
		m.node, err = raft.RestartNode(cfg)
	}
	if err != nil {
		return nil, err
	}
	m.transport, err = rafthttp.New(rafthttp.Config{ID: id, ClusterID: 7, Raft: rafthttp.ForNode(m.node), Snapshots: m.snapshots})
	if err != nil {
		return nil, err
	}
	m.http = httptest.NewServer(m.transport.Handler())
	return m, nil
}

// send passes the messages of a Ready to the transport, and adds its file to each MsgSnap.
func (m *fileMember) send(msgs []*raftpb.Message) error {
	for i, msg := range msgs {
		if msg.Type != raftpb.MsgSnap {
			m.transport.Send(msgs[i : i+1])
			continue
		}
		file, err := m.snapshots.open(msg.Snapshot.Metadata.Index)
		if errors.Is(err, os.ErrNotExist) { // a real member may have deleted it for a newer one
			log.Printf("cannot send a snapshot to member %d: %v", msg.To, err)
			m.node.ReportSnapshot(msg.To, raft.SnapshotFailure) // the leader tries again
			continue
		}
		if err != nil {
			return err
		}
		m.transport.SendSnapshot(msg, file, -1) // closes the file, and reports the outcome
	}
	return nil
}

// run is the loop of a member. It ends when the node stops. To stay short, it writes and restores
// snapshots itself. With a large state, let one other goroutine save and apply all Readys, in order,
// so that ticks go on. It must call AckAppend and AckApply, and never Advance, which would also
// acknowledge a snapshot that is not loaded yet.
func (m *fileMember) run() error {
	ticks := time.Tick(10 * time.Millisecond)
	for {
		select {
		case <-ticks:
			m.node.Tick()
		case rd, ok := <-m.node.Ready():
			if !ok {
				return m.node.Err()
			}
			err := m.handle(rd)
			if errors.Is(err, raft.ErrStopped) { // the node has stopped in the middle of this Ready
				return m.node.Err()
			}
			if err != nil {
				return err
			}
			m.node.Advance()
		}
	}
}

func (m *fileMember) handle(rd raft.Ready) error {
	if err := m.send(rd.Messages); err != nil {
		return err
	}
	if err := m.disk.Save(rd.Snapshot, rd.Entries, rd.HardState); err != nil {
		return err
	}
	if rd.Snapshot != nil {
		if err := m.restore(rd.Snapshot.Metadata); err != nil {
			return err
		}
	}
	for _, e := range rd.CommittedEntries {
		if err := m.apply(e); err != nil {
			return err
		}
		m.applied = e.Index
	}
	if m.applied >= m.snapshotIndex+3 { // a real member waits for thousands of entries
		return m.takeSnapshot()
	}
	return nil
}

func (m *fileMember) apply(e *raftpb.Entry) error {
	if e.Type == raftpb.EntryNormal {
		m.state = append(m.state, e.Data...)
		return nil
	}
	change, err := raftpb.DecodeConfChange(e)
	if err != nil {
		return err
	}
	conf, err := m.node.ApplyConfChange(change)
	if errors.Is(err, raft.ErrConfChangeRefused) {
		return nil // a refused change has no effect on any member
	}
	if err != nil {
		return err
	}
	m.conf = conf
	return nil
}

// takeSnapshot writes the file first, so that the log never refers to a missing one.
func (m *fileMember) takeSnapshot() error {
	if err := m.snapshots.write(m.applied, bytes.NewReader(m.state)); err != nil {
		return err
	}
	if _, err := m.disk.CreateSnapshot(m.applied, m.conf, nil); err != nil {
		return err
	}
	m.snapshotIndex = m.applied
	return m.disk.Compact(m.applied)
}

// restore loads the file that ReceiveSnapshot has stored. A member with its log on disk also calls
// it before a restart, for the stored snapshot.
func (m *fileMember) restore(meta *raftpb.SnapshotMetadata) error {
	file, err := m.snapshots.open(meta.Index)
	if err != nil {
		return err
	}
	defer file.Close()
	state, err := io.ReadAll(file)
	if err != nil {
		return err
	}
	m.state = state
	m.conf = meta.ConfState // or the next snapshot would get outdated voters
	m.applied = meta.Index
	m.snapshotIndex = meta.Index
	select {
	case m.restored <- fmt.Sprintf("snapshot %d, with %d bytes", meta.Index, len(state)):
	default:
	}
	return nil
}

func (m *fileMember) stop() {
	m.transport.Stop()
	m.node.Stop()
	m.http.Close()
}

// Member 1 writes its state to a file, and compacts its log. Then member 2 joins, and gets that
// file as a stream.
func ExampleTransport_SendSnapshot() {
	check := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	dir, err := os.MkdirTemp("", "snapshots")
	check(err)
	defer os.RemoveAll(dir)
	var loops sync.WaitGroup
	defer loops.Wait()

	one, err := startFileMember(1, filepath.Join(dir, "1"), []raft.Peer{{ID: 1}})
	check(err)
	defer one.stop()
	two, err := startFileMember(2, filepath.Join(dir, "2"), nil)
	check(err)
	defer two.stop()
	check(one.transport.AddPeer(2, two.http.URL))
	check(two.transport.AddPeer(1, one.http.URL))
	loops.Go(func() { check(one.run()) })
	loops.Go(func() { check(two.run()) })

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_, err = one.node.ReadIndex(ctx) // waits until there is a leader
	check(err)
	check(one.node.Propose(ctx, make([]byte, 1<<20)))
	check(one.node.WaitApplied(ctx, one.node.Status().LastIndex))

	check(one.node.ProposeConfChange(ctx, &raftpb.ConfChange{Type: raftpb.ConfChangeAddLearnerNode, NodeId: 2}))
	select {
	case state := <-two.restored:
		fmt.Println("2 restored", state)
	case <-ctx.Done():
		fmt.Println("2 got no snapshot")
	}
	// Output: 2 restored snapshot 3, with 1048576 bytes
}
