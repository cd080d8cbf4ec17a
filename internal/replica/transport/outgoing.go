package transport

import (
	"errors"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
)

// SettledAfter is the time between two calls of Outgoing.CompareAddress. After a connection has lasted so long, this
// host has had time to read of a Move in its log.
const SettledAfter = 10 * time.Second

var (
	// ErrSlow is for Outgoing.NotReached: nothing has answered yet, and the attempt gives way.
	ErrSlow = errors.New("the connection attempt is taking too long")
	// ErrMoved is for Outgoing.Disconnected, after Network.Redial.
	ErrMoved = errors.New("replica: the address of the remote host has changed")
)

// Outgoing decides about the connections of one lane to another host. Each attempt begins with Next, and ends with
// NotReached, NotAccepted or Connected. Only one goroutine may use it.
type Outgoing struct {
	contact *contact
	route   wire.Route
	// claimed and runs are the results of contact.next for the present attempt.
	claimed, runs bool
}

// Outgoing returns nil if no address of the host is known.
func (cs *Contacts) Outgoing(to wire.Route) *Outgoing {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c := cs.hosts[to.Host]
	if c == nil {
		return nil
	}
	c.use.quiet = 0
	return &Outgoing{contact: c, route: to}
}

// reports reports whether this lane tells the contact how its connections fare. The control lane does, because it is
// always in use.
func (o *Outgoing) reports() bool { return o.route.Lane == wire.LaneControl }

// probes reports whether this is wire.LaneProbe, whose fate says nothing about the lanes that Raft needs.
func (o *Outgoing) probes() bool { return o.route.Lane == wire.LaneProbe }

// Next returns the address for the next attempt.
func (o *Outgoing) Next() (address string) {
	address, o.claimed, o.runs = o.contact.next()
	return address
}

// HasSeveral reports whether a slow attempt should give way to one at another address.
func (o *Outgoing) HasSeveral() bool { return len(o.contact.all()) > 1 }

// NotReached is called if no connection to the address has come about.
func (o *Outgoing) NotReached(address string, err error) {
	o.failed(address, err, remedyOfConnecting(err, o.runs))
}

// NotAccepted is called if the greeting has failed, with results like those of Judge.
func (o *Outgoing) NotAccepted(address string, refusal *wire.Answer, err error) {
	remedy, events := remedyOfGreeting(err), &o.contact.cfg.Events
	if refusal != nil && refusal.Successor {
		err, remedy = refusalIn(refusal), remedySuccessor
	}
	if refusal != nil && refusal.BothRecovered {
		events.MetAfterRecovery(o.route.Host, true) // first, so that the refusal below makes this host dial again
	}
	if refusal != nil && refusal.OtherDir {
		events.Refused(o.route.Host, address, err)
	}
	if refusal != nil && refusal.Recovered {
		events.MetAfterRecovery(o.route.Host, false)
	}
	o.failed(address, err, remedy)
}

func (o *Outgoing) failed(address string, err error, remedy base.Reason) {
	if o.probes() {
		return
	}
	o.contact.change(func(a *Addresses) { a.Failed(address) })
	if o.reports() {
		o.contact.failed(cause{address: address, err: err, remedy: remedy})
	} else {
		o.contact.noteBulk(cause{err: err, remedy: remedy}.String())
	}
}

// Connected is called when the host has accepted the greeting. It may call Network.Redial at once.
func (o *Outgoing) Connected(address string, answer *wire.Answer) {
	c := o.contact
	if !o.probes() {
		c.noteBulk("") // if this is the control lane, the bulk lane tries again at once
	}
	there := c.cfg.Greeter.Answerer(c.id, answer)
	there.Claimed = o.claimed
	c.change(func(a *Addresses) { a.Worked(address) })
	if o.reports() {
		c.connected(address, answer)
	}
	c.answered(o.route, there)
	c.verify(o.route)
	if o.reports() {
		c.cfg.Events.Dialed(there)
	}
}

// Disconnected is called when the connection has ended.
func (o *Outgoing) Disconnected(err error) {
	if o.reports() {
		o.contact.disconnected(err)
	}
}

// CompareAddress is called when the connection has lasted for SettledAfter, and then at that interval until it
// returns false.
func (o *Outgoing) CompareAddress() (again bool) { return o.reports() && o.contact.compareAddress() }
