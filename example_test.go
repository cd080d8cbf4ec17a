package raft_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// start starts a member whose state machine is in memory. peers is nil for a member that joins a running cluster.
func start(id uint64, disk raft.Storage, peers []raft.Peer, restore func(*raftpb.Snapshot)) (*raft.Node, error) {
	// Without a Logger, the core cannot tell you about mistakes in your loop.
	cfg := &raft.Config{ID: id, Storage: disk, Logger: slog.Default()}
	switch snap, err := disk.Snapshot(); {
	case err == nil:
		restore(snap)
		cfg.Applied = snap.GetMetadata().GetIndex() // or earlier commands are applied twice
	case !errors.Is(err, raft.ErrSnapshotTemporarilyUnavailable):
		return nil, err
	}
	// That error means "no snapshot yet" only if the log is still complete.
	first, err := disk.FirstIndex()
	if err != nil {
		return nil, err
	}
	if first > cfg.Applied+1 {
		return nil, fmt.Errorf("the log is compacted up to %d, beyond its snapshot: replace this member", first-1)
	}
	stored, _, err := disk.InitialState()
	if err != nil {
		return nil, err
	}
	if stored.GetTerm() == 0 && peers != nil {
		return raft.StartNode(cfg, peers)
	}
	return raft.RestartNode(cfg)
}

// drive runs a member until ctx ends or the member stops. The caller supplies the state machine
// and the transport, which fills inbox and implements send.
//
// Its log is in memory, and is never compacted. For a real cluster, copy examples/tutorial.
func drive(ctx context.Context, node *raft.Node, disk *raft.MemoryStorage, inbox <-chan *raftpb.Message,
	send func([]*raftpb.Message), restore func(*raftpb.Snapshot), apply func(data []byte)) error {
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
			node.Tick()
		case m := <-inbox:
			_ = node.Step(ctx, m) // a message that is refused changes nothing
		case rd, ok := <-node.Ready():
			if !ok {
				return node.Err()
			}
			send(rd.Messages) // at once: messages that must wait for a write come in a later Ready
			if err := disk.Save(rd.Snapshot, rd.Entries, rd.HardState); err != nil {
				return err
			}
			if rd.Snapshot != nil {
				restore(rd.Snapshot)
			}
			for _, e := range rd.CommittedEntries {
				if e.Type == raftpb.EntryNormal {
					apply(e.Data) // the first entry of a leader is empty
				} else if cc, err := raftpb.DecodeConfChange(e); err != nil {
					return err
				} else if _, err := node.ApplyConfChange(cc); errors.Is(err, raft.ErrConfChangeRefused) {
					log.Printf("change at %d has no effect: %v", e.Index, err)
				} else if err != nil {
					return err // the node has stopped: apply nothing after this change
				}
			}
			node.Advance()
		}
	}
}

// Three members in one process, each run by drive. The network is a channel for each member. If a
// channel is full, messages are lost.
func ExampleNode() {
	ctx, stop := context.WithCancel(context.Background())
	network := map[uint64]chan *raftpb.Message{}
	for id := range uint64(3) {
		network[id+1] = make(chan *raftpb.Message, 1000)
	}
	send := func(msgs []*raftpb.Message) {
		for _, m := range msgs {
			select {
			case network[m.To] <- m:
			default:
			}
		}
	}
	applied := make(chan string, 100)
	apply := func(data []byte) {
		if len(data) > 0 {
			applied <- string(data)
		}
	}
	restore := func(*raftpb.Snapshot) {} // no log is compacted, so no member needs a snapshot

	var members sync.WaitGroup
	var node *raft.Node
	for id, inbox := range network {
		disk := raft.NewMemoryStorage()
		n, err := start(id, disk, []raft.Peer{{ID: 1}, {ID: 2}, {ID: 3}}, restore)
		check(err)
		defer n.Stop()
		members.Go(func() { _ = drive(ctx, n, disk, inbox, send, restore, apply) })
		node = n // any of the members: followers forward proposals
	}

	// A proposal is refused while there is no leader, and may be lost when a leader fails. So this
	// loop proposes until the command is applied. As a result, the command may be applied twice.
	for done := false; !done; {
		if err := node.Propose(ctx, []byte("hello")); err != nil && !errors.Is(err, raft.ErrProposalDropped) {
			log.Fatal(err)
		}
		select {
		case data := <-applied:
			fmt.Println("applied", data)
			done = true
		case <-time.After(100 * time.Millisecond):
		}
	}
	stop()
	members.Wait()
	// Output: applied hello
}

