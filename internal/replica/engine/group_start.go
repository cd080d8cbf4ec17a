package engine

import (
	"cmp"
	"log/slog"
	"math/rand/v2"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/comparison"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// GroupConfig describes a member of a group, as it is found on the disk.
type GroupConfig struct {
	Self, ID uint64
	Log      *raftlog.Group
	// Snapshots are the snapshots that fit the log. The state machine has the state of the newest
	// one, or a later state.
	Snapshots  []*base.SnapshotInfo
	Interval   int64  // bytes of log between two snapshots
	Persistent bool   // the state machine keeps its state on disk
	Pinner     bool   // it is also a replica.Pinner
	Unsynced   bool   // see Engine.SetUnsynced
	Digester   bool   // the state machine is a replica.Digester
	StateAt    uint64 // the index of the last entry that the state on disk includes
	Compared   int64  // the time in the last StoreCompared, or 0
	Attempted  int64  // the stored Digest.Attempt, or 0
	// Findings is the Memory of the last StoreFindings, or nil.
	Findings *comparison.Memory
	// Corruption is set if the machine has no state. The Snapshots then give only the members.
	Corruption *Corruption
	// Many is Config.Many of the engine that will run the group.
	Many   bool
	Random *rand.Rand
	Runner Runner
	// Preview gets the new entries of the log. It may be nil.
	Preview func([]*raftpb.Entry)
	// Logger adds the member's id to each line. CoreLogger does not, because package raft adds the id.
	Logger, CoreLogger *slog.Logger
	// Observer is raft.Config.Observer.
	Observer hooks.Observe
}

// mostUncommitted is enough for the proposals of seven members, each with the largest commands.
const mostUncommitted = 7 * (mostProposed + wire.MaxCommand)

// mostInFlight limits the bytes that a leader sends a follower before an answer, and so the memory of a member that catches up.
const mostInFlight = 4 << 20

// NewGroup makes a member. It does nothing until Engine.Admit is called.
func NewGroup(cfg GroupConfig) (*Group, error) {
	first, err := cfg.Log.FirstIndex()
	if err != nil {
		return nil, err
	}
	last, err := cfg.Log.LastIndex()
	if err != nil {
		return nil, err
	}
	from := &base.SnapshotInfo{Members: noMembers}
	if n := len(cfg.Snapshots); n > 0 {
		from = cfg.Snapshots[n-1]
	}
	g := new(Group)
	start := applying{index: from.Index, term: from.Term, replayed: replay{last: last}}
	*g = Group{
		node: node{
			id:        cfg.ID,
			group:     g,
			logger:    cfg.Logger,
			log:       cfg.Log,
			members:   from.Members,
			applying:  start,
			repairing: repairing{work: newRepairWork(cfg.Corruption)},
		},
		runner:  cfg.Runner,
		preview: cfg.Preview,
		calls: calls{
			self:  cfg.Self,
			judge: g.judge,
			first: wire.FirstSeq(cfg.Random.Uint64()),
			fence: fence{number: cfg.Random.Uint64()},
		},
		snapshots: snapshots{
			kept:       cfg.Snapshots,
			interval:   cfg.Interval,
			persistent: cfg.Persistent,
			unsynced:   cfg.Unsynced,
			stateAt:    cfg.StateAt,
			frugal:     frugalIf(cfg.Pinner),
		},
		retention: retention{begin: cut{index: first - 1}, state: from.Size},
		verifying: newVerifying(&cfg, last),
	}
	g.warnOfUnsynced()
	g.health.Applied(from.Index, from.Index, 0)
	if r, _ := ReadRecord(cfg.Log); r != nil { // Engine.Admit reports an error
		g.publishCluster(r.Cluster)
	}
	g.belonging.Init((*world)(g), cfg.Random.Uint64())
	g.publishAnswers()
	g.rn, err = raft.NewRawNode(&raft.Config{
		ID: cfg.Self, Storage: &groupStorage{Group: g.log, group: g}, Applied: cmp.Or(from.Index, first-1), ElectionTick: ElectionTicks,
		MaxProposalSize: wire.MaxCommand + wire.TagSize, MaxCommittedSizePerReady: mostApplying,
		MaxInflightBytes: mostInFlight, FollowerCommit: true,
		MaxUncommittedSize: mostUncommitted, Rand: cfg.Random, Logger: cfg.CoreLogger, Observer: cfg.Observer,
	})
	if err != nil {
		return nil, err
	}
	hooks.Of(g.rn).FetchAppends()
	if cfg.Many {
		hooks.Of(g.rn).ReportNoLeader(g.warnOfNoLeader)
	}
	return g, nil
}
