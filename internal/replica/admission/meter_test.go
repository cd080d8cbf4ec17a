package admission

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

const ms = time.Millisecond

func TestMeterEstimates(t *testing.T) {
	repeat := func(n int, batches ...Batch) []Batch { return slices.Repeat(batches, n) }
	steady := repeat(100, Batch{Commands: 10, Apply: 10 * ms})
	for name, test := range map[string]struct {
		batches          []Batch
		mean, low, pause time.Duration
	}{
		"steady":           {steady, ms, ms, 0},
		"one batch":        {steady[:1], ms, 0, 0},
		"one slow command": {slices.Concat(steady, []Batch{{Commands: 1, Apply: 9000 * ms}}), 10 * ms, 0, 0},
		"long reads":       {repeat(50, Batch{Commands: 10, Reads: 500 * ms, Apply: 10 * ms}), ms, ms, 500 * ms},
		"slow commits":     {repeat(9, Batch{Commands: 1, Commit: 100 * ms}, Batch{Commands: 50, Commit: 100 * ms}), 0, 0, 100 * ms},
		"work in Commit":   {repeat(9, Batch{Commands: 1, Commit: 21 * ms}, Batch{Commands: 50, Commit: 70 * ms}), ms, ms, 21 * ms},
		"dearer commands":  {slices.Concat(steady, repeat(30, Batch{Commands: 10, Apply: 100 * ms})), 10 * ms, 10 * ms, 0},
	} {
		var m Meter
		for _, b := range test.batches {
			m.Note(b)
		}
		got, tolerance := m.Cost(), float64(test.mean)/5
		assert.InDelta(t, test.mean, got.Mean, tolerance, name)
		assert.InDelta(t, test.low, got.Low, tolerance, name)
		assert.InDelta(t, test.pause, got.Pause, float64(ms), name)
	}
}

func TestRecentWorkFallsOnlyAfterEnoughCheapCommands(t *testing.T) {
	dear := func(commands int) Batch { return Batch{Commands: commands, Apply: times(commands, 100*ms)} }
	for name, test := range map[string]struct {
		batches []Batch
		want    time.Duration
	}{
		"a few after a small batch":   {[]Batch{dear(16), {Commands: 20}}, 0},
		"a few after a large one":     {[]Batch{dear(200), {Commands: 20}}, 90 * ms},
		"as many":                     {[]Batch{dear(200), {Commands: 200}}, 0},
		"a few dear ones count fully": {[]Batch{{Commands: 200}, dear(16)}, 100 * ms},
	} {
		var m Meter
		for _, b := range test.batches {
			m.Note(b)
		}
		assert.Equal(t, test.want, m.Cost().RecentWork, name)
	}
}

func TestBatchEndsBeforeADeadline(t *testing.T) {
	for name, test := range map[string]struct {
		pause time.Duration
		left  map[int]time.Duration
		want  int
	}{
		"no deadline":       {0, nil, 100},
		"time enough":       {0, map[int]time.Duration{0: 2000 * ms}, 100},
		"an early one":      {0, map[int]time.Duration{0: 600 * ms, 50: 10 * ms}, 40},
		"one at its edge":   {0, map[int]time.Duration{49: 500 * ms}, 50},
		"one that has gone": {5 * ms, map[int]time.Duration{0: ms}, 100},
		"a slow Commit":     {40 * ms, map[int]time.Duration{0: 600 * ms}, 80},
	} {
		got := Cost{Mean: 10 * ms, Low: 10 * ms, Pause: test.pause}.BatchSize(100, func(i int) time.Duration { return test.left[i] })
		assert.Equal(t, test.want, got, name)
	}
}
