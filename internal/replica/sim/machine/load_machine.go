package machine

import (
	"encoding/json"
	"io"
	"time"
)

// A run under load tests only the library, and would be too long for a user's database. So it has these state machines.

// job is a command. Its work is done in Apply, unless it is Deferred to Commit.
type job struct {
	Work     time.Duration
	Deferred bool
}

// counter counts the jobs.
type counter struct {
	count int
	// spend is nil unless the state machine belongs to a member.
	spend func(time.Duration)
}

func (c *counter) Apply(j job) int {
	c.count++
	if c.spend != nil {
		c.spend(j.Work)
	}
	return c.count
}

func (c *counter) Snapshot() (func(io.Writer) error, error) {
	count := c.count
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(count) }, nil
}

func (c *counter) Restore(r io.Reader) error { return json.NewDecoder(r).Decode(&c.count) }

// counterOnDisk is a replica.Persistent whose commits are durable at once.
type counterOnDisk struct {
	counter
	stored   *storedCount
	deferred time.Duration
	// diskTime returns the time of a Commit without deferred work.
	diskTime func() time.Duration
}

type storedCount struct {
	index uint64
	count int
}

func (c *counterOnDisk) Apply(j job) int {
	if j.Deferred {
		c.deferred += j.Work
		j.Work = 0
	}
	return c.counter.Apply(j)
}

func (c *counterOnDisk) Commit(index uint64) error {
	if c.spend != nil {
		c.spend(c.diskTime() + c.deferred)
	}
	c.deferred, *c.stored = 0, storedCount{index: index, count: c.count}
	return nil
}

func (c *counterOnDisk) Applied() (uint64, error) { return c.stored.index, nil }
func (c *counterOnDisk) Sync() error              { return nil }

// Close keeps a Commit that a crash has interrupted from reaching the disk.
func (c *counterOnDisk) Close() error {
	c.stored = &storedCount{}
	return nil
}
