package history

import (
	"context"
	"errors"
	"math"
	"slices"
)

// A chain may have a million objects, and a store lists only forwards. This file finds the last ones with few requests.

// pageSize and lookAhead fit into one answer of S3.
const pageSize = 900

// page returns the first objects from an index on. If they are fewer than pageSize, the chain ends with them.
func (c Chain) page(ctx context.Context, s Store, index uint64) (l Line, _ error) {
	err := c.Each(ctx, s, index, func(o Object) bool {
		l = append(l, o)
		return len(l) < pageSize
	})
	return l, err
}

// end returns the last objects, from an index on at most. It takes growing steps until it has passed them, and then bisects.
func (c Chain) end(ctx context.Context, s Store, index uint64) (Line, error) {
	const growth = 8
	low, high := index, uint64(math.MaxUint64)
	var step uint64
	for {
		l, err := c.page(ctx, s, index)
		switch {
		case err != nil:
			return nil, err
		case len(l) == pageSize:
			low = l[pageSize/2].To.Index
			step = growth * max(1, step, l.last().To.Index-low)
		case index == low || len(l) >= pageSize/4 || l.HasBase():
			return l, nil
		default:
			high = index
		}
		if high <= low || high-low == 1 {
			l, _, err := c.List(ctx, s, low)
			return l, err
		}
		index = low + min(step, (high-low)/2)
	}
}

// backToBase extends the end of a chain until it has a base, or has reached the index `first`.
func (l Line) backToBase(ctx context.Context, s Store, first uint64) (Line, error) {
	const ranges = 8 // at a time
	chain, from := l[0].Chain, l[0].To.Index
	width := 1 + l.last().To.Index - from
	for from > first && !l.HasBase() {
		var bounds [ranges + 1]uint64
		bounds[ranges] = from
		for i := ranges - 1; i >= 0; i-- {
			from -= min(from, width)
			bounds[i] = from
		}
		parts := make([]Line, ranges)
		err := concurrently(ranges, func(i int) error {
			return chain.Each(ctx, s, bounds[i], func(o Object) bool {
				inRange := o.To.Index < bounds[i+1]
				if inRange {
					parts[i] = append(parts[i], o)
				}
				return inRange
			})
		})
		if err != nil {
			return nil, err
		}
		l = append(slices.Concat(parts...), l...)
		width = max(width, 2*width) // it may overflow
	}
	return l, nil
}

// joined returns the beginning of a chain with its end. They may overlap.
func joined(beginning, end Line) Line {
	if len(end) > 0 && end[0].To.Index <= beginning[0].To.Index {
		return end
	}
	return slices.Concat(beginning, end)
}

// openNewest is like Open, but lists only the beginning of each chain, and what its newest state needs.
func openNewest(ctx context.Context, s Store) (*Archive, error) {
	strict := strictOrder{s}
	lines, err := beginnings(ctx, strict)
	if err == nil {
		err = concurrently(len(lines), func(i int) error {
			first := lines[i][0]
			end, err := first.Chain.end(ctx, strict, 0)
			if err == nil && len(end) > 0 {
				end, err = end.backToBase(ctx, strict, first.To.Index)
			}
			lines[i] = joined(lines[i], end)
			return err
		})
	}
	if errors.Is(err, ErrUnordered) || err == nil && len(lines) == 0 {
		return Open(ctx, s)
	}
	return &Archive{Lines: lines, Bad: map[Object]bool{}, store: s, partial: true}, err
}
