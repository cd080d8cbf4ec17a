package health

import "slices"

// State is what one member remembers of the health of its group. A host may have thousands, so all that only
// trouble needs is behind a pointer. The zero value is that of a member that has just started.
type State struct {
	// machine follows the applied index. Its goal is the last entry that the machine has got.
	machine gauge
	// lagged: the machine has needed stallTicks for its last mark, and had more work then.
	lagged bool
	// wasReady: broken links no longer count against its readiness.
	wasReady bool
	// recent is a commit index that is up to two rounds old. A follower has caught up if it has stored that, so a
	// distant one can, too. next takes its place in the round after the tick nextAt.
	recent, next, nextAt uint64
	arrival              arrival
	notes                *notes
}

type notes struct {
	records []record
	// snapshot follows Work.Saved, and steps Work.Steps.
	snapshot, steps gauge
	// isolatedAt is the tick at which this member has stepped down as Isolated, or 0.
	isolatedAt uint64
	// steppedDownAt is the same for any cause.
	steppedDownAt uint64
	// unconfirmed counts the recent such steps after which no successor has done better. Each doubles the patience: a
	// proxy may hide the progress of a slow link, and a large command must still get through.
	// A successor has done better if it has committed as many bytes as were stuck, so that Work.Committed is confirmedBy.
	unconfirmed uint8
	confirmedBy uint64
	// slower: its writes take much longer than those of the others.
	slower spell
	// heldUp is the entry whose commit has waited too long for the reads of this member, or 0.
	heldUp uint64
	office office
	brake  brake
}

// office is what a leader has observed in one term.
type office struct {
	term    uint64
	commits gauge
	// pace is how long the last commit has taken, or this leader's longest write since. pending is the age of the present commit.
	pace, pending uint64
	// starved: nothing is committed, although a majority of the others has no reason not to store it.
	starved    spell
	observedAt uint64
	// reading: the next commit needs a follower for which this leader is reading old entries.
	reading spell
	// heir is the target of the last handover. No other begins before the tick pauseUntil.
	heir, pauseUntil uint64
}

// record is what is known of one member, which may be this one.
type record struct {
	id uint64
	// own is what the member says of itself, and seen what its leader says.
	own, seen report
	probation probation
	complaint complaint
	// troubled: it has a sign that this member is to log.
	troubled spell
	logged   bool
	// On a leader, stored follows the member's log. Its machine had passed the index passed by the tick passedAt.
	stored           gauge
	passed, passedAt uint64
	// atFault: the member had the verdict NotStoring before this one began to lead, or its disk was slow to store the term.
	atFault bool
}

type report struct {
	signs Signs
	at    uint64
}

func (r report) valid(now uint64) Signs { return r.signs.when(now < r.at+stuckTicks) }

func (r *record) signs(now uint64) Signs { return r.own.valid(now) | r.seen.valid(now) }

// blank stands in for missing notes and records. It is never changed.
var blank struct {
	notes  notes
	record record
}

// known returns the notes for reading.
func (s *State) known() *notes {
	if s.notes == nil {
		return &blank.notes
	}
	return s.notes
}

// of returns the record of a member for reading.
func (s *State) of(id uint64) *record {
	records := s.known().records
	for i := range records {
		if records[i].id == id {
			return &records[i]
		}
	}
	return &blank.record
}

func (s *State) openNotes() *notes {
	if s.notes == nil {
		s.notes = &notes{}
	}
	return s.notes
}

// open returns the record of a member, adding it if it is missing. It is valid until the next call.
func (s *State) open(id uint64) *record {
	if s.of(id) == &blank.record {
		n := s.openNotes()
		n.records = append(n.records, record{id: id})
	}
	return s.of(id)
}

// Report says what the sender has found about itself, or as the leader about another member. No signs end a report.
type Report struct {
	About uint64
	Signs Signs
}

