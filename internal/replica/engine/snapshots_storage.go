package engine

import (
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// groupStorage gives package raft the log of a group, and its newest snapshot.
type groupStorage struct {
	*raftlog.Group
	group *Group
}

// InitialState implements raft.Storage.
func (s *groupStorage) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	hs, conf, err := s.Group.InitialState()
	if err != nil {
		return nil, nil, err
	}
	if newest := s.group.snapshots.newest(); newest != nil {
		conf = newest.Members.Conf
		// A snapshot's entries are committed, even if the stored hard state does not say so.
		if hs != nil {
			hs = proto.CloneOf(hs)
			hs.Commit = max(hs.Commit, newest.Index)
		}
	}
	return hs, conf, nil
}

// Snapshot implements raft.Storage. It only describes the snapshot: the receiver fetches the file.
func (s *groupStorage) Snapshot() (*raftpb.Snapshot, error) {
	if s.group.withholdsSnapshots() || !s.group.may(useState) {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	newest := s.group.snapshots.newestWhole()
	if newest == nil || newest.Index < s.group.retention.begin.index {
		s.group.snapshots.wanted = true
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		ConfState: newest.Members.Conf, Index: newest.Index, Term: newest.Term,
	}}, nil
}
