package rafthttp_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/rafthttp"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// durableMember joins a raft.Node, a log on disk and a transport. It never compacts its log, and the
// members of its cluster never change.
type durableMember struct {
	disk      *raftlog.Log
	group     *raftlog.Group
	batch     raftlog.Batch // the records for the next sync
	node      *raft.Node
	transport *rafthttp.Transport
	words     sync.Map // the state machine: a set of words
}

// openMember starts the member in dir. urls has the URLs of members 1, 2 and so on.
func openMember(dir string, id uint64, urls []string) (*durableMember, error) {
	// Without a Logger, misuse of the core and dropped proposals go unnoticed.
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	disk, err := raftlog.Open(dir, raftlog.Options{Logger: logger})
	if err != nil {
		return nil, err
	}
	m := &durableMember{disk: disk, group: disk.Group(1)}
	if m.node, err = startNode(m.group, id, len(urls), logger); err != nil {
		return nil, errors.Join(err, disk.Close())
	}
	m.transport, err = rafthttp.New(rafthttp.Config{
		ID: id, ClusterID: 7, Raft: rafthttp.ForNode(m.node), AdvertiseURL: urls[id-1], Logger: logger,
	})
	if err != nil {
		m.node.Stop()
		return nil, errors.Join(err, disk.Close())
	}
	for i, url := range urls {
		if peer := uint64(i + 1); peer != id {
			if err := m.transport.AddPeer(peer, url); err != nil {
				return nil, errors.Join(err, m.close())
			}
		}
	}
	return m, nil
}

// startNode continues from the log, or begins a cluster of so many members.
func startNode(group *raftlog.Group, id uint64, members int, logger *slog.Logger) (*raft.Node, error) {
	stored, _, err := group.InitialState()
	if err != nil {
		return nil, err
	}
	snap, err := lastSnapshot(group)
	if err != nil {
		return nil, err
	}
	// A program that takes snapshots restores its state machine from snap here, and in storeAndApply.
	cfg := &raft.Config{ID: id, Storage: group, Applied: snap.GetMetadata().GetIndex(), Logger: logger}
	if stored.GetTerm() > 0 {
		return raft.RestartNode(cfg) // hands out the committed entries after Applied again
	}
	peers := make([]raft.Peer, members)
	for i := range peers {
		peers[i].ID = uint64(i + 1)
	}
	return raft.StartNode(cfg, peers)
}

// lastSnapshot returns the snapshot from which the member starts, or nil if there is none yet.
func lastSnapshot(group *raftlog.Group) (*raftpb.Snapshot, error) {
	snap, err := group.Snapshot()
	if err != nil && !errors.Is(err, raft.ErrSnapshotTemporarilyUnavailable) {
		return nil, err
	}
	// Snapshot also returns that error if the log was compacted too far. A start would then skip commands.
	first, err := group.FirstIndex()
	if err != nil {
		return nil, err
	}
	if first > snap.GetMetadata().GetIndex()+1 {
		return nil, fmt.Errorf("the log begins at %d, and no snapshot covers the entries before", first)
	}
	return snap, nil
}

// run is the loop of a member. Another goroutine writes, so that ticks and heartbeats go on while
// the disk is slow.
func (m *durableMember) run(ctx context.Context) error {
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	var writer sync.WaitGroup
	defer writer.Wait()
	var waiting []raft.Ready // the next write stores all of them, with one sync
	busy, done := false, make(chan error, 1)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
			m.node.Tick()
		case err := <-done:
			if err != nil {
				return err
			}
			busy = false
		case rd, ok := <-m.node.Ready():
			if !ok {
				return m.node.Err()
			}
			m.transport.Send(rd.Messages)
			waiting = append(waiting, rd)
		}
		if !busy && len(waiting) > 0 {
			readys := waiting
			busy, waiting = true, nil
			writer.Go(func() { done <- m.storeAndApply(readys) })
		}
	}
}

func (m *durableMember) storeAndApply(readys []raft.Ready) error {
	mustSync := false
	for _, rd := range readys {
		if err := m.batch.Save(m.group, rd.Snapshot, rd.Entries, rd.HardState); err != nil {
			return err
		}
		mustSync = mustSync || rd.MustSync
	}
	if mustSync { // else the records are written with the next ones
		if err := m.disk.Write(&m.batch); err != nil {
			return err
		}
		m.batch.Reset()
	}
	m.node.AckAppend(readys[len(readys)-1].Mark)
	for _, rd := range readys {
		if rd.Snapshot != nil {
			// A program that takes snapshots replaces its state, applied index and ConfState here, and
			// passes the snapshot's index to AckApply.
			return errors.New("this example cannot restore a snapshot")
		}
		for _, e := range rd.CommittedEntries {
			if err := m.apply(e); err != nil {
				return err
			}
		}
	}
	return nil
}

func (m *durableMember) apply(e *raftpb.Entry) error {
	switch {
	case e.Type != raftpb.EntryNormal: // the first entries add the members
		change, err := raftpb.DecodeConfChange(e)
		if err != nil {
			return err
		}
		if _, err := m.node.ApplyConfChange(change); err != nil && !errors.Is(err, raft.ErrConfChangeRefused) {
			return err
		}
	case len(e.Data) > 0: // a new leader begins with an empty entry
		m.words.Store(string(e.Data), true)
	}
	m.node.AckApply(e.Index)
	return nil
}

func (m *durableMember) has(word string) bool {
	_, ok := m.words.Load(word)
	return ok
}

// add proposes a word until this member has applied it. A proposal may be lost, and a repetition
// does not change a set.
func (m *durableMember) add(ctx context.Context, word string) error {
	for !m.has(word) {
		if err := m.node.Propose(ctx, []byte(word)); err != nil && !errors.Is(err, raft.ErrProposalDropped) {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
	return nil
}

// close is called after run has returned.
func (m *durableMember) close() error {
	m.transport.Stop()
	m.node.Stop()
	return m.disk.Close()
}

// withCluster runs three members below dir until use returns.
func withCluster(dir string, use func(context.Context, []*durableMember) error) error {
	var urls []string
	var muxes [3]http.ServeMux
	for i := range muxes {
		server := httptest.NewServer(&muxes[i])
		defer server.Close()
		urls = append(urls, server.URL)
	}
	var members []*durableMember
	for i := range muxes {
		m, err := openMember(filepath.Join(dir, fmt.Sprint(i+1)), uint64(i+1), urls)
		if err != nil {
			return err
		}
		defer m.close()
		muxes[i].Handle(rafthttp.Path, m.transport.Handler())
		members = append(members, m)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	ended := make(chan error)
	for _, m := range members {
		go func() { ended <- m.run(ctx) }()
	}
	err := use(ctx, members)
	cancel()
	for range members {
		err = errors.Join(err, <-ended)
	}
	return err
}

// This example runs three members with their logs in package raftlog. It stops all of them, and
// starts them again from their directories.
func Example_durable() {
	dir, err := os.MkdirTemp("", "cluster")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	for i, word := range []string{"before", "after"} {
		err := withCluster(dir, func(ctx context.Context, members []*durableMember) error {
			m := members[i]
			err := m.add(ctx, word)
			fmt.Printf("member %d has before: %v, after: %v\n", i+1, m.has("before"), m.has("after"))
			return err
		})
		if err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// member 1 has before: true, after: false
	// member 2 has before: true, after: true
}
