package admission

import (
	"slices"
	"time"
)

// commits learns the time of a Commit that fewer commands would not shorten.
//
// A batch of at most one command shows that time. Under load, no such batch may come. If the commands then got the blame
// for a disk that has become slow, so few of them would share a Commit that the queue might never drain.
// But a slow disk takes as long for many commands as for few, and commands that work in Commit do not.
type commits struct {
	// measured comes from the batches of at most one command, and inferred from the plateau.
	measured, inferred time.Duration
	plateau            plateau
	// quickest is the shortest Commit since the last one without commands, that one included.
	quickest time.Duration
	sawEmpty bool // there has been such a Commit
	// work is the rest of the time in Commit, for which the commands get the blame.
	work sample
	// last are the times of the last commits, the newest first.
	last [8]time.Duration
}

// An inferred time starts at this fraction, and doubles with each batch that confirms it. It lets the batches grow.
// So if commands of varying cost have formed a plateau by chance, a larger batch ends that before much harm is done.
const firstStep = 16

func (c *commits) fixed() time.Duration { return max(c.measured, c.inferred) }

// dearest is how many times the mean work one command may plausibly do in Commit.
const dearest = 8

// low returns the least that fixed plausibly is. If commands work in Commit, a dear one may have been measured.
func (c *commits) low() time.Duration {
	if c.work.n == 0 {
		return c.fixed()
	}
	return max(c.inferred, min(c.measured, c.quickest), c.measured-dearest*c.work.mean())
}

// steady returns the part of fixed that each of the last commits has taken.
func (c *commits) steady() time.Duration { return min(c.fixed(), slices.Min(c.last[:])) }

// workIn returns the part of a Commit for which its commands get the blame.
func (c *commits) workIn(b Batch) time.Duration { return max(0, b.Commit-c.fixed()) }

func (c *commits) note(b Batch) {
	copy(c.last[1:], c.last[:])
	c.last[0] = b.Commit
	c.measure(b)
	if b.Commands == 0 {
		return
	}
	c.plateau.add(b)
	if shown := c.plateau.fixed(); shown > 0 {
		c.inferred = min(shown, max(shown/firstStep, 2*c.inferred))
	} else {
		c.inferred = min(b.Commit, c.inferred/2)
	}
	c.work.add(c.workIn(b), b.Commands)
}

// measure updates c.measured. The time of a single command may be its own work in Commit. That mistake would last,
// because it lets the batches grow. So each larger batch takes off what one of its commands has added.
//
// A command alone takes 150 ms, and then 11 take 1,650 ms. Each has added 150 ms, so the disk may be as quick as ever.
func (c *commits) measure(b Batch) {
	if b.Commit > 0 && (b.Commands == 0 || c.quickest == 0 || b.Commit < c.quickest) {
		c.quickest, c.sawEmpty = b.Commit, c.sawEmpty || b.Commands == 0
	}
	if b.Commands <= 1 || b.Commit < c.measured {
		c.measured = max(b.Commit, c.measured*7/8)
	} else if c.measured > c.bare() {
		each := (b.Commit - c.measured) / time.Duration(b.Commands-1)
		c.measured = max(c.bare(), c.measured-each)
	}
}

// bare returns c.quickest without the work of a dear command. After a start under load, no Commit without one may come.
func (c *commits) bare() time.Duration {
	const harmless = patientPlenty / windowPauses // at most doubles a batch
	if !c.sawEmpty && c.work.n > 0 && c.quickest > harmless {
		return max(harmless, c.quickest-c.work.single())
	}
	return c.quickest
}

// plateau describes the last batches in a row of which no Commit has taken over twice as long as another.
type plateau struct {
	batches           int
	fewest, most      int // commands
	shortest, longest time.Duration
}

// plateauBatches is the least number of batches that show anything.
const plateauBatches = 5

func (p *plateau) add(b Batch) {
	if p.batches == 0 || b.Commit > 2*p.shortest || p.longest > 2*b.Commit {
		*p = plateau{fewest: b.Commands, shortest: b.Commit}
	}
	p.batches = min(plateauBatches, p.batches+1)
	p.fewest, p.most = min(p.fewest, b.Commands), max(p.most, b.Commands)
	p.shortest, p.longest = min(p.shortest, b.Commit), max(p.longest, b.Commit)
}

// fixed returns the part of the shortest Commit that the commands cannot explain, or 0 if that is less than half.
//
// Batches of 2 to 7 commands take 300 to 350 ms. Then a command adds at most 10 ms, and 280 ms are fixed.
func (p *plateau) fixed() time.Duration {
	if p.batches < plateauBatches || p.most == p.fewest {
		return 0
	}
	each := (p.longest - p.shortest) / time.Duration(p.most-p.fewest)
	if explained := times(p.fewest, each); explained <= p.shortest/2 {
		return p.shortest - explained
	}
	return 0
}
