package main

import (
	"context"
	"slices"

	"github.com/raft/raft/internal/cli/advice"
	"github.com/raft/raft/raftsql/internal/history"
)

// period is a span, or a hole. A hole has no times of its own, because no state could be extracted for them.
type period struct {
	history.Span
	chain string
	hole  bool
}

// periods returns at least one period.
func periods(c history.Candidate, bad map[history.Object]bool) (all []period) {
	l := c.Line
	first, last := l[0], l[len(l)-1]
	hole := period{chain: c.Name, hole: true}
	for i, span := range l.Spans(bad) {
		// Expiry leaves the start of a chain, but not the pieces that follow it.
		isCutOff := func(o history.Object) bool { return o.Continues(first.To) && o.Last < span.From.UnixNano() }
		if i > 0 || slices.ContainsFunc(l, isCutOff) {
			all = append(all, hole)
		}
		all = append(all, period{Span: span, chain: c.Name})
	}
	if len(all) == 0 || l.Route(last.To, bad) == nil {
		all = append(all, hole)
	}
	return all
}

func (s *session) printSpans(ctx context.Context, a *history.Archive) (all []period, _ error) {
	candidates, err := a.Candidates(ctx)
	if err != nil {
		return nil, err
	}
	gaps, err := a.Gaps(ctx)
	if err != nil {
		return nil, err
	}
	for _, c := range candidates {
		all = append(all, periods(c, a.Bad)...)
		if gaps[c.Line[0].Chain] && !all[len(all)-1].hole {
			all = append(all, period{chain: c.Name, hole: true})
		}
	}
	var rows [][]any
	for _, p := range all {
		if p.hole {
			rows = append(rows, []any{"hole", "-", "-", "-", p.chain})
		} else {
			rows = append(rows, []any{"span", stamp(p.From), stamp(p.To), advice.Size(uint64(p.Size)), p.chain})
		}
	}
	s.Table("KIND\tFROM\tTO\tDATABASE\tDIRECTORY", rows)
	return all, nil
}
