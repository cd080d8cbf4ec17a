package engine

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// A member that has lost its snapshot files must still know the members. So a log that was cut holds them too, as of
// an index that it reaches back to. They are the data of the log's own snapshot record, which earlier versions ignore.

type loggedMembers struct {
	membership.Membership
	// OnDisk says that the machine keeps its state on disk. Version 0.6 does not store it.
	OnDisk bool `json:",omitzero"`
}

func (s *snapshots) encodeMembers(m membership.Membership) []byte {
	m.Conf = nil // the metadata have it
	// Maps of numbers and texts cannot fail.
	data, _ := json.Marshal(loggedMembers{Membership: m, OnDisk: s.persistent})
	return data
}

// IsStateOnDisk reports whether the log says that its member needs no snapshot file for its state.
func IsStateOnDisk(log *raftlog.Group) bool {
	record, err := log.Snapshot()
	var logged loggedMembers
	if err == nil {
		err = json.Unmarshal(record.GetData(), &logged)
	}
	return err == nil && logged.OnDisk
}

// LoggedMembers returns the members that the log holds, as a snapshot without a file. It is nil if they are missing or too old.
func LoggedMembers(log *raftlog.Group) *base.SnapshotInfo {
	record, err := log.Snapshot()
	if err != nil || len(record.GetData()) == 0 {
		return nil
	}
	meta := record.GetMetadata()
	members := &membership.Membership{}
	if term, err := log.Term(meta.GetIndex()); err != nil || term != meta.GetTerm() {
		return nil
	}
	if err := json.Unmarshal(record.Data, members); err != nil {
		return nil
	}
	members.Conf = meta.GetConfState()
	return &base.SnapshotInfo{Index: meta.GetIndex(), Term: meta.GetTerm(), Members: members, Stateless: true}
}

// logMembers stores the members of the newest snapshot, if the log was cut beyond the stored ones.
func (g *Group) logMembers() error {
	if g.retention.begin.index <= g.repairing.membersAt || g.in(modeEnded) {
		return nil
	}
	if stored := LoggedMembers(g.log); stored != nil && stored.Index >= g.retention.begin.index {
		g.repairing.membersAt = stored.Index
		return nil
	}
	info := g.snapshots.newest()
	g.repairing.membersAt = info.Index
	err := g.engine.batch().CreateSnapshot(g.log, info.Index, info.Members.Conf, g.snapshots.encodeMembers(*info.Members))
	if err != nil && !errors.Is(err, raft.ErrSnapOutOfDate) { // an earlier version has received this snapshot
		return fmt.Errorf("replica: storing the cluster membership: %w", err)
	}
	return nil
}

// withMembers returns the record for a received snapshot that replaces the log.
func (m *repairing) withMembers(s *snapshots, record *raftpb.Snapshot) *raftpb.Snapshot {
	info := s.find(record.GetMetadata())
	if info == nil {
		return record
	}
	m.membersAt = info.Index
	return &raftpb.Snapshot{Metadata: record.Metadata, Data: s.encodeMembers(*info.Members)}
}
