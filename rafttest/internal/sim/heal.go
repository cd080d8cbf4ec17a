package sim

import (
	"slices"
	"time"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/marks"
	"github.com/raft/raft/rafttest/internal/schedule"
	"github.com/raft/raft/rafttest/trace"
)

// heal ends all faults, except that a minority may stay impaired. Then it checks that the cluster
// elects a leader, replicates its log to all healthy members, and serves its clients.
// It returns true if the cluster has recovered, and no member stayed impaired.
func (s *simulation) heal() (whole bool) {
	s.endFaults()
	s.c.Mark(marks.ClusterHealed)
	rest := s.chooseImpaired()
	s.healed = len(s.c.Actions)
	s.impaired = nil
	s.c.Note(trace.Phase, "faults end")
	if rest != nil {
		s.c.Mark(marks.OnlyQuorumHealed)
	}
	for _, m := range s.c.Members {
		if slices.Contains(rest, m.ID) {
			s.impair(m)
			how := coresim.ImpairmentNames[m.Impaired]
			s.impaired = append(s.impaired, schedule.Impaired{Member: m.ID, How: how})
			s.c.Note(trace.Phase, "member %d stays %s", m.ID, how)
		}
	}
	for _, m := range s.c.Members {
		switch h := s.hostOf(m); {
		case m.Impaired == coresim.Down:
		case m.Up():
			s.resume(m, h)
		case m.Sound() && !m.Removed:
			s.restart(m)
		}
	}
	recovered := s.recover()
	s.net.healAll()
	for _, m := range s.c.Members {
		m.Impaired = coresim.Unimpaired
		s.planWork(m)
	}
	return recovered && rest == nil
}

func (s *simulation) recover() (recovered bool) {
	if !s.c.QuorumWithout(nil) { // only the lost disks may hold committed entries, so no leader may be elected
		s.c.Mark(marks.TooManyDisksLost)
		return false
	}
	r := coresim.Recovery{Driver: s, C: s.c, SettleBound: 60, ProgressBound: 20, Attempts: 3}
	if slices.ContainsFunc(s.c.Members, func(m *coresim.Member) bool { return m.Impaired == coresim.Deaf }) {
		r.Attempts = 12
	}
	_, recovered = r.Run(coresim.RecoveryPhases)
	if recovered {
		s.c.Mark(marks.ClusterCameToRest)
	}
	return recovered
}

func (s *simulation) Wait(n int, done func() bool) bool {
	longestTimeout := 2 * uint64(s.c.Setup.ElectionTick) * uint64(coresim.TickLength.Microseconds())
	for range 4 * n {
		s.runUntil(s.c.Now + longestTimeout/4)
		if s.c.Violation != nil {
			return false
		}
		if done() {
			return true
		}
	}
	return false
}

func (s *simulation) Request(a coresim.Action) { s.do(&a) }

func (s *simulation) Ask() {
	if s.silent {
		for i := range s.clients {
			s.clients[i].op.Number = 0
		}
	}
	s.silent = false
}

func (s *simulation) Silence() { s.silent = true }

// impair chooses at random how a member stays impaired: down, deaf, mute, or with a stalled disk.
//
// If CheckQuorum is off, impair always chooses down. The reason is that a deaf, mute or stalled
// leader would never step down.
func (s *simulation) impair(m *coresim.Member) {
	m.Impaired = coresim.Down
	if m.Up() && !s.c.Setup.DisableCheckQuorum {
		m.Impaired = coresim.Down + coresim.Impairment(s.rng.IntN(int(coresim.Impairments-coresim.Down)))
	}
	switch m.Impaired {
	case coresim.Down:
		if m.Up() {
			s.crash(m)
		}
	case coresim.Deaf, coresim.Mute:
		for _, other := range s.c.Members {
			if m.Impaired == coresim.Deaf {
				s.net.cutLink(other.ID, m.ID)
			} else {
				s.net.cutLink(m.ID, other.ID)
			}
		}
		s.c.Mark(marks.MemberStaysDeafOrMute)
	case coresim.Stalled:
		s.c.Mark(marks.DiskStalled)
	}
}

func (s *simulation) endFaults() {
	s.calm, s.silent = true, true
	s.net.healAll()
	s.net.healedAt = s.c.Now
	s.queue.hurryWork(s.c.Now + uint64(time.Millisecond/time.Microsecond))
	clear(s.net.last[:]) // new messages may overtake the ones that faults have delayed
	for _, p := range slices.Clone(s.c.InFlight) {
		if t := p.Message.GetType(); t == raftpb.MsgTransferLeader || t == raftpb.MsgTimeoutNow || proposesChange(p.Message) {
			p.SentAt = 0 // lose an operator's old request, because it would disturb the recovery
			p.Doomed = true
		}
	}
	for i := range s.hosts {
		s.hosts[i].crashes = 0
	}
}

func proposesChange(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgProp && slices.ContainsFunc(m.GetEntries(), func(e *raftpb.Entry) bool {
		return e.GetType() != raftpb.EntryNormal
	})
}

// chooseImpaired returns the members that stay impaired, or nil if all recover. It chooses them so
// that the remaining members form a quorum in every configuration that may be in force.
func (s *simulation) chooseImpaired() []uint64 {
	if s.rng.IntN(2) == 0 || s.faults.none() || s.c.OpenChange() {
		return nil
	}
	ids := s.c.Voting()
	s.rng.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	var rest []uint64
	for _, id := range ids {
		if s.rng.IntN(4) > 0 && s.c.QuorumWithout(append(slices.Clone(rest), id)) {
			rest = append(rest, id)
		}
	}
	return rest
}
