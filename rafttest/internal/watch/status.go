package watch

import (
	"errors"
	"math"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/core/confchange"
	"github.com/raft/raft/raftpb"
)

// signs are observations of a member that break no rule, but may explain a failure.
type signs struct {
	leads                   bool
	ticks, taken, proposals int
	// proposed has the number of each proposal of this run, by its checksum. The numbers go on across restarts.
	// returned is the highest one that this run has got as a committed entry.
	proposed recent[uint64, int]
	returned int
	// proposedBefore has the proposals of the last run, and orphans counts those that this run has got as committed.
	proposedBefore recent[uint64, int]
	orphans        int
	// restores are the last ones of the member, also of earlier runs. A Status shares the slice, so its elements never change.
	restores []Restore
	// unreported has the tick of each snapshot that waits for ReportSnapshot, by its receiver.
	unreported map[uint64]int
	// uncovered: the last result of Storage.Snapshot did not cover the compacted entries.
	uncovered bool
	// malformed is the error of the last call of Step, if it has refused the message as invalid.
	malformed error
	stopped   error
}

func (s *signs) noteStep(err error) {
	s.malformed = nil
	if errors.Is(err, raft.ErrMalformed) {
		s.malformed = err
	}
}

// Status describes the last run of a member. It is zero if the member was never watched.
type Status struct {
	Leads bool
	Term  uint64
	// Writing is set if a write with MustSync waits for its acknowledgement.
	Writing bool
	// Saving is the kind of event that the acknowledgement of the first such write will be, once the caller has received it. Else it is 0.
	Saving EventKind
	// Offered is like Saving, but is set as soon as the write is offered.
	Offered EventKind
	// First and Last are the bounds of the log.
	First, Last uint64
	// Applying is the last index that was offered to the state machine, and Applied the last acknowledged one.
	Applying, Applied uint64
	// Committed is the highest Applying of all members.
	Committed           uint64
	Conf                confchange.Config
	Ticks, ElectionTick int
	// Proposals counts the calls of Propose that have returned nil, in all runs. Returned is the number of the latest
	// one that was offered as committed.
	Proposals, Returned int
	// Orphans counts the proposals of the last run that were offered as committed.
	Orphans int
	// Restores are the last ones of the member, the oldest first.
	Restores []Restore
	// Fetches is Config.BackgroundFetch.
	Fetches bool
	// Stopped is the core's fatal error, or nil.
	Stopped error

	taken     int
	ackedMark uint64
}

// Watched reports whether the member has ever started under this Cluster.
func (s Status) Watched() bool { return s.ElectionTick > 0 }

// IsEmpty reports whether no member has started.
func (c *Cluster) IsEmpty() bool {
	c.lock()
	defer c.unlock()
	return len(c.members) == 0
}

// Status describes a member.
func (c *Cluster) Status(id uint64) Status {
	c.lock()
	defer c.unlock()
	m := c.members[id]
	if m == nil {
		return Status{}
	}
	latest := m.writes.latest()
	return Status{
		Leads: m.signs.leads && m.counts(), Term: latest.term, First: m.first, Last: latest.last,
		Writing:  m.writes.count(m.writes.promisedMark) < len(m.writes.pending),
		Applying: m.applying, Applied: m.applied, Committed: c.committed.last(), Conf: m.inForce.Config,
		Ticks: m.signs.ticks, ElectionTick: m.start.electionTick, Proposals: m.signs.proposals, Returned: m.signs.returned, Stopped: m.signs.stopped,
		Fetches: m.start.fetches, Saving: m.writes.saving(m.takenMark), Offered: m.writes.saving(math.MaxUint64),
		taken: m.signs.taken, ackedMark: m.writes.promisedMark,
		Orphans: m.signs.orphans, Restores: m.signs.restores,
	}
}

// Conf returns the latest configuration that any member has applied.
func (c *Cluster) Conf() confchange.Config {
	c.lock()
	defer c.unlock()
	return c.confs.latest.conf.Config
}

// WasRemoved reports whether any member has applied the removal of this one.
func (c *Cluster) WasRemoved(id uint64) bool {
	c.lock()
	defer c.unlock()
	return c.removed[id]
}

// Missing returns how many messages of a type were sent on any link since the last one arrived there.
func (c *Cluster) Missing(kind raftpb.MessageType) (n int) {
	c.lock()
	defer c.unlock()
	for _, l := range c.links {
		n += l.missing[kind]
	}
	return n
}

// Unanswered reports whether many heartbeats of a leader in a row have not reached a member, or its responses not the leader.
func (c *Cluster) Unanswered(leader, member uint64) bool {
	c.lock()
	defer c.unlock()
	return max(c.link(leader, member).missing[raftpb.MsgHeartbeat], c.link(member, leader).missing[raftpb.MsgHeartbeatResp]) >= manyMessages
}
