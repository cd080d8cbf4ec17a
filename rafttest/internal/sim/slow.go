package sim

import (
	"fmt"
	"time"

	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/marks"
	"github.com/raft/raft/rafttest/trace"
)

// These times are multiples of the time of a slow write.
const (
	// slowServiceTime is how long clients use a leader on slow disks.
	slowServiceTime = 8
	// slowElectionBound limits the time from the loss of a leader to the first commit of the next one. Without
	// pre-vote, votes are split more often.
	slowElectionBound, slowElectionBoundWithoutPreVote = 60, 240
)

// stayOnSlowDisks checks a cluster in which each write takes up to six election timeouts, and no
// other fault happens. The leader must keep its office. Then it crashes, and the next one must commit.
func (s *simulation) stayOnSlowDisks() {
	lead := s.c.Leader()
	timeout := uint64(s.c.Setup.ElectionTick) * uint64(coresim.TickLength.Microseconds())
	s.slowWrite = timeout/2 + s.rng.Uint64N(4*timeout)
	length := time.Duration(s.slowWrite) * time.Microsecond
	s.c.Note(trace.Phase, "all disks stay slow: a write takes at least %v", length)

	term := lead.Status().Term
	s.clientTimeout = slowServiceTime * s.slowWrite
	s.Ask()
	s.runUntil(s.c.Now + slowServiceTime*s.slowWrite)
	s.Silence()
	if s.c.Leader() != lead || lead.Status().Term != term {
		s.c.Fail(&coresim.Violation{Rule: simrule.StableTerms, Members: []uint64{lead.ID},
			Detail: fmt.Sprintf("the leader of term %d is deposed without any fault but slow disks (each write takes %v); it must stay the leader",
				term, length)})
	}
	if s.c.Violation != nil {
		return
	}

	s.crash(lead)
	if s.c.QuorumWithout([]uint64{lead.ID}) {
		lead.Impaired = coresim.Down
	} else {
		s.restart(lead)
	}
	bound := uint64(slowElectionBound)
	if s.c.Setup.DisablePreVote || s.faults.OtherOptions > 0 {
		bound = slowElectionBoundWithoutPreVote
	}
	elected := s.Wait(int(bound*max(s.slowWrite, timeout)/(2*timeout)), func() bool {
		next := s.c.Leader()
		return next != nil && next.Status().Commit == next.Status().LastIndex
	})
	if elected {
		s.c.Mark(marks.ElectedOnSlowDisks)
	} else {
		s.c.Fail(&coresim.Violation{Rule: simrule.OneLeader,
			Detail: fmt.Sprintf("no member becomes leader and commits an entry on slow disks (each write takes %v); "+
				"slow disks must not prevent an election", length)})
	}
}

// writeTime draws the time of a host's next write.
func (s *simulation) writeTime(h *host) uint64 {
	if s.slowWrite > 0 {
		return s.slowWrite + s.rng.Uint64N(s.slowWrite/3)
	}
	return s.work(s.faults.SlowDisk * h.disk / 4)
}