// Told takes a report from another member. leader is the one that this member follows.
func (s *State) Told(from uint64, r Report, leader, now uint64) {
	switch from {
	case r.About:
		known := s.open(from)
		known.own = report{signs: r.Signs &^ (verdicts | Relieved | Full | Obstructed | SlowLink), at: now}
		known.complaint.told(r.Signs.Has(Unanswered), leader, now)
		if r.Signs.Has(Relieved) {
			known.probation.observe(true, now)
			s.notes.brake.relieved(from, causeOf(r.Signs), now)
		}
	case leader:
		s.open(r.About).seen = report{signs: r.Signs & verdicts, at: now}
	}
}

// Handed is called when the machine gets the entries up to an index.
func (s *State) Handed(index, now uint64) { s.machine.observe(s.machine.index, index, now) }

// Applied is called when the machine has applied the entries up to an index, and has got those up to `handed`.
func (s *State) Applied(index, handed, now uint64) {
	if index >= s.machine.mark {
		s.lagged = index < handed && s.machine.behindFor(now) >= stallTicks
	}
	s.machine.observe(index, handed, now)
	s.arrival.reached(index, now)
}

// ToldApplied is called when another member has answered Actions.AskApplied.
func (s *State) ToldApplied(from, index, now uint64) {
	if s.MachineLags(now) && s.of(from).passed < s.machine.mark {
		r := s.open(from)
		r.passed, r.passedAt = index, now
	}
}

// Unapplied returns an entry that the machine has had for so many ticks, and has not applied. It is 0 if there is none.
func (s *State) Unapplied(now uint64) (index, ticks uint64) {
	return s.machine.mark, s.machine.behindFor(now)
}

// IsApplying reports whether the machine has entries to apply.
func (s *State) IsApplying() bool { return s.machine.mark != 0 }

// MachineLags reports whether the machine of this member has stalled, or is too slow.
func (s *State) MachineLags(now uint64) bool {
	return s.lagged || s.machine.behindFor(now) >= stallTicks
}

// Signs returns all that is known to be wrong with a member.
func (s *State) Signs(v *View, m *Member) Signs {
	r := s.of(m.ID)
	seen := r.seen.valid(v.Now).when(m.ID != v.Leader) // a majority has overruled the former leader
	signs := r.own.valid(v.Now) | seen
	switch {
	case m.ID == v.Self:
		signs = s.ownSigns(v) | seen
	case m.Answer != nil:
		signs = m.Answer.Signs&^verdicts | seen&^Silent
	case m.Down || m.Host.silent:
		signs |= Silent.when(!hearsInstead(v.Member(v.Leader), m))
	case !signs.Unfit() && !m.Host.Full && v.leaderMisses(m):
		signs |= Silent
	}
	if v.leads() { // it need not wait for the next observation
		signs &^= (Silent | Deaf).when(m.Heard && !m.Down) | (Fetching | NotStoring | Behind | Unserved).when(m.Match == v.Last)
	}
	if m.ID == v.Leader { // the slow links of a follower delay no other member
		signs |= v.linkSign(m)
	}
	return signs | m.Host.FullSigns()
}

// IsNeeded reports whether this follower votes, and there is no majority without it and the followers that are out.
func (s *State) IsNeeded(v *View, isOut func(Signs) bool) bool {
	stores := func(m *Member) bool { return m.ID == v.Leader || m.ID != v.Self && !isOut(s.Signs(v, m)) }
	return v.votes(v.Self) && v.margin(stores) < 0
}

// Busy reports whether a report is valid or due, so that the group needs ticks.
func (s *State) Busy(now uint64) bool {
	return s.MachineLags(now) || s.known().slower != 0 ||
		s.notes != nil && slices.ContainsFunc(s.notes.records, func(r record) bool { return r.signs(now)&^Silent != 0 })
}

// Calm reports whether nothing is being watched. Then Observe finds nothing, unless the group has work or misses a member.
func (s *State) Calm() bool { return s.notes == nil && s.machine.mark == 0 }

// ReleaseMemory is called when the group rests. It keeps only valid reports, and relapses.
func (s *State) ReleaseMemory(now uint64) {
	matters := func(r record) bool { return r.signs(now) != 0 || !r.probation.isForgotten(now) }
	if s.known().brake.isForgotten(now) && !slices.ContainsFunc(s.known().records, matters) {
		s.notes = nil
	}
}
