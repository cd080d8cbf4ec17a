package coresim

import (
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/progress"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/marks"
)

// calmTime is the number of election timeouts during which a cluster at rest is watched.
const calmTime = 6

// Recovery checks that a cluster recovers from faults. The unit of SettleBound and ProgressBound is
// the longest possible election timeout.
type Recovery struct {
	Driver
	C *Cluster
	// The cluster must come to rest within SettleBound, and then serve new requests within
	// ProgressBound. One of at most Attempts transfers of leadership must succeed.
	SettleBound, ProgressBound, Attempts int
}

// Driver lets time pass in a recovering cluster, and makes the requests of clients and operators.
// Packages sim and schedule implement it.
type Driver interface {
	// Wait waits until done returns true, for at most n election timeouts of the maximum length. It
	// returns false if that time is over or a rule is broken.
	Wait(n int, done func() bool) bool
	// Request performs an action of an operator.
	Request(a Action)
	// Ask makes clients send requests.
	Ask()
	// Silence makes clients send no more requests.
	Silence()
}

// RecoveryPhases is the number of phases of a Recovery.
const RecoveryPhases = 4

// Run performs the phases from number 0 up to number last, and stops early if one fails. It returns
// the number of the phase at which it stopped, and whether that phase succeeded.
func (r *Recovery) Run(last int) (phase int, ok bool) {
	phases := [RecoveryPhases]func() bool{r.settle, r.serve, r.calm, r.transferLeadership}
	for phase = 0; ; phase++ {
		if ok = phases[phase](); !ok || phase == min(last, RecoveryPhases-1) {
			return phase, ok
		}
	}
}

// OpenChange reports whether a log, or a MsgApp on its way, holds a configuration change that no
// member has applied yet.
func (c *Cluster) OpenChange() bool {
	known := c.Truth.bootstrapped
	if n := len(c.Truth.Configs); n > 0 {
		known = c.Truth.Configs[n-1].Index
	}
	open := func(e *raftpb.Entry) bool { return e.GetIndex() > known && e.GetType() != raftpb.EntryNormal }
	writesOpen := func(w write) bool { return slices.ContainsFunc(w.entries, open) }
	for _, m := range c.Members {
		if slices.ContainsFunc(m.Disk.entries, open) || slices.ContainsFunc(m.Disk.Writes, writesOpen) {
			return true
		}
	}
	return slices.ContainsFunc(c.InFlight, func(p *Packet) bool {
		return p.Message.GetType() == raftpb.MsgApp && slices.ContainsFunc(p.Message.GetEntries(), open)
	})
}

// QuorumWithout reports whether the cluster can elect a leader and commit entries without the
// excluded members.
//
// The remaining members may use different configurations at first. In an election, they all learn
// the highest commit index that any of them has, and move on to the configuration at that index. So
// earlier configurations do not matter. The remaining members must be a quorum in the configuration
// at that index, and in all later ones.
func (c *Cluster) QuorumWithout(excluded []uint64) bool {
	known := max(c.commitWithout(excluded), c.Truth.bootstrapped)
	configs := c.Truth.Configs
	for i := range configs {
		superseded := i+1 < len(configs) && configs[i+1].Index <= known
		if !superseded && !c.hasQuorum(configs[i].State, excluded) {
			return false
		}
	}
	return true
}

// hasQuorum reports whether the usable members are a quorum of conf. A member is not usable if it
// is excluded or removed, or if its disk is lost or damaged.
func (c *Cluster) hasQuorum(conf *raftpb.ConfState, excluded []uint64) bool {
	half, _ := minority(conf, func(id uint64) bool {
		m := c.Member(id)
		return m != nil && m.Sound() && !m.Removed && !slices.Contains(excluded, id)
	})
	return half == nil
}

// commitWithout returns the highest commit index that the members can learn from each other in an
// election without the excluded members.
//
// Only voters send their commit index in an election. So a member is ignored unless it is a voter in
// the configuration at its own commit index.
func (c *Cluster) commitWithout(excluded []uint64) (index uint64) {
	for _, m := range c.Members {
		usable := m.Started && m.Sound() && !m.Removed
		if !usable || slices.Contains(excluded, m.ID) {
			continue
		}
		known := m.Disk.hard.GetCommit()
		if m.Up() {
			known = m.seen.status.Commit
		}
		conf := c.Truth.configAt(known)
		if known <= index || conf == nil {
			continue
		}
		isVoter := slices.Contains(conf.State.Voters, m.ID) || slices.Contains(conf.State.VotersOutgoing, m.ID)
		if isVoter {
			index = known
		}
	}
	return index
}

