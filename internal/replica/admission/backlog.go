package admission

import "time"

// backlog estimates the work that lies before the waiting commands.
type backlog struct {
	Machine
	// committed counts the unfinished entries of all members, and running those in the present batch of a machine on disk.
	committed, running int
	// own counts the commands of this member among the committed ones.
	own, proposed int
	// waiting leaves out the deferred commands.
	waiting int
	// sharers is the number of entries that are likely to come for each own one.
	sharers float64
	members int
	// crowded is also set if the overload shows only in callers that leave.
	overloaded, crowded bool
	// These two are observed: the time from a proposal to its commit, and from there until the machine is done.
	trip, waited time.Duration
}

// mostDoubt limits how much dearer than the last batch the held commands may seem, if the machine has run out of work.
const mostDoubt = 8

func (g *Gate) backlog(v View) backlog {
	b := backlog{
		Machine: v.Machine, committed: between(g.slower.limit(v.Index, v.Now), v.Commit), running: between(v.Index, v.Taken),
		own: g.own, proposed: v.Proposed, waiting: max(min(1, v.Waiting), v.Waiting-v.Deferred), sharers: 1, members: v.Members,
		trip: min(g.trips[0], g.trips[1]), waited: g.waited(v.Now), overloaded: g.overload.lasts(v.Now),
	}
	b.crowded = b.overloaded || g.leaving.lasts(v.Now)
	if b.trip == 0 && v.Proposed > 0 {
		b.trip = v.Now - v.ProposedAt
	}
	if g.holds || b.crowded { // the others probably wait for the same room
		b.sharers = max(1, min(float64(v.Members), g.recentEntries/max(1, g.recentOwn)))
	}
	if ranDry := len(g.tasks) == 0 && v.Index > g.heldAt; ranDry {
		b.Mean = min(v.Mean, mostDoubt*v.Last)
		b.Low = min(v.Low, b.Mean)
	}
	return b
}

func between(from, to uint64) int { return int(to - min(to, from)) }

func times(n int, cost time.Duration) time.Duration { return time.Duration(n) * cost }

// withOthers returns the number of entries that come with so many own commands.
func (b *backlog) withOthers(own int) int { return int(float64(own) * b.sharers) }

// entriesWith returns the number of unfinished entries, if so many more commands are proposed. Under overload, the
// other members add theirs meanwhile.
func (b *backlog) entriesWith(more int) int {
	if b.crowded {
		return b.committed + b.withOthers(b.proposed+more)
	}
	return b.committed + b.proposed + more
}

// counted returns the entries that count against the window. This member leaves the others the part that they have
// lately used. They cannot take its equal share.
func (b *backlog) counted() int {
	own := b.own + b.proposed
	return min(own*b.members, max(b.entriesWith(0), b.withOthers(own)))
}

// othersHaveFilledLog reports whether this member has less than its equal share of the unfinished entries.
func (b *backlog) othersHaveFilledLog() bool { return (b.own+b.proposed)*b.members < b.entriesWith(0) }

// isWithin reports whether all known commands take less than d.
func (b *backlog) isWithin(d time.Duration) bool {
	return b.waited+times(b.entriesWith(b.waiting), max(b.Low, b.Recent)) <= d
}

// timeFor returns the time until the machine has worked through so many of the waiting commands.
func (b *backlog) timeFor(commands int) time.Duration {
	done := min(b.Now-b.TakenAt, times(b.running, b.Low))
	return b.trip + times(b.entriesWith(commands), b.Low) - done
}

// timeOfNext returns the time until a command is answered that is proposed now. On disk, it also waits for the later
// commands that share its Commit.
func (b *backlog) timeOfNext(window time.Duration) time.Duration {
	if b.Taken == 0 {
		return b.timeFor(1)
	}
	return max(b.timeFor(1), min(b.timeFor(b.waiting), b.trip+window)) + b.Pause
}

// isUntried reports whether the first large batch takes much longer than expected, and a larger one already waits.
// Small batches do not show what a command adds to a Commit.
func (b *backlog) isUntried(grace time.Duration) bool {
	expected := b.Pause + times(b.running, b.Low)
	isLarge := b.running > 4*b.Batch+fewCommands
	overdue := b.Now-b.TakenAt > 2*expected+grace
	return isLarge && b.entriesWith(0) > 2*b.running && overdue
}
