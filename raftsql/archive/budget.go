package archive

import "time"

// budget allows one request in each interval, and saves up for a burst. So a rare request never waits.
type budget struct {
	interval time.Duration
	burst    int
	// paidAt is when all requests so far are paid for.
	paidAt time.Time
}

// wait returns the time until the next request. It is not positive if one is allowed.
func (b *budget) wait() time.Duration {
	return max(0, time.Until(b.paidAt)) - time.Duration(b.burst-1)*b.interval
}

func (b *budget) spend(requests int) {
	debt := max(0, time.Until(b.paidAt))
	b.paidAt = time.Now().Add(debt + time.Duration(requests)*b.interval)
}
