package transport

import (
	"errors"
	"fmt"

	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/wire"
)

// Identify asks the host at an address for its id, and passes the result to Events.Identified. The
// questions to one address follow each other, so an old result never overtakes a newer one.
func (t *Transport) Identify(address string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, running := t.identifying[address]
	if t.identifying[address] = true; running || t.closed {
		return
	}
	t.crew.start(jobConnection, func() {
		for t.takeQuestion(address) {
			t.cfg.Events.Identified(address, t.identify(address))
		}
	})
}

// takeQuestion reports whether Identify was called for an address since the last time.
func (t *Transport) takeQuestion(address string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.identifying[address] || t.ctx.Err() != nil {
		delete(t.identifying, address)
		return false
	}
	t.identifying[address] = false
	return true
}

func (t *Transport) identify(address string) belonging.Identity {
	failure := func(err error, remedy string) belonging.Identity {
		return belonging.Identity{Trouble: cause{err: err, remedy: remedy}.String()}
	}
	if !t.cfg.Usable(address) {
		return failure(fmt.Errorf("this member may not connect to %q", address), "check that address, and set TLS or Plaintext on all members")
	}
	connector := &connector{dialer: t.dialer}
	defer connector.stop()
	never := func() bool { return false }
	conn, _, err := connector.connect(t.ctx, address, never)
	for errors.Is(err, errSlow) { // the attempt goes on, and a second one joins it
		t.cfg.Events.Identified(address, failure(err, remedySilent))
		conn, _, err = connector.connect(t.ctx, address, never)
	}
	if err != nil {
		return failure(err, remedyOfConnecting(err, false))
	}
	_, answer, err := t.dialer.greet(t.ctx, conn, 0, address, wire.Greeting{Purpose: wire.PurposeIdentify})
	hangUp(conn) // the other end has said all, so the last message of TLS is not needed
	switch {
	case answer != nil && answer.Refused != "":
		return failure(errors.New("it refuses the connection: "+answer.Refused), "")
	case err != nil:
		return failure(err, remedyOfGreeting(err))
	case answer.ID == 0:
		return failure(wire.ErrNoGreeting, remedyOfGreeting(wire.ErrNoGreeting))
	}
	return belonging.Identity{ID: answer.ID, Address: answer.Address}
}
