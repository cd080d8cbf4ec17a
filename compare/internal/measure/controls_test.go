package measure

import (
	"io"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// stolen replaces the host's counter in all tests.
var stolen time.Duration

func TestMain(m *testing.M) {
	stolenTime = func() time.Duration { return stolen }
	m.Run()
}

// robbed returns a side with the results 1, 2 and 900, from whose runs the host takes these percentages.
func robbed(length time.Duration, percent [3]int) Side {
	side := fixed("", Figure{Name: Time}, 1, 2, 900)
	round := 0
	return Side{Run: func() (Sample, error) {
		time.Sleep(length)
		stolen += length * time.Duration(percent[round]*runtime.NumCPU()) / 100
		round++
		return side.Run()
	}}
}

func TestDisturbedRoundIsLeftOutForAll(t *testing.T) {
	all := []float64{1, 2, 900}
	for name, tt := range map[string]struct {
		length       time.Duration
		ours, theirs [3]int
		want         []float64
		note         string
	}{
		"beside this library":       {time.Minute, [3]int{6, 0, 0}, [3]int{}, []float64{2, 900}, "1 of 3. *[1 of 3 rounds left out]*"},
		"beside another":            {time.Minute, [3]int{}, [3]int{0, 6, 0}, []float64{1, 900}, "1 of 3. *[1 of 3 rounds left out]*"},
		"an outlier on a calm host": {time.Minute, [3]int{0, 0, 4}, [3]int{0, 0, 4}, all, "0 of 3."},
		"one step of the counter":   {20 * time.Millisecond, [3]int{50, 0, 0}, [3]int{}, all, "0 of 3."},
		"most rounds":               {time.Minute, [3]int{6, 0, 0}, [3]int{0, 6, 0}, all, "2 of 3. *[2 of 3 rounds disturbed, but kept]*"},
	} {
		synctest.Test(t, func(t *testing.T) {
			sides := []Side{robbed(tt.length, tt.ours), robbed(tt.length, tt.theirs)}
			results, _, err := Run([]Case{{Name: "c: a case", Sides: sides}}, 3, io.Discard)
			require.NoError(t, err)
			for _, s := range results[0].Sides {
				assert.Equal(t, tt.want, s.Series(Time).Values, name)
			}
			assert.Equal(t, "Disturbed rounds: "+tt.note, Incidents(results)+results[0].disturbance(), name)
		})
	}
}

func TestParseSteal(t *testing.T) {
	assert.Equal(t, 80*time.Millisecond, parseSteal("cpu  1 2 3 4 5 6 7 8 9 10\n"))
	assert.Zero(t, parseSteal(""))
}
