package engine

import (
	"context"
	"errors"
	"log/slog"
	"math"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/health"
)

// failure describes the consecutive failures to store a snapshot: an own, a received or a restored one.
type failure struct {
	kind  health.Signs // NoSnapshot or NoState, or 0 after a success
	count uint16
	// stateless: only snapshots without the state have failed, so such a one ends the failure.
	stateless bool
	// The next attempt waits until the tick retryAt.
	retryAt uint64
	cause   *error // of the last attempt; a pointer keeps an idle group small
}

const (
	// maxRetryShift limits how often the pause after a failed snapshot doubles: up to 640 ticks.
	maxRetryShift = 6
	// A failure counts for failureTicks after its pause, if no further attempt is needed.
	failureTicks = 120 * ElectionTicks
)

// tried is called after each attempt. Each failure doubles the pause before the next one. The reason: if the snapshot
// is too large for the disk, each attempt fills the disk for a while.
func (f *failure) tried(kind health.Signs, now uint64, err error) {
	switch {
	case f.kind == health.NoState && kind != f.kind: // an own snapshot does not give this member the state
	case err == nil:
		f.forget()
	default:
		f.count = min(f.count, math.MaxUint16-1) + 1
		f.stateless = false
		f.cause = &err
		f.kind = kind
		f.retryAt = now + ElectionTicks<<min(f.count, maxRetryShift)
	}
}

// triedToSave is like tried, for an own snapshot.
func (f *failure) triedToSave(info *base.SnapshotInfo, now uint64, err error) {
	anyKindFails := info.Stateless || errors.Is(err, ErrSyncNotBegun) // so the cheap kind shows when that is over
	onlyStateless := anyKindFails && (f.kind == 0 || f.stateless)
	if err != nil || !info.Stateless || onlyStateless {
		f.tried(health.NoSnapshot, now, err)
		f.stateless = onlyStateless && err != nil
	}
}

// retryStateless takes a snapshot without the state in place of one that has failed.
func (g *Group) retryStateless() {
	s := &g.snapshots
	if !s.failure.stateless || g.engine.now < s.failure.retryAt || g.engine.full != nil || g.restores.running() || s.saving {
		return
	}
	if s.missing {
		return // saveMissing tries again, and the failure keeps commands out meanwhile
	}
	if newest := s.newest(); newest != nil && newest.Index >= g.applying.index {
		s.failure.forget() // a restore has taken its place
		return
	}
	g.addSaveTask(g.beginSnapshot())
}

// logAttempt logs a line about the nth attempt in a row. Only the attempts 1, 2, 4, 8 and so on get the given level,
// and the others Debug, because a fault may last for days, in each group of a host.
func (n *node) logAttempt(nth uint32, level slog.Level, text string, args ...any) {
	if isPowerOfTwo := nth&(nth-1) == 0; !isPowerOfTwo {
		level = slog.LevelDebug
	}
	n.logger.Log(context.Background(), level, text, args...)
}

// forgetFailedFetches is called when the machine gets entries, so that it no longer needs that snapshot.
func (s *snapshots) forgetFailedFetches() { s.failedFetches = 0 }

// forget is called when the cause seems to be gone.
func (f *failure) forget() { *f = failure{} }

// advanced is called when the machine gets entries. So it has the state that they need.
func (f *failure) advanced() {
	if f.kind == health.NoState {
		f.forget()
	}
}

// sign returns the kind, while it counts.
func (f *failure) sign(now uint64) health.Signs {
	if now >= f.retryAt+failureTicks {
		return 0
	}
	return f.kind
}

// sign returns health.Work.Failed. A single file may be damaged by chance.
func (s *snapshots) sign(now uint64) health.Signs {
	if s.unread.count > 2 {
		return s.failure.sign(now) | s.unread.sign(now)
	}
	return s.failure.sign(now)
}