// The smallest cluster has one member. It elects itself, and commits proposals once they are
// stored. After a restart, it continues from its storage. The state machine was in memory, so all
// entries are handed out again. If your state machine is on disk, set Config.Applied to its applied
// index.
func ExampleRawNode() {
	disk := raft.NewMemoryStorage()
	node, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: disk})
	check(err)
	check(node.Bootstrap([]raft.Peer{{ID: 1}}))
	work(node, disk)
	check(node.Campaign())
	work(node, disk)
	check(node.Propose([]byte("hello")))
	work(node, disk)

	node, err = raft.NewRawNode(&raft.Config{ID: 1, Storage: disk}) // a restart needs no Bootstrap
	check(err)
	fmt.Printf("restarted: term %d, commit %d\n", node.Status().Term, node.Status().Commit)
	work(node, disk)
	// Output:
	// 1: member added
	// 3: hello
	// restarted: term 2, commit 3
	// 1: member added
	// 3: hello
}

// The example delivers the messages of three members. Nothing depends on time or random numbers.
func ExampleRawNode_Campaign() {
	c := newCluster(1, 2, 3)
	check(c[2].Campaign())
	c.settle()
	check(c[3].Propose([]byte("hello"))) // a follower forwards it
	c.settle()
	for _, id := range []uint64{1, 2, 3} {
		s := c[id].Status()
		fmt.Printf("%d is %v in term %d, has applied %q\n", id, s.RaftState, s.Term, c[id].log)
	}
	// Output:
	// 1 is follower in term 2, has applied ["hello"]
	// 2 is leader in term 2, has applied ["hello"]
	// 3 is follower in term 2, has applied ["hello"]
}

// A linearizable read sees every write that was acknowledged before the read began. The read gets
// an index, and waits until the state machine has applied that index.
func ExampleRawNode_ReadIndex() {
	c := newCluster(1, 2, 3)
	check(c[1].Campaign())
	c.settle()
	check(c[1].Propose([]byte("hello")))
	c.settle()

	id, err := c[3].ReadIndex() // any member can do this
	check(err)
	c.settle()
	for _, s := range c[3].states {
		check(s.Err)
		if s.ID == id && c[3].Status().Applied >= s.Index {
			fmt.Printf("read %q\n", c[3].log)
		}
	}
	// Output: read ["hello"]
}

// A new member first joins as a learner, which gets the log but has no vote. Then it becomes a
// voter in place of another member.
func ExampleRawNode_ProposeConfChange() {
	c := newCluster(1, 2, 3)
	check(c[1].Campaign())
	c.settle()

	c.add(4) // with an empty storage, and without Bootstrap
	check(c[1].ProposeConfChange(&raftpb.ConfChange{Type: raftpb.ConfChangeAddLearnerNode, NodeId: 4}))
	c.settle()
	fmt.Println(raftpb.DescribeConfState(c[4].Status().Config))

	// Two changes at once need a joint configuration, which ends automatically. A real program first
	// checks that the learner has caught up, and that a majority of the new voters is alive.
	check(c[1].ProposeConfChange(&raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{
		{Type: raftpb.ConfChangeAddNode, NodeId: 4},
		{Type: raftpb.ConfChangeRemoveNode, NodeId: 2},
	}}))
	c.settle()
	fmt.Println(raftpb.DescribeConfState(c[4].Status().Config))
	// Output:
	// voters:[1 2 3] learners:[4]
	// voters:[1 3 4]
}

