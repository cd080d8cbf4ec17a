package coresim

import (
	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/raftpb"
)

// checkFollowerCommit checks the entries from index first on, which a follower commits before any other member. They
// must be commands of its term, and durable on a quorum.
func (c *Cluster) checkFollowerCommit(m *Member, s *raft.BasicStatus, first uint64) {
	term, err := m.Node.Term(s.Commit)
	config := c.Truth.configAt(s.Commit)
	if err != nil {
		return
	}
	changes := c.Truth.changes
	includesChange := len(changes) > 0 && changes[len(changes)-1] >= first
	if includesChange || term != s.Term {
		c.broken(simrule.LeaderCompleteness, m, "is a follower in term %d and commits indexes %d to %d before its leader; "+
			"FollowerCommit allows that only for commands of the current term", s.Term, first, s.Commit).at(m, s.Commit)
	}
	if config == nil {
		return
	}
	holdsEntry := func(id uint64) bool {
		f := c.Member(id)
		return f != nil && f.Disk.holds(s.Commit, term)
	}
	if half, holders := minority(config.State, holdsEntry); half != nil {
		c.broken(simrule.CommittedIsDurable, m, "is a follower and commits index %d (term %d) before its leader, "+
			"but only %d of the voters %v have that entry on disk, which is not a majority", s.Commit, term, holders, half).at(m, s.Commit)
	}
}

// checkPermit checks that a follower uses a permit only if it has the entry. A wrong commit also needs a stale tail
// in its log, which is rare, but this check fails whenever the follower could not rule that out.
func (c *Cluster) checkPermit(m *Member, msg *raftpb.Message) {
	if msg.Type != raftpb.MsgApp || !msg.FollowerCommit || m.Node.BasicStatus().Commit == m.seen.status.Commit {
		return
	}
	if term, _ := m.Node.Term(msg.Index); term != msg.Term {
		c.brokenBy(simrule.StateMachineSafety, m, msg, "advances its commit index on the leader's FollowerCommit permission for index %d (term %d), "+
			"although its log lacks that entry", msg.Index, msg.Term)
	}
}
