package memnet

import (
	"slices"
	"time"
)

// The kernel ends a silent connection after one of these times.
const (
	// KeepAliveLimit is the time for the keep-alive probes that Go enables by default: 15 s idle, and 9 probes of 15 s.
	KeepAliveLimit = 150 * time.Second
	// retransmitLimit applies instead if bytes lack their acknowledgement, because Linux then sends no probes.
	// It follows from the default of tcp_retries2.
	retransmitLimit = 924600 * time.Millisecond
)

// silence is the state of one end of a connection that delivers nothing more in either direction, not even its
// end, as if a firewall had forgotten it.
type silence struct {
	began time.Time
	// firstLoss is when this end first had bytes that will never be acknowledged. It is zero if it has none.
	firstLoss time.Time
}

// A Write is a write that is about to travel.
type Write struct {
	// Conn is the end that writes. Its Net is locked, so call only Peer.
	Conn     *Conn
	From, To uint64
}

// SilenceAt calls chosen for each write on a working connection, until it returns true. Then that connection goes
// silent, and loses that write. chosen must not call the Net. It replaces an earlier one, and may be nil.
func (n *Net) SilenceAt(chosen func(Write) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.silenceAt = chosen
}

// Silence lets all working connections of a server go silent, and returns their number. New connections work.
func (n *Net) Silence(server uint64) (count int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		if c.Server() == server && c.works() {
			c.silenceBothEnds()
			count++
		}
	}
	return count
}

// A Stall is an end of a silent connection that has lost bytes, and that neither its program nor the kernel has given up.
type Stall struct {
	// From is the server at that end.
	From, To uint64
	// Dialed is set if From has opened the connection.
	Dialed bool
	// Lasted is the time since the first loss.
	Lasted time.Duration
	// Unread counts the bytes that the other program has not read.
	Unread int
}

// LargestStall returns the Stall with the most unread bytes, of those that have lasted at least so long.
func (n *Net) LargestStall(atLeast time.Duration) (largest Stall, found bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		if c.silence == nil || c.silence.firstLoss.IsZero() || c.broken || c.isReset() {
			continue
		}
		stall := Stall{From: c.Server(), To: c.peer.Server(), Dialed: c.dialed, Lasted: time.Since(c.silence.firstLoss), Unread: c.peer.queued}
		if stall.Lasted >= atLeast && stall.Unread >= largest.Unread {
			largest, found = stall, true
		}
	}
	return largest, found
}

// SetUserTimeout is like Linux's socket option TCP_USER_TIMEOUT. It limits how long a silent connection
// retransmits. 0 is the default.
func (c *Conn) SetUserTimeout(d time.Duration) error { return c.set(func() { c.userTimeout = d }) }

// works reports whether both ends are open, and no fault has hit them.
func (c *Conn) works() bool {
	return c.silence == nil && !c.closed && !c.peer.closed && !c.broken && !c.peer.broken
}

func (c *Conn) silenceIfChosen() {
	n := c.owner.net
	if n.silenceAt != nil && c.works() && n.silenceAt(Write{Conn: c, From: c.Server(), To: c.peer.Server()}) {
		n.silenceAt = nil
		c.silenceBothEnds()
	}
}

func (c *Conn) silenceBothEnds() {
	c.silence = &silence{began: time.Now()}
	c.peer.silence = &silence{began: time.Now()}
	c.loseIncoming()
	c.peer.loseIncoming()
}

// loseIncoming drops the packets that are still under way. Those that have arrived can be read.
func (c *Conn) loseIncoming() {
	isUnderWay := func(p packet) bool { return p.dropped || !hasPassed(later(p.arrives, c.heldUntil)) }
	if first := slices.IndexFunc(c.incoming, isUnderWay); first >= 0 {
		c.incoming = c.incoming[:first]
		c.peer.noteLoss()
	}
	c.changed.Broadcast()
}

func (c *Conn) noteLoss() {
	if c.silence.firstLoss.IsZero() && !hasPassed(c.timesOut()) {
		c.silence.firstLoss = time.Now()
		c.changed.Broadcast()
	}
}

// timesOut returns when the kernel ends this end of a silent connection.
func (c *Conn) timesOut() time.Time {
	switch {
	case c.silence.firstLoss.IsZero():
		return c.silence.began.Add(KeepAliveLimit)
	case c.userTimeout > 0:
		return c.silence.firstLoss.Add(c.userTimeout)
	}
	return c.silence.firstLoss.Add(retransmitLimit)
}
