package nodes

import "time"

// network describes the links of a cluster. Each member has one to each other member.
type network struct {
	roundTrip time.Duration
	// perByte is the time for which a byte occupies a link.
	perByte time.Duration
	// capacity is the number of messages that a link holds. It loses any more.
	capacity int
}

// link carries messages in one direction, in order.
type link struct {
	packets   chan packet
	busyUntil time.Time // used only by the sender
}

type packet struct {
	message any
	arrival time.Time
}

// send calls size only if the bandwidth is limited, because that takes processor time.
func (c *cluster) send(from, to uint64, message any, size func() int) {
	if cut := c.cut.Load(); from == cut || to == cut {
		return
	}
	c.sent.Add(1)
	l := &c.links[from-1][to-1]
	if now := time.Now(); now.After(l.busyUntil) {
		l.busyUntil = now
	}
	if c.perByte > 0 {
		l.busyUntil = l.busyUntil.Add(time.Duration(size()) * c.perByte)
	}
	select {
	case l.packets <- packet{message, l.busyUntil.Add(c.roundTrip / 2)}:
	default: // Raft tolerates lost messages
	}
}

// connect starts all links.
func (c *cluster) connect() {
	for from := range c.members {
		for to, m := range c.members {
			if from == to {
				continue
			}
			packets := make(chan packet, c.capacity)
			c.links[from][to].packets = packets
			c.goroutines.Go(func() error {
				return receive(c.ctx, packets, func(p packet) error {
					time.Sleep(time.Until(p.arrival))
					m.step(c.ctx, p.message)
					return nil
				})
			})
		}
	}
}
