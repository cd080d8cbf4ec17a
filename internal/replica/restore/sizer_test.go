package restore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestSizerFitsPiecesToTheLink(t *testing.T) {
	for name, tt := range map[string]struct {
		tick, roundTrip time.Duration
		rates           []int // bytes per second, for 20 pieces each
		want            int
	}{
		"fast":                  {50 * time.Millisecond, time.Millisecond, []int{100e6}, MaxPiece},
		"long round trips":      {time.Second, 10 * time.Second, []int{100e6}, MaxPiece},
		"slow":                  {50 * time.Millisecond, time.Millisecond, []int{100e3}, MaxPiece / 8},
		"slow, and short ticks": {time.Millisecond, time.Millisecond, []int{1e6}, MaxPiece / 16},
		"becomes slow":          {50 * time.Millisecond, time.Millisecond, []int{100e6, 100e3}, MaxPiece / 4},
		"becomes fast":          {50 * time.Millisecond, time.Millisecond, []int{10e3, 100e6}, MaxPiece},
		"hardly moves":          {50 * time.Millisecond, time.Millisecond, []int{100}, MaxPiece >> mostHalvings},
	} {
		t.Run(name, func(t *testing.T) {
			s := NewSizer(tt.tick)
			s.Took(0, tt.roundTrip)
			for _, rate := range tt.rates {
				for range 20 {
					s.Took(s.Size(), tt.roundTrip+time.Duration(s.Size())*time.Second/time.Duration(rate))
				}
			}
			assert.Equal(t, tt.want, s.Size())
			s.Took(0, tt.roundTrip)
			assert.Equal(t, min(tt.want, MaxPiece>>firstHalvings), s.Size(), "another attempt begins with care")
		})
	}
}
