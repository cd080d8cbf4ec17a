package measure

import "slices"

// Disturbed is the figure that counts the rounds which are left out. AllRounds ends the name of a figure that includes them.
const (
	Disturbed = "rounds left out"
	AllRounds = ", all rounds"
)

// dropDisturbed leaves out a round for all libraries if a control was high while any of them ran. High means more than
// twice its median beside that library. So a library is not excused for stalls that it always causes itself.
func (r *Result) dropDisturbed() {
	disturbed, rounds := map[int]bool{}, 0
	for _, side := range r.Sides {
		for _, s := range side.Figures {
			if s.harmless == 0 {
				continue
			}
			rounds = len(s.Values)
			for round, value := range s.Values {
				if value > max(s.harmless, 2*s.Median()) {
					disturbed[round] = true
				}
			}
		}
	}
	if rounds == 0 {
		return
	}
	if len(disturbed) == rounds {
		clear(disturbed) // none is better than the others
	}
	for i := range r.Sides {
		r.Sides[i].drop(disturbed)
	}
	r.Sides[0].add([]Figure{{Name: Disturbed, Value: float64(len(disturbed)), Control: true}})
}

func (s *SideResult) drop(rounds map[int]bool) {
	for i, all := range slices.Clone(s.Figures) {
		s.Figures[i].Values = nil
		for round, value := range all.Values {
			if !rounds[round] {
				s.Figures[i].Values = append(s.Figures[i].Values, value)
			}
		}
		all.Name += AllRounds
		s.Figures = append(s.Figures, all)
	}
}
