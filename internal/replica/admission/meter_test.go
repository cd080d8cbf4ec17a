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
