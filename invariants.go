package raft

import (
	"fmt"

	"github.com/raft/raft/progress"
	"github.com/raft/raft/raftpb"
)

// checkInvariants returns an error that names the first invariant that does not hold.
func (r *raft) checkInvariants() error {
	if r.failed != nil {
		return nil // the member has stopped, so its state is no longer used
	}
	for _, check := range []func() (rule string, holds bool){
		r.logIndexesAscend, r.tailIsContiguous, r.writesAscend, r.heldMessagesAreOfThisTerm, r.rolesFit, r.rolesHaveTheirState,
		r.progressFits, r.quorumIsCommitted, r.uncommittedIsTheSum, r.readsAreCounted, r.fetchesFit,
	} {
		if rule, holds := check(); !holds {
			return fmt.Errorf("raft: broken invariant: %s: %s", rule, r.describe())
		}
	}
	return nil
}

func (r *raft) logIndexesAscend() (string, bool) {
	l := &r.log
	pending := l.snapshot != nil
	return "applied <= applying <= committed <= last, writing <= last, durable <= last, applying <= durable",
		l.applied <= l.applyingIndex && l.applyingIndex <= l.committed && l.committed <= l.last() &&
			l.offset <= l.writingIndex+1 && l.writingIndex <= l.last() && l.durable <= l.last() &&
			(pending || l.applyingIndex <= l.durable)
}

func (r *raft) tailIsContiguous() (string, bool) {
	const rule = "the tail is contiguous, its terms never decrease, and its size is the sum of its entries"
	l := &r.log
	var bytes uint64
	for i, e := range l.entries {
		term, known := l.terms.at(e.GetIndex())
		if e.GetIndex() != l.offset+uint64(i) || (known && term != e.GetTerm()) || e.GetTerm() > r.term {
			return rule, false
		}
		bytes += uint64(raftpb.EntrySize(e))
	}
	for i, a := range l.terms.older {
		b := l.terms.last
		if i+1 < len(l.terms.older) {
			b = l.terms.older[i+1]
		}
		if a.index >= b.index || a.term >= b.term {
			return rule, false
		}
	}
	return rule, bytes == l.bytes
}

func (r *raft) writesAscend() (string, bool) {
	const rule = "unfinished writes follow each other and cover only entries in the log"
	o := &r.out
	mark, version := o.acked(), o.durableVersion
	for _, w := range o.waitingOrEmpty().writes {
		if w.mark != mark+1 || w.version < version || w.last > r.log.last() {
			return rule, false
		}
		mark, version = w.mark, w.version
	}
	return rule, version <= o.version && o.handedVersion <= o.version
}

func (r *raft) heldMessagesAreOfThisTerm() (string, bool) {
	for _, m := range r.out.waitingOrEmpty().held {
		if m.Term != r.term && m.Term != 0 {
			return "held messages are of this term", false
		}
		if r.out.durable(m, r.log.durable) {
			return "a held message waits for a write that is not durable yet", false
		}
	}
	return "", true
}

func (r *raft) rolesFit() (string, bool) {
	switch r.state {
	case StateLeader:
		return "a leader is its own leader, and its vote for itself is durable",
			r.lead == r.id && r.vote == r.id && r.out.durableVersion == r.out.version
	case StateCandidate:
		return "a candidate knows no leader and voted for itself", r.lead == None && r.vote == r.id
	case StatePreCandidate:
		return "a pre-candidate knows no leader", r.lead == None
	default:
		return "a follower is not its own leader", r.lead != r.id
	}
}

func (r *raft) rolesHaveTheirState() (string, bool) {
	campaigns := r.state == StateCandidate || r.state == StatePreCandidate
	return "only a leader tracks progress, and only a candidate counts votes",
		(r.leader != nil) == (r.state == StateLeader) && (r.tally != nil) == campaigns
}

func (r *raft) progressFits() (string, bool) {
	const rule = "match < next, match <= last, and unanswered appends end between match and next"
	if r.leader == nil {
		return rule, true
	}
	for i := range r.leader.table {
		pr := &r.leader.table[i]
		if pr.Match >= pr.Next || pr.Match > r.log.last() || !pr.Inflights.Sound(pr.Match, pr.Next) {
			return rule, false
		}
		if pr.State != progress.Replicate && pr.Inflights.Count() > 0 {
			return rule, false
		}
	}
	return rule, true
}

func (r *raft) quorumIsCommitted() (string, bool) {
	const rule = "an entry of the leader's term is committed if a quorum has it"
	if r.leader == nil {
		return rule, true
	}
	index := min(r.leader.table.CommittedIndex(), r.log.last())
	return rule, index <= r.log.committed || index < r.leader.termStart
}

func (r *raft) uncommittedIsTheSum() (string, bool) {
	const rule = "the uncommitted size is the sum of the uncommitted entries"
	if r.state != StateLeader {
		return rule, true
	}
	var sum uint64
	err := r.log.scan(r.log.committed+1, r.log.last()+1, r.cfg.MaxSizePerMsg, func(ents []*raftpb.Entry) {
		sum += payloadBytes(ents)
	})
	return rule, err == nil && sum == r.leader.uncommitted
}

func (r *raft) readsAreCounted() (string, bool) {
	if r.reads == nil {
		return "", true
	}
	n := len(r.reads.arrived) + len(r.reads.held)
	for _, b := range r.reads.rounds {
		n += len(b.reads)
	}
	for _, a := range r.reads.asked {
		n += len(a.reads)
	}
	return "the counter of pending reads is correct", n == r.reads.pending
}

func (r *raft) fetchesFit() (string, bool) {
	const rule = "entries that are fetched to be applied are committed, durable, and the next ones"
	l, a := &r.log, r.log.applying.orEmpty()
	lo, hi := a.fetch.Lo, a.fetch.Hi
	switch {
	case len(a.fetched) > 0 && a.fetch != Fetch{}:
		return rule, false
	case len(a.fetched) > 0:
		lo = a.fetched[0].GetIndex()
		hi = lo + uint64(len(a.fetched))
	case a.fetch == Fetch{}:
		return rule, true
	}
	return rule, r.replays() && lo == l.applyingIndex+1 && hi <= min(l.committed, l.durable)+1
}