// settle waits until the cluster is at rest, and then stops the removed members.
//
// A removed member that still runs can prevent rest by campaigning. So if the wait times out, settle
// stops the removed members early, and waits once more.
func (r *Recovery) settle() bool {
	settled := r.Wait(r.SettleBound, r.C.atRest)
	timedOut := !settled && r.C.Violation == nil
	if timedOut && r.C.removedDisturb() {
		if stopped := r.C.StopOutsiders(r.C.Newest(), r.Request); stopped {
			settled = r.Wait(r.SettleBound, r.C.atRest)
		}
	}
	if !settled {
		if r.C.Violation == nil {
			r.C.reportUnsettled()
		}
		return false
	}
	r.C.StopOutsiders(r.C.Leader().Config, r.Request)
	return true
}

// removedDisturb reports whether a removed member that goes on campaigning can depose a leader.
// This is possible if pre-vote or check-quorum is off.
func (c *Cluster) removedDisturb() bool {
	return len(c.Truth.Configs) > 0 && (c.Setup.DisablePreVote || c.Setup.DisableCheckQuorum)
}

// atRest reports whether one member leads, and all healthy members of its configuration follow it
// and have applied its whole log.
func (c *Cluster) atRest() bool {
	lead := c.Leader()
	if lead == nil || lead.Config.GetAutoLeave() {
		return false
	}
	l := &lead.seen.status
	for _, m := range c.healthy(lead) {
		v := &m.seen.status
		follows := v.Lead == lead.ID && v.Term == l.Term
		caughtUp := v.Commit == l.LastIndex && v.Applied == l.LastIndex && m.Applied == l.LastIndex
		if !follows || !caughtUp {
			return false
		}
	}
	return InConfig(lead.Config, lead.ID) && lead.fit()
}

// healthy returns the healthy members in the configuration of a leader.
func (c *Cluster) healthy(lead *Member) []*Member {
	return slices.DeleteFunc(slices.Clone(c.Members), func(m *Member) bool { return !m.Healthy() || !InConfig(lead.Config, m.ID) })
}

func (c *Cluster) reportUnsettled() {
	lead := c.Leader()
	switch {
	case !c.QuorumWithout(nil): // the newest configuration needs members whose disks are lost
		c.Mark(marks.TooManyDisksLost)
	case lead == nil:
		c.Fail(&Violation{Rule: simrule.OneLeader, Detail: "no leader is elected, long after all faults have ended"})
	case lead.Config.GetAutoLeave():
		c.broken(simrule.JointExits, lead, "leads, but has not left the joint configuration %s, long after all faults have ended",
			raftpb.DescribeConfState(lead.Config))
	default:
		for _, m := range c.healthy(lead) {
			if v := &m.seen.status; v.Lead != lead.ID {
				c.broken(simrule.OneLeader, m, "is a %v with leader %d in term %d, but should follow member %d, the leader of term %d, "+
					"long after all faults have ended", v.RaftState, v.Lead, v.Term, lead.ID, lead.seen.status.Term)
			}
			if m.Applied != lead.seen.status.LastIndex {
				c.broken(simrule.Convergence, m, "has applied only up to index %d, but the leader's log ends at index %d, long after all faults have ended",
					m.Applied, lead.seen.status.LastIndex)
			}
		}
		c.broken(simrule.Convergence, lead, "leads, but has applied only up to index %d of a log that ends at index %d, long after all faults have ended",
			lead.Applied, lead.seen.status.LastIndex)
	}
}

// serve waits until new requests of clients are answered.
func (r *Recovery) serve() bool {
	before := len(r.C.history.ops)
	for range r.ProgressBound {
		r.Ask()
		if r.Wait(1, func() bool { return r.C.history.served(before) }) {
			return true
		}
	}
	switch {
	case r.C.Violation != nil:
	case !r.C.QuorumWithout(nil): // the newest configuration needs members whose disks are lost
		r.C.Mark(marks.TooManyDisksLost)
	default:
		r.C.Fail(&Violation{Rule: simrule.Progress, Detail: "new reads and writes get no response, long after all faults have ended"})
	}
	return false
}

// calm checks that an idle cluster sends few messages, and keeps its leader and all acknowledged
// commands.
func (r *Recovery) calm() bool {
	r.Silence()
	if !r.settle() {
		return false
	}
	lead := r.C.Leader()
	term, sent := lead.seen.status.Term, r.C.sent
	for _, p := range r.C.InFlight {
		// Drop delayed messages that could depose the leader (§5.1): those of a higher term, and
		// vote requests, whose receiver may answer with a higher term.
		if t := p.Message.GetType(); p.Message.GetTerm() > term || t == raftpb.MsgVote || t == raftpb.MsgPreVote {
			p.Doomed = true
		}
	}
	r.Wait(calmTime, func() bool { return false })
	if r.C.Violation != nil {
		return false
	}
	r.C.checkCalm(lead, term, r.C.sent-sent)
	r.C.checkSurvival(lead)
	r.C.checkReads(lead)
	r.C.checkReplicates(lead)
	return r.C.Violation == nil
}

