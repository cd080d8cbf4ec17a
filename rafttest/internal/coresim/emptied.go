package coresim

import (
	"errors"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/marks"
)

// A removed member may return under its old id with an empty disk, if no other member still relies
// on its earlier votes and acknowledgements. See docs/core/configuration-changes.md, "Reused ids".

// removedSince returns the log index of the newest configuration. It returns 0 if that configuration
// contains the member.
func (c *Cluster) removedSince(id uint64) uint64 {
	n := len(c.Truth.Configs)
	if n == 0 || InConfig(c.Truth.Configs[n-1].State, id) {
		return 0
	}
	return c.Truth.Configs[n-1].Index
}

// MayBeEmptied reports whether m, a removed member that is down, may return with an empty disk.
// These conditions must hold:
//
//   - Every other member has applied a configuration without m, and so no longer relies on m's
//     earlier votes and acknowledgements. A removed member that is down need not have applied one.
//     If it has not, the simulator never starts it again after m has returned.
//   - No member can ask m for a vote in a term in which m may have voted. To ensure this, no other
//     member may be in a lower term than m, or campaign in m's term. Two kinds of messages must not
//     be on their way to m: a leader's message of a lower term than m's, and a vote request of m's
//     term or a lower one.
//   - No read request of m, and no answer to one, is on its way. Until m learns its new epoch, it
//     may reuse the key of an old request, and mistake the old answer for the new one.
//   - No other member has returned with an empty disk. Old messages may give m an old configuration,
//     and m may campaign in it. If a second member had an empty disk, the two could form a quorum
//     there that has forgotten committed entries.
//   - If m was ever the only voter, no leader's message of m's term is on its way to m, either. Such
//     a message could give m the old configuration in which it needs no other vote.
func (c *Cluster) MayBeEmptied(m *Member) bool {
	removedAndDown := m.Removed && m.RemovedAt != 0 && !m.Up()
	otherEmptied := c.emptied != raft.None && c.emptied != m.ID
	if !removedAndDown || otherEmptied {
		return false
	}
	term := m.Disk.DurableTerm()
	return c.othersHaveMovedOn(m, term) && !c.misleadingInFlight(m, term)
}

// othersHaveMovedOn reports whether the other members have applied m's removal, and can no longer
// ask for a vote in term or before.
func (c *Cluster) othersHaveMovedOn(m *Member, term uint64) bool {
	for _, o := range c.Members {
		if o == m || !o.Started || o.Lost || o.outdated(m) {
			continue
		}
		if o.Applied < m.RemovedAt || o.Disk.DurableTerm() < term {
			return false
		}
		campaigns := o.Up() && o.seen.status.RaftState == raft.StateCandidate
		if campaigns && o.seen.status.Term <= term {
			return false
		}
	}
	return true
}

// misleadingInFlight reports whether a message in flight could mislead m once it has forgotten term.
func (c *Cluster) misleadingInFlight(m *Member, term uint64) bool {
	alone := c.wasAlone(m.ID)
	for _, p := range c.InFlight {
		msg := p.Message
		t := msg.GetType()
		ownRead := t == raftpb.MsgReadIndex && msg.GetFrom() == m.ID
		readAnswer := t == raftpb.MsgReadIndexResp && msg.GetTo() == m.ID
		if ownRead || readAnswer {
			return true
		}
		if msg.GetTo() != m.ID || msg.GetTerm() > term {
			continue
		}
		fromOldLeader := sentByLeader(t) && (alone || msg.GetTerm() < term)
		if t == raftpb.MsgVote || fromOldLeader {
			return true
		}
	}
	return false
}

func sentByLeader(t raftpb.MessageType) bool {
	return t == raftpb.MsgApp || t == raftpb.MsgSnap || t == raftpb.MsgHeartbeat || t == raftpb.MsgTimeoutNow
}

// outdated reports whether m was removed, is down, and has not applied the removal of the given
// member.
func (m *Member) outdated(removed *Member) bool {
	return m.Removed && !m.Up() && m.Applied < removed.RemovedAt
}

// wasAlone reports whether a member was ever the only voter of a configuration, or of one half of a
// joint configuration.
func (c *Cluster) wasAlone(id uint64) bool {
	for i := range c.Truth.Configs {
		cfg := &c.Truth.Configs[i]
		for _, half := range [2][]uint64{cfg.State.Voters, cfg.State.VotersOutgoing} {
			if cfg.Index >= c.Truth.bootstrapped && len(half) == 1 && half[0] == id {
				return true
			}
		}
	}
	return false
}

