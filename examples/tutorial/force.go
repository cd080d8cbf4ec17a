package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// Step 11: make a new cluster from a backup, or from the last survivor.

// force turns a copied data directory into a new cluster of one member.
// It returns the end of the old log.
//
// The new cluster id keeps the old members out. The new member id is one that the log never removes,
// or later members would refuse their leader while they replay it.
func force(cfg config) (end logEnd, err error) {
	if err := cfg.dir.checkUsable(); err != nil && !errors.Is(err, raft.ErrDataLoss) {
		return end, err
	}
	m, err := openMember(cfg)
	if err != nil {
		return end, err
	}
	defer func() { err = errors.Join(err, m.closeFiles()) }()

	old, err := m.storedIdentity()
	if err != nil {
		return end, err
	}
	if old.Cluster == m.cluster {
		return end, fmt.Errorf("the directory already belongs to member %d of cluster %d: "+
			"-force needs a new -cluster id; if this is a backup, never start it in the old cluster", old.ID, old.Cluster)
	}
	if err := m.loadState(); err != nil {
		return end, err
	}
	if end, err = scanLog(m.group, m.applied.Index); err != nil {
		return end, err
	}
	if m.id == old.ID || m.applied.Addresses[m.id] != "" || slices.Contains(end.members, m.id) {
		return end, fmt.Errorf("id %d was used in the old cluster: copy the directory to an unused id, and pass that as -id", m.id)
	}
	// These files stop only the old member, which cannot start under this id.
	m.dir.removeIf(func(name string) bool { return name == dataLossFile || name == historyFile })
	if err := m.dir.fs.SyncDir(m.dir.path); err != nil {
		return end, err
	}
	return end, m.saveForced(end)
}

// saveForced changes the log and its owner in one atomic write. So after a crash, either the new
// member starts, or force can run again.
func (m *member) saveForced(end logEnd) error {
	entries, hard, err := forceAlone(m.id, m.address, end)
	if err != nil {
		return err
	}
	owner, err := json.Marshal(identity{Cluster: m.cluster, ID: m.id})
	if err != nil {
		return err
	}
	if err := m.batch.Save(m.group, nil, entries, hard); err != nil {
		return err
	}
	if err := m.batch.SetNote(m.group, owner); err != nil {
		return err
	}
	return m.writeBatch()
}

// logEnd describes a log as if all its entries were committed.
type logEnd struct {
	index, term uint64   // of the last entry
	members     []uint64 // all that may still be members, and maybe more
	joint       bool
	hard        *raftpb.HardState
}

// scanLog reads the log of a stopped member. disk and applied are its Config.Storage and Config.Applied.
func scanLog(disk raft.Storage, applied uint64) (end logEnd, err error) {
	hard, conf, errState := disk.InitialState()
	first, errFirst := disk.FirstIndex()
	last, errLast := disk.LastIndex()
	if err := errors.Join(errState, errFirst, errLast); err != nil {
		return end, err
	}
	if last == 0 {
		return end, errors.New("this member has no data: use -force on a copy of another member")
	}
	end = logEnd{
		index:   max(first-1, applied),
		members: slices.Concat(conf.GetVoters(), conf.GetVotersOutgoing(), conf.GetLearners()),
		joint:   len(conf.GetVotersOutgoing()) > 0,
		hard:    hard,
	}
	if end.term, err = disk.Term(end.index); err != nil {
		return end, err
	}
	for end.index < last {
		page, err := disk.Entries(end.index+1, last+1, 1<<20)
		if err != nil {
			return end, err
		}
		for _, e := range page {
			switch {
			case e.Term < end.term && e.Index <= hard.GetCommit():
				return end, fmt.Errorf("the log is corrupt: committed entry %d has a lower term than the one before; "+
					"use -force on a copy of another member", e.Index)
			case e.Term < end.term:
				return end, nil // a leader has replaced this entry and all later ones, so the core ignores them too
			}
			if err := end.add(e); err != nil {
				return end, err
			}
		}
	}
	return end, nil
}

func (end *logEnd) add(e *raftpb.Entry) error {
	end.index, end.term = e.Index, e.Term
	if e.Type == raftpb.EntryNormal {
		return nil
	}
	decoded, err := raftpb.DecodeConfChange(e)
	if err != nil {
		return err
	}
	cc := decoded.AsV2()
	for _, change := range cc.Changes {
		end.members = append(end.members, change.NodeId)
	}
	entersJoint := len(cc.Changes) > 1 || cc.Transition != raftpb.ConfChangeTransitionAuto
	end.joint = entersJoint || end.joint && !cc.LeavesJoint()
	return nil
}

// forceAlone returns the entries and the HardState that commit a log, and make id its only member.
func forceAlone(id uint64, address string, end logEnd) ([]*raftpb.Entry, *raftpb.HardState, error) {
	var changes []raftpb.ConfChangeI
	if end.joint {
		changes = append(changes, &raftpb.ConfChangeV2{}) // leaves the joint configuration
	}
	changes = append(changes, &raftpb.ConfChange{Type: raftpb.ConfChangeAddNode, NodeId: id, Context: []byte(address)})
	others := without(end.members, id, raft.None)
	slices.Sort(others)
	for _, other := range slices.Compact(others) {
		changes = append(changes, &raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode, NodeId: other})
	}

	index, term := end.index, max(end.hard.GetTerm(), end.term)+1
	var entries []*raftpb.Entry
	for _, cc := range changes {
		data, err := proto.Marshal(cc)
		if err != nil {
			return nil, nil, err
		}
		index++
		entries = append(entries, &raftpb.Entry{Type: cc.EntryType(), Term: term, Index: index, Data: data})
	}
	// CatchUp is 0, so that the member does not wait for entries that it lacks.
	return entries, &raftpb.HardState{Term: term, Commit: index, Incarnation: end.hard.GetIncarnation()}, nil
}
