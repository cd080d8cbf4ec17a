package coresim

import (
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/progress"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/marks"
)

// checkApplyLimit checks that a Ready does not return more committed entries than
// MaxCommittedSizePerReady allows.
func (c *Cluster) checkApplyLimit(m *Member, ents []*raftpb.Entry) {
	most := c.Setup.MaxCommittedSizePerReady
	if most == 0 || len(ents) == 0 {
		return
	}
	var waits uint64
	for i := range m.Batches {
		waits += uint64(raftpb.EntriesSize(m.Batches[i].Entries))
	}
	size := uint64(raftpb.EntriesSize(ents))
	alreadyFull := waits >= most
	overfills := len(ents) > 1 && waits+size > most // a single entry may exceed the limit
	if alreadyFull || overfills {
		c.broken(simrule.Limits, m, "returns a Ready with %d committed entries (%d bytes) while %d earlier bytes are not applied yet, "+
			"which exceeds MaxCommittedSizePerReady (%d)", len(ents), size, waits, most)
	}
}

// noteRemoteRead counts a read request that the leader m has received, until it is answered or
// refused. A leader drops a request without an epoch instead of refusing it.
func (c *Cluster) noteRemoteRead(m *Member, msg *raftpb.Message) {
	if most := c.Setup.MaxPendingReads; msg.Epoch == 0 && most > 0 && m.pendingReads() >= most {
		return
	}
	*m.timing.remoteReads(m.Node.BasicStatus().Term)++
	c.checkPendingReads(m)
}

// pendingReads returns the number of reads that wait for an index.
func (m *Member) pendingReads() (waits int) {
	if m.seen.status.RaftState == raft.StateLeader {
		waits = *m.timing.remoteReads(m.seen.status.Term)
	}
	for i := range m.Reads {
		if m.Reads[i].index == 0 {
			waits++
		}
	}
	return waits
}

// checkPendingReads checks that at most MaxPendingReads reads wait for an index.
func (c *Cluster) checkPendingReads(m *Member) {
	if waits, most := m.pendingReads(), c.Setup.MaxPendingReads; most > 0 && waits > most {
		c.broken(simrule.Limits, m, "has %d pending reads, which exceeds MaxPendingReads (%d)", waits, most)
	}
}

// checkNoProposals checks that the log of a leader does not grow during a transfer.
func (c *Cluster) checkNoProposals(m *Member, s, was *raft.BasicStatus) {
	sameOffice := was.RaftState == raft.StateLeader && was.Term == s.Term
	sameTransfer := was.LeadTransferee != raft.None && s.LeadTransferee == was.LeadTransferee
	if sameOffice && sameTransfer && s.LastIndex > was.LastIndex {
		c.broken(simrule.TransferHoldsProposals, m, "appends entries up to index %d during a leadership transfer to member %d; "+
			"the log must not grow during a transfer", s.LastIndex, s.LeadTransferee)
	}
}

// window holds the appends with entries that a leader has sent to a follower, and that the follower
// has not acknowledged. Each append begins where the previous one ends.
//
// The checks compute the window from the messages, not from the leader's state:
//
//   - When the follower acknowledges an index, all appends up to this index are removed.
//   - When the leader sends a snapshot or continues at another index, or when the follower rejects
//     an append, all appends are removed.
//   - A new window begins in each term, and when the follower rejoins the cluster after a removal.
type window struct {
	term, epoch uint64
	// acked is the highest acknowledged index, and last the highest index that was sent.
	acked, last uint64

	// quiet is set if no answer and no report of a loss has followed the last append, and that exceeds
	// repeatableBytes. The leader then has no reason to send the same entries again.
	quiet bool

	sent  []unanswered
	bytes uint64
}

// repeatableBytes is the size up to which a leader may repeat entries with each heartbeat.
const repeatableBytes = 32

// unanswered is an append that the follower has not acknowledged yet.
type unanswered struct{ last, bytes uint64 }

func (w *window) giveUp() {
	w.last = 0
	w.sent = w.sent[:0]
	w.bytes = 0
	w.quiet = false
}

