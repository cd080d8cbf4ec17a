package health

import "slices"

// A follower complains, with the sign Unanswered, if its commands do not reach the leader. Either of the two may be the
// cause, and only another leader shows which. So the first leader hands over at once.
//
// If the commands have never reached the next leader either, the follower is the likely cause. But both leaders may
// have a fault, and that of the first may end. Padding may show that. Otherwise further leaders are still tried, after a
// wait that doubles each time.

// complaint follows the sign Unanswered of a follower, for as long as its commands reach no leader.
type complaint struct {
	// leaders are those of which it has complained, the latest last. It has last done so at the tick `at`.
	leaders []uint64
	at      uint64
	// handovers counts the changes of the leader meanwhile, up to mostComplaints. The next one is due at the tick dueAt.
	handovers uint8
	dueAt     uint64
}

func (c *complaint) told(complains bool, leader, now uint64) {
	if leader == 0 {
		return
	}
	if ended := !complains && c.isOf(leader); ended || !c.isRecent(now) {
		*c = complaint{}
	}
	if !complains {
		return
	}
	c.at = now
	if c.isOf(leader) {
		return
	}
	if len(c.leaders) > 0 {
		c.dueAt = now + forgetTicks<<c.handovers
		c.handovers = min(c.handovers+1, mostComplaints)
	}
	c.leaders = append(slices.DeleteFunc(c.leaders, func(id uint64) bool { return id == leader }), leader)
}

// isOf reports whether the latest complaint was of this leader.
func (c *complaint) isOf(leader uint64) bool {
	return len(c.leaders) > 0 && c.leaders[len(c.leaders)-1] == leader
}

// isRecent leaves the follower time to miss the answers of the next leader.
func (c *complaint) isRecent(now uint64) bool { return len(c.leaders) > 0 && now < c.at+stallTicks }

// isRepeated reports whether the follower has complained of a former leader, too.
func (c *complaint) isRepeated(now uint64) bool { return c.handovers > 0 && c.isRecent(now) }

// Forwarded is called when a command of a follower has reached this leader. So the follower was not the cause of its
// complaints of former leaders.
func (s *State) Forwarded(from, self uint64) {
	if c := &s.of(from).complaint; len(c.leaders) > 0 && !c.isOf(self) {
		*c = complaint{}
	}
}

// lastBlamed orders the members by the complaints that still last: it is 0 for a member of which no follower has
// complained, and higher for a later leader.
func (s *State) lastBlamed(id, now uint64) (place int) {
	for _, r := range s.known().records {
		if r.complaint.isRecent(now) {
			place = max(place, 1+slices.Index(r.complaint.leaders, id))
		}
	}
	return place
}
