package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
)

const (
	// Another file beyond this name ends a search for chains.
	beyondChains = "001000"
	// A listing reads lookAhead more names than it needs, to notice a store that does not sort them.
	lookAhead = 32
)

// ErrUnordered may also come from a Store, but only after it has yielded all names.
var ErrUnordered = errors.New("the archive store does not list object names in ascending order")

// each calls visit until that returns false. It passes over other files, but stops at one that is greater than `until`.
func each(ctx context.Context, s Store, after, until string, visit func(Object) bool) error {
	var last string
	more, left := true, lookAhead
	var disorder error
	err := eachName(ctx, s, after, func(name string) bool {
		o, ours := Parse(name)
		switch {
		case ours && name < last:
			disorder = ErrUnordered
			return false
		case !more:
			left--
		case ours && name != last:
			more = visit(o)
		case !ours && name > until:
			more = false
			last = max(last, name)
		}
		if ours {
			last = name
		}
		return left > 0
	})
	return cmp.Or(err, disorder)
}

func eachName(ctx context.Context, s Store, after string, visit func(string) bool) error {
	ctx, guard := newWatchdog(ctx)
	defer guard.stop()
	for name, err := range s.List(ctx, after) {
		if err != nil {
			return fmt.Errorf("listing the archive: %w", guard.explain(err))
		}
		guard.moved()
		if name <= after {
			continue
		}
		if more := visit(name); !more {
			break
		}
	}
	return nil
}

// strictOrder also checks the order of other files. Among many of those, a listing may stop before it has met a second
// object, and would pass for an older archive. It is for readers that can fall back on a whole listing.
type strictOrder struct{ Store }

// List implements Store.
func (s strictOrder) List(ctx context.Context, after string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		var last string
		for name, err := range s.Store.List(ctx, after) {
			if err == nil && name < last {
				err = ErrUnordered
			}
			if more := yield(name, err); !more || err != nil {
				return
			}
			last = name
		}
	}
}

// beforeChain sorts just before the chains with a number.
func beforeChain(number uint64) string { return fmt.Sprintf("%06d", number) }

// listAll returns all objects in order, even if the store does not sort them.
func listAll(ctx context.Context, s Store) (all []Object, _ error) {
	err := each(ctx, strictOrder{s}, beforeChain(1), beyondChains, func(o Object) bool {
		all = append(all, o)
		return true
	})
	mayBeUnordered := errors.Is(err, ErrUnordered) || err == nil && len(all) == 0
	if !mayBeUnordered {
		return all, err
	}
	byName := map[string]Object{}
	err = eachName(ctx, s, "", func(name string) bool {
		if o, ours := Parse(name); ours {
			byName[name] = o
		}
		return true
	})
	if errors.Is(err, ErrUnordered) {
		err = nil
	}
	all = nil
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		all = append(all, byName[name])
	}
	return all, err
}

// beginnings returns the objects at the first place of each chain.
func beginnings(ctx context.Context, s Store) (all []Line, _ error) {
	for after := beforeChain(1); ; {
		var l Line
		err := each(ctx, s, after, beyondChains, func(o Object) bool {
			if len(l) > 0 && (o.Chain != l[0].Chain || o.To != l[0].To) {
				return false
			}
			l = append(l, o)
			return len(l) < pageSize
		})
		if err != nil || len(l) == 0 {
			return all, err
		}
		all = append(all, l)
		after = l[0].Chain.beyond()
	}
}

// Chains returns the oldest chain first.
func Chains(ctx context.Context, s Store) (all []Chain, _ error) {
	lines, err := beginnings(ctx, s)
	for _, l := range lines {
		all = append(all, l[0].Chain)
	}
	return all, err
}

// beyond sorts after all objects of the chain.
func (c Chain) beyond() string { return c.String() + "/~" }

// Each calls visit for the objects that end at an index or later, as long as it returns true.
func (c Chain) Each(ctx context.Context, s Store, index uint64, visit func(Object) bool) error {
	return each(ctx, s, c.prefix(index), c.beyond(), func(o Object) bool { return o.Chain == c && visit(o) })
}

// List returns the objects that end at an index or later. The same request shows the next chain, which may be zero.
func (c Chain) List(ctx context.Context, s Store, index uint64) (l Line, next Chain, _ error) {
	err := each(ctx, s, c.prefix(index), c.beyond(), func(o Object) bool {
		if o.Chain != c {
			next = o.Chain
			return false
		}
		l = append(l, o)
		return true
	})
	return l, next, err
}

// concurrently calls f with the numbers below n, and returns the first error.
func concurrently(n int, f func(i int) error) error {
	errs := make([]error, n)
	var calls sync.WaitGroup
	for i := range n {
		calls.Go(func() { errs[i] = f(i) })
	}
	calls.Wait()
	return cmp.Or(errs...)
}