// checkWindow checks that a leader's window has room for msg, a MsgApp, and then adds msg to it.
func (c *Cluster) checkWindow(m *Member, msg *raftpb.Message) {
	w, limits := at(&m.timing.windows, msg.To), c.Setup
	if w.term != msg.Term || w.epoch != msg.Epoch {
		*w = window{term: msg.Term, epoch: msg.Epoch, sent: w.sent[:0]}
	}
	if w.quiet && msg.Index < w.last {
		c.brokenBy(simrule.Limits, m, msg, "resends the entries after index %d to member %d, although they are still in flight and no loss was reported",
			msg.Index, msg.To)
	}
	if w.last != msg.Index {
		w.giveUp()
	}
	n := len(w.sent)
	fullByCount := n >= limits.MaxInflightMsgs
	fullByBytes := n > 0 && w.bytes >= limits.MaxInflightBytes
	if fullByCount || fullByBytes {
		c.brokenBy(simrule.Limits, m, msg, "sends %d entries after index %d to member %d, although its %d appends in flight (%d bytes) already reach "+
			"MaxInflightMsgs or MaxInflightBytes", len(msg.Entries), msg.Index, msg.To, n, w.bytes)
	}
	size := uint64(raftpb.EntriesSize(msg.Entries))
	w.last = msg.Index + uint64(len(msg.Entries))
	w.quiet = size > repeatableBytes
	w.sent = append(w.sent, unanswered{last: w.last, bytes: size})
	w.bytes += size
	nowFull := len(w.sent) == limits.MaxInflightMsgs || w.bytes >= limits.MaxInflightBytes
	if len(w.sent) > 1 && nowFull {
		c.Mark(marks.WindowFull)
	}
}

const (
	// promptAppends is the number of appends in flight up to which a leader gathers no entries.
	promptAppends = 16
	// promptEntries is the number of entries in flight that every value of MaxInflightBytes allows.
	promptEntries = 1024
)

// checkUnsent checks that a leader holds entries back only if the follower's window is full, or more
// than half full. It runs after each action. So an acknowledgement that frees enough of the window
// must release the entries, without the help of a tick or a heartbeat.
func (c *Cluster) checkUnsent(m *Member, s *raft.BasicStatus) {
	limits := c.Setup
	for id := range m.timing.windows {
		w := &m.timing.windows[id]
		if w.term != s.Term || w.last == 0 || w.last >= s.LastIndex {
			continue
		}
		c.Mark(marks.UnsentEntriesChecked)
		n := len(w.sent)
		full := n >= limits.MaxInflightMsgs || w.bytes >= limits.MaxInflightBytes
		switch {
		case full || !m.canContinue(uint64(id), w):
		case n > max(limits.MaxInflightMsgs/2, promptAppends):
			c.Mark(marks.EntriesGathered)
		default:
			c.broken(simrule.Limits, m, "does not send the entries after index %d to member %d, "+
				"although only %d appends are in flight and MaxInflightMsgs is %d", w.last, id, n, limits.MaxInflightMsgs)
		}
	}
}

// canContinue reports whether the leader m could send a follower the entries that come after its window w.
func (m *Member) canContinue(id uint64, w *window) bool {
	pr, found := m.progressOf(id)
	if !found || pr.State != progress.Replicate {
		return false
	}
	// The windows may differ, for example if the leader has ignored an answer without an epoch.
	sameWindow := pr.Epoch == w.epoch && pr.Next == w.last+1 && pr.Inflight == len(w.sent)
	compacted := pr.Next <= m.Disk.Start.Index
	fetching := slices.ContainsFunc(m.Fetches, func(f OpenFetch) bool { return f.For == id })
	return sameWindow && !compacted && !fetching && pr.Next-pr.Match <= promptEntries
}

// noteAppendAnswer is called just before the leader m handles msg, a MsgAppResp. It updates the
// window of the follower that sent msg.
func (c *Cluster) noteAppendAnswer(m *Member, msg *raftpb.Message) {
	s := &m.seen.status
	w := at(&m.timing.windows, msg.From)
	leads := s.RaftState == raft.StateLeader && s.Term == msg.Term
	sameWindow := w.term == msg.Term && (w.epoch == msg.Epoch || msg.Epoch == 0)
	if !leads || !sameWindow || msg.Index > s.LastIndex {
		return
	}
	w.quiet = false
	if msg.Reject {
		if msg.Index > w.acked {
			w.giveUp()
		}
		return
	}
	w.acked = max(w.acked, msg.Index)
	n := 0
	for n < len(w.sent) && w.sent[n].last <= msg.Index {
		w.bytes -= w.sent[n].bytes
		n++
	}
	w.sent = w.sent[:copy(w.sent, w.sent[n:])]
}

// noteLossTo records a report that messages to a member may be lost.
func (d *timing) noteLossTo(id uint64) {
	if id < uint64(len(d.windows)) {
		d.windows[id].quiet = false
	}
}
