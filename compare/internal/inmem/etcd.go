package inmem

import (
	"io"
	"log"

	etcd "go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// silent is a logger for etcd's raft that logs nothing.
var silent = &etcd.DefaultLogger{Logger: log.New(io.Discard, "", 0)}

type etcdMember struct {
	*etcd.RawNode
	results
	group *group
	disk  *etcd.MemoryStorage
	// If batches is set, Propose only collects the proposals, and the method handle passes them to the
	// RawNode in one message. Without batches, each proposal is a message of its own, and causes a
	// separate append to each follower.
	batches  bool
	gathered []*raftpb.Entry // the proposals since the last Ready
}

func etcdConfig(id uint64, disk etcd.Storage, o options) *etcd.Config {
	cfg := &etcd.Config{
		ID: id, Storage: disk, ElectionTick: 10, HeartbeatTick: 1, PreVote: true, CheckQuorum: true,
		MaxSizePerMsg: maxSizePerMsg, MaxInflightMsgs: maxInflightMsgs, Logger: silent,
	}
	if o.electionTicks > 0 {
		cfg.ElectionTick, cfg.HeartbeatTick = o.electionTicks, o.heartbeatTicks
	}
	return cfg
}

func startEtcd(g *group, id uint64, o options) (member, error) {
	disk := etcd.NewMemoryStorage()
	node, err := etcd.NewRawNode(etcdConfig(id, disk, o))
	if err != nil {
		return nil, err
	}
	peers := make([]etcd.Peer, o.members)
	for i := range peers {
		peers[i].ID = uint64(i + 1)
	}
	return &etcdMember{group: g, RawNode: node, disk: disk}, node.Bootstrap(peers)
}

func startEtcdBatched(g *group, id uint64, o options) (member, error) {
	m, err := startEtcd(g, id, o)
	if err == nil {
		m.(*etcdMember).batches = true
	}
	return m, err
}

func (m *etcdMember) leads() bool { return m.BasicStatus().RaftState == etcd.StateLeader }

func (m *etcdMember) Propose(data []byte) error {
	if m.batches {
		m.gathered = append(m.gathered, &raftpb.Entry{Data: data})
		return nil
	}
	return m.RawNode.Propose(data)
}

func (m *etcdMember) step(message any) error { return m.Step(message.(*raftpb.Message)) }

func (m *etcdMember) compact() error { return m.disk.Compact(m.BasicStatus().Applied) }

func (m *etcdMember) parts() (node, disk any) { return m.RawNode, m.disk }

func (m *etcdMember) HasReady() bool { return len(m.gathered) > 0 || m.RawNode.HasReady() }

func (m *etcdMember) handle() error {
	if len(m.gathered) > 0 {
		proposals := &raftpb.Message{Type: raftpb.MsgProp.Enum(), From: new(uint64(1)), Entries: m.gathered}
		m.gathered = nil
		if err := m.Step(proposals); err != nil {
			return err
		}
	}
	rd := m.Ready()
	if err := saveEtcd(m.disk, rd); err != nil {
		return err
	}
	for _, msg := range rd.Messages {
		if err := m.group.members[msg.GetTo()-1].step(msg); err != nil {
			return err
		}
	}
	for _, e := range rd.CommittedEntries {
		if err := m.apply(e); err != nil {
			return err
		}
	}
	m.Advance(rd)
	return nil
}

func saveEtcd(disk *etcd.MemoryStorage, rd etcd.Ready) error {
	if !etcd.IsEmptySnap(rd.Snapshot) {
		if err := disk.ApplySnapshot(rd.Snapshot); err != nil {
			return err
		}
	}
	if err := disk.Append(rd.Entries); err != nil {
		return err
	}
	if !etcd.IsEmptyHardState(rd.HardState) {
		return disk.SetHardState(rd.HardState)
	}
	return nil
}

func (m *etcdMember) apply(e *raftpb.Entry) error {
	if e.GetType() == raftpb.EntryNormal {
		if len(e.GetData()) > 0 {
			m.applied.Add(e.GetData())
		}
		return nil
	}
	cc := &raftpb.ConfChange{} // the only changes are those of the bootstrap
	if err := proto.Unmarshal(e.GetData(), cc); err != nil {
		return err
	}
	m.ApplyConfChange(cc)
	return nil
}
