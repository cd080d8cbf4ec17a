package coresim

import (
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/simrule"
)

// With Setup.LateAcks, members acknowledge applied entries every lateAckTicks ticks. A member
// acknowledges earlier if the library needs the acknowledgement before it returns more entries.
const lateAckTicks = 32

// tick advances a member's clock by one tick, and handles all Readys that result.
func (c *Cluster) tick(m *Member) {
	m.ticks++
	m.Node.Tick()
	if m.ticks%lateAckTicks == 0 {
		c.ackApplied(m)
	}
	c.pump(m)
	if m.Up() {
		c.checkMember(m)
	}
	if c.timed && m.Up() {
		c.checkLeaderOverTime(m)
	}
}

func (c *Cluster) tickAll(n uint64) bool {
	for range n {
		for _, m := range c.Members {
			switch {
			case m.Paused:
				m.MissedTicks++
			case m.Up() && c.tracer != nil:
				c.Do(&Action{Kind: ActTick, Member: m.ID, N: 1})
			case m.Up():
				c.tick(m)
			}
		}
	}
	return true
}

// timeout advances the clock of a member until its role or term changes. A leader gets only one
// tick.
//
// The timer of a member waits for a slow write of its term or vote. But it may also run out just after
// the write has begun. So such a member campaigns without ticks.
func (c *Cluster) timeout(m *Member) {
	before := m.seen.status
	if m.storesVote() {
		c.doing = ActCampaign
		c.noteError(m, m.Node.Campaign())
		return
	}
	for range 3 * c.Setup.ElectionTick {
		c.tick(m)
		now := m.seen.status
		changed := now.Term != before.Term || now.RaftState != before.RaftState
		if !m.Up() || changed || now.RaftState == raft.StateLeader {
			return
		}
	}
}

// storesVote reports whether a pending write changes the member's term, vote or incarnation.
func (m *Member) storesVote() bool {
	stored := m.Disk.hard
	return slices.ContainsFunc(m.Disk.Writes, func(w write) bool {
		return w.hard != nil &&
			(w.hard.Term != stored.GetTerm() || w.hard.Vote != stored.GetVote() || w.hard.Incarnation != stored.GetIncarnation())
	})
}

// late advances the clock of a member by n ticks at once, as after a pause. It checks that no
// election timeout expires during these ticks. The check is skipped if the member's previous ticks
// also came at once.
func (c *Cluster) late(m *Member, n uint64) {
	if n == 0 {
		return
	}
	was := m.Node.BasicStatus().RaftState
	again := m.timing.late
	m.extendPromises(n)
	m.ticks += n
	m.Node.TickN(int(n))
	m.timing.late = n > 1
	m.timing.since = m.ticks
	m.timing.jointTicks = 0
	now := m.Node.BasicStatus().RaftState
	if n > 1 && !again && now != was && now != raft.StateLeader {
		c.broken(simrule.LateTicks, m, "gets %d ticks at once (TickN) and changes from a %v to a %v; "+
			"delayed ticks must not start an election or depose a leader", n, was, now)
	}
	if m.ticks/lateAckTicks != (m.ticks-n)/lateAckTicks {
		c.ackApplied(m)
	}
}

// resume ends a member's pause. Before anything else happens to the member, its clock advances at
// once by m.MissedTicks+missed ticks.
func (c *Cluster) resume(m *Member, missed int) bool {
	if !m.Paused {
		return false
	}
	c.late(m, uint64(missed+m.MissedTicks))
	m.Paused, m.MissedTicks = false, 0
	return true
}
