package measure

import (
	"fmt"
	"io"
	"time"
)

// Result is the result of a Case.
type Result struct {
	Case *Case
	// Work is the work that each side has done in each round.
	Work   Work
	worked bool // true once the field Work is set
	// Sides are in the same order as Case.Sides.
	Sides []SideResult

	disturbed []bool   // by round: see harmlessSteal
	repeated  []string // the library of each run that failed and was repeated
}

// SideResult has the figures of one library.
type SideResult struct {
	Library string
	Figures []Series
	// Failure is the reason why the library has failed, or empty.
	Failure    string
	otherBuild bool // as in Side
}

// Series holds the values of one figure in all rounds.
type Series struct {
	Name, Unit         string
	More               bool
	Values             []float64
	eachRound, control bool // as in Figure
}

// Run runs all cases in several rounds, and reports the start of each case to the parameter
// progress. In a round, the sides of a case run one after another, in an order that changes from
// round to round.
//
// Run stops if the Work of a side differs from that of the first side, if a side without MayFail
// fails, or if it is Interrupted. Run then returns an error and the results of the complete rounds.
func Run(cases []Case, rounds int, progress io.Writer) (results []Result, complete int, err error) {
	results = make([]Result, len(cases))
	for i := range cases {
		results[i] = Result{Case: &cases[i], Sides: make([]SideResult, len(cases[i].Sides))}
	}
	began := time.Now()
	for round := range rounds {
		for i := range results {
			fmt.Fprintf(progress, "round %d of %d, after %v: %s\n", round+1, rounds, time.Since(began).Round(time.Second), cases[i].Title())
			if err := results[i].repeat(round, progress); err != nil {
				for k := range results {
					results[k].cut(round * (1 + cases[k].Extra))
					results[k].dropDisturbed()
				}
				return results, round, fmt.Errorf("%s: %w", cases[i].Title(), err)
			}
		}
	}
	for i := range results {
		results[i].dropDisturbed()
	}
	return results, rounds, nil
}

func (r *Result) repeat(round int, progress io.Writer) error {
	times := 1 + r.Case.Extra
	for i := range times {
		if err := r.round(round*times+i, progress); err != nil {
			return err
		}
	}
	return nil
}

// cut keeps the values of the given number of rounds, and removes those of all later rounds.
func (r *Result) cut(rounds int) {
	r.disturbed = r.disturbed[:min(rounds, len(r.disturbed))]
	for _, side := range r.Sides {
		for i := range side.Figures {
			f := &side.Figures[i]
			f.Values = f.Values[:min(rounds, len(f.Values))]
		}
	}
}

// turn returns the index of the side that runs k-th in a round. The garbage and unfinished disk
// writes of one side may slow down the next side. To spread this disadvantage, the order changes
// from round to round.
func turn(k, round, n int) int {
	if round%2 == 1 {
		k = n - k
	}
	return (round + k) % n
}

func (r *Result) round(round int, progress io.Writer) error {
	sides := r.Case.Sides
	r.disturbed = append(r.disturbed, false)
	for k := range sides {
		i := turn(k, round, len(sides))
		r.Sides[i].Library = sides[i].Library
		r.Sides[i].otherBuild = sides[i].OtherBuild
		if r.Sides[i].Failure != "" {
			continue
		}
		disturbed := watchHost()
		sample, err := sides[i].runUnlessInterrupted()
		if sides[i].excuses(err) {
			fmt.Fprintf(progress, "%s has failed, and runs again: %v\n", sides[i].Library, err)
			r.repeated = append(r.repeated, sides[i].Library)
			disturbed = watchHost()
			sample, err = sides[i].runUnlessInterrupted()
		}
		if sides[i].excuses(err) {
			r.Sides[i].Failure, r.Sides[i].Figures = err.Error(), nil
			continue
		}
		if err != nil {
			return fmt.Errorf("%s: %w", sides[i].Library, err)
		}
		if disturbed() {
			r.disturbed[round] = true
		}
		if !r.worked {
			r.Work, r.worked = sample.Work, true
		} else if sample.Work != r.Work {
			return fmt.Errorf("%s has done %+v, another library %+v", sides[i].Library, sample.Work, r.Work)
		}
		r.Sides[i].add(sample.Figures)
	}
	return nil
}

func (s *SideResult) add(figures []Figure) {
	for _, f := range figures {
		series := s.Series(f.Name)
		if series == nil {
			s.Figures = append(s.Figures, Series{Name: f.Name, Unit: f.Unit, More: f.More, eachRound: f.EachRound, control: f.Control})
			series = &s.Figures[len(s.Figures)-1]
		}
		series.Values = append(series.Values, f.Value)
	}
}

// Series returns the figure with this name, or nil.
func (s *SideResult) Series(name string) *Series {
	for i := range s.Figures {
		if s.Figures[i].Name == name {
			return &s.Figures[i]
		}
	}
	return nil
}

// side returns the result of a library. It is empty if the library is not part of the case.
func (r *Result) side(library string) *SideResult {
	for i := range r.Sides {
		if r.Sides[i].Library == library {
			return &r.Sides[i]
		}
	}
	return &SideResult{}
}
