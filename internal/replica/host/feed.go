package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/restore"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

func gap(cause string) error {
	return fmt.Errorf("%w, because %s: read a full copy of the state, "+
		"and resume from the token (log position) of that copy", base.ErrGap, cause)
}

// Token is the content of a replica.Token.
type Token struct {
	Cluster wire.ClusterID
	Index   uint64
}

// Seen returns the token of a member's state. Any goroutine may call it.
func Seen(g *engine.Group) Token {
	index := runner.Of(g).Index() // first, because the id is known before any entry is applied
	return Token{Cluster: g.Cluster(), Index: index}
}

// Covers reports whether the state of t is known to include that of the other token.
func (t Token) Covers(other Token) bool {
	return other == Token{} || other.Cluster != 0 && other.Cluster == t.Cluster && other.Index <= t.Index
}

// Replayed reports whether the machine of a member has its state back after the start. Any goroutine may call it.
func Replayed(g *engine.Group) bool {
	end := g.ReplayEnd()
	return end != 0 && Seen(g).Index >= end
}

// AwaitReplay waits until Replayed holds. It polls, so that neither the engine nor the runner pays for a signal that
// only a start needs.
func (m *Member) AwaitReplay(ctx context.Context) error {
	for pause := time.Millisecond; !Replayed(m.group); pause = min(2*pause, m.host.cfg.Tick) {
		select {
		case <-time.After(pause):
		case <-m.ended:
			return m.err
		case <-ctx.Done():
			why := "this member has not rebuilt its state from its snapshot and log since it started"
			if cause := m.explain(); cause != "" {
				why += ": " + cause
			}
			return &waitError{cause: m.whyEnded(ctx), why: why}
		}
	}
	return nil
}

// feedBytes limits the entries that a Feed holds at a time.
const feedBytes = 256 << 10

// Feed reads the applied commands from the log of a member. It takes no lock of the machine, and keeps no entry in the log.
type Feed struct {
	group *engine.Group
	after Token
	read  uint64 // the last entry that was read
	begun bool
	// restore follows the pieces, to tell a restore that takes effect from one that breaks.
	restore restore.Assembler[struct{}]
}

// NewFeed returns a feed that begins after a token.
func NewFeed(g *engine.Group, after Token) *Feed {
	return &Feed{group: g, after: after, read: after.Index}
}

// Ready reports whether Next has something to return.
func (f *Feed) Ready() bool {
	seen := Seen(f.group)
	return seen.Index > f.read || seen.Index > 0 && f.isForeign()
}

func (f *Feed) isForeign() bool { return f.after != Token{} && f.after.Cluster != f.group.Cluster() }

// Next returns further commands, which may be none. Call it only if the feed is Ready. An error comes after the commands.
func (f *Feed) Next() (commands []*raftpb.Entry, _ error) {
	if f.isForeign() {
		return nil, gap("the token is from another cluster, or from before a recovery of this cluster")
	}
	entries, err := f.group.Log().Entries(f.read+1, max(f.read, Seen(f.group).Index)+1, feedBytes)
	if errors.Is(err, raft.ErrCompacted) {
		return nil, gap("a snapshot has replaced that part of this member's log")
	} else if err != nil {
		return nil, fmt.Errorf("replica: reading the commands after index %d: %w", f.read, err)
	}
	for _, e := range entries {
		if f.restore.NeedsFile(e) && e.Index > f.after.Index {
			return commands, gap("a backup was restored")
		}
		if f.restore.BrokenBy(e) {
			f.restore.End()
		}
		switch {
		case wire.IsPiece(e) && !f.begun:
			f.read, f.begun = f.read-min(f.read, wire.ReadPiece(e.Data).Number), true // back to the first piece
			return nil, nil
		case wire.IsPiece(e):
			f.restore.Add(wire.ReadPiece(e.Data), struct{}{})
		case wire.IsCommand(e) && e.Index > f.after.Index:
			commands = append(commands, e)
		}
		f.read, f.begun = e.Index, true
	}
	return commands, nil
}

// Seen implements replica.Member.Seen.
func (m *Member) Seen() Token { return Seen(m.group) }

// Logged implements layer.Member.Logged.
func (m *Member) Logged() uint64 { return m.group.Logged() }

// Version implements replica.Member.Version.
func (m *Member) Version() uint64 { return m.group.Version() }

// Commands calls yield for each applied command after a token. It returns nil only if yield has returned false.
func (m *Member) Commands(ctx context.Context, after Token, yield func(*raftpb.Entry, Token) bool) error {
	feed := NewFeed(m.group, after)
	for {
		if err := m.awaitFeed(ctx, feed); err != nil {
			return err
		}
		commands, err := feed.Next()
		for _, e := range commands {
			if err := cmp.Or(m.whyEnded(ctx), m.Refusal(ctx)); err != nil || !yield(e, Token{Cluster: m.group.Cluster(), Index: e.Index}) {
				return err
			}
		}
		if err != nil && m.runner.Stopped() == nil { // otherwise the log may just have been closed
			return err
		}
	}
}

// awaitFeed waits until a feed is ready, unless ctx or this member has ended.
func (m *Member) awaitFeed(ctx context.Context, feed *Feed) error {
	if err := m.runner.Stopped(); err != nil {
		return err
	}
	if err := m.whyEnded(ctx); err != nil || feed.Ready() {
		return err
	}
	err := m.Wait(ctx, func(f func()) error { return m.See(ctx, f) }, feed.Ready)
	if wait, is := errors.AsType[*waitError](err); is {
		return wait.cause
	}
	return err
}
