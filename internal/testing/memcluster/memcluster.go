// Package memcluster runs the members of a cluster in memory, for tests, and for benchmarks of the
// library. Every message arrives, and every write is durable at once.
package memcluster

import (
	"testing"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// node has the methods of a raft.RawNode that a cluster needs.
type node interface {
	Bootstrap(peers []raft.Peer) error
	Campaign() error
	Step(m *raftpb.Message) error
	HasReady() bool
	Ready() (raft.Ready, error)
	ApplyConfChange(cc raftpb.ConfChangeI) (*raftpb.ConfState, error)
	Advance()
}

// Cluster has members with the ids 1 to n. Nodes[0] and Disks[0] belong to member 1, and so on.
type Cluster[N node] struct {
	tb    testing.TB
	Nodes []N
	Disks []*raft.MemoryStorage
}

// New calls start for each of n members, and makes member 1 the leader.
func New[N node](tb testing.TB, n int, start func(cfg *raft.Config) (N, error)) *Cluster[N] {
	c := &Cluster[N]{tb: tb}
	peers := make([]raft.Peer, n)
	for i := range peers {
		peers[i].ID = uint64(i + 1)
	}
	for _, p := range peers {
		disk := raft.NewMemoryStorage()
		node, err := start(&raft.Config{ID: p.ID, Storage: disk})
		c.check(err)
		c.check(node.Bootstrap(peers))
		c.Nodes, c.Disks = append(c.Nodes, node), append(c.Disks, disk)
	}
	c.Settle()
	c.check(c.Nodes[0].Campaign())
	c.Settle()
	return c
}

func (c *Cluster[N]) check(err error) {
	if err != nil {
		c.tb.Helper()
		c.tb.Fatal(err)
	}
}

// Settle handles Readys until there are none left. It returns the number of commands that were
// applied, on all members together.
func (c *Cluster[N]) Settle() (applied int) {
	for moved := true; moved; {
		moved = false
		for i := range c.Nodes {
			for c.Nodes[i].HasReady() {
				moved = true
				applied += c.handle(i)
			}
		}
	}
	return applied
}

func (c *Cluster[N]) handle(i int) (applied int) {
	node := c.Nodes[i]
	rd, err := node.Ready()
	c.check(err)
	if len(rd.Entries) > 0 || rd.HardState != nil {
		c.check(c.Disks[i].Save(rd.Snapshot, rd.Entries, rd.HardState))
	}
	for _, e := range rd.CommittedEntries {
		if e.Type == raftpb.EntryNormal {
			applied++
			continue
		}
		cc, err := raftpb.DecodeConfChange(e)
		c.check(err)
		_, err = node.ApplyConfChange(cc)
		c.check(err)
	}
	node.Advance()
	for _, m := range rd.Messages {
		c.check(c.Nodes[m.To-1].Step(m))
	}
	return applied
}

// Compact removes all entries except the last one from each log. Call it after Settle, so that all
// entries are applied.
func (c *Cluster[N]) Compact() {
	for _, disk := range c.Disks {
		last, err := disk.LastIndex()
		c.check(err)
		c.check(disk.Compact(last - 1))
	}
}
