package measure

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestDisturbedRoundIsLeftOutForAll(t *testing.T) {
	side := func(controls []float64) SideResult {
		return SideResult{Figures: []Series{{Name: Time, Values: []float64{1, 2, 3}}, {Name: "stall", Values: controls, harmless: 5}}}
	}
	calm := []float64{1, 1, 1}
	for name, tt := range map[string]struct{ ours, theirs, want []float64 }{
		"beside this library":     {[]float64{9, 1, 1}, calm, []float64{2, 3}},
		"beside another":          {calm, []float64{1, 9, 1}, []float64{1, 3}},
		"a harmless value":        {[]float64{4, 1, 1}, calm, []float64{1, 2, 3}},
		"a library always stalls": {[]float64{90, 80, 70}, calm, []float64{1, 2, 3}},
	} {
		r := Result{Sides: []SideResult{side(tt.ours), side(tt.theirs)}}
		r.dropDisturbed()
		for _, s := range r.Sides {
			assert.Equal(t, tt.want, s.Series(Time).Values, name)
			assert.Len(t, s.Series(Time+AllRounds).Values, 3)
		}
	}
}
