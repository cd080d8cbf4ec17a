package health

// gauge follows an index that should reach a goal, such as the last applied entry. The zero value has no work.
type gauge struct {
	// The index has had this value since the tick movedAt, as far as there was work.
	index, movedAt uint64
	// mark is what the goal was at the tick markedAt. The index has not reached it. It is 0 if there is no work.
	mark, markedAt uint64
	// grew: the index has grown at movedAt. Otherwise only the work has begun then.
	grew bool
}

func (g *gauge) observe(index, goal, now uint64) {
	if index > g.index || g.mark == 0 {
		g.movedAt = now
		g.grew = g.mark != 0
	}
	g.index = index
	if index >= goal {
		g.mark = 0
	} else if index >= g.mark {
		g.mark, g.markedAt = goal, now
	}
}

// excuse says that the index could not move until now.
func (g *gauge) excuse(now uint64) {
	if g.movedAt != now {
		g.movedAt, g.grew = now, false
	}
}

// stuckFor returns for how long the index has not moved, although there is work.
func (g *gauge) stuckFor(now uint64) uint64 {
	if g.mark == 0 {
		return 0
	}
	return now - g.movedAt
}

// hasJustMoved reports whether the index has grown at this tick or the one before.
func (g *gauge) hasJustMoved(now uint64) bool { return g.grew && now <= g.movedAt+1 }

// behindFor returns by how many ticks the index is at least behind its goal.
func (g *gauge) behindFor(now uint64) uint64 {
	if g.mark == 0 {
		return 0
	}
	return now - g.markedAt
}

// spell measures for how long a condition has held. It is the tick at which that began, plus 1.
type spell uint64

func (s *spell) observe(holds bool, now uint64) {
	if !holds {
		*s = 0
	} else if *s == 0 {
		*s = spell(now + 1)
	}
}

func (s spell) hasLasted(ticks, now uint64) bool { return s != 0 && now+1 >= uint64(s)+ticks }
