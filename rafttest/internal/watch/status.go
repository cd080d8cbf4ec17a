package watch

import (
	"errors"
	"maps"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/confchange"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/rule"
)

// signs are observations of a member that break no rule, but may explain a failure.
type signs struct {
	leads                   bool
	ticks, taken, proposals int
	// proposed has the checksums of this run's proposals. returned counts those that it has got as committed entries.
	proposed recent[uint64, bool]
	returned int
	// These two are the same for the proposals of the last run.
	proposedBefore recent[uint64, bool]
	orphans        int
	// origin says from where the state machine last got its whole state. It is nil for a new member.
	origin *rule.Finding
	// unreported has the receivers of the snapshots that wait for ReportSnapshot.
	unreported map[uint64]bool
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
	// First and Last are the bounds of the log.
	First, Last uint64
	// Applying is the last index that was offered to the state machine, and Applied the last acknowledged one.
	Applying, Applied uint64
	// Committed is the highest Applying of all members.
	Committed           uint64
	Conf                confchange.Config
	Ticks, ElectionTick int
	// Proposals counts the calls of Propose that have returned nil, and Returned those that were offered as committed.
	Proposals, Returned int
	// Fetches is Config.BackgroundFetch.
	Fetches bool
	// Stopped is the core's fatal error, or nil.
	Stopped error

	taken     int
	orphans   int
	ackedMark uint64
	origin    *rule.Finding
	oddStart  *rule.Finding
	repeated  string
}

// Watched reports whether the member has ever started under this Cluster.
func (s Status) Watched() bool { return s.ElectionTick > 0 }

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
		Fetches: m.start.fetches, Saving: m.writes.saving(m.takenMark),
		taken: m.signs.taken, orphans: m.signs.orphans, ackedMark: m.writes.promisedMark,
		origin: m.signs.origin, oddStart: c.oddStart, repeated: c.committed.repeated,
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

// SuspectsOfAnswer returns possible causes of a member's wrong answer, the likeliest first. It takes the member's status
// when the call began, and when it returned.
func SuspectsOfAnswer(id uint64, read bool, call, answer Status) (suspects []rule.Finding) {
	if read && answer.Applying < call.Committed {
		suspects = append(suspects, rule.ReadAfterIndex.Findingf(
			"member %d answered with the entries up to %d, but entry %d was committed before the read began", id, answer.Applying, call.Committed))
	}
	if answer.repeated != "" {
		suspects = append(suspects, rule.ProposeOnce.Findingf("%s", answer.repeated))
	}
	if answer.oddStart != nil {
		suspects = append(suspects, *answer.oddStart)
	}
	if !read && answer.orphans > call.orphans {
		suspects = append(suspects, rule.AnswerAfterApply.Findingf("during that call, member %d applied a proposal from before its restart", id))
	}
	if answer.origin != nil && answer.oddStart == nil {
		suspects = append(suspects, *answer.origin)
	}
	return suspects
}

// SuspectsInLoops returns possible causes of a lack of progress. It takes an earlier status of each member
// that should have made progress since.
func (c *Cluster) SuspectsInLoops(earlier map[uint64]Status) (suspects []rule.Finding) {
	c.lock()
	defer c.unlock()
	for _, id := range c.watchedOf(earlier) {
		suspects = append(suspects, c.members[id].suspectLoop(earlier[id])...)
	}
	return suspects
}

// SuspectsInLinks is like SuspectsInLoops, for the messages between those members.
func (c *Cluster) SuspectsInLinks(earlier map[uint64]Status) []rule.Finding {
	c.lock()
	defer c.unlock()
	return c.suspectLinks(c.watchedOf(earlier))
}

func (c *Cluster) watchedOf(members map[uint64]Status) []uint64 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(members)), func(id uint64) bool { return c.members[id] == nil })
}

func (c *Cluster) suspectLinks(ids []uint64) (suspects []rule.Finding) {
	for _, from := range ids {
		for _, to := range ids {
			suspects = append(suspects, c.members[from].suspectLink(c.members[to])...)
		}
	}
	return suspects
}

func (m *member) suspectLoop(earlier Status) []rule.Finding {
	var f rule.Finding
	switch {
	case m.offer.open && m.signs.taken == earlier.taken:
		f = m.finding(rule.KeepRunning, "has stopped receiving Readys")
	case m.signs.ticks == earlier.Ticks:
		f = m.finding(rule.KeepRunning, "gets no ticks")
	case len(m.writes.pending) > 0 && m.writes.promisedMark == earlier.ackedMark:
		f = m.finding(rule.AckEveryReady, "has not acknowledged the write with Mark %d", m.writes.pending[0].mark)
	case m.applied < earlier.Applying:
		f = m.finding(rule.AckEveryReady, "was asked to apply up to index %d, but has acknowledged only %d", m.applying, m.applied)
	case m.signs.malformed != nil:
		f = m.finding(rule.DeliverUnchanged, "refuses messages: %.200v", m.signs.malformed)
	case m.suspectFetch(earlier.Ticks) != nil:
		return m.suspectFetch(earlier.Ticks)
	case len(m.inForce.Voters) == 0 && len(m.cluster.confs.spans) == 0:
		f = m.finding(rule.SamePeers, "knows no voters: was the cluster bootstrapped?")
	default:
		return nil
	}
	return []rule.Finding{f}
}

// manyMessages is how many lost messages in a row make a transport a suspect.
const manyMessages = 5

func (m *member) suspectLink(to *member) []rule.Finding {
	if m.signs.leads && to.writes.latest().last+1 < m.first {
		lost := m.cluster.link(m.id, to.id).missing[raftpb.MsgSnap]
		switch {
		case lost >= manyMessages:
			return []rule.Finding{m.finding(rule.DeliverEventually, "has sent %d MsgSnap in a row that never reached Step on member %d", lost, to.id)}
		case m.signs.unreported[to.id]:
			return []rule.Finding{m.finding(rule.ReportSnapshots, "has not called ReportSnapshot for its MsgSnap to member %d", to.id)}
		case m.signs.uncovered:
			return []rule.Finding{m.finding(rule.CompactBehindSnapshot, "has compacted its log up to %d, "+
				"but has no snapshot that covers those entries to send to member %d", m.first-1, to.id)}
		}
	}
	missing := m.cluster.link(m.id, to.id).missing
	for _, kind := range slices.Sorted(maps.Keys(missing)) {
		if missing[kind] >= manyMessages && kind != raftpb.MsgTransferLeader {
			return []rule.Finding{m.finding(rule.DeliverEventually, "has sent %d %v in a row that never reached Step on member %d", missing[kind], kind, to.id)}
		}
	}
	return nil
}

// ForgetLosses says that the messages which were lost so far are not the transport's fault.
func (c *Cluster) ForgetLosses() {
	c.lock()
	defer c.unlock()
	for _, l := range c.links {
		clear(l.missing)
	}
}

// Suspects returns possible causes of any failure.
func (c *Cluster) Suspects() (suspects []rule.Finding) {
	c.lock()
	defer c.unlock()
	if c.oddStart != nil {
		suspects = append(suspects, *c.oddStart)
	}
	ids := slices.Sorted(maps.Keys(c.members))
	for _, id := range ids {
		m := c.members[id]
		suspects = append(suspects, m.suspectFetch(m.signs.ticks-longFetch*m.start.electionTick)...)
		if m.takenMark > 0 && m.writes.promisedMark == 0 && len(m.writes.pending) > 0 {
			suspects = append(suspects, m.finding(rule.AckEveryReady, "has acknowledged no write since its start"))
		}
	}
	return append(suspects, c.suspectLinks(ids)...)
}
