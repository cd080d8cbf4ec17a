package inmem

import (
	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

func startOurNodes(g *nodes) error {
	peers := []raft.Peer{{ID: 1}, {ID: 2}, {ID: 3}}
	var all [3]*raft.Node
	var disks [3]*raft.MemoryStorage
	for i, p := range peers {
		disks[i] = raft.NewMemoryStorage()
		node, err := raft.StartNode(ourConfig(p.ID, disks[i], options{}), peers)
		if err != nil {
			return err
		}
		all[i], g.members[i] = node, node
	}
	for i, disk := range disks {
		g.loops.Go(func() error { return driveOurs(g, all[:], i, disk) })
	}
	return nil
}

// driveOurs handles the Readys of member i.
func driveOurs(g *nodes, all []*raft.Node, i int, disk *raft.MemoryStorage) error {
	for rd := range all[i].Ready() {
		if i == 0 && rd.SoftState != nil && rd.SoftState.RaftState == raft.StateLeader {
			g.led()
		}
		for _, m := range rd.Messages {
			// Ignore errors: Raft tolerates lost messages, and a failed receiver reports its own error.
			_ = all[m.To-1].Step(g.ctx, m)
		}
		if rd.Snapshot != nil || len(rd.Entries) > 0 || rd.HardState != nil {
			if err := disk.Save(rd.Snapshot, rd.Entries, rd.HardState); err != nil {
				return err
			}
		}
		for _, e := range rd.CommittedEntries {
			if err := applyOurs(all[i], e, func(data []byte) { g.applied(i, data) }); err != nil {
				return err
			}
		}
		all[i].Advance()
	}
	return all[i].Err()
}

// applyOurs applies an entry. It passes a configuration change to the node, and a command to add().
func applyOurs(node interface {
	ApplyConfChange(raftpb.ConfChangeI) (*raftpb.ConfState, error)
}, e *raftpb.Entry, add func([]byte)) error {
	if e.Type == raftpb.EntryNormal {
		if len(e.Data) > 0 {
			add(e.Data)
		}
		return nil
	}
	cc, err := raftpb.DecodeConfChange(e)
	if err == nil {
		_, err = node.ApplyConfChange(cc)
	}
	return err
}
