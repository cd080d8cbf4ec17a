package history

import (
	"context"
	"slices"

	"github.com/raft/raft/raftsql/internal/pages"
)

// A cloned server writes to the chain of its original until one of them notices. The chain then has branches. Their names
// overlap like those of two uploaders of one cluster, so only the versions inside the pieces tell them apart.

// Branches returns the histories in a line, each with the objects that it shares with the others. Usually that is just the line.
func (l Line) Branches(ctx context.Context, s Store) []Line {
	t := tracer{store: s, unproved: map[Place]Object{}}
	if strangers := t.strangers(ctx, l); len(strangers) == 0 {
		return []Line{l}
	}
	t.withBases = true
	var all []Line
	placed := map[Object]bool{}
	for i, tip := range slices.Backward(l) {
		if placed[tip] {
			continue
		}
		strangers := t.strangers(ctx, l[:i+1])
		branch := slices.DeleteFunc(slices.Clone(l[:i+1]), func(o Object) bool { return strangers[o] })
		for _, o := range branch {
			placed[o] = true
		}
		all = append(all, branch)
	}
	return all
}

// tracer follows a history backwards.
type tracer struct {
	store Store
	// withBases costs a request for most bases, because they lie inside pieces.
	withBases bool
	failures  int
	// unproved has the places inside pieces that could not be read, each with that piece.
	unproved map[Place]Object
}

// strangers returns the objects that contradict the history of the last one.
func (t *tracer) strangers(ctx context.Context, l Line) map[Object]bool {
	found := map[Object]bool{}
	var reach Object // of this history, the one that reaches furthest back
	for _, o := range slices.Backward(l) {
		switch {
		case o.Kind == Base && !t.withBases:
		case reach == Object{}:
			reach = o
		case t.contradicts(ctx, reach, o.To):
			found[o] = true
		case o.From.Index < reach.From.Index:
			reach = o
		}
	}
	return found
}

// contradicts reports whether an object covers the index of a place, and lacks its version. Of a flawed one, only the name counts.
func (t *tracer) contradicts(ctx context.Context, o Object, p Place) bool {
	const mostFailures = 3
	switch {
	case p.Index < o.From.Index || p.Version == o.From.Version || p.Version == o.To.Version:
		return false
	case p.Index == o.From.Index || p.Index == o.To.Index || o.Kind != Piece:
		return true
	case t.failures == mostFailures:
		t.unproved[p] = o
		return false
	}
	records, err := o.Records(ctx, t.store)
	if err != nil {
		t.failures++
		t.unproved[p] = o
		return false
	}
	return !slices.ContainsFunc(records, func(r Record) bool {
		_, after := pages.Versions(r.Part)
		return after == p.Version
	})
}

// hidesBranch returns a flawed piece if a moment lies in another one that may be of a clone: that ends inside the flawed
// one, and no piece leads from there to the rest of the line.
func (l Line) hidesBranch(ctx context.Context, s Store, at int64) (flawed Object, found bool) {
	t := tracer{store: s, unproved: map[Place]Object{}}
	t.strangers(ctx, l)
	for _, o := range slices.Backward(l) {
		flawed, unproved := t.unproved[o.To]
		if !unproved {
			delete(t.unproved, o.From)
		} else if min(o.First, flawed.First) <= at && at <= max(o.Last, o.Until) {
			return flawed, true
		}
	}
	return Object{}, false
}

// partingOf returns the time of the first change that is not in all branches.
func partingOf(branches []Line) int64 {
	counts := map[Object]int{}
	for _, o := range slices.Concat(branches...) {
		counts[o]++
	}
	at := int64(newest)
	for o, n := range counts {
		if n < len(branches) {
			at = min(at, o.First)
		}
	}
	return at
}
