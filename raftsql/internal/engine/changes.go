package engine

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftsql/internal/changed"
	"github.com/raft/raft/raftsql/internal/turn"
	"github.com/raft/raft/replica"
)

// mostRivals limits the keys that wait for their change. Several members may try to change one version.
const mostRivals = 16

// A reader of Changes hears of each commit, or else of anything, within 2*contactPause + contactTimeout ticks.
const (
	contactPause = 20
	// contactTimeout outlasts an election.
	contactTimeout = 60
)

// changes matches each new version with its keys. It is no part of the replicated state: without keys, anything may
// have changed.
type changes struct {
	rivals  []turn.Keys // from the working version
	pending [][]byte    // the sets since the last commit
	feed    changed.Feed
	// used says that a transaction has begun since watchContact last reset the readers. It may have filled a cache.
	used atomic.Bool
}

// applied takes each entry, with the ids of the versions before and after it.
func (c *changes) applied(entry []byte, before, after uint64) {
	if keys, found := turn.DecodeKeys(entry); found && keys.From == before {
		keys.Set = bytes.Clone(keys.Set)
		c.rivals = append(c.rivals[max(0, len(c.rivals)+1-mostRivals):], keys)
	}
	if before == after {
		return
	}
	var set []byte
	for _, keys := range c.rivals {
		if keys.From == before && keys.To == after {
			set = keys.Set
		}
	}
	c.pending = append(c.pending, set)
	c.rivals = c.rivals[:0]
}

// addAnything is for a state that has changed without an entry of pages.
func (c *changes) addAnything() { c.pending = append(c.pending, nil) }

// publish is called when queries see the commit.
func (c *changes) publish() {
	for _, set := range c.pending {
		c.feed.Publish(set)
	}
	clear(c.pending)
	c.pending = c.pending[:0]
}

func (t *transaction) Changed() *changed.Set { return &t.Tx.Changed }

// Changes implements DB.Changes. It returns nil if yield returns false.
func (e *Engine) Changes(ctx context.Context, yield func(changed.Item) bool) error {
	err := e.followChanges(ctx, yield)
	if stoppedByItself := err != nil && ctx.Err() == nil && e.Err() != nil; stoppedByItself { // the others go on writing
		if goOn := yield(changed.Item{}); !goOn {
			return nil
		}
	}
	return err
}

func (e *Engine) followChanges(ctx context.Context, yield func(changed.Item) bool) error {
	e.following.noteUse()
	reader := e.machine.changes.feed.Open()
	defer reader.Close()
	// The zero Item comes first. It says that anything may have changed, so the queued items can be dropped.
	_, more := reader.Take()
	items := []changed.Item{{}}
	for {
		for _, item := range items {
			if err := e.whyEnded(ctx); err != nil {
				return err
			}
			if item == wipedItem {
				continue
			}
			if goOn := yield(item); !goOn {
				return nil
			}
		}
		select {
		case <-more:
			items, more = reader.Take()
		case <-ctx.Done():
			return ctx.Err()
		case <-e.Done():
			return e.whyEnded(ctx)
		}
	}
}

// watchContact tells the readers of Changes that anything may have changed, if this member cannot confirm that it is up
// to date. The cause does not matter: a partition, a full or hanging disk, and a divergence all hide commits.
//
// A query needs the same confirmation, so it cannot fill a cache again. But contact may return for a moment between two
// checks, so the reset is repeated after each use.
func (e *Engine) watchContact(ctx context.Context) {
	c := &e.machine.changes
	var lost bool
	for ; ctx.Err() == nil; _ = notify.Sleep(ctx, contactPause*e.tick) {
		wasLost := lost
		lost = c.feed.HasReaders() && e.lacksContact(ctx)
		if !lost {
			continue
		}
		if used := c.used.Swap(false); used || !wasLost {
			c.feed.Publish(nil)
		}
	}
}

// lacksContact sends no message if a query has just done so. Close is no loss of contact: it ends the readers.
func (e *Engine) lacksContact(ctx context.Context) bool {
	limited, cancel := context.WithTimeout(ctx, contactTimeout*e.tick)
	defer cancel()
	err := e.ReadStale(limited, contactPause*e.tick, func(*Machine) {})
	return err != nil && ctx.Err() == nil && !errors.Is(err, replica.ErrClosed)
}

// whyEnded returns nil while ctx and the member last.
func (e *Engine) whyEnded(ctx context.Context) error {
	select {
	case <-e.Done():
		return cmp.Or(ctx.Err(), e.Err(), replica.ErrClosed)
	default:
		return ctx.Err()
	}
}