func (c *Cluster) empty(m *Member) {
	for _, o := range c.Members {
		if o != m && o.outdated(m) {
			o.Lost = true
		}
	}
	m.erased = m.Disk.hard
	m.Disk = &disk{}
	m.answered = false
	m.timing = timing{}
	m.emptiedAt = c.sent
	c.emptied = m.ID
	m.emptiedAfter = m.RemovedAt
	for i := range m.acks {
		m.acks[i].forgotten = true
	}
}

// noteEpoch records the epoch in a leader's message, and checks that the member ignores messages
// with earlier epochs.
func (c *Cluster) noteEpoch(m *Member, msg *raftpb.Message) {
	if msg.Epoch == 0 {
		return
	}
	h := &m.leaderEpoch
	if h.term == msg.Term && msg.Epoch < h.epoch {
		c.brokenBy(simrule.AnswersFit, m, msg, "knows from leader %d that its Message.Epoch is %d, but accepts a stale message with epoch %d, "+
			"from before it was removed and added again", msg.From, h.epoch, msg.Epoch)
	}
	if h.term == msg.Term && h.epoch != msg.Epoch {
		c.Mark(marks.NewMembershipSeen)
	}
	*h = membership{term: msg.Term, epoch: msg.Epoch, beforeEmptied: c.arrived <= m.emptiedAt}
}

// epochOfAck returns the epoch to which an acknowledgement belongs that is sent now. If the transport
// drops epochs, the message does not show that, so the leader is asked.
func (c *Cluster) epochOfAck(msg *raftpb.Message) (epoch uint64) {
	lead := c.Member(msg.To)
	if c.Setup.DropEpoch == 0 || !lead.Up() {
		return msg.Epoch
	}
	lead.Node.WithProgress(func(pr raft.PeerStatus) {
		if pr.ID == msg.From {
			epoch = pr.Epoch
		}
	})
	return epoch
}

// membership holds the term and the epoch in the last message that a member got from a leader. The
// leader gives a member a new epoch whenever the member is added to the cluster.
type membership struct {
	term, epoch uint64
	// beforeEmptied: the message was sent before the member returned with an empty disk.
	beforeEmptied bool
}

// stoppedByOldMessage reports whether a member has stopped because of a heartbeat that was sent
// before the member's disk was erased.
//
// The commit index in such a heartbeat may refer to erased entries. A member that knows its new
// epoch ignores the heartbeat. Otherwise it finds the entries missing, and returns ErrDataLoss.
func (c *Cluster) stoppedByOldMessage(m *Member, err error) bool {
	msg := c.stepped
	if msg == nil || msg.Type != raftpb.MsgHeartbeat || !errors.Is(err, raft.ErrDataLoss) {
		return false
	}
	sentBeforeErasure := m.emptiedAt > 0 && c.arrived <= m.emptiedAt
	knowsNewEpoch := m.leaderEpoch.term == msg.Term && m.leaderEpoch.epoch > max(msg.Epoch, 1)
	return sentBeforeErasure && !knowsNewEpoch
}

// checkReadKey checks that a member never uses the same key for two read requests, not even after a
// restart or after it was removed and added again. If a key were reused, the answer to the old
// request could be mistaken for the answer to the new one.
//
// The check skips requests with an old epoch. When the member made such a request, it did not know
// yet that it had been removed and added again, so it could not avoid its old keys. A member
// without an epoch knows that at the latest when it has applied an entry from after its removal.
func (c *Cluster) checkReadKey(m *Member, msg *raftpb.Message) {
	if m.leaderEpoch.beforeEmptied || msg.Epoch < m.leaderEpoch.epoch ||
		(msg.Epoch == 0 && m.emptiedAt > 0 && m.Applied <= m.emptiedAfter) {
		return
	}
	key := string(msg.Entries[0].GetData())
	if m.keys == nil {
		m.keys = map[string]struct{}{}
	}
	if _, used := m.keys[key]; used {
		c.brokenBy(simrule.ReadKeysAreNew, m, msg, "reuses the key %x for a second read request, so it could take an old response for the new one", key)
	}
	m.keys[key] = struct{}{}
}
