//go:build slow

package codec

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

func TestDecimalsAgreeWithJSON(t *testing.T) {
	r := rand.New(rand.NewPCG(0, 0))
	for digits := range 19 {
		for decimals := range 7 {
			for range 20 {
				n := r.Int64N(int64(math.Pow10(digits)))
				x := float64(n) / math.Pow10(decimals)
				checkWriter(t, []float64{x, -x, math.Nextafter(x, 0), math.Nextafter(x, math.Inf(1))})
				checkWriter(t, float32(x))
			}
		}
	}
}

func TestTimesAgreeWithJSON(t *testing.T) {
	for _, zone := range []*time.Location{time.UTC, time.FixedZone("GMT", 0), time.FixedZone("", -3600)} {
		for _, year := range []int{-1, 0, 1, 987, 2027, 9999, 10_000} {
			for _, nanoseconds := range []int{0, 1, 1020, 250e6, 999_999_999} {
				checkWriter(t, time.Date(year, 1, 2, 0, 4, 5, nanoseconds, zone))
				checkWriter(t, time.Date(year, 12, 31, 23, 58, 59, nanoseconds, zone))
			}
		}
	}
}