// transferLeadership checks that a transfer succeeds in a cluster at rest. The transfer may need
// several attempts: without pre-vote, a member that receives no messages campaigns again and again,
// and each campaign can disturb the transfer.
func (r *Recovery) transferLeadership() bool {
	for n := 1; r.C.Violation == nil; n++ {
		lead := r.C.Leader()
		heir := r.C.successor(lead)
		if heir == nil {
			return true
		}
		lead.transferredTo = raft.None
		r.Request(Action{Kind: ActTransfer, Member: r.C.transferRequestee(lead, heir).ID, Target: heir.ID})
		transferred := func() bool { return r.C.Leader() == heir && lead.transferredTo == heir.ID }
		if r.Wait(r.ProgressBound, transferred) {
			return true
		}
		givesUp := n == r.Attempts || r.C.Leader() == nil
		if r.C.Violation == nil && givesUp {
			r.C.reportNoTransfer(lead, heir)
		}
	}
	return false
}

// successor returns a healthy voter that can take over from a healthy leader, or nil.
func (c *Cluster) successor(lead *Member) *Member {
	for _, id := range lead.Config.GetVoters() {
		if m := c.Member(id); m != lead && m.Healthy() && lead.Healthy() {
			return m
		}
	}
	return nil
}

// transferRequestee returns the member to ask for a transfer: the leader, or a healthy follower,
// which then forwards the request.
func (c *Cluster) transferRequestee(lead, heir *Member) *Member {
	voters := lead.Config.GetVoters()
	if m := c.Member(voters[len(voters)-1]); m != heir && m.Healthy() {
		return m
	}
	return lead
}

func (c *Cluster) reportNoTransfer(from, to *Member) {
	leader := raft.None
	if lead := c.Leader(); lead != nil {
		leader = lead.ID
	}
	c.broken(simrule.TransfersSucceed, from, "does not complete a leadership transfer to member %d in a healthy cluster: "+
		"it has reported a successful transfer to %s, and %s leads", to.ID, named(from.transferredTo), named(leader))
}

func named(id uint64) string {
	if id == raft.None {
		return "no member"
	}
	return "member " + decimal(id)
}

func (c *Cluster) checkReads(lead *Member) {
	for _, m := range c.healthy(lead) {
		if len(m.Reads) > 0 {
			c.broken(simrule.ReadsAreAnswered, m, "has %d reads that got neither an index nor an error, long after all faults have ended", len(m.Reads))
		}
	}
}

// checkReplicates checks that a leader at rest would send new entries to every healthy member
// without delay.
//
// The check is skipped shortly after a report that messages to a follower may be lost. Such a report
// makes the leader hold back new entries until that follower answers a heartbeat.
func (c *Cluster) checkReplicates(lead *Member) {
	const heartbeatsAfterReport = 3
	justReported := lead.ticks-lead.timing.reportedAt <= heartbeatsAfterReport*uint64(c.Setup.HeartbeatTick)
	if !lead.Healthy() || c.Violation != nil || justReported {
		return
	}
	lead.Node.WithProgress(func(pr raft.PeerStatus) {
		if pr.ID != lead.ID && c.Member(pr.ID).Healthy() && pr.State != progress.Replicate {
			c.broken(simrule.Convergence, lead, "leads an idle, healthy cluster, but has not resumed normal replication to member %d, "+
				"whose progress is in state %v", pr.ID, pr.State).with(pr.ID)
		}
	})
}

// checkCalm checks that a cluster kept its leader during calmTime, and sent few messages.
func (c *Cluster) checkCalm(lead *Member, term, sent uint64) {
	if now := c.Leader(); now != lead || now.seen.status.Term != term {
		c.broken(simrule.StableTerms, lead, "led term %d in an idle cluster without faults, but then the leader or the term changed", term)
	}
	ups := 0
	for _, m := range c.Members {
		if m.Up() {
			ups++
		}
	}
	ticks := calmTime * 2 * uint64(c.Setup.ElectionTick)
	if most := 4 * ticks * uint64(ups+2); sent > most {
		c.broken(simrule.Calm, lead, "leads an idle cluster whose %d members send %d messages in %d ticks; at most %d are expected",
			ups, sent, ticks, most)
	}
}

// checkSurvival checks that all members have the same state, and that no acknowledged command is
// lost.
func (c *Cluster) checkSurvival(lead *Member) {
	for client, number := range c.history.acknowledged() {
		for _, m := range c.healthy(lead) {
			applied := client < len(m.machine.last) && m.machine.last[client] >= number
			if number > 0 && !applied {
				c.broken(simrule.AckedWritesSurvive, m, "has lost an acknowledged write: it has not applied command %d of client %d", number, client)
			}
		}
	}
	for _, m := range c.healthy(lead) {
		if m.seen.status.RaftState != raft.StateLeader && string(m.machine.snapshot()) != string(lead.machine.snapshot()) {
			c.broken(simrule.StateMachineSafety, m, "has applied the same commands as the leader, member %d, "+
				"but their state machines return different snapshots: Apply and Snapshot must be deterministic, "+
				"and Restore must restore the whole state", lead.ID)
		}
	}
}
