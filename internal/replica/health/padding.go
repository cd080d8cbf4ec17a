package health

import "slices"

// If large frames get lost, their sender gets the sign Unanswered or Isolated. But the fault may be at the other end,
// or be over. So the sender tests its links to the followers with padding, and these tell all members if it arrives.
//
// Padding may pass where longer frames do not. So it clears no sign, and only guides the choice of a leader.

// reach says that padding of the host with this id has arrived at that tick.
type reach struct{ id, at uint64 }

// ReachedBy is called when padding of another host has arrived at this one.
func (h *Host) ReachedBy(id, now uint64) {
	h.reached = append(slices.DeleteFunc(h.reached, func(r reach) bool { return r.id == id || !r.counts(now) }), reach{id: id, at: now})
}

func (r reach) counts(now uint64) bool { return now < r.at+stuckTicks }

func (v *View) reaches(from uint64, to *Member) bool {
	return slices.ContainsFunc(to.Host.reached, func(r reach) bool { return r.id == from && r.counts(v.Now) })
}

func (v *View) reachesMajority(from uint64) bool {
	return v.margin(func(m *Member) bool { return m.ID == from || v.reaches(from, m) }) >= 0
}

// toPad returns the voters that get padding from this member, which has these signs. None passes between a leader and its
// followers, because it would look like the progress of commands or entries.
func (v *View) toPad(own Signs) (ids []uint64) {
	if !own.Has(Unanswered|Isolated) || v.leads() {
		return nil
	}
	for m := range v.others {
		if v.votes(m.ID) && m.ID != v.Leader && !m.Host.silent {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// reachesHeir reports whether a follower that complains reaches another one that could lead. If that has not helped
// after as many leaders as there are voters, its commands fare worse than its padding.
func (s *State) reachesHeir(v *View, from *Member) bool {
	if int(s.of(from.ID).complaint.handovers) >= len(v.Voters) || (s.Signs(v, from) &^ Isolated).Unfit() {
		return false
	}
	for m := range v.others {
		if v.reaches(from.ID, m) && s.rankOf(v, m) > rankImpaired {
			return true
		}
	}
	return false
}

// complainersReaching counts the followers that complain of this leader, and reach a member.
func (s *State) complainersReaching(v *View, to *Member) (count int) {
	for m := range v.others {
		if s.Signs(v, m).Has(Unanswered) && v.reaches(m.ID, to) {
			count++
		}
	}
	return count
}

// othersCanElect reports whether the other voters are a majority without those that have stepped down. Those have
// longer logs, and refuse their votes.
func (s *State) othersCanElect(v *View) bool {
	return v.margin(func(m *Member) bool { return m.ID != v.Self && !m.Host.silent && !s.Signs(v, m).Has(Isolated) }) >= 0
}
