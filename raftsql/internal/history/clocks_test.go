package history

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMomentsBesideWrongTimesAreInDoubt(t *testing.T) {
	const second = int64(time.Second)
	ahead := []int64{100, 102, 900, 901, 108, 110}
	behind := []int64{100, 102, 1, 2, 108, 110}
	for name, tt := range map[string]struct {
		seconds []int64
		at      int64
		count   int // 0 for an error
	}{
		"a long pause":                {[]int64{100, 900}, 500, 1},
		"a small skew before a pause": {[]int64{103, 100, 900}, 500, 2},
		"a small skew after a pause":  {[]int64{100, 903, 900}, 500, 1},
		"ahead: earlier":              {ahead, 101, 1},
		"ahead: between":              {ahead, 105, 0},
		"ahead: the change before":    {ahead, 102, 2},
		"ahead: the change after":     {ahead, 108, 5},
		"ahead: the end":              {ahead, 999, 6},
		"behind: between":             {behind, 105, 0},
		"behind: the change before":   {behind, 102, 2},
		"behind: the wrong time":      {behind, 2, 4},
		"behind: later":               {behind, 109, 5},
		"behind: before the first":    {[]int64{100, 1, 2, 3, 108}, 50, 0},
		"only the first is ahead":     {[]int64{900, 1, 2, 3, 108}, 50, 4},
	} {
		t.Run(name, func(t *testing.T) {
			var all times
			for _, s := range tt.seconds {
				all = append(all, s*second)
			}
			err := all.doubt(tt.at * second)
			if tt.count == 0 {
				require.ErrorContains(t, err, "clock")
				return
			}
			require.NoError(t, err)
			require.Equal(t, tt.count, all.countUpTo(tt.at*second))
		})
	}
}
