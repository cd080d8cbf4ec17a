package coresim

import (
	"errors"
	"math/rand/v2"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/rafttest/internal/marks"
)

// NewCluster returns a cluster whose initial members are started. If thorough is set, the cluster
// checks the whole state of a member after every action, otherwise only from time to time.
func NewCluster(s *Setup, thorough bool) (*Cluster, error) {
	c := &Cluster{Setup: s, thorough: thorough, watch: noWatcher{}}
	peers := make([]raft.Peer, s.Members)
	for i := range peers {
		peers[i].ID = uint64(i) + 1
	}
	for _, p := range peers {
		m := c.add(p.ID)
		if err := c.boot(m, 0); err != nil {
			return nil, err
		}
		if err := m.Node.Bootstrap(peers); err != nil {
			return nil, err
		}
		if s.TornBootstrap > 0 && c.Violation == nil {
			c.tearBootstrap(m, peers)
		}
	}
	c.Truth.bootstrapped = uint64(len(peers))
	for _, m := range c.Members {
		if m.Up() {
			c.settleStart(m)
		}
	}
	return c, nil
}

// EmptyCluster returns a cluster that has no members yet. After every action, the cluster checks the
// whole state of the member that acted.
func EmptyCluster(s *Setup, m *marks.Marks) *Cluster {
	return &Cluster{Setup: s, thorough: true, Marks: m, watch: noWatcher{}}
}

// tearBootstrap crashes a member during its first write, and bootstraps it again unless the whole
// write was durable. In some clusters, member 1 is not bootstrapped again, and gets the missing
// entries from the leader.
func (c *Cluster) tearBootstrap(m *Member, peers []raft.Peer) {
	c.pump(m)
	parts := m.Disk.Writes[0].Units()
	kept := (uint64(c.Setup.TornBootstrap) + m.ID - 2) % (parts + 1)
	c.stop(m, kept)
	if err := c.boot(m, 0); err != nil {
		c.startFailed(m, err)
		return
	}
	restarted := len(peers) > 2 && m.ID == 1 && c.Setup.TornBootstrap%2 == 0
	if kept == parts || restarted {
		return
	}
	if err := m.Node.Bootstrap(peers); err != nil {
		c.broken(simrule.NoFalseAlarm, m, "cannot bootstrap again after a crash that left %d of the %d parts of its first write: %v", kept, parts, err)
	}
	m.Disk.unchecked = ownReads{} // Bootstrap may read the log itself
}

// settleStart completes the writes of a new member and applies its first entries.
func (c *Cluster) settleStart(m *Member) {
	for {
		c.pump(m)
		c.checkMember(m)
		switch {
		case len(m.Disk.Writes) > 0:
			c.finishWrites(m, 1)
		case len(m.Batches) > 0:
			c.applyBatches(m, 1)
		case len(m.Fetches) > 0:
			c.actOnFetch(m, new(m.FetchAction(ActFetched, 0)))
		default:
			return
		}
	}
}

// start starts a new member, which knows no other members.
func (c *Cluster) start(a *Action) bool {
	if a.Member == 0 || a.Member > MaxIDs {
		return false
	}
	if m := c.Member(a.Member); m != nil && m.Started {
		return false
	}
	for uint64(len(c.Members)) < a.Member {
		c.add(uint64(len(c.Members)) + 1)
	}
	return c.bootAndCheck(c.Member(a.Member), 0)
}

func (c *Cluster) restart(m *Member, options uint64) bool {
	if m.Up() || m.Lost || !m.Started {
		return false
	}
	if options&RestartEmpty != 0 {
		if !c.MayBeEmptied(m) {
			return false
		}
		c.empty(m)
	}
	m.Removed = false
	return c.bootAndCheck(m, options)
}

func (c *Cluster) bootAndCheck(m *Member, options uint64) bool {
	if err := c.boot(m, options); err != nil {
		c.startFailed(m, err)
		return true
	}
	c.pump(m)
	if m.Up() {
		c.checkMember(m)
	}
	return true
}

func (c *Cluster) startFailed(m *Member, err error) {
	m.Node = nil
	m.Lost = true
	if m.Disk.corrupt == 0 || !errors.Is(err, errCorrupt) {
		c.broken(simrule.NoFalseAlarm, m, "does not start although its disk is intact: %v", err)
	}
	c.Mark(marks.DamagedDiskNoticedAtStart)
}

// boot creates the RawNode of a member from its disk.
func (c *Cluster) boot(m *Member, options uint64) error {
	cfg := c.Setup.config(m.ID, options)
	cfg.Storage = m.Disk
	m.starts++
	cfg.Rand = drawn{pcg: rand.NewPCG(c.Setup.Seed^m.ID<<32, m.starts), alwaysMax: c.Setup.FixedTimeouts}
	cfg.Applied = m.Disk.LastSnapshot.GetMetadata().GetIndex()
	rn, err := raft.NewRawNode(cfg)
	if err != nil {
		return err
	}
	m.Node, m.Started = rn, true
	m.Disk.unchecked = ownReads{} // NewRawNode may read the log itself
	m.machine = sessions{inner: c.newMachine()}
	m.leaderEpoch = membership{}
	m.Config = m.Disk.LastSnapshot.GetMetadata().GetConfState()
	m.Applied = m.Disk.Start.Index
	if s := m.Disk.LastSnapshot; s != nil {
		m.Applied = s.GetMetadata().GetIndex()
		if err := m.machine.restore(s.GetData()); err != nil {
			return err
		}
	}
	m.seen.restarted(rn, m.Disk.hard)
	c.checkRestarted(m)
	return nil
}

// drawn is the source of random numbers for one start of a member. The numbers depend only on
// Setup.Seed, the member's id, and how often the member has started. So they stay the same if other
// actions are removed from a run.
type drawn struct {
	pcg *rand.PCG
	// alwaysMax: every draw returns the largest possible number, so that timeouts are fixed.
	alwaysMax bool
}

// IntN implements raft.Rand.
func (d drawn) IntN(n int) int {
	if d.alwaysMax {
		return n - 1
	}
	return int(d.pcg.Uint64() % uint64(n))
}

// stop stops a member. Only the first n units of its pending writes (write.Units) reach the disk.
func (c *Cluster) stop(m *Member, n uint64) {
	m.Node = nil
	m.Paused = false
	m.MissedTicks = 0
	m.ackDue = false
	m.Disk.crash(n)
	m.Batches = nil
	m.Fetches = nil
	m.Reads = nil
	m.bound = nil
	m.unanswered = nil
	c.history.crashed(m.ID)
}
