package comparison

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
)

// Result is the end of a round.
type Result struct {
	Index  uint64
	Marker wire.Marker
	// Err is nil if all sums are equal. Proven says that it reports different states, not only different bytes.
	Err    error
	Proven bool
	// Again: too few members have tried, and a later round may do better.
	Again   bool
	LeftOut []uint64
	// Compared: there were enough sums, whether or not they are equal.
	Compared bool
}

var errCauseElsewhere = errors.New("see that member's logging output for the cause")

// judge concludes a round.
func (c *Comparison) judge(v View, r *round) Result {
	result := Result{Index: r.index, Marker: r.marker}
	var summed []uint64
	var problems []error
	skipped := false
	for _, m := range v.Members {
		switch report := r.reports[m.ID]; {
		case report.Outcome == Unreadable:
			problems = append(problems, fmt.Errorf("replica: member %d cannot read its state: %w", m.ID, cmp.Or(report.Cause, errCauseElsewhere)))
		case report.Outcome == OfDigest, report.hasSum() && r.marker == wire.MarkDigests:
			summed = append(summed, m.ID)
		default:
			result.LeftOut = append(result.LeftOut, m.ID)
			skipped = skipped || report.Outcome == Skipped
		}
	}
	result.Compared = len(summed) >= min(2, len(v.Members))
	if !result.Compared && len(problems) == 0 {
		result.Again = skipped
		problems = append(problems, fmt.Errorf("replica: no states were compared, because members %v are down, "+
			"lagging or too slow", result.LeftOut))
	}
	if result.Compared && slices.Contains(summed, v.Self) {
		c.tookPart(r)
	}
	if err := c.dismissErratic(v, r, summed); err != nil {
		result.Err = errors.Join(append(problems, err)...)
		return result
	}
	kinds := r.byKind(summed)
	for _, ids := range kinds {
		proven, err := c.compare(v, r, ids)
		result.Proven = result.Proven || proven
		problems = append(problems, err)
	}
	if len(kinds) > 1 {
		problems = append(problems, fmt.Errorf("replica: the state machines of members %v implement replica.Digester and those of "+
			"members %v do not, so their states cannot be compared until all run the same version of the application", kinds[0], kinds[1]))
	}
	result.Err = errors.Join(problems...)
	return result
}

// byKind divides members into those with a Digester and the others, if there are both. An equal sum is of the same kind.
func (r *round) byKind(ids []uint64) [][]uint64 {
	var with, without []uint64
	for _, id := range ids {
		if slices.ContainsFunc(ids, func(other uint64) bool { return r.digests(other) && r.reports[other].Sum == r.reports[id].Sum }) {
			with = append(with, id)
		} else {
			without = append(without, id)
		}
	}
	if len(with) == 0 || !slices.ContainsFunc(without, func(id uint64) bool { return r.reports[id].Outcome == OfSnapshot }) {
		return [][]uint64{ids}
	}
	return [][]uint64{with, without}
}

func (r *round) digests(id uint64) bool { return r.reports[id].Outcome == OfDigest }

// compare notes the findings for these members, and returns an error if their sums differ.
func (c *Comparison) compare(v View, r *round, ids []uint64) (proven bool, err error) {
	if len(ids) < 2 {
		return false, nil
	}
	t := c.count(v, r, ids)
	findings := map[uint64]Finding{}
	for i, camp := range t.camps {
		for _, id := range camp {
			f := t.findingOf(r, i, id)
			proven = proven || f.Mark == Diverged
			if f.Mark == Equal && c.findings[id].Mark == Diverged && !c.confirms(v, t) {
				f.Mark, f.Plurality = Diverged, r.reports[id].Sum
			}
			f.Index, f.Sums = r.index, len(ids)
			findings[id] = f
		}
	}
	if r.marker == wire.MarkAddition {
		findings = c.ofNewcomers(v, r, t, findings)
	}
	for id, f := range findings {
		c.note(v, id, f)
	}
	if len(t.camps) == 1 {
		return false, nil
	}
	return proven, difference{tally: t, index: r.index, proven: proven, mixed: v.hasMixedVersions(ids)}
}

// tally groups members by their sums.
type tally struct {
	camps [][]uint64 // the strongest is the first
	// decided: the first camp is a majority. deadlocked: none is, and no further voter can answer.
	decided, deadlocked bool
	// tie: no camp is the strongest. open: the voters that are missing could yet make another camp prevail.
	tie, open bool
}

// count makes the tally. A majority of all voters decides. If there is none, a majority of the voters that can be right
// does: those that no earlier round has overruled, and that have not stopped on an older copy of their directory.
//
// Without either, all camps get a mark, even the strongest: its snapshots would otherwise make it a majority. But
// it needs none against overruled members. So a good member stays good while one is diverged and the third one is down.
func (c *Comparison) count(v View, r *round, ids []uint64) (t tally) {
	for _, id := range ids {
		i := slices.IndexFunc(t.camps, func(camp []uint64) bool { return r.reports[camp[0]].Sum == r.reports[id].Sum })
		if i < 0 {
			i, t.camps = len(t.camps), append(t.camps, nil)
		}
		t.camps[i] = append(t.camps[i], id)
	}
	voters := v.voters()
	expected, credible := c.expected(v), c.credible(v)
	trusted := without(voters, func(id uint64) bool { return c.findings[id].Outvoted })
	majorityOf := func(all, camp []uint64) int { return min(1, shared(all, camp)/(len(all)/2+1)) }
	order := func(a, b []uint64) int {
		return cmp.Or(
			majorityOf(voters, b)-majorityOf(voters, a),
			majorityOf(credible, b)-majorityOf(credible, a),
			shared(trusted, b)-shared(trusted, a),
			len(b)-len(a),
		)
	}
	slices.SortStableFunc(t.camps, order)
	t.decided = majorityOf(voters, t.camps[0])+majorityOf(credible, t.camps[0]) > 0
	t.deadlocked = len(t.camps) > 1 && !t.decided && shared(expected, ids) == len(expected)
	t.tie = t.deadlocked || len(t.camps) > 1 && order(t.camps[0], t.camps[1]) == 0
	t.open = !t.decided && shared(credible, slices.Concat(t.camps[1:]...)) > 0
	return t
}

