package sim

import (
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/marks"
)

// host is the simulated machine on which a member runs.
type host struct {
	// tickInterval is the time between two ticks of the member's clock, in microseconds.
	tickInterval uint64
	// disk scales the time of a write, in quarters: 4 is normal, and 40 is ten times as slow.
	disk time.Duration
	// starts counts the member's starts and crashes. Events that were planned before the last start
	// or crash are ignored.
	starts uint64
	// If pairs is set, the member always gets two ticks at once, as if its caller were late.
	// firstOfPair is set while the first tick is held back until the second one.
	pairs, firstOfPair bool
	// These are set while the queue has an evWrite or an evApply event for the member.
	writing, applying bool
	frozen            bool   // the member is suspended
	frozenAt          uint64 // the time at which the member was suspended
	starved           bool   // the member runs, but gets no ticks
	// blocked: the member is suspended because it waits for a read. missed counts the ticks that were
	// due during the suspension.
	blocked bool
	missed  uint64
	// lastFetch is the OpenFetch.Number of the last fetch that was planned. reads is the disk's count of
	// reads after the member's last action.
	lastFetch, reads uint64
	// readsHang: new fetches never end.
	readsHang bool
	// waiting are the messages that arrived while the member was suspended.
	waiting []*coresim.Packet
	// begun is the number of writes that were pending when the last evWrite was planned.
	begun int
	// crashes is the number of crashes left in a crash loop.
	crashes int
}

// host resets the host of a member that has just started, and plans its first tick.
func (s *simulation) host(m *coresim.Member) {
	for len(s.hosts) < int(m.ID) {
		s.hosts = append(s.hosts, host{})
	}
	h := &s.hosts[m.ID-1]
	*h = host{tickInterval: s.drawTickInterval(), starts: h.starts + 1, crashes: h.crashes, disk: 4, pairs: s.chance(s.faults.TickPairs)}
	if h.pairs {
		s.c.Mark(marks.TicksInPairs)
	}
	if s.faults.Uneven {
		h.disk = []time.Duration{1, 4, 4, 40}[s.rng.IntN(4)]
	}
	s.queue.push(event{at: s.c.Now + s.rng.Uint64N(h.tickInterval), kind: evTick, a: m.ID, b: h.starts})
}

// drawTickInterval draws the time between two ticks, in microseconds. With leases, most clocks get
// the largest drift that is allowed.
func (s *simulation) drawTickInterval() uint64 {
	off := s.rng.Float64() - 0.5
	if s.c.Setup.LeaseReads {
		off = max(-0.5, min(3*off, 0.5))
	}
	return uint64(float64(coresim.TickLength.Microseconds()) * (1 + s.faults.Drift*off))
}

func (s *simulation) hostOf(m *coresim.Member) *host { return &s.hosts[m.ID-1] }

// current returns the member of an event, and its host. It returns false if the event is outdated:
// the member is down, or has restarted since the event was planned.
func (s *simulation) current(e *event) (*coresim.Member, *host, bool) {
	m, h := s.c.Member(e.a), &s.hosts[e.a-1]
	return m, h, m.Up() && h.starts == e.b
}

// minCalmTick and maxCalmTick limit the time between two ticks after the faults have ended, in
// microseconds. They are needed because a member may stay deaf, and then campaigns again and again.
// With a much faster clock than the others, it could campaign so often that no leader is elected.
const minCalmTick, maxCalmTick = 8_500, 11_500

func (s *simulation) tickHost(e *event) {
	m, h, ok := s.current(e)
	if !ok {
		return
	}
	pace := h.tickInterval
	if s.calm {
		pace = max(minCalmTick, min(pace, maxCalmTick))
	}
	s.queue.push(event{at: e.at + pace, kind: evTick, a: e.a, b: e.b})
	switch {
	case h.frozen:
		h.missed++
	case h.starved:
	case !h.pairs:
		s.do(&coresim.Action{Kind: coresim.ActTick, Member: m.ID, N: 1})
	case h.firstOfPair:
		h.firstOfPair = false
		s.do(&coresim.Action{Kind: coresim.ActLate, Member: m.ID, N: 2})
	default:
		h.firstOfPair = true
	}
}

// planWork plans when a member finishes its next write, its next batch of committed entries, and its reads.
func (s *simulation) planWork(m *coresim.Member) {
	if !m.Up() {
		return
	}
	h := s.hostOf(m)
	if len(m.Disk.Writes) > 0 && !h.writing && m.Impaired != coresim.Stalled {
		h.writing = true
		h.begun = len(m.Disk.Writes)
		if !s.calm && s.chance(s.faults.CrashMidway) {
			s.queue.push(event{at: s.c.Now, kind: evFault, a: faultCrashOne, b: m.ID})
		}
		s.queue.push(event{at: s.c.Now + s.writeTime(h), kind: evWrite, a: m.ID, b: h.starts})
	}
	if len(m.Batches) > 0 && !h.applying {
		h.applying = true
		s.queue.push(event{at: s.c.Now + s.work(s.faults.SlowApply), kind: evApply, a: m.ID, b: h.starts})
	}
	s.planReads(m, h)
}

// work draws the time that a write, a fetch or the application of a batch takes.
func (s *simulation) work(mean time.Duration) uint64 {
	if s.calm {
		mean = min(mean, time.Millisecond)
	}
	return s.drawTime(mean)
}

