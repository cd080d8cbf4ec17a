package rafthttp_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net/http/httptest"
	"os"
	"sync"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/rafthttp"
	"github.com/raft/raft/raftpb"
)

// server is one member of a cluster, with all its parts.
type server struct {
	node      *raft.Node
	disk      *raft.MemoryStorage // a real member keeps its log in files
	peers     *rafthttp.NodeAdapter
	transport *rafthttp.Transport
	http      *httptest.Server
	applied   chan string // gets the applied commands, in place of a state machine
}

// startServer starts a member of a new cluster. peers lists all members of the cluster.
func startServer(id uint64, peers []raft.Peer) (*server, error) {
	s := &server{disk: raft.NewMemoryStorage(), applied: make(chan string, 100)}
	// Without a Logger, misuse of the core and dropped proposals go unnoticed.
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	var err error
	if s.node, err = raft.StartNode(&raft.Config{ID: id, Storage: s.disk, Logger: logger}, peers); err != nil {
		return nil, err
	}
	s.peers = rafthttp.ForNode(s.node)
	if s.transport, err = rafthttp.New(rafthttp.Config{ID: id, ClusterID: 7, Raft: s.peers, Logger: logger}); err != nil {
		return nil, err
	}
	s.http = httptest.NewServer(s.transport.Handler())
	return s, nil
}

// run is the loop of a member. It ends with ctx, or when the node stops.
func (s *server) run(ctx context.Context) error {
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
			s.node.Tick()
		case rd, ok := <-s.node.Ready():
			if !ok {
				return s.node.Err()
			}
			s.transport.Send(rd.Messages)
			if err := s.disk.Save(rd.Snapshot, rd.Entries, rd.HardState); err != nil {
				return err
			}
			if rd.Snapshot != nil { // a real state machine loads rd.Snapshot.Data here
				s.setMembers(rd.Snapshot.Metadata.ConfState)
			}
			for _, e := range rd.CommittedEntries {
				if err := s.apply(e); err != nil {
					return err
				}
			}
			s.node.Advance()
		}
	}
}

func (s *server) apply(e *raftpb.Entry) error {
	if e.Type == raftpb.EntryNormal {
		if len(e.Data) > 0 { // a new leader begins with an empty entry
			s.applied <- string(e.Data)
		}
		return nil
	}
	change, err := raftpb.DecodeConfChange(e)
	if err != nil {
		return err
	}
	members, err := s.node.ApplyConfChange(change)
	if errors.Is(err, raft.ErrConfChangeRefused) {
		return nil // a refused change has no effect on any member
	}
	if err != nil {
		return err
	}
	s.setMembers(members)
	return nil
}

// setMembers closes the connections to removed members. When such a member reconnects, it learns
// that it was removed.
func (s *server) setMembers(members *raftpb.ConfState) {
	for _, id := range s.peers.SetMembers(members) {
		s.transport.RemovePeer(id)
	}
}

func (s *server) stop() {
	s.transport.Stop()
	s.node.Stop()
	s.http.Close()
}

// This example runs three members in one process. They are connected over loopback.
func ExampleForNode() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	peers := []raft.Peer{{ID: 1}, {ID: 2}, {ID: 3}}
	servers := make([]*server, len(peers))
	for i, p := range peers {
		s, err := startServer(p.ID, peers)
		if err != nil {
			log.Fatal(err)
		}
		defer s.stop()
		servers[i] = s
	}
	var loops sync.WaitGroup
	defer loops.Wait()
	defer cancel()
	for i, s := range servers {
		for k, other := range servers {
			if i == k {
				continue
			}
			if err := s.transport.AddPeer(peers[k].ID, other.http.URL); err != nil {
				log.Fatal(err)
			}
		}
		loops.Go(func() {
			if err := s.run(ctx); err != nil {
				log.Print(err)
			}
		})
	}

	// Any member takes proposals. A proposal is refused while there is no leader, and may be
	// lost with a connection. So it is repeated until it is applied.
	for done := false; !done; {
		if err := servers[0].node.Propose(ctx, []byte("hello")); err != nil && !errors.Is(err, raft.ErrProposalDropped) {
			log.Fatal(err)
		}
		select {
		case command := <-servers[0].applied:
			fmt.Println("1 applied", command)
			done = true
		case <-time.After(100 * time.Millisecond):
		}
	}
	fmt.Println("2 applied", <-servers[1].applied)
	fmt.Println("3 applied", <-servers[2].applied)
	// Output:
	// 1 applied hello
	// 2 applied hello
	// 3 applied hello
}
