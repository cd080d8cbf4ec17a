package health

const (
	// The first probation lasts firstProbation ticks. Each relapse doubles it, at most mostDoublings times.
	firstProbation = 2 * round
	mostDoublings  = 7
	// Relapses are forgotten forgetTicks after the end of a probation.
	forgetTicks = 120 * round
)

// probation keeps the leadership from a member that was unfit a moment ago. The zero value is a clean record.
type probation struct {
	until     uint64
	doublings uint8
	failing   bool
}

// observe notes whether the member is failing now. Its probation counts from the last such moment.
func (p *probation) observe(failing bool, now uint64) {
	switch {
	case !failing || p.failing:
	case p.isForgotten(now):
		p.doublings = 0
	default:
		p.doublings = min(p.doublings+1, mostDoublings)
	}
	if failing {
		p.until = now + firstProbation<<p.doublings
	}
	p.failing = failing
}

func (p *probation) lasts(now uint64) bool { return now < p.until }

func (p *probation) isForgotten(now uint64) bool { return p.until == 0 || now >= p.until+forgetTicks }
