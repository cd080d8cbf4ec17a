package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/sys/notify"
)

// This file asks a new member about itself, for Add and Replace: for its id if that is 0, and for its role.

// strayTicks is how long a name may lead to a host with another address before the call is refused.
// A stale name passes, but another spelling does not.
const strayTicks = 2 * engine.ElectionTicks

// idAt returns the id of the host at an address, once that is not `former`. Its errors match ErrNoEffect.
func (m *Member) idAt(ctx context.Context, address string, former uint64) (uint64, error) {
	if err := m.requireFit(address); err != nil {
		return 0, err
	}
	id, err := m.host.awaitID(ctx, m.ended, address, former)
	if err == nil {
		return id, nil
	}
	if notify.IsClosed(m.ended) {
		// An earlier call may have replaced this very member. It can ask no host, but knows its successor.
		if id := m.listedAt(address, former); id != 0 && errors.Is(m.err, base.ErrRemoved) {
			return id, nil
		}
		return 0, base.NoEffect(m.err)
	}
	if wait, is := errors.AsType[*waitError](err); is {
		wait.cause = m.whyEnded(ctx)
	}
	return 0, err
}

// wantsNoVote reports whether a new member of a cluster with Peers runs, and has Config.NonVoter. It does not wait for
// a slow connection, because a member that is added by its id need not run yet.
func (m *Member) wantsNoVote(ctx context.Context, id uint64, address string) bool {
	if len(m.host.cfg.Peers) == 0 {
		return false
	}
	defer m.host.transport.Expect(address)()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	there := m.host.transport.Ask(ctx, address, func(belonging.Identity) { cancel() })
	return there.ID == id && there.NonVoter
}

// listedAt returns the member other than `former` that has an address in the log, or 0.
func (m *Member) listedAt(address string, former uint64) uint64 {
	v, _ := m.now()
	for id, listed := range v.Members.Addresses {
		if listed == address && id != former {
			return id
		}
	}
	return 0
}

// sharedID returns a function that gives all groups the same new host. If id is 0, its first call asks that host.
func (h *Host) sharedID(ctx context.Context, former, id uint64, address string) func() (uint64, error) {
	var err error
	turn := make(chan struct{}, 1) // with a mutex or sync.Once, waiting groups would stop the clock of testing/synctest
	return func() (uint64, error) {
		turn <- struct{}{}
		defer func() { <-turn }()
		if id == 0 && err == nil {
			id, err = h.awaitID(ctx, h.Done(), address, former)
		}
		return id, err
	}
}

// awaitID asks the host at an address for its id once a tick, until an answer counts, ctx ends, or `stop`
// is closed. Its errors match ErrNoEffect.
func (h *Host) awaitID(ctx context.Context, stop <-chan struct{}, address string, former uint64) (uint64, error) {
	address, err := h.usable("the new member", address)
	if err != nil {
		return 0, err
	}
	defer h.transport.Expect(address)()
	asking, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-stop:
			cancel()
		case <-asking.Done():
		}
	}()
	why := fmt.Sprintf("no host at %s has responded with its member id yet: start the new member, or check the address", address)
	silent := func(there belonging.Identity) {
		why = fmt.Sprintf("no host at %s has responded with its member id (%s)", address, there.Trouble)
	}
	for fitAt := time.Now(); asking.Err() == nil; { // fitAt is the last time at which the name led to no other host
		switch there := h.transport.Ask(asking, address, silent); {
		case asking.Err() != nil: // the question was cut short, so the reason before it says more
		case there.ID == 0:
			fitAt = time.Now()
			silent(there)
		case there.ID == former:
			fitAt = time.Now()
			why = fmt.Sprintf("the host at %s is still member %d: stop it, "+
				"and start the new member with an empty data directory", address, former)
		case there.Address == address || !h.cfg.IsDialable(there.Address):
			return there.ID, nil
		default:
			why = fmt.Sprintf("%s leads to a host with the address %s in its Config: if that is the new member, "+
				"use exactly that address, or pass its id, %d; otherwise check the host name",
				address, there.Address, there.ID)
			if time.Since(fitAt) >= strayTicks*h.cfg.Tick {
				return 0, base.NoEffect(errors.New(why))
			}
		}
		_ = notify.Sleep(asking, h.cfg.Tick)
	}
	if ctx.Err() == nil {
		return 0, base.NoEffect(base.ErrClosed)
	}
	return 0, base.NoEffect(&waitError{cause: ctx.Err(), why: why})
}
