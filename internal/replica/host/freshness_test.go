package host

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestFreshnessTrustsNeitherClockAlone(t *testing.T) {
	const s = time.Second
	for name, tt := range map[string]struct {
		now   Moment
		fresh bool
	}{
		"both clocks run":             {Moment{Steady: 12 * s, Wall: 12 * s}, true},
		"too old":                     {Moment{Steady: 16 * s, Wall: 16 * s}, false},
		"the computer was suspended":  {Moment{Steady: 11 * s, Wall: time.Hour}, false},
		"the wall clock was set back": {Moment{Steady: 16 * s, Wall: -time.Hour}, false},
	} {
		var f Freshness
		assert.False(t, f.Within(Moment{}, time.Hour), "nothing was read yet")
		f.Note(Moment{Steady: 10 * s, Wall: 10 * s})
		f.Note(Moment{Steady: s, Wall: s}) // a slow read that began earlier
		assert.Equal(t, tt.fresh, f.Within(tt.now, 5*s), name)
	}
}
