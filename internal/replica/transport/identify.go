package transport

import (
	"context"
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
	t.identifying[address] = true
	if running || t.closed {
		return
	}
	t.crew.start(jobConnection, func() {
		report := func(there belonging.Identity) { t.cfg.Events.Identified(address, there) }
		for t.takeQuestion(address) {
			report(t.Ask(t.ctx, address, report))
		}
	})
}

// Probe implements Network.
func (t *Transport) Probe(address string, result func(belonging.Identity)) {
	t.crew.start(jobConnection, func() { result(t.Ask(t.ctx, address, func(belonging.Identity) {})) })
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

// Ask asks the host at an address for its id, and waits for the result, or until ctx or the transport ends.
// If connecting takes long, it calls `slow` meanwhile, in the same goroutine.
func (t *Transport) Ask(ctx context.Context, address string, slow func(belonging.Identity)) belonging.Identity {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(t.ctx, cancel)()
	if !t.cfg.Usable(address) {
		return unidentified(fmt.Errorf("this member's configuration does not allow "+
			"connecting to %q", address), unreachable("check that address, and set TLS or Plaintext on all members"))
	}
	if err := t.ctx.Err(); err != nil {
		return unidentified(err, noRemedy)
	}
	connector := &connector{dialer: t.dialer}
	defer connector.stop()
	never := func() bool { return false }
	conn, _, err := connector.connect(ctx, address, never)
	for errors.Is(err, ErrSlow) { // the attempt goes on, and a second one joins it
		slow(unidentified(err, remedySilent))
		conn, _, err = connector.connect(ctx, address, never)
	}
	if err != nil {
		return NoIdentity(err)
	}
	_, answer, err := t.dialer.greet(ctx, conn, 0, address, wire.Greeting{Purpose: wire.PurposeIdentify})
	hangUp(conn) // the other end has said all, so the last message of TLS is not needed
	return IdentityOf(answer, err)
}

// askBack asks at the address of a host whose greeting waits for its answer. After a failure, the result is nil.
func (d *dialer) askBack(ctx context.Context, address string) *wire.Answer {
	ctx, cancel := context.WithTimeout(ctx, wire.GreetTimeout/2)
	defer cancel()
	conn, err := d.connect(ctx, address)
	if err != nil {
		return nil
	}
	defer hangUp(conn)
	_, answer, err := d.greet(ctx, conn, 0, address, wire.Greeting{Purpose: wire.PurposeIdentify})
	if err != nil {
		return nil
	}
	return answer
}
