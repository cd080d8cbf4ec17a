package history

import (
	"fmt"
	"slices"
	"time"
)

// tolerance is how much the clocks of the members may differ without a question to the user.
const tolerance = int64(10 * time.Second)

// times are those of changes, in the order of the log. They rise, unless a clock was wrong.
type times []int64

func timesOf(records []Record) (t times) {
	for _, r := range records {
		t = append(t, r.Time)
	}
	return t
}

// countUpTo returns how many objects wholly belong to a moment.
func (l Line) countUpTo(at int64) (int, error) {
	var t times
	for i, o := range l {
		if overlaps := i == 0 || o.From.Index < l[i-1].To.Index; overlaps || o.Kind != Piece {
			o.First = o.Last
		}
		t = append(t, o.First, o.Last)
	}
	const timesPerObject = 2
	return t.countUpTo(at) / timesPerObject, t.doubt(at)
}

// countUpTo returns how many changes belong to a moment. The exact time of a change always stands for that change.
// Otherwise, it chooses the cut with which most times agree.
func (t times) countUpTo(at int64) (count int) {
	if i := t.nearest(at); i >= 0 && t[i] == at {
		return i + 1
	}
	votes, most := 0, 0
	for i := range t {
		if t[i] <= at {
			votes++
		} else {
			votes--
		}
		if votes > most {
			count, most = i+1, votes
		}
	}
	return count
}

// nearest returns the index of the highest time up to a moment, or -1.
func (t times) nearest(at int64) int {
	best := -1
	for i := range t {
		highestSoFar := best < 0 || t[i] >= t[best]
		if t[i] <= at && highestSoFar {
			best = i
		}
	}
	return best
}

// doubt returns an error if countUpTo chooses a leap in time, and another state may be that of the moment.
func (t times) doubt(at int64) error {
	chosen := t.countUpTo(at) - 1
	if chosen < 0 || t[chosen] == at {
		return nil
	}
	if chosen+1 < len(t) && t[chosen+1]-t[chosen] <= tolerance {
		return nil
	}
	if t.isBackdated(chosen, at) {
		return fmt.Errorf("a member's clock was wrong, and the requested time may be before the archive's beginning. To "+
			"extract the matching database state anyway, request its exact time %s", stamp(time.Unix(0, t[chosen])))
	}
	other := t.rival(chosen, at)
	if other < 0 {
		return nil
	}
	return fmt.Errorf("a member's clock was wrong, so two states of the database match the requested time. "+
		"Choose one by its exact time: %s or %s",
		stamp(time.Unix(0, t[other])), stamp(time.Unix(0, t[chosen])))
}

// isBackdated reports whether a change fits a moment only by its own time: the first and the next one agree that it came later.
func (t times) isBackdated(chosen int, at int64) bool {
	return chosen+1 < len(t) && at < t[0] && t[0] <= t[chosen+1] && t[0]-t[chosen] > tolerance
}

// rival returns the index of a change that may fit a moment as well as the chosen one, or -1.
//
// A change with a wrong time was made at some point between its neighbours. So all moments between those are in doubt.
func (t times) rival(chosen int, at int64) int {
	nearest := t.nearest(at)
	between := t[min(chosen, nearest) : max(chosen, nearest)+1]
	if slices.Max(between) > at {
		return nearest
	}
	next := chosen + 1
	if next == len(t) {
		return -1
	}
	if chosenIsBehind := t[nearest]-t[chosen] > tolerance; chosenIsBehind {
		return nearest
	}
	for i := next + 1; i < len(t); i++ {
		if nextIsAhead := t[i] > at && t[next]-t[i] > tolerance; nextIsAhead {
			return i
		}
	}
	return -1
}
