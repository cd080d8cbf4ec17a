package engine

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// Stages says how far a call has come. The times are on the clock of Runner.Pace. No decision depends on them.
type Stages struct {
	// Proposals counts the proposals of a command, or the ReadIndex requests of a read.
	Proposals                   int
	FirstProposed, LastProposed time.Duration
	// Index is 0 until the command is known to be committed, or the leader has confirmed the read.
	Index     uint64
	Committed time.Duration
	IsApplied bool
	Applied   time.Duration
}

// Timeline holds the Stages of a traced call. Only the goroutine that has the call changes them. Each change makes
// a copy, because a caller that gives up reads them while the engine goes on.
type Timeline struct{ stages atomic.Pointer[Stages] }

// Stages returns the stages so far.
func (t *Timeline) Stages() Stages {
	if s := t.stages.Load(); s != nil {
		return *s
	}
	return Stages{}
}

func (t *Timeline) noteProposed(now time.Duration) {
	s := t.Stages()
	if s.Proposals == 0 {
		s.FirstProposed = now
	}
	s.Proposals++
	s.LastProposed = now
	t.stages.Store(&s)
}

// noteCommitted keeps the first time. So it changes nothing once the runner has the call.
func (t *Timeline) noteCommitted(index uint64, now time.Duration) {
	if s := t.Stages(); s.Index == 0 {
		s.Index, s.Committed = index, now
		t.stages.Store(&s)
	}
}

// NoteApplied is called when the state machine has applied the command, or has reached the index of the read.
func (t *Timeline) NoteApplied(now time.Duration) {
	s := t.Stages()
	s.IsApplied, s.Applied = true, now
	t.stages.Store(&s)
}

// tracing follows the entries of traced commands until they are committed. Group.hand sees that too late if the state
// machine is slow, because package raft holds committed entries back while too many bytes wait for Apply.
//
// It follows only entries of the current term, which no leader overwrites during that term. Group.hand notes the others.
type tracing struct {
	term    uint64
	entries []tracedEntry // by ascending index
}

type tracedEntry struct {
	index    uint64
	timeline *Timeline
}

// traceProposal is called when package raft has accepted the proposal of a traced call.
func (q *calls) traceProposal(c *Call, now time.Duration) {
	c.Timeline.noteProposed(now)
	if q.tracing == nil {
		q.tracing = &tracing{}
	}
}

// traceEntries looks for traced commands among new entries of the log.
func (q *calls) traceEntries(rn *raft.RawNode, entries []*raftpb.Entry) {
	t := q.tracing
	if t == nil {
		return
	}
	t.enter(rn.BasicStatus().Term)
	for _, e := range entries {
		if e.Term != t.term || !wire.IsCommand(e) {
			continue
		}
		tag := wire.ReadTag(e.Data)
		if i := tag.Seq - q.first; tag.Origin == q.self && i < uint64(len(q.proposed)) {
			if c := q.proposed[i]; c != nil && c.Timeline != nil {
				t.entries = append(t.entries, tracedEntry{index: e.Index, timeline: c.Timeline})
			}
		}
	}
}

// traceCommits notes which of the followed entries are committed now.
func (q *calls) traceCommits(rn *raft.RawNode, runner Runner) {
	t := q.tracing
	if t == nil {
		return
	}
	s := rn.BasicStatus()
	t.enter(s.Term)
	done := 0
	for ; done < len(t.entries) && t.entries[done].index <= s.Commit; done++ {
		t.entries[done].timeline.noteCommitted(t.entries[done].index, runner.Pace().Now)
	}
	t.entries = slices.Delete(t.entries, 0, done)
	if q.unsettled == 0 {
		q.tracing = nil
	}
}

func (t *tracing) enter(term uint64) {
	if term != t.term {
		*t = tracing{term: term}
	}
}
