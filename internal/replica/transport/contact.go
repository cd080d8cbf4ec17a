package transport

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/wire"
)

const (
	// A failure that a restart causes, too, is logged only if it lasts for restartTime.
	restartTime = time.Second
	// A first attempt to connect counts as trouble once it has lasted for slowAfter.
	slowAfter = 500 * time.Millisecond
	// mostCauses limits the warnings about one host, until it is reached again.
	mostCauses = 8
)

// contact holds what a host knows of another one, for all groups: its addresses, and why it cannot be
// reached. It logs when that changes.
type contact struct {
	id      uint64
	cfg     *Config
	network Network
	use     usage
	// received is the result of Transport.Received.
	received atomic.Uint64

	mu        sync.Mutex
	addresses Addresses
	// address and answer belong to the connection of the control lane. answer is nil if there is none.
	address  string
	answer   *wire.Answer
	outage   outage
	noBulk   string // belonging.Contact.NoBulk
	unlisted string // the last address at which the host has answered, while the known one failed
	// compared: the listed address was asked during the present connection. probing: its answer is awaited.
	compared, probing bool
	// there holds, for each lane, the host that has answered its last greeting, or nil.
	there [wire.Lanes]*wire.Remote
	// calls counts the open connections from the other host. greeted is set if one has begun since
	// the last connection to it ended: an older one may be dead.
	calls   int
	greeted bool
	copies  copies
	// broke: the other host has closed the connection. refuses: it has accepted no new one since.
	broke, refuses bool
}

// noteGone reports once that the process of the other host has ended: its connections have broken, and it accepts
// no new one. By then, its last frames were delivered.
func (c *contact) noteGone() {
	c.mu.Lock()
	gone := c.broke && c.refuses && c.calls == 0
	c.broke = c.broke && !gone
	c.mu.Unlock()
	if gone && c.cfg.Events.Gone != nil {
		c.cfg.Events.Gone(c.id)
	}
}

// outage describes a time without a connection.
type outage struct {
	since  time.Time // when the first attempt began
	causes []cause   // the last one for each address
	warned []string  // the kinds of causes that were logged
	final  cause     // the last refusal after which the other host has ended
}

// explain adds to a silence why the host at that address has ended. Another refusal there outdates that reason.
func (o *outage) explain(why cause) cause {
	switch {
	case why.isFinal():
		o.final = why
	case why.address != o.final.address:
	case why.isSilence():
		why.ended = o.final.err
	case errors.Is(why.err, wire.ErrRefused) || why.remedy == remedySuccessor:
		o.final = cause{}
	}
	return why
}

// copies notices two processes that run with copies of one directory. A restart changes Greeting.Run
// once, but two processes take turns: each new connection closes that of the other.
type copies struct {
	last, former string // the last two values of Greeting.Run
	both         bool   // last had greeted before former
	refused      string // the process that this host has last refused as a copy
}

func (c *copies) note(run string) {
	if run != "" && run != c.last {
		c.last, c.former, c.both = run, c.last, run == c.former
	}
}

func (c *contact) change(f func(*Addresses)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(&c.addresses)
}

// next is called before an attempt to connect. It returns the results of Addresses.Next, and whether
// the other host is known to run.
func (c *contact) next() (address string, claimed, runs bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.answer == nil && c.outage.since.IsZero() {
		c.outage.since = c.network.Now()
	}
	address, claimed = c.addresses.Next()
	return address, claimed, c.greeted && c.calls > 0
}

// all returns all addresses, beginning with the one that works.
func (c *contact) all() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.answer != nil {
		return putFirst(c.addresses.all(), c.address)
	}
	return c.addresses.all()
}

// working returns the address of the present connection, or "".
func (c *contact) working() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.address
}

// connected is called when the other host has accepted a greeting.
func (c *contact) connected(address string, answer *wire.Answer) {
	c.mu.Lock()
	ended := c.outage
	c.address = address
	c.answer = answer
	c.outage = outage{}
	c.broke = false
	c.compared = false
	c.mu.Unlock()
	if len(ended.warned) > 0 {
		c.cfg.Logger.Info("a member is reachable again", "peer", c.id, "address", address, "after", c.network.Now().Sub(ended.since).Round(time.Millisecond))
	}
}

