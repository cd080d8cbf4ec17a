package simhost

import "time"

// clock counts ticks, and holds the work that ends with a later one.
type clock struct {
	ticks int
	due   map[int][]func() // by the tick
}

// now is a wall clock that jumps back at each start.
func (c *clock) now() int64 { return 1e18 + int64(c.ticks)*int64(tick) }

// later calls f with the next tick.
func (c *clock) later(f func()) { c.after(tick, f) }

func (c *clock) after(d time.Duration, f func()) {
	if c.due == nil {
		c.due = map[int][]func(){}
	}
	at := c.ticks + int(d/tick)
	c.due[at] = append(c.due[at], f)
}

func (c *clock) tick() {
	c.ticks++
	for _, f := range c.due[c.ticks] {
		f()
	}
	delete(c.due, c.ticks)
}
