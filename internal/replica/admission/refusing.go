package admission

// mayRefuse reports whether waits have really happened, and the amount of work explains them. A quick machine that
// hangs is not overloaded.
func (r *Round) mayRefuse(c Command) bool {
	if c.Timeout == 0 || c.Kept && !c.Blocks || !r.works {
		return false
	}
	return c.held()+r.backlog.waited >= c.plenty()/2 && r.crowd-r.backlog.trip >= c.Timeout/4
}

// riskIsEnough reports whether a command that might be late must give its place to others. A Kept one takes all commands
// with earlier deadlines along. So it gives way only if the queue is too long anyway, or if other members need a short log.
func (r *Round) riskIsEnough(c Command) bool {
	isShared := r.backlog.sharers > 1.1
	return r.isTight(c) && (!c.Kept || r.crowd > c.Timeout || isShared)
}

// isLate reports whether a command would miss its deadline.
func (r *Round) isLate(c Command) bool {
	b := &r.backlog
	needs := b.timeFor(1)
	if r.riskIsEnough(c) {
		needs = b.timeOfNext(r.window(c)) * 5 / 4
	}
	if c.Left >= needs {
		return false
	}
	if b.overloaded {
		return true
	}
	// Until an overload is proved, the waits of this very command must confirm the estimate.
	heldLong := c.held() >= c.Timeout/4
	return heldLong && c.Left < b.trip+b.waited+c.held()/2
}

// isCrowdedOut chooses the oldest commands of a queue that cannot be served in time, until the rest need half of their time.
// Only waiting commands count. So callers that come back after a refusal cannot prove an overload.
func (r *Round) isCrowdedOut(c Command) bool {
	b := &r.backlog
	return b.overloaded && r.crowd > c.Timeout && b.timeFor(b.waiting) > max(c.Timeout/2, b.trip+r.window(c))
}