// awake returns the member of an event, and its host. It returns false if the member is down, has
// restarted since the event was planned, or is suspended. A suspended member gets the event later.
func (s *simulation) awake(e *event) (*coresim.Member, *host, bool) {
	m, h, ok := s.current(e)
	if ok && h.frozen {
		later := *e
		later.at += h.tickInterval
		s.queue.push(later)
		ok = false
	}
	return m, h, ok
}

// oneOrAll returns 1 or n at random: the number of pending writes or batches that finish together.
func (s *simulation) oneOrAll(n int) uint64 {
	if n > 1 && s.rng.IntN(2) == 0 {
		return uint64(n)
	}
	return 1
}

func (s *simulation) finishWrite(e *event) {
	m, h, ok := s.awake(e)
	if !ok {
		return
	}
	h.writing = false
	if m.Impaired == coresim.Stalled {
		return
	}
	n := s.oneOrAll(len(m.Disk.Writes))
	if s.slowWrite > 0 {
		n = uint64(h.begun) // one sync covers the writes before it
	}
	s.do(&coresim.Action{Kind: coresim.ActWrite, Member: m.ID, N: n})
}

func (s *simulation) finishApply(e *event) {
	m, h, ok := s.awake(e)
	if !ok {
		return
	}
	h.applying = false
	s.do(&coresim.Action{Kind: coresim.ActApply, Member: m.ID, N: s.oneOrAll(len(m.Batches))})
}

// crash stops a member now. A random part of its pending writes reaches the disk.
func (s *simulation) crash(m *coresim.Member) {
	var units uint64
	for i := range m.Disk.Writes {
		units += m.Disk.Writes[i].Units()
	}
	s.do(&coresim.Action{Kind: coresim.ActCrash, Member: m.ID, N: s.rng.Uint64N(units + 1)})
	h := s.hostOf(m)
	h.starts++
	h.thaw()
	s.c.Mark(marks.MemberCrashed)
	if units > 0 {
		s.c.Mark(marks.MemberCrashedWhileWriting)
	}
}

// restartSoon plans the restart of a member that is down, as a process supervisor does.
func (s *simulation) restartSoon(m *coresim.Member) {
	s.restartLater(m, 1_000+s.rng.Uint64N(s.maxRestartDelay))
}

// restartStopped plans the restart of a member that has stopped by itself.
func (s *simulation) restartStopped(m *coresim.Member) {
	h := s.hostOf(m)
	h.starts++
	h.thaw()
	s.restartSoon(m)
}

func (s *simulation) restartLater(m *coresim.Member, after uint64) {
	s.queue.push(event{at: s.c.Now + after, kind: evRestart, a: m.ID, b: s.hostOf(m).starts})
}

func (s *simulation) restartHost(e *event) {
	id, startsWhenPlanned := e.a, e.b
	m, h := s.c.Member(id), &s.hosts[id-1]
	alreadyRestarted := m.Up() || h.starts != startsWhenPlanned
	staysDown := m.Lost || m.Impaired == coresim.Down
	if alreadyRestarted || staysDown {
		return
	}
	s.restart(m)
	if h.crashes > 0 && m.Up() {
		h.crashes--
		const longestUptime = 60_000
		crashAt := s.c.Now + s.rng.Uint64N(longestUptime)
		s.queue.push(event{at: crashAt, kind: evFault, a: faultCrashOne, b: m.ID})
	}
}

func (s *simulation) restart(m *coresim.Member) {
	var options uint64
	if !s.calm && s.chance(s.faults.OtherOptions) {
		options = coresim.RestartOtherPreVote
		s.c.Mark(marks.MemberRestartedWithOtherOptions)
	}
	s.do(&coresim.Action{Kind: coresim.ActRestart, Member: m.ID, N: options})
	if m.Up() {
		s.c.Mark(marks.MemberRestarted)
	}
}

func (s *simulation) freeze(m *coresim.Member, length uint64) {
	h := s.hostOf(m)
	if h.frozen {
		return
	}
	s.do(&coresim.Action{Kind: coresim.ActPause, Member: m.ID})
	h.frozen, h.frozenAt = true, s.c.Now
	s.queue.push(event{at: s.c.Now + length, kind: evResume, a: m.ID, b: h.starts})
	s.c.Mark(marks.MemberPaused)
}

func (s *simulation) resumeHost(e *event) {
	if m, h, ok := s.current(e); ok {
		s.resume(m, h)
	}
}

// resume ends the suspension of a member. The member gets the messages that have waited and the
// ticks that it has missed, in either order.
//
// A leader always gets the ticks first. If it got the messages first, it would not know that its
// lease has expired, and could serve stale reads.
func (s *simulation) resume(m *coresim.Member, h *host) {
	h.starved = false
	if !h.frozen {
		return
	}
	missed := (s.c.Now - h.frozenAt + h.tickInterval - 1) / h.tickInterval
	timeLast := s.events%2 == 0 && m.Status().RaftState != raft.StateLeader
	if h.blocked {
		// A read may be much shorter than a tick. Rounding up after each would make the clock run fast.
		missed, timeLast = h.missed, false
	}
	first := missed
	if timeLast {
		first = 0
	}
	s.do(&coresim.Action{Kind: coresim.ActResume, Member: m.ID, N: first})
	waiting := h.waiting
	h.thaw()
	for _, p := range waiting {
		if p.Doomed {
			s.lose(p)
		} else {
			s.hand(p)
		}
	}
	if timeLast {
		s.do(&coresim.Action{Kind: coresim.ActLate, Member: m.ID, N: missed})
	}
}

// thaw ends the member's suspension, and clears the list of messages that arrived during it.
func (h *host) thaw() {
	h.frozen, h.waiting = false, nil
	h.blocked, h.missed = false, 0
}
