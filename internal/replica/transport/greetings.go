package transport

import (
	"errors"
	"fmt"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/oldtext"
	"github.com/raft/raft/internal/replica/wire"
)

// This file says what greetings and answers mean. It needs no connection, so the simulation uses it, too.

// Source is a lane from a directory. A new connection ends the former one with the same Source. Hosts of two clusters
// may connect with the same id, and must not close each other's connections.
type Source struct {
	route wire.Route
	dirID string
}

// SourceOf returns the Source of the connection with this greeting.
func SourceOf(g *wire.Greeting) Source {
	return Source{route: wire.Route{Host: g.From, Lane: g.Lane}, dirID: g.DirID}
}

var errRecovered = base.WithCause(base.CauseRecovered, errors.New("it was recovered, and goes on without this member"))

// refusalIn returns the text of a refusal as an error with its cause.
func refusalIn(a *wire.Answer) error {
	return base.WithCause(oldtext.Refusal(a.Refused, base.Cause(a.Cause)), errors.New(a.Refused))
}

// refusalError returns an error if an answer allows no connection. It has a base.Cause.
func refusalError(host uint64, address string, a *wire.Answer) error {
	switch {
	case a.Recovered:
		return fmt.Errorf("%w %d at %s: %w", wire.ErrRefused, host, address, errRecovered)
	case a.Refused != "":
		return fmt.Errorf("%w %d at %s: %w", wire.ErrRefused, host, address, refusalIn(a))
	}
	return nil
}

// Judge returns an error if this host must not use a connection with this answer. If the other host has refused it,
// Judge also returns that answer.
func Judge(greeter *wire.Greeter, host uint64, address string, a *wire.Answer) (refusal *wire.Answer, _ error) {
	wentBack := greeter.CheckAnswer(host, a, address)
	if err := refusalError(host, address, a); err != nil {
		return a, err
	}
	return nil, wentBack
}

// reconfirm checks that a connection leads to the directory that was stored since the answer, if any. It also
// compares the extents, which was not possible before.
func reconfirm(greeter *wire.Greeter, there *wire.Remote) (ok bool) {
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

// NoIdentity takes the place of IdentityOf if no connection has come about.
func NoIdentity(err error) belonging.Identity {
	return unidentified(err, remedyOfConnecting(err, false))
}

func unidentified(err error, remedy base.Reason) belonging.Identity {
	return belonging.Identity{Trouble: cause{err: err, remedy: remedy}.String()}
}
