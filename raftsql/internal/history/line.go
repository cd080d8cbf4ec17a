package history

import (
	"slices"
	"time"
)

// Line holds objects of one chain, in the order of their names.
type Line []Object

func (l Line) last() Object { return l[len(l)-1] }

// HasBase reports whether one of the objects is a base.
func (l Line) HasBase() bool {
	return slices.ContainsFunc(l, func(o Object) bool { return o.Kind == Base })
}

// Span is a time of which each moment can be brought back.
type Span struct {
	From, To time.Time
	// Size is that of the database at its end.
	Size int64

	end Place
}

// Spans passes over the objects in `bad`, which may be nil.
func (l Line) Spans(bad map[Object]bool) (all []Span) {
	for _, o := range l {
		if bad[o] {
			continue
		}
		// A piece of a second uploader may bridge a hole.
		i := slices.IndexFunc(all, func(s Span) bool { return o.Continues(s.end) || o.To.Version == s.end.Version })
		extendsSpan := i >= 0 && (o.Kind == Base || o.Continues(all[i].end))
		switch {
		case extendsSpan:
			all = all[:i+1]
		case o.Kind == Base:
			all = append(all, Span{From: time.Unix(0, o.Last)})
		default:
			continue
		}
		s := &all[len(all)-1]
		s.To, s.Size, s.end = time.Unix(0, o.Until), o.Size, o.To
	}
	return all
}

// Route returns a base, and the pieces that lead from there to a place, or nil. The last piece may go further.
func (l Line) Route(to Place, bad map[Object]bool) Line {
	for i, base := range slices.Backward(l) {
		tooNew := base.To.Index > to.Index && base.To.Version != to.Version
		if base.Kind != Base || bad[base] || tooNew {
			continue
		}
		route, at := Line{base}, base.To
		for _, o := range l[i+1:] {
			if at.Index < to.Index && o.Continues(at) && !bad[o] {
				route, at = append(route, o), o.To
			}
		}
		arrived := at.Index >= to.Index || at.Version == to.Version
		if arrived {
			return route
		}
		return nil // an older base would meet the same gap
	}
	return nil
}

// plan says how to reach a moment.
type plan struct {
	route Line
	// All changes up to this index belong to the moment. Of the later ones in the route, their times decide.
	sure uint64
}

// plan returns no route if the moment lies in a hole. The first n objects lie before it.
func (l Line) plan(at int64, n int, bad map[Object]bool) plan {
	if n == 0 {
		return plan{}
	}
	last, later := l[n-1], l[n:]
	p := plan{route: l.Route(last.To, bad), sure: last.To.Index}
	isFinal := func(o Object) bool {
		return o.To.Version == last.To.Version && at <= o.Until || o.Continues(last.To) && at < o.First
	}
	next := slices.IndexFunc(later, func(o Object) bool { return o.Continues(last.To) && !bad[o] })
	goesOn := next >= 0 && later[next].First <= at // changes may share their time
	isNewest := l[len(l)-1].To.Version == last.To.Version
	if p.route == nil || isNewest || !goesOn && slices.ContainsFunc(l, isFinal) {
		return p
	}
	if next < 0 {
		return plan{}
	}
	if p.route[len(p.route)-1].To.Index < later[next].To.Index {
		p.route = append(p.route, later[next])
	}
	return p
}
