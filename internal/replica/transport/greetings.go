package transport

import (
	"errors"
	"fmt"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/oldtext"
	"github.com/raft/raft/internal/replica/wire"
)

// This file decides what follows from greetings and answers. It needs no connection, so the simulation uses it, too.

// AddressBook holds the Addresses of other hosts.
type AddressBook interface {
	// Locate changes the addresses of a host. `change` reports whether it has added one.
	Locate(host uint64, change func(*Addresses) bool)
	// Announce passes the address in a greeting to Addresses.Announce, if its sender is known.
	Announce(*wire.Greeting)
}

// Accepted is called when another host has connected to send frames. This host uses the address in the greeting if
// it has no other, or if the greeting has the stored directory id.
func (c *Config) Accepted(g *wire.Greeting, book AddressBook) {
	if c.Usable(g.Address) {
		book.Locate(g.From, func(a *Addresses) bool { return a.Claim(g.Address) })
	}
	c.announce(g, book)
	c.Events.Connected(c.Greeter.Sender(g))
}

// Recheck is called for the greeting of each open connection when directory ids were stored. This host may now believe it.
func (c *Config) Recheck(g *wire.Greeting, book AddressBook) {
	_ = c.Greeter.CheckAdmitted(g)  // the greeter tells the host, which then ends
	if g.Lane == wire.LaneControl { // a connection of another lane may be left over from an earlier address
		c.announce(g, book)
	}
}

func (c *Config) announce(g *wire.Greeting, book AddressBook) {
	if c.Greeter.DirOf(g.From) == g.DirID && c.Usable(g.Address) && c.Dialable(g.Address) {
		book.Announce(g)
	}
}

// Refusing is called with the results of Greeter.Answer when this host refuses a connection.
func (e *Events) Refusing(g *wire.Greeting, a *wire.Answer, mistaken error) {
	if a.Recovered {
		e.MetAfterRecovery(g.From, true)
	}
	if mistaken != nil {
		e.Mistaken(mistaken)
	}
}

var errRecovered = base.WithCause(base.CauseRecovered, errors.New("it was recovered, and goes on without this member"))

// refusalIn returns the text of a refusal as an error with its cause.
func refusalIn(a *wire.Answer) error {
	return base.WithCause(oldtext.Refusal(a.Refused, base.Cause(a.Cause)), errors.New(a.Refused))
}

// Refusal returns an error if an answer allows no connection. It has a base.Cause.
func Refusal(host uint64, address string, a *wire.Answer) error {
	switch {
	case a.Recovered:
		return fmt.Errorf("%w %d at %s: %w", wire.ErrRefused, host, address, errRecovered)
	case a.Refused != "":
		return fmt.Errorf("%w %d at %s: %w", wire.ErrRefused, host, address, refusalIn(a))
	}
	return nil
}

// DialFailed is called when this host has got no connection for frames. `refusal` may be nil. The result is the
// error to show.
func (e *Events) DialFailed(host uint64, address string, refusal *wire.Answer, err error) error {
	if refusal == nil {
		return err
	}
	if refusal.Successor {
		err = refusalIn(refusal)
	}
	if refusal.OtherDir {
		e.Refused(host, address, err)
	}
	if refusal.Recovered {
		e.MetAfterRecovery(host, false)
	}
	return err
}

// Reconfirm checks that a connection leads to the directory that was stored since the answer, if any. It also
// compares the extents, which was not possible before.
func Reconfirm(greeter *wire.Greeter, there *wire.Remote) (ok bool) {
	return !there.IsNot(greeter.DirOf(there.ID)) && greeter.CheckAgain(there) == nil
}

// IdentityOf returns the result of a greeting with wire.PurposeIdentify. After an error, the answer may be nil.
func IdentityOf(answer *wire.Answer, err error) belonging.Identity {
	switch {
	case answer != nil && answer.Refused != "":
		return unidentified(errors.New("the host at that address refuses the connection: "+answer.Refused), noRemedy)
	case err != nil:
		return unidentified(err, remedyOfGreeting(err))
	case answer.ID == 0:
		return unidentified(wire.ErrNoGreeting, remedyOfGreeting(wire.ErrNoGreeting))
	}
	return belonging.Identity{ID: answer.ID, Address: answer.Address, NonVoter: answer.NonVoter}
}

func unidentified(err error, remedy base.Reason) belonging.Identity {
	return belonging.Identity{Trouble: cause{err: err, remedy: remedy}.String()}
}
