package sim

import (
	"fmt"
	"slices"

	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/marks"
	"github.com/raft/raft/rafttest/trace"
)

// hangBound limits the time until followers catch up in spite of a leader whose reads hang, in election timeouts of
// the maximum length. It suffices for two handovers, because the first may fail.
const hangBound = 150

// stayWithHangingReads lets some followers lag, and then lets no read of the leader end. Clients keep writing.
// The followers must catch up, and the cluster must commit, even if its majority needs them.
func (s *simulation) stayWithHangingReads() {
	lead := s.c.Leader()
	voters := s.healthyFollowers(lead, lead.Config.GetVoters())
	if len(voters) == 0 {
		return
	}
	// The first voter stays able to take over.
	others := append(voters[1:], s.healthyFollowers(lead, lead.Config.GetLearners())...)
	lagging, rest := s.crashMinority(others)
	if len(lagging) == 0 {
		return
	}
	s.Ask()
	defer s.Silence()
	s.Wait(2, func() bool { return false })
	if s.c.Violation != nil {
		return
	}

	s.c.Note(trace.Phase, "the reads of member %d never end", lead.ID)
	s.hostOf(lead).readsHang = true
	for _, id := range lagging {
		s.c.Member(id).Impaired = coresim.Unimpaired
		s.restart(s.c.Member(id))
	}
	if s.chance(0.5) {
		s.crashMinority(rest)
	}
	goal := lead.Status().LastIndex + 1
	lags := func(id uint64) bool { return s.c.Member(id).Applied < goal }
	if !s.Wait(hangBound, func() bool { return !slices.ContainsFunc(lagging, lags) }) {
		s.c.Fail(&coresim.Violation{Rule: simrule.Progress, Members: []uint64{lead.ID},
			Detail: fmt.Sprintf("members %v do not all apply index %d while the disk reads of the leader, member %d, hang; "+
				"the cluster must still commit", lagging, goal, lead.ID)})
	} else if len(lead.Fetches) > 0 {
		s.c.Mark(marks.HangingReadsOvercome)
	}
}

// healthyFollowers returns those of ids, in random order.
func (s *simulation) healthyFollowers(lead *coresim.Member, ids []uint64) []uint64 {
	ids = slices.DeleteFunc(slices.Clone(ids), func(id uint64) bool { return id == lead.ID || !s.c.Member(id).Healthy() })
	s.rng.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	return ids
}

// crashMinority crashes as many of these members as the quorum can spare. They stay down.
func (s *simulation) crashMinority(ids []uint64) (down, rest []uint64) {
	for _, id := range ids {
		if !s.c.QuorumWithout(append(slices.Clone(down), id)) {
			rest = append(rest, id)
			continue
		}
		down = append(down, id)
		s.crash(s.c.Member(id))
		s.c.Member(id).Impaired = coresim.Down
	}
	return down, rest
}
