package raftgrpc_test

import (
	"context"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/raft/raft"
	"github.com/raft/raft/raftgrpc"
	"github.com/raft/raft/raftpb"
)

// Three members of the core elect a leader. examples/tutorial adds a log on disk, snapshots and membership changes.
func ExampleNew() {
	listeners, addresses := listenOnLoopback(3)
	ctx, elected := context.WithCancel(context.Background())
	defer elected()
	var members sync.WaitGroup
	for id, listener := range listeners {
		storage := raft.NewMemoryStorage()
		node, err := raft.StartNode(&raft.Config{ID: id, Storage: storage}, []raft.Peer{{ID: 1}, {ID: 2}, {ID: 3}})
		check(err)
		defer node.Stop()

		server := grpc.NewServer()
		defer server.Stop()
		transport, err := raftgrpc.New(server, raftgrpc.Config{ID: id, ClusterID: 7, Plaintext: true, Raft: raftgrpc.ForNode(node)})
		check(err)
		defer transport.Stop()
		for peer, address := range addresses {
			if peer != id {
				check(transport.AddPeer(peer, address))
			}
		}
		// Register your own services here.
		go server.Serve(listener)

		members.Go(func() {
			for ticks := time.Tick(20 * time.Millisecond); ; {
				select {
				case <-ctx.Done():
					return
				case <-ticks:
					node.Tick()
				case rd := <-node.Ready():
					transport.Send(rd.Messages)
					check(storage.Save(rd.Snapshot, rd.Entries, rd.HardState))
					for _, e := range rd.CommittedEntries {
						if e.Type == raftpb.EntryNormal { // a leader's first entry
							elected()
							continue
						}
						change, err := raftpb.DecodeConfChange(e)
						check(err)
						_, err = node.ApplyConfChange(change)
						check(err)
					}
					node.Advance()
				}
			}
		})
	}
	members.Wait()
	fmt.Println("a leader has committed an entry")
	// Output: a leader has committed an entry
}
