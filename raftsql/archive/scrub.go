package archive

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftsql/internal/history"
)

// scrubber reads back what the newest state needs.
type scrubber struct {
	store Store
	pause time.Duration
	dueAt time.Time
	// flaws has what was found in the last route and beside it. While doubted is set, no route counts before it was read.
	flaws   map[history.Object]*history.Flaw
	doubted bool
	// sound has the objects that the present scrub has read.
	sound map[history.Object]bool
}

func newScrubber(s Store, keep time.Duration) *scrubber {
	return &scrubber{
		store: s, pause: min(24*time.Hour, keep/8), dueAt: time.Now().Add(min(longestReviewPause, keep/8)),
		flaws: map[history.Object]*history.Flaw{}, sound: map[history.Object]bool{},
	}
}

// route returns the way to the end of a line, around the known flaws, or nil.
func (s *scrubber) route(l history.Line) history.Line {
	bad := map[history.Object]bool{}
	for o := range s.flaws {
		bad[o] = true
	}
	return l.Route(l[len(l)-1].To, bad)
}

// scrub returns a route that it has read, or else the flaw that is in the way, if any.
func (s *scrubber) scrub(ctx context.Context, l history.Line) (route history.Line, last *history.Flaw) {
	for o, flaw := range s.flaws {
		if flaw.Unreadable || !slices.Contains(l, o) { // the store may have recovered
			delete(s.flaws, o)
		} else {
			last = flaw
		}
	}
	for route = s.route(l); route != nil; route = s.route(l) {
		last = s.firstFlaw(ctx, route)
		if last == nil {
			clear(s.sound)
			s.doubted = false
			s.dueAt = time.Now().Add(s.pause)
			break
		}
		s.flaws[last.Object] = last
		s.doubted = true
	}
	return route, last
}

func (s *scrubber) firstFlaw(ctx context.Context, route history.Line) *history.Flaw {
	for _, o := range route {
		if s.sound[o] || ctx.Err() != nil {
			continue
		}
		if flaw := s.read(ctx, o); flaw != nil {
			return flaw
		}
		s.sound[o] = true
	}
	return nil
}

// read tries again for a few seconds, because a passing error should not cost a new base.
func (s *scrubber) read(ctx context.Context, o history.Object) *history.Flaw {
	for began := time.Now(); ; _ = notify.Sleep(ctx, retryPause) {
		flaw, _ := errors.AsType[*history.Flaw](o.Verify(ctx, s.store)) // other errors come from ctx
		if flaw == nil || !flaw.Unreadable || time.Since(began) >= 3*retryPause {
			return flaw
		}
	}
}
