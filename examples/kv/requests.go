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
	errUnknown = errors.New("the request timed out, but the write may still take effect")
)

// write returns nil once this member has applied a command. The error is errFull, errNotApplied or errUnknown.
func (n *node) write(ctx context.Context, c command) error {
	c.ID = rand.Text()         // unique across members and restarts, unlike a counter
	data, _ := json.Marshal(c) // this type cannot fail
	if err := n.inFlight.acquire(ctx, len(data)); err != nil {
		return errNotApplied
	}
	defer n.inFlight.release(len(data))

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
	defer n.proposals.remove(id)

	err := n.raft.ProposeIn(ctx, term, data)
	if errors.Is(err, raft.ErrProposalDropped) {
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
