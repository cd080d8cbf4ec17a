package watch

import (
	"maps"
	"slices"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/rule"
)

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
func (c *Cluster) SuspectsInLinks(earlier map[uint64]Status) (suspects []rule.Finding) {
	c.lock()
	defer c.unlock()
	ids := c.watchedOf(earlier)
	for _, id := range ids {
		suspects = append(suspects, c.members[id].suspectLinks(ids, earlier[id].Ticks)...)
	}
	return suspects
}

// watchedOf leaves out the members that are down, because those need neither ticks nor messages.
func (c *Cluster) watchedOf(members map[uint64]Status) []uint64 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(members)), func(id uint64) bool { return c.members[id] == nil || !c.members[id].counts() })
}

func (m *member) suspectLoop(earlier Status) []rule.Finding {
	var f rule.Finding
	switch {
	case m.offer.open && m.signs.taken == earlier.taken:
		f = m.finding(rule.KeepRunning, "has stopped receiving Readys")
	case m.signs.ticks == earlier.Ticks:
		f = m.finding(rule.KeepRunning, "gets no calls of Tick")
	case earlier.Writing && len(m.writes.pending) > 0 && m.writes.promisedMark == earlier.ackedMark:
		f = m.finding(rule.AckEveryReady, "has not acknowledged the Ready with Mark %d", m.writes.pending[0].mark)
	case m.applied < earlier.Applying:
		f = m.finding(rule.AckEveryReady, "was asked to apply up to index %d, but has acknowledged only index %d", m.applying, m.applied)
	case m.signs.malformed != nil:
		f = m.finding(rule.DeliverUnchanged, "gets malformed messages, which Step refuses: %.200v", m.signs.malformed)
	case m.suspectFetch(earlier.Ticks) != nil:
		return m.suspectFetch(earlier.Ticks)
	case len(m.inForce.Voters) == 0 && len(m.cluster.confs.spans) == 0:
		f = m.finding(rule.SamePeers, "knows no voters: was the cluster bootstrapped?")
	default:
		return nil
	}
	return []rule.Finding{f}
}

// longWait is the time, in election timeouts, after which a missing result or report is a suspect of any failure.
const longWait = 3

// manyMessages is how many lost messages in a row make a transport a suspect.
const manyMessages = 5

// suspectLinks looks at the messages to some members. A snapshot from before a tick should have been reported.
func (m *member) suspectLinks(receivers []uint64, tick int) (suspects []rule.Finding) {
	for _, id := range receivers {
		suspects = append(suspects, m.suspectLink(m.cluster.members[id], tick)...)
	}
	return suspects
}

func (m *member) suspectLink(to *member, tick int) []rule.Finding {
	tooLarge := slices.Concat(m.suspectSize(to, raftpb.MsgSnap, &m.cluster.snapshotSizes), m.suspectSize(to, raftpb.MsgApp, &m.cluster.appendSizes))
	if len(tooLarge) > 0 {
		return tooLarge
	}
	missing := m.cluster.link(m.id, to.id).missing
	if m.signs.leads && to.writes.latest().last+1 < m.first {
		switch sentAt, unreported := m.signs.unreported[to.id]; {
		case missing[raftpb.MsgSnap] >= manyMessages:
			return m.suspectLosses(raftpb.MsgSnap, to)
		case unreported && sentAt < tick:
			return []rule.Finding{m.finding(rule.ReportSnapshots, "has not called ReportSnapshot for its MsgSnap to member %d", to.id)}
		case m.signs.uncovered:
			return []rule.Finding{m.finding(rule.CompactBehindSnapshot, "has compacted its log up to index %d, "+
				"but has no snapshot that covers those entries to send to member %d", m.first-1, to.id)}
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(missing)) {
		if missing[kind] >= manyMessages && kind != raftpb.MsgTransferLeader {
			return m.suspectLosses(kind, to)
		}
	}
	return nil
}

func (m *member) suspectLosses(kind raftpb.MessageType, to *member) []rule.Finding {
	return []rule.Finding{m.finding(rule.DeliverEventually, "has sent %d %v messages in a row that never reached Step on member %d",
		m.cluster.link(m.id, to.id).missing[kind], kind, to.id)}
}

// ForgetLosses says that the messages which were lost so far are not the transport's fault.
func (c *Cluster) ForgetLosses() {
	c.lock()
	defer c.unlock()
	for _, l := range c.links {
		clear(l.missing)
	}
	clear(c.appendSizes.larger)
	clear(c.snapshotSizes.larger)
}

// Suspects returns possible causes of a failure about which nothing is known.
func (c *Cluster) Suspects() (suspects []rule.Finding) {
	c.lock()
	defer c.unlock()
	ids := slices.DeleteFunc(slices.Sorted(maps.Keys(c.members)), func(id uint64) bool {
		return c.removed[id] && !c.confs.latest.conf.Contains(id)
	})
	for _, id := range ids {
		m := c.members[id]
		if i := slices.IndexFunc(m.signs.restores, func(r Restore) bool { return r.Replays }); i >= 0 {
			suspects = append(suspects, m.signs.restores[i].Finding)
		}
		longAgo := m.signs.ticks - longWait*m.start.electionTick
		suspects = append(suspects, m.suspectFetch(longAgo)...)
		if m.takenMark > 0 && m.writes.promisedMark == 0 && len(m.writes.pending) > 0 {
			suspects = append(suspects, m.finding(rule.AckEveryReady, "has received Readys to save, but has acknowledged none of them since its start"))
		}
		suspects = append(suspects, m.suspectLinks(ids, longAgo)...)
	}
	return suspects
}
