package history

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Candidate is a chain or a branch, with the name by which a user chooses it.
type Candidate struct {
	Name string
	Line Line
}

// Ambiguity says that several histories fit a moment.
type Ambiguity []Candidate

func (a Ambiguity) Error() string {
	return "several clusters have written to this archive, and it is unclear which cluster's history to use. " +
		"Name one, with --chain or archive.ExtractChain: " + describe(a)
}

func describe(all []Candidate) string {
	var texts []string
	for _, c := range all {
		end := c.Line.last()
		texts = append(texts, fmt.Sprintf("%s (%d KiB, last change at %s)", c.Name, end.Size>>10, stamp(time.Unix(0, end.Last))))
	}
	return strings.Join(texts, ", ")
}

func branchName(o Object) string { return fmt.Sprintf("%v@%x", o.Chain, o.To.Version) }

func chainsOf(lives []*life) (all []Candidate) {
	for _, l := range lives {
		all = append(all, Candidate{Name: l.chain().String(), Line: l.Line})
	}
	return all
}

// branchesOf returns the branches of a chain that Archive.Chosen allows.
func (a *Archive) branchesOf(ctx context.Context, l Line) (all []Candidate) {
	chain, _, namesBranch := strings.Cut(a.Chosen, "@")
	if a.Chosen != "" && chain != l[0].Chain.String() {
		return nil
	}
	for _, b := range l.Branches(ctx, a.store) {
		if !namesBranch || slices.ContainsFunc(b, func(o Object) bool { return branchName(o) == a.Chosen }) {
			all = append(all, Candidate{Name: branchName(b.last()), Line: b})
		}
	}
	if len(all) == 1 && !namesBranch {
		all[0].Name = l[0].Chain.String()
	}
	return all
}

// Candidates returns the histories that Archive.Chosen allows. There is at least one.
func (a *Archive) Candidates(ctx context.Context) (all []Candidate, _ error) {
	for _, l := range a.Lines {
		all = append(all, a.branchesOf(ctx, l)...)
	}
	if len(all) == 0 {
		return nil, a.errUnknownName()
	}
	return all, ctx.Err()
}

func (a *Archive) errUnknownName() error {
	var all []Candidate
	for _, l := range a.Lines {
		all = append(all, Candidate{Name: l[0].Chain.String(), Line: l})
	}
	return fmt.Errorf("the archive has no chain (cluster history) or branch named %q. The chains are %s", a.Chosen, describe(all))
}

// Newest returns the history of the newest state. The error may be an Ambiguity.
func (a *Archive) Newest(ctx context.Context) (Line, error) { return a.lineAt(ctx, newest) }

// lineAt returns the one history that fits a moment.
func (a *Archive) lineAt(ctx context.Context, at int64) (Line, error) {
	all, err := a.lives(ctx)
	if err != nil {
		return nil, err
	}
	l, err := a.lifeAt(all, at)
	if err != nil {
		return nil, err
	}
	if l.lacks(at, all) {
		return nil, a.errOutOfReach(at, errHole)
	}
	candidates := a.branchesOf(ctx, l.Line)
	var branches []Line
	for _, c := range candidates {
		branches = append(branches, c.Line)
	}
	switch {
	case len(branches) == 0:
		return nil, a.errUnknownName()
	case len(branches) > 1 && partingOf(branches) <= at:
		return nil, Ambiguity(candidates)
	case a.Chosen != "" || at == newest:
		return branches[0], nil
	}
	if flawed, found := branches[0].hidesBranch(ctx, a.store, at); found {
		return nil, fmt.Errorf("%s cannot be read, and the other archive object that covers the requested time may be from a "+
			"cloned server. If no server was cloned, accept that other object: pass --chain %v (in Go, use "+
			"archive.ExtractChain)", flawed.Name(), l.chain())
	}
	return branches[0], nil
}

func (a *Archive) lifeAt(all []*life, at int64) (*life, error) {
	if a.Chosen != "" {
		name, _, _ := strings.Cut(a.Chosen, "@")
		i := slices.IndexFunc(all, func(l *life) bool { return l.chain().String() == name })
		if i < 0 {
			return nil, a.errUnknownName()
		}
		return all[i], nil
	}
	fit := fitting(all, at)
	last, others := fit[len(fit)-1], fit[:len(fit)-1]
	// Of chains that follow each other, the exact time in an Ambiguity is as good as the name.
	overlaps := slices.ContainsFunc(others, func(l *life) bool { return l.lastSign() >= last.begin })
	if len(others) == 0 || at == last.last().Last && !overlaps {
		return last, nil
	}
	return nil, Ambiguity(chainsOf(fit))
}
