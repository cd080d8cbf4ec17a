package coldlog

import "time"

// speed describes the reads of a disk.
type speed struct {
	megabytes int // a second
	latency   time.Duration
}

// disk delays the reads of one member's backlog. Later entries count as cached, and so does all
// that the lagging member has just written. A sync never waits for a read.
type disk struct {
	cluster *cluster
	id      uint64
	busy    chan struct{} // holds a value during a read
}

func newDisk(c *cluster, id uint64) *disk {
	return &disk{cluster: c, id: id, busy: make(chan struct{}, 1)}
}

// read takes as long as reading n entries from index lo on.
func (d *disk) read(lo uint64, n int) {
	c := d.cluster
	if d.id == lagging || lo > c.lastMissed() || !c.connected.Load() {
		return
	}
	cold := min(int64(n), int64(c.lastMissed()-lo+1))
	c.coldReads.Add(cold)
	d.busy <- struct{}{}
	time.Sleep(c.speed.latency + time.Duration(cold*entrySize)*time.Microsecond/time.Duration(c.speed.megabytes))
	<-d.busy
}
