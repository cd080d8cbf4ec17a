package health

import "slices"

// A leader reads old entries in the background, so its heartbeats and writes go on while such a read hangs.
// Its signs outlast its term. Otherwise a preferred member would take the leadership back at once.

// readSigns returns what this member finds about its reads of old entries. SlowDisk comes with these signs.
func (s *State) readSigns(v *View) Signs {
	signs := HangingRead.when(v.readHangs()) | SlowReads.when(s.known().heldUp == v.Commit+1)
	return signs | SlowDisk.when(signs != 0)
}

func (v *View) readHangs() bool { return v.Own.ReadingFor >= HangTicks }

// awaitsRead reports whether a follower gets no entries because this leader is still reading them. Neither the follower
// nor the network is then at fault. A short read explains no stall.
func (m *Member) awaitsRead() bool { return m.FetchingFor >= round }

// awaitsSlowRead is like awaitsRead, but only while the entries can be expected to come.
func (v *View) awaitsSlowRead(m *Member) bool { return m.awaitsRead() && !v.readHangs() }

// readBlocksHandover reports whether a voter could lead, but gets the uncommitted entries only from a hanging read. This
// leader must then step down. Otherwise that would not help, and would discard the result of a read that is only slow.
func (v *View) readBlocksHandover() bool {
	couldLead := func(m Member) bool { return v.votes(m.ID) && m.Heard && m.awaitsRead() && m.Next > v.Commit }
	return v.readHangs() && slices.ContainsFunc(v.Members, couldLead)
}

// observeReads finds out whether the reads of this leader hold up all commits. If its disk is the bottleneck, each read
// follows the last one at once. A slow link or a slow follower leaves pauses between them.
//
// SlowReads lasts until the next commit. So if all disks are equally slow, each voter tries once, and the last one stays.
func (s *State) observeReads(v *View) {
	o := &s.notes.office
	o.reading.observe(v.Commit < v.Last && s.majorityNeedsReads(v), v.Now)
	if o.pending >= HangTicks && o.reading.hasLasted(stuckTicks, v.Now) {
		s.notes.heldUp = v.Commit + 1
	}
}

// majorityNeedsReads reports whether the working voters are a majority only with those for which this leader is reading.
func (s *State) majorityNeedsReads(v *View) bool {
	waits := func(m *Member) bool { return m.Heard && m.Fetching }
	stores := func(m *Member) bool { return m.ID == v.Self || m.Heard && !m.Fetching && !s.Signs(v, m).Unfit() }
	return v.margin(stores) < 0 && v.margin(func(m *Member) bool { return stores(m) || waits(m) }) >= 0
}

// withCause adds Unserved to a verdict that the reads of this leader explain.
func (r *record) withCause(verdict Signs, m *Member, now uint64) Signs {
	waits := m.awaitsRead() || m.Fetching && r.seen.valid(now).Has(Unserved)
	return verdict | Unserved.when(waits && verdict.Has(NotStoring|Behind))
}
