package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/raft/raft"
)

var (
	errNotApplied = fmt.Errorf("%w: no leader accepted the write in time, so it was not applied: "+
		"check that a majority of the members is running", raft.ErrProposalDropped)
	errOverloaded = fmt.Errorf("%w: too many writes are waiting, so this one was not applied: "+
		"send fewer at once, and check that a majority of the members is running", raft.ErrProposalDropped)
	errUnknown = errors.New("the request timed out, but the write may still take effect")
)

// write returns nil once this member has applied a command.
// The error is errFull or errUnknown, or else matches raft.ErrProposalDropped.
func (n *node) write(ctx context.Context, c command) error {
	c.ID = rand.Text() // unique across members and restarts, unlike a counter
	size := c.maxEncodedSize()
	if err := n.inFlight.acquire(ctx, size); err != nil {
		return errOverloaded
	}
	defer n.finish(c.ID, size)
	if !n.store.fits(c) {
		if n.catchUp(ctx) != nil { // this member may not have applied a deletion yet
			return errNotApplied
		}
		if !n.store.fits(c) {
			return errFull
		}
	}
	if !c.Delete { // a deletion is small, and may let a snapshot fit
		if err := n.awaitSpace(ctx); err != nil {
			return err
		}
	}

	data, _ := json.Marshal(c) // only now, so that a refusal costs little; this type cannot fail

	// Repeat only a proposal that is certainly lost. Any other might be applied twice.
	for {
		if err := n.propose(ctx, c.ID, data); !errors.Is(err, raft.ErrProposalDropped) {
			return err
		}
		if err := sleep(ctx, tick); err != nil {
			return errNotApplied
		}
	}
}

// propose makes one attempt. If the error matches raft.ErrProposalDropped, this attempt will never be applied.
//
// A leader that fails takes proposals with it, and reports nothing. ProposeIn binds the proposal to one term,
// so that the first entry of the next leader reveals the loss.
func (n *node) propose(ctx context.Context, id string, data []byte) error {
	term := n.term.Load()
	result := n.proposals.add(id, term) // first, because the entry may be applied before ProposeIn returns

	err := n.raft.ProposeIn(ctx, term, data)
	if errors.Is(err, raft.ErrProposalDropped) {
		n.proposals.remove(id)
		return err
	}
	if err != nil {
		return errUnknown
	}
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return errUnknown
	}
}

// finish frees the bytes of a write. If its request has given up, its entry still loads the cluster, so the bytes
// stay in flight until it is applied. That wait has a limit, because a forwarded proposal can be lost without a sign.
func (n *node) finish(id string, bytes int) {
	result := n.proposals.pending(id)
	if result == nil {
		n.inFlight.release(bytes)
		return
	}
	n.inFlight.noteTimeout()
	go func() {
		select {
		case <-result:
		case <-time.After(requestTimeout):
		case <-n.ctx.Done():
		}
		n.proposals.remove(id)
		n.inFlight.release(bytes)
	}()
}

// read is linearizable: it sees each write that was acknowledged before, on any member.
func (n *node) read(ctx context.Context, key string) (value []byte, found bool, err error) {
	if err := n.catchUp(ctx); err != nil {
		return nil, false, err
	}
	value, found = n.store.get(key)
	return value, found, nil
}

// catchUp waits until the store has all entries that are committed now. Even a leader must ask,
// because it may have been replaced without knowing it.
func (n *node) catchUp(ctx context.Context) error {
	index, err := n.raft.ReadIndex(ctx)
	if err != nil {
		return err
	}
	return n.raft.WaitApplied(ctx, index)
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}
