package inmem

import (
	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

type ourMember struct {
	*raft.RawNode
	results
	group *group
	disk  *raft.MemoryStorage
}

func ourConfig(id uint64, disk raft.Storage, o options) *raft.Config {
	return &raft.Config{
		ID: id, Storage: disk,
		ElectionTick: o.electionTicks, HeartbeatTick: o.heartbeatTicks,
		MaxSizePerMsg: maxSizePerMsg, MaxInflightMsgs: maxInflightMsgs,
	}
}

func startOurs(g *group, id uint64, o options) (member, error) {
	disk := raft.NewMemoryStorage()
	node, err := raft.NewRawNode(ourConfig(id, disk, o))
	if err != nil {
		return nil, err
	}
	peers := make([]raft.Peer, o.members)
	for i := range peers {
		peers[i].ID = uint64(i + 1)
	}
	return &ourMember{group: g, RawNode: node, disk: disk}, node.Bootstrap(peers)
}

func (m *ourMember) leads() bool { return m.BasicStatus().RaftState == raft.StateLeader }

func (m *ourMember) step(message any) error { return m.Step(message.(*raftpb.Message)) }

func (m *ourMember) compact() error { return m.disk.Compact(m.BasicStatus().Applied) }

func (m *ourMember) parts() (node, disk any) { return m.RawNode, m.disk }

func (m *ourMember) handle() error {
	rd, err := m.Ready()
	if err != nil {
		return err
	}
	if rd.Snapshot != nil || len(rd.Entries) > 0 || rd.HardState != nil {
		if err := m.disk.Save(rd.Snapshot, rd.Entries, rd.HardState); err != nil {
			return err
		}
	}
	for _, msg := range rd.Messages {
		if err := m.group.members[msg.To-1].step(msg); err != nil {
			return err
		}
	}
	for _, e := range rd.CommittedEntries {
		if err := m.apply(e); err != nil {
			return err
		}
	}
	m.Advance()
	return nil
}

func (m *ourMember) apply(e *raftpb.Entry) error {
	if e.Type == raftpb.EntryNormal {
		if len(e.Data) > 0 {
			m.applied.Add(e.Data)
		}
		return nil
	}
	cc, err := raftpb.DecodeConfChange(e)
	if err == nil {
		_, err = m.ApplyConfChange(cc)
	}
	return err
}
