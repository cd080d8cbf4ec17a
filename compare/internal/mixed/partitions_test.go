package mixed

import (
	"fmt"
	"testing"
	"testing/cryptotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	etcd "go.etcd.io/raft/v3"
	etcdpb "go.etcd.io/raft/v3/raftpb"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/partitions"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftpb"
)

// partitionedEtcd is a member of etcd's raft. Unlike theirNode, it spends no time on translating messages.
type partitionedEtcd struct {
	*etcd.RawNode
	t       testing.TB
	storage *etcd.MemoryStorage
}

func startPartitionedEtcd(t testing.TB, id uint64, voters []uint64, _ uint64) partitions.Member {
	storage := etcd.NewMemoryStorage()
	first := &raftpb.SnapshotMetadata{Index: 1, Term: 1, ConfState: &raftpb.ConfState{Voters: voters}}
	require.NoError(t, theirDisk{storage}.Save(&raftpb.Snapshot{Metadata: first}, nil, &raftpb.HardState{Term: 1, Commit: 1}))
	n, err := etcd.NewRawNode(&etcd.Config{
		ID: id, Storage: storage, ElectionTick: partitions.ElectionTick, HeartbeatTick: 1,
		PreVote: true, CheckQuorum: true,
		MaxSizePerMsg: 1 << 20, MaxInflightMsgs: partitions.MaxInflightMsgs, Logger: silent,
	})
	require.NoError(t, err)
	return &partitionedEtcd{RawNode: n, t: t, storage: storage}
}

func (n *partitionedEtcd) Propose() { partitions.Check(n.t, n.RawNode.Propose([]byte("x"))) }
func (n *partitionedEtcd) Stop()    {}

func (n *partitionedEtcd) ProposeAndTick() {
	n.Propose()
	n.Tick()
}

func (n *partitionedEtcd) Step(m partitions.Message) {
	partitions.Check(n.t, n.RawNode.Step(m.(*etcdpb.Message)))
}

func (n *partitionedEtcd) Flush(send func(partitions.Message)) partitions.State {
	for n.HasReady() {
		rd := n.Ready()
		partitions.Check(n.t, n.storage.Append(rd.Entries)) // no member restarts, so no HardState is saved
		for _, m := range rd.Messages {
			send(m)
		}
		n.Advance(rd)
	}
	s := n.BasicStatus()
	return partitions.State{Leads: s.RaftState == etcd.StateLeader, Term: s.HardState.GetTerm(), Commit: s.HardState.GetCommit()}
}

// At its full size, this test logs the counts of docs/move/comparison.md.
func TestPartitionsBesideEtcd(t *testing.T) {
	for _, family := range tier.Size([]partitions.Family{partitions.Three}, []partitions.Family{partitions.Three, partitions.Five}) {
		for stale := range uint64(3) {
			for _, load := range partitions.Loads {
				t.Run(fmt.Sprintf("members=%d/stale=%d/%s", family.Members, stale, load), func(t *testing.T) {
					comparePartitions(t, family.Workable(), stale, load)
				})
			}
		}
	}
}

func comparePartitions(t *testing.T, sets []partitions.Links, stale uint64, load partitions.Load) {
	cryptotest.SetGlobalRandom(t, 1) // for the election timeouts of etcd's raft
	ours, theirs := map[partitions.Outcome]int{}, map[partitions.Outcome]int{}
	for i, links := range sets {
		c := partitions.Case{Links: links, Stale: stale, Load: load, Seed: uint64(i)}
		our := c.Run(t, partitions.RawNodes(raft.Config{}))
		their := c.Run(t, startPartitionedEtcd)
		ours[our]++
		theirs[their]++
		if our != partitions.Recovered {
			assert.Equal(t, their, our, "this library does worse for %v", links)
		}
		assert.Equal(t, links.Electable(stale), their == partitions.Recovered, "etcd's raft is %s for %v", their, links)
	}
	t.Logf("%d sets: this library %v, etcd's raft %v", len(sets), ours, theirs)
}