func (c *contact) answered(on wire.Route, there *wire.Remote) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.there[on.Lane] = there
}

// verify ends the connection of a lane unless reconfirm accepts it.
func (c *contact) verify(on wire.Route) {
	c.mu.Lock()
	there := c.there[on.Lane]
	c.mu.Unlock()
	if there != nil && !reconfirm(c.cfg.Greeter, there) {
		c.network.Redial(on)
	}
}

func (c *contact) noteBulk(trouble string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noBulk = trouble
}

// disconnected is called when the connection has ended. If the other host has closed it, only the
// next attempt shows whether something is wrong.
func (c *contact) disconnected(err error) {
	c.mu.Lock()
	address := c.address
	c.address = ""
	c.answer = nil
	c.greeted = false
	c.broke = isBreak(err)
	c.refuses = false
	c.mu.Unlock()
	if isTimeout(err) {
		c.failed(cause{address: address, err: fmt.Errorf("the member has been silent for %v", wire.SilenceTimeout), remedy: remedySilent})
	}
}

// unused is called when this host has ended its connections, because it has nothing to send.
func (c *contact) unused() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.address = ""
	c.answer = nil
	c.there = [wire.Lanes]*wire.Remote{}
	c.outage = outage{}
	c.greeted = false
	c.broke = false
	c.refuses = false
}

// isBreak reports whether the other host, and not this one, has ended a connection with this error.
func isBreak(err error) bool {
	return !isTimeout(err) && !errors.Is(err, ErrMoved) && !errors.Is(err, errStuck)
}

// failed notes a cause, and logs it if it is the first of its kind in this outage.
func (c *contact) failed(why cause) {
	defer c.noteGone()
	needed := c.cfg.Needs(c.id)
	c.mu.Lock()
	c.refuses = c.refuses || why.mayPass()
	o, all := &c.outage, c.addresses.all()
	if o.since.IsZero() {
		o.since = c.network.Now()
	}
	why = o.explain(why)
	o.causes = slices.DeleteFunc(o.causes, func(old cause) bool { return !slices.Contains(all, old.address) })
	if i := slices.IndexFunc(o.causes, func(old cause) bool { return old.address == why.address }); i < 0 {
		o.causes = append(o.causes, why)
	} else if o.causes[i].kind() != why.kind() || why.isSilence() || why.mayPass() { // an expired certificate has a new text every second
		o.causes[i] = why
	}
	// A claimed address may be that of a stranger, and another address may still work.
	due := needed && !c.addresses.claimed && (c.network.Now().Sub(o.since) >= restartTime || !why.mayPass() && len(all) == 1)
	warns := due && len(o.warned) < mostCauses && !slices.Contains(o.warned, why.kind())
	if warns {
		o.warned = append(o.warned, why.kind())
	}
	c.mu.Unlock()
	if warns && why.remedy == remedySuccessor {
		c.cfg.Logger.Info("a new member is running at the address of an existing member, "+
			"so the existing member has probably lost its data", "peer", c.id, "address", why.address)
	} else if warns {
		c.cfg.Logger.Warn("a member cannot be reached", "peer", c.id, "address", why.address, "why", why.String())
	}
}

func (c *contact) describe() belonging.Contact {
	c.mu.Lock()
	defer c.mu.Unlock()
	o := &c.outage
	switch {
	case c.answer != nil:
		known := belonging.Contact{Connected: true, KnownAs: c.answer.KnownAs, NoBulk: c.noBulk}
		if c.unlisted != "" && c.address == c.unlisted && !slices.Contains(c.addresses.list, c.address) {
			known.AnswersAt = c.address
		}
		return known
	case len(o.causes) == 1:
		return belonging.Contact{Trouble: o.causes[0].String(), Cause: o.causes[0].code(), TooOld: isTooOld(o.causes[0].err)}
	case len(o.causes) == 0 && !o.since.IsZero() && c.network.Now().Sub(o.since) >= slowAfter:
		return belonging.Contact{Trouble: cause{err: ErrSlow, remedy: remedySilent}.String(), Cause: base.CauseUnreachable}
	}
	var all []string
	for _, why := range o.causes {
		all = append(all, fmt.Sprintf("at %s: %v", why.address, why))
	}
	return belonging.Contact{Trouble: strings.Join(all, "; "), Cause: codeOfAll(o.causes)}
}