// Storage and state machine work in parallel, and acknowledge their parts of a Ready separately. So
// during a slow write, a member can still send heartbeats and apply earlier Readys.
func ExampleNode_AckAppend() {
	disk := raft.NewMemoryStorage()
	node, err := raft.StartNode(&raft.Config{ID: 1, Storage: disk}, []raft.Peer{{ID: 1}})
	check(err)
	writes, commits := make(chan raft.Ready, 100), make(chan raft.Ready, 100)
	var parts sync.WaitGroup
	parts.Go(func() {
		defer close(writes)
		for rd := range node.Ready() {
			// There are no rd.Messages to send, because the cluster has only one member.
			writes <- rd
		}
	})
	parts.Go(func() {
		defer close(commits)
		for rd := range writes { // keep this order; several writes may be combined
			check(disk.Save(rd.Snapshot, rd.Entries, rd.HardState))
			node.AckAppend(rd.Mark)
			commits <- rd // only now: a configuration change or a snapshot must wait for this write
		}
	})
	applied := make(chan string, 1)
	parts.Go(func() {
		for rd := range commits {
			if rd.Snapshot != nil {
				// A program that takes snapshots restores this one here, and passes its index to AckApply.
				log.Fatal("this example cannot restore a snapshot")
			}
			for _, e := range rd.CommittedEntries {
				if e.Type != raftpb.EntryNormal {
					cc, err := raftpb.DecodeConfChange(e)
					check(err)
					_, err = node.ApplyConfChange(cc)
					check(err)
				} else if len(e.Data) > 0 {
					applied <- string(e.Data)
				}
				node.AckApply(e.Index)
			}
		}
	})

	parts.Go(func() { // the clock never waits for the other parts
		ticker := time.NewTicker(10 * time.Millisecond)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				node.Tick()
			case <-node.Done():
				return
			}
		}
	})

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_, err = node.ReadIndex(ctx) // waits until there is a leader
	check(err)
	check(node.Propose(ctx, []byte("hello")))
	fmt.Println("applied", <-applied)
	node.Stop()
	parts.Wait()
	// Output: applied hello
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// work handles Readys until there are none left, and prints the applied entries.
func work(node *raft.RawNode, disk *raft.MemoryStorage) {
	for node.HasReady() {
		rd, err := node.Ready()
		check(err)
		check(disk.Save(rd.Snapshot, rd.Entries, rd.HardState))
		for _, e := range rd.CommittedEntries {
			if e.Type != raftpb.EntryNormal {
				cc, err := raftpb.DecodeConfChange(e)
				check(err)
				_, err = node.ApplyConfChange(cc)
				check(err)
				fmt.Printf("%d: member added\n", e.Index)
			} else if len(e.Data) > 0 { // a leader's first entry is empty
				fmt.Printf("%d: %s\n", e.Index, e.Data)
			}
		}
		node.Advance()
	}
}

// cluster holds members by their ids.
type cluster map[uint64]*member

type member struct {
	*raft.RawNode
	disk   *raft.MemoryStorage
	log    []string // the applied commands
	states []raft.ReadState
}

func newCluster(ids ...uint64) cluster {
	c := cluster{}
	var peers []raft.Peer
	for _, id := range ids {
		c.add(id)
		peers = append(peers, raft.Peer{ID: id})
	}
	for _, m := range c {
		check(m.Bootstrap(peers))
	}
	c.settle()
	return c
}

// add starts a member with an empty disk.
func (c cluster) add(id uint64) {
	disk := raft.NewMemoryStorage()
	node, err := raft.NewRawNode(&raft.Config{ID: id, Storage: disk})
	check(err)
	c[id] = &member{RawNode: node, disk: disk}
}

// settle delivers messages until no member has a Ready.
func (c cluster) settle() {
	for busy := true; busy; {
		busy = false
		for _, id := range slices.Sorted(maps.Keys(c)) {
			if c[id].HasReady() {
				busy = true
				c.handleReady(c[id])
			}
		}
	}
}

func (c cluster) handleReady(m *member) {
	rd, err := m.Ready()
	check(err)
	for _, msg := range rd.Messages {
		if to, runs := c[msg.To]; runs {
			_ = to.Step(msg) // a refused message is like a lost one
		}
	}
	check(m.disk.Save(rd.Snapshot, rd.Entries, rd.HardState))
	for _, e := range rd.CommittedEntries {
		if e.Type != raftpb.EntryNormal {
			cc, err := raftpb.DecodeConfChange(e)
			check(err)
			_, err = m.ApplyConfChange(cc)
			check(err)
		} else if len(e.Data) > 0 {
			m.log = append(m.log, string(e.Data))
		}
	}
	m.states = append(m.states, rd.ReadStates...)
	m.Advance()
}
