package admission

import "time"

// commits learns the time of a Commit that fewer commands would not shorten.
//
// A batch of at most one command shows that time. Under load, no such batch may come. So after a few long commits,
// the Meter asks for one: a probe.
type commits struct {
	fixed, last time.Duration
	// long counts the batches in a row whose Commit alone has taken as long as a window.
	long int
	// suspected is set if the last probe was slow, and the next one must confirm that.
	suspected bool
}

func (c *commits) needProbe() bool { return c.long >= dearBatches }

func (c *commits) note(b Batch) {
	showsFixed := b.Commands <= 1
	if b.Commands == 1 && c.needProbe() {
		showsFixed = c.noteProbe(b.Commit)
	}
	if showsFixed || b.Commit < c.fixed {
		c.fixed = max(b.Commit, c.fixed*7/8)
	}
	if b.Commands > 1 && b.Commit > patientPlenty+windowPauses*c.fixed {
		c.long++
	} else {
		c.long = 0
	}
	c.last = b.Commit
}

// noteProbe reports whether the disk is slow. Then each probe takes about as long as a whole batch.
// If commands work in Commit, one probe may take as long too, because it has met a rare, dear command.
func (c *commits) noteProbe(took time.Duration) bool {
	slow := took >= c.last/2
	confirmed := slow && c.suspected
	c.suspected = slow && !confirmed
	return confirmed
}