// compareAddress warns if the connection leads to an address that only the other host has named, and asks at the
// listed one. It reports whether it must be called again, because a listed address may be down only for a while.
func (c *contact) compareAddress() (again bool) {
	c.mu.Lock()
	address, named := c.address, c.addresses.latest
	unknown := !c.addresses.claimed && address == c.addresses.announced && !slices.Contains(c.addresses.list, address)
	first := !c.compared
	probes := unknown && !c.probing && (first || c.unlisted == address)
	if probes {
		c.compared, c.probing = true, true
	}
	c.mu.Unlock()
	if !probes {
		return unknown
	}
	if first {
		c.cfg.Logger.Warn("a member responds at an address other than its registered one, so new members may not reach "+
			"that member: if the member has moved, call Move to update its address",
			"peer", c.id, "address", address, "known", named)
	}
	c.network.Probe(named, func(there belonging.Identity) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.probing, c.unlisted = false, address
		if there.ID == c.id { // the two are only different names
			c.unlisted = ""
		}
	})
	return true
}

// called is called when the other host has connected. Call the result when that connection has ended.
func (c *contact) called() (ended func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls = c.calls + 1
	c.greeted = true
	return func() {
		c.mu.Lock()
		c.calls--
		c.mu.Unlock()
		c.noteGone()
	}
}

func (c *contact) isCalled() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.calls > 0
}

// announce uses the address in a greeting with the stored directory id, unless it is that of a copy.
// A copy lacks what the member has promised since, so it must not take over when the member fails.
func (c *contact) announce(g *wire.Greeting) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if g.Run == "" || g.Run != c.copies.refused {
		c.addresses.Announce(g.Address)
	}
}

// amend completes the answer to a greeting. stored is set if the greeting has the stored directory id.
// Of two processes with that id, amend refuses the one to which this host is not connected. That
// one stays refused after the other has ended, unless a log names its address.
func (c *contact) amend(g *wire.Greeting, a *wire.Answer, stored bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if a.OtherDir && c.answer != nil {
		a.Refused += fmt.Sprintf(", and a member with that id has just responded at %s: "+
			"if both run, give this one an ID of its own", c.address)
		a.Cause = string(base.CauseDuplicateID)
	}
	if a.Refused != "" {
		return
	}
	if stored {
		c.copies.note(g.Run)
	}
	connectedToOtherCopy := c.copies.both && c.answer != nil && g.Run == c.copies.last && c.answer.Run == c.copies.former
	refusedBefore := g.Run != "" && g.Run == c.copies.refused
	switch {
	case stored && connectedToOtherCopy:
		c.copies.refused = g.Run
		c.addresses.retract(g.Address)
		*a = wire.Answer{Version: a.Version, Cause: string(base.CauseDuplicateID), Refused: fmt.Sprintf(
			"two processes run as member %d, with copies of the same data directory: keep the one at %s, stop the other, "+
				"and move its copy aside", c.id, c.address)}
	case stored && refusedBefore && !slices.Contains(c.addresses.list, g.Address):
		*a = wire.Answer{Version: a.Version, Cause: string(base.CauseDuplicateID), Refused: fmt.Sprintf(
			"two processes have run as member %d, and the connecting one has an outdated copy of the data directory: stop it, "+
				"and start the other again", c.id)}
	case c.addresses.claimed:
	case slices.Contains(c.addresses.list, g.Address):
		a.KnownAs = g.Address
	default:
		a.KnownAs = c.addresses.list[0]
	}
}
