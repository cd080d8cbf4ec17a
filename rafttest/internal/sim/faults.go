package sim

import (
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/marks"
	"github.com/raft/raft/rafttest/trace"
)

// The kinds of faults that occur at random times.
const (
	faultPartition uint64 = iota
	faultFlap
	faultCrash
	faultCrashLoop
	faultCrashAll
	faultPause
	faultWriteError
	faultLoseDisk
	faultCorruptDisk
	faultBurst
	faultStarve
	faultChange
	faultTransfer
	faultCompact
	faultPoke

	// faultCrashOne crashes a chosen member. Other faults plan this event, for example a crash
	// during a write.
	faultCrashOne
)

func (f *Faults) rates() [faultCrashOne]float64 {
	return [faultCrashOne]float64{
		f.Partition, f.Flap, f.Crash, f.CrashLoop, f.CrashAll, f.Pause, f.WriteError, f.LoseDisk, f.CorruptDisk,
		f.Burst, f.Starve, f.Change, f.Transfer, f.Compact, f.Poke,
	}
}

func (f *Faults) none() bool { return *f == Faults{Delay: f.Delay, Uneven: f.Uneven} }

// beginFaults starts the faults of a round. They last until the given time.
func (s *simulation) beginFaults(end uint64) {
	s.calm, s.faultsEnd = false, end
	s.c.Note(trace.Phase, "faults begin")
	for kind := range s.faults.rates() {
		s.planFault(uint64(kind))
	}
	for _, m := range s.c.Members {
		s.restartLater(m, s.rng.Uint64N(500_000))
	}
}

// planFault plans the next fault of a kind, after a random time.
func (s *simulation) planFault(kind uint64) {
	rate := s.faults.rates()[kind]
	if rate <= 0 {
		return
	}
	at := s.c.Now + 1 + uint64(s.rng.ExpFloat64()/rate*1e6)
	if at < s.faultsEnd {
		s.queue.push(event{at: at, kind: evFault, a: kind})
	}
}

func (s *simulation) faultTurn(e *event) {
	if s.calm {
		return
	}
	if e.a == faultCrashOne {
		if m := s.c.Member(e.b); m.Up() {
			s.inject(faultCrash, m)
		}
		return
	}
	s.planFault(e.a)
	if m := s.victim(); m != nil {
		s.inject(e.a, m)
	}
}

// victim returns a random running member, or nil if there is none. It prefers the leader.
func (s *simulation) victim() *coresim.Member {
	if lead := s.c.Leader(); lead != nil && s.rng.IntN(3) == 0 {
		return lead
	}
	return s.anyUp()
}

func (s *simulation) inject(kind uint64, m *coresim.Member) {
	switch kind {
	case faultPartition:
		s.partition()
		s.noteLinks()
	case faultFlap:
		if ids := s.c.Voting(); len(ids) > 1 {
			from := ids[s.rng.IntN(len(ids))]
			to := ids[s.rng.IntN(len(ids))]
			s.queue.push(event{at: s.c.Now, kind: evFlap, a: from<<8 | to, b: 5 + s.rng.Uint64N(20)})
		}
	case faultCrash:
		s.crash(m)
		s.restartSoon(m)
	case faultCrashLoop:
		s.hostOf(m).crashes = 2 + s.rng.IntN(5)
		s.crash(m)
		s.restartSoon(m)
		s.c.Mark(marks.MemberCrashedInLoop)
	case faultCrashAll:
		for _, m := range s.c.Members {
			if m.Up() {
				s.crash(m)
				s.restartSoon(m)
			}
		}
		s.c.Mark(marks.AllMembersCrashedAtOnce)
	case faultPause:
		s.freeze(m, 20_000+s.rng.Uint64N(600_000))
	case faultWriteError:
		if len(m.Disk.Writes) > 0 {
			s.crash(m)
			s.restartSoon(m)
			s.c.Mark(marks.WriteFailed)
		}
	case faultLoseDisk, faultCorruptDisk:
		s.damageDisk(kind, m)
	default:
		s.disturb(kind, m)
	}
}

// disturb performs the mild faults: irregular clocks, and requests of an operator.
func (s *simulation) disturb(kind uint64, m *coresim.Member) {
	switch kind {
	case faultBurst:
		n := 1 + s.rng.Uint64N(40)
		if !s.hostOf(m).frozen {
			s.do(&coresim.Action{Kind: []coresim.ActionKind{coresim.ActTick, coresim.ActLate}[s.rng.IntN(2)], Member: m.ID, N: n})
			s.c.Mark(marks.ClockJumped)
		}
	case faultStarve:
		s.hostOf(m).starved = true
		s.queue.push(event{at: s.c.Now + s.rng.Uint64N(400_000), kind: evResume, a: m.ID, b: s.hostOf(m).starts})
		s.c.Mark(marks.ClockStood)
	case faultChange:
		s.change()
	case faultTransfer:
		s.do(&coresim.Action{Kind: coresim.ActTransfer, Member: m.ID, Target: s.anyID()})
		if s.rng.IntN(3) == 0 { // override that transfer with a second one
			s.do(&coresim.Action{Kind: coresim.ActTransfer, Member: m.ID, Target: s.absent()})
		}
	case faultCompact:
		s.do(&coresim.Action{Kind: coresim.ActCompact, Member: m.ID, N: s.rng.Uint64N(4) * s.rng.Uint64N(6)})
	case faultPoke:
		s.do(&coresim.Action{Kind: []coresim.ActionKind{coresim.ActCampaign, coresim.ActForget}[s.rng.IntN(2)], Member: m.ID})
	}
}

// damageDisk destroys or damages a member's disk, if the other members can commit entries without
// this member.
func (s *simulation) damageDisk(kind uint64, m *coresim.Member) {
	conf := s.c.Newest()
	if len(conf.GetVotersOutgoing()) > 0 || m.Disk.Last() == 0 || s.changing() {
		return
	}
	gone, voters := 0, conf.GetVoters()
	for _, id := range voters {
		if x := s.c.Member(id); x == nil || !x.Sound() || id == m.ID {
			gone++
		}
	}
	tolerated := (len(voters) - 1) / 2
	if gone > tolerated || len(voters) < 3 {
		return
	}
	s.crash(m)
	if kind == faultLoseDisk {
		s.do(&coresim.Action{Kind: coresim.ActLose, Member: m.ID})
		s.c.Mark(marks.DiskLost)
		return
	}
	stored := m.Disk.Last() - m.Disk.Start.Index
	index := m.Disk.Last() - s.rng.Uint64N(stored+1)
	s.do(&coresim.Action{Kind: coresim.ActCorrupt, Member: m.ID, N: index})
	s.c.Mark(marks.EntryOnDiskDamaged)
	s.restartSoon(m)
}

// anyID returns the id of a random member, or an id that no member has.
func (s *simulation) anyID() uint64 { return 1 + s.rng.Uint64N(uint64(len(s.c.Members)+1)) }

// absent returns the id of a voter that is down, or any id if there is none.
func (s *simulation) absent() uint64 {
	for _, id := range s.c.Voting() {
		if !s.c.Member(id).Up() {
			return id
		}
	}
	return s.anyID()
}