// expected returns the voters that can answer.
func (c *Comparison) expected(v View) []uint64 {
	return without(v.voters(), func(id uint64) bool { return slices.Contains(c.older, id) })
}

// credible returns the voters that can be right.
func (c *Comparison) credible(v View) []uint64 {
	return without(c.expected(v), func(id uint64) bool { return c.findings[id].Verdict == Overruled })
}

func without(ids []uint64, drop func(id uint64) bool) []uint64 {
	return slices.DeleteFunc(slices.Clone(ids), drop)
}

// shared counts the ids that are in both lists.
func shared(a, b []uint64) int {
	return len(without(a, func(id uint64) bool { return !slices.Contains(b, id) }))
}

// findingOf returns what this round alone says of a member of camp i.
func (t tally) findingOf(r *round, i int, id uint64) Finding {
	rivals := t.camps[0]
	if t.tie {
		rivals = slices.Concat(slices.Concat(t.camps[:i], t.camps[i+1:])...)
	}
	switch {
	case i == 0 && !t.tie && t.open && r.digests(id):
		return Finding{Mark: Diverged, Plurality: r.reports[id].Sum}
	case i == 0 && !t.tie:
		return Finding{}
	case !r.digests(id) || !slices.ContainsFunc(rivals, r.digests):
		return Finding{Mark: Differs, Outvoted: !t.tie}
	case t.decided:
		return Finding{Mark: Diverged, Outvoted: true, Verdict: Overruled}
	case t.deadlocked:
		return Finding{Mark: Diverged, Verdict: Tied}
	}
	return Finding{Mark: Diverged, Outvoted: !t.tie}
}

// confirms reports whether the prevailing camp ends the marks of its members. Two members with the same wrong state
// must not clear each other while the majority is down.
func (c *Comparison) confirms(v View, t tally) bool {
	unmarked := without(v.voters(), func(id uint64) bool { return c.findings[id].Mark == Diverged })
	return len(t.camps[0]) > 1 && (t.decided || shared(unmarked, t.camps[0]) > 0)
}

// ofNewcomers returns the findings of the round of an addition, which judges only the new members. Such a member must
// agree with the majority, or with any voter that can be right if there is none.
func (c *Comparison) ofNewcomers(v View, r *round, t tally, all map[uint64]Finding) map[uint64]Finding {
	models := without(v.voters(), func(id uint64) bool {
		return !r.digests(id) || t.decided && !slices.Contains(t.camps[0], id) || !t.decided && c.findings[id].Verdict == Overruled
	})
	findings := map[uint64]Finding{}
	for _, m := range v.Members {
		f, compared := all[m.ID]
		agrees := slices.ContainsFunc(models, func(id uint64) bool { return r.reports[id].Sum == r.reports[m.ID].Sum })
		switch {
		case !compared || len(models) == 0:
		case !m.Joining:
			c.owed = c.owed || f.Mark == Diverged && c.findings[m.ID].Mark != Diverged // that needs a round of its own
		case !agrees:
			findings[m.ID] = Finding{Index: f.Index, Sums: f.Sums, Mark: Diverged, Outvoted: true, Verdict: Overruled}
		case f.Mark == Equal:
			findings[m.ID] = f
		}
	}
	return findings
}

// hasMixedVersions reports whether these members run different versions of the application.
func (v View) hasMixedVersions(ids []uint64) bool {
	versions := map[uint64]bool{}
	for _, m := range v.Members {
		if slices.Contains(ids, m.ID) {
			versions[m.Version] = true
		}
	}
	return len(versions) > 1
}

// difference is the error for sums that differ.
type difference struct {
	tally
	index  uint64
	proven bool
	mixed  bool // the members run different versions of the application
}

func (d difference) Unwrap() error { return base.ErrDiverged }

func (d difference) Error() string {
	what := "other bytes in their snapshots"
	if d.proven {
		what = "another state"
	}
	who := fmt.Sprintf("members %v have %s than members %v", slices.Concat(d.camps[1:]...), what, d.camps[0])
	if d.tie {
		who = fmt.Sprintf("each of these sets of members has %s than the other sets: %v", what, d.camps)
	}
	if d.proven && !d.decided && !d.deadlocked {
		who += ". Too few voters took part to decide which state is right"
	}
	if d.proven && d.mixed {
		who += ". They run different application versions, so the cause may also be that Digest writes other bytes " +
			"for equal states: rule that out before you replace a member"
	}
	if d.proven {
		return fmt.Sprintf("%v: at index %d, %s", base.ErrDiverged, d.index, who)
	}
	return fmt.Sprintf("replica: at index %d, %s. Either the states differ because Apply is not deterministic, "+
		"or equal states are serialized differently (map order, compression, database pages, different versions). "+
		"Implement replica.Digester on all members to tell which", d.index, who)
}
