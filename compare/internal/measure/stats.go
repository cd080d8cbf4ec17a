package measure

import (
	"math"
	"slices"
)

// Median returns the median of the values, or NaN if there are none.
func (s *Series) Median() float64 {
	if s == nil || len(s.Values) == 0 {
		return math.NaN()
	}
	v := slices.Sorted(slices.Values(s.Values))
	k := len(v) / 2
	if len(v)%2 == 1 {
		return v[k]
	}
	return (v[k-1] + v[k]) / 2
}

// quartiles returns the range without the lowest and the highest quarter of the values. There must be at least one.
func (s *Series) quartiles() (lower, upper float64) {
	v := slices.Sorted(slices.Values(s.Values))
	quarter := len(v) / 4
	return v[quarter], v[len(v)-1-quarter]
}

// Ratio returns how many times better our median is than theirs. It returns NaN if that is not
// defined, for example for two zeros.
func Ratio(ours, theirs *Series) float64 {
	if ours == nil || theirs == nil || ours.control {
		return math.NaN()
	}
	if ours.More {
		return ours.Median() / theirs.Median()
	}
	return theirs.Median() / ours.Median()
}

// ratios returns the Ratio within each round.
func ratios(ours, theirs *Series) *Series {
	s := &Series{eachRound: ours.eachRound}
	for i := range min(len(ours.Values), len(theirs.Values)) {
		ourRound := &Series{More: ours.More, Values: ours.Values[i : i+1]}
		theirRound := &Series{Values: theirs.Values[i : i+1]}
		s.Values = append(s.Values, Ratio(ourRound, theirRound))
	}
	return s
}

// best returns the other library with the best median for a headline. It is empty if none has the figure.
func (r *Result) best(h Headline) *SideResult {
	best := &SideResult{}
	for i := 1; i < len(r.Sides); i++ {
		s := r.Sides[i].Series(h.Figure)
		if s == nil || s.control || !h.considers(r.Case.Sides[i]) {
			continue
		}
		if isFirst := best.Library == ""; isFirst || Ratio(s, best.Series(h.Figure)) > 1 {
			best = &r.Sides[i]
		}
	}
	return best
}
