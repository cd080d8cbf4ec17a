package admission

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// batchesOf returns batches with these numbers of commands, whose Commit takes the time fixed, and each for a command.
func batchesOf(fixed, each time.Duration, commands ...int) (all []Batch) {
	for _, n := range commands {
		all = append(all, Batch{Commands: n, Commit: fixed + times(n, each)})
	}
	return all
}

// Each batch of a disk that has become slow looks like one of commands that do their work in Commit.
func TestBatchSizesTellASlowDiskFromDearCommands(t *testing.T) {
	shrinking := []int{7, 6, 6, 5, 5, 5, 4, 4, 4, 4, 4, 4}
	slow := batchesOf(300*ms, 0, shrinking...)
	for name, test := range map[string]struct {
		batches []Batch
		pause   time.Duration
	}{
		"a slow disk":                {slow, 300 * ms},
		"that was quick":             {slices.Concat(batchesOf(ms, 0, 1, 2, 1), slow), 300 * ms},
		"and work in Commit":         {batchesOf(300*ms, 10*ms, shrinking...), 300 * ms},
		"with varying times":         {slices.Concat(batchesOf(350*ms, 0, 2), slow), 280 * ms},
		"sizes that change late":     {batchesOf(320*ms, 0, 5, 5, 5, 5, 5, 5, 5, 5, 4, 4), 40 * ms},
		"dear commands":              {batchesOf(0, 80*ms, shrinking...), 0},
		"equal sizes show nothing":   {batchesOf(300*ms, 0, slices.Repeat([]int{4}, 20)...), 0},
		"nor do a few batches":       {slow[:plateauBatches-1], 0},
		"the disk is quick again":    {slices.Concat(slow, batchesOf(ms, 0, 4)), ms},
		"one dear command alone":     {batchesOf(ms, 150*ms, 0, 1, 11), ms},
		"a dearer one":               {slices.Concat(batchesOf(ms, 0, 0), batchesOf(ms, 400*ms, 1), batchesOf(ms, 80*ms, slices.Repeat([]int{80}, 6)...)), ms},
		"one alone on a slow disk":   {slices.Concat(batchesOf(ms, 0, 0), batchesOf(300*ms, 0, 1, 80, 80)), 300 * ms},
		"that has always been slow":  {batchesOf(300*ms, 80*ms, 0, 1, 80, 80, 80), 300 * ms},
		"larger batches take longer": {slices.Concat(slow, batchesOf(0, 80*ms, 80, 40, 20)), 300 * ms / 8},
	} {
		var m Meter
		for _, b := range test.batches {
			m.Note(b)
		}
		assert.Equal(t, test.pause, m.Cost().Pause, name)
	}
}

// The first Commit has one command, and takes 120 ms. All later ones have more.
func TestLargerBatchesExplainTheFirstCommit(t *testing.T) {
	for _, disk := range []time.Duration{20 * ms, 70 * ms, 120 * ms} {
		var m Meter
		for _, b := range batchesOf(disk, 120*ms-disk, slices.Concat([]int{1}, slices.Repeat([]int{21}, 12))...) {
			m.Note(b)
		}
		assert.InDelta(t, disk, m.Cost().Pause, float64(5*ms))
	}
}

// The Commit of one command takes 300 ms. That may be its own work, if earlier commands have worked in Commit.
func TestOneSlowCommitProvesASlowDiskOnlyIfCommandsAreCheap(t *testing.T) {
	for name, test := range map[string]struct {
		before []Batch
		least  time.Duration
	}{
		"cheap commands":        {batchesOf(ms, 0, 0, 3, 4, 3), 300 * ms},
		"dear commands":         {batchesOf(ms, 80*ms, 0, 3, 4, 3), ms},
		"a disk that was slow":  {batchesOf(200*ms, 80*ms, 0, 3, 4, 3), 200 * ms},
		"a plateau has told it": {batchesOf(300*ms, 0, 7, 6, 6, 5, 5, 5, 4, 4, 4, 4), 300 * ms},
	} {
		var m Meter
		for _, b := range append(test.before, Batch{Commands: 1, Commit: 300 * ms}) {
			m.Note(b)
		}
		assert.Equal(t, test.least, m.Cost().LowPause, name)
	}
}

// A few commands of varying cost often take as long as a few more. A wrong Pause would allow batches that are
// windowPauses times as long.
func TestDearCommandsNeverPassForASlowDisk(t *testing.T) {
	const mean = 80 * ms
	r := rand.New(rand.NewPCG(1, 2))
	var m Meter
	var longest time.Duration
	for range 20_000 {
		b := Batch{Commands: 3 + r.IntN(2) + int(windowPauses*m.Cost().Pause/mean)}
		for range b.Commands {
			b.Commit += time.Duration(r.ExpFloat64() * float64(mean))
		}
		m.Note(b)
		longest = max(longest, m.Cost().Pause)
	}
	assert.Less(t, longest, mean)
}
