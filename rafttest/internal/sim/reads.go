package sim

import (
	"slices"

	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/marks"
)

// planReads lets the reads that a member has just begun take time. A fetch runs in the background.
// A read that the member makes itself blocks the member.
func (s *simulation) planReads(m *coresim.Member, h *host) {
	for _, f := range m.Fetches {
		if f.Number > h.lastFetch && !h.readsHang {
			h.lastFetch = f.Number
			s.planFetch(m, h, f.Number)
		}
	}
	if m.Disk.Reads != h.reads && s.faults.SlowRead > 0 {
		s.queue.push(event{at: s.c.Now, kind: evBlock, a: m.ID, b: h.starts})
	}
	h.reads = m.Disk.Reads
}

// planFetch plans when a result arrives. The disk is read at any time until then.
func (s *simulation) planFetch(m *coresim.Member, h *host, number uint64) {
	length := s.work(s.faults.SlowRead)
	if length > 0 {
		s.queue.push(event{at: s.c.Now + s.rng.Uint64N(length), kind: evFetch, a: m.ID, b: h.starts, fetch: number})
	}
	s.queue.push(event{at: s.c.Now + length, kind: evFetched, a: m.ID, b: h.starts, fetch: number})
}

// advanceFetch reads the disk for a fetch, or delivers its result.
func (s *simulation) advanceFetch(e *event) {
	m, _, ok := s.awake(e)
	if !ok {
		return
	}
	i := slices.IndexFunc(m.Fetches, func(f coresim.OpenFetch) bool { return f.Number == e.fetch })
	if i < 0 {
		return // a pause has delayed the read beyond the delivery, which has then read the disk
	}
	kind := coresim.ActFetched
	switch {
	case e.kind == evFetch:
		kind = coresim.ActFetch
	case !s.calm && s.chance(s.faults.ReadError):
		kind = coresim.ActFetchFailed
	}
	s.do(new(m.FetchAction(kind, i)))
	if !m.Up() && !m.Lost {
		s.restartStopped(m)
	}
}

// block suspends a member for the time of its own reads, but at most until the faults end.
func (s *simulation) block(e *event) {
	m, h, ok := s.current(e)
	if !ok || s.calm || h.frozen {
		return
	}
	s.freeze(m, min(s.drawTime(s.faults.SlowRead), s.faultsEnd-s.c.Now))
	h.blocked = true
	s.c.Mark(marks.ReadBlockedMember)
}
