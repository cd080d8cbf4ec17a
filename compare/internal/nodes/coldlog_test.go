package nodes

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/compare/internal/measure"
)

func valuesOf(sample measure.Sample) map[string]float64 {
	values := map[string]float64{}
	for _, f := range sample.Figures {
		values[f.Name] = f.Value
	}
	return values
}

// In virtual time, only the sleeps of the disks count. So the figures must follow from their speed.
func TestFiguresFollowFromTheDisk(t *testing.T) {
	const (
		// These are the milliseconds in which a disk of 25 MB/s reads the backlog, and each window.
		backlog     = missedEntries * entrySize / 25e3
		window      = 16 << 20 / 25e3
		smallWindow = entrySize / 25e3
	)
	longest := map[string]struct{ least, most float64 }{
		ours:      {1, 2},
		etcdSame:  {window, 3 * backlog},
		etcdSmall: {smallWindow, window / 4},
	}
	for _, side := range ColdLog(1)[1].Sides {
		t.Run(side.Library, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sample, err := side.Run()
				require.NoError(t, err)
				figures := valuesOf(sample)
				t.Log(figures)
				assert.EqualValues(t, missedEntries, sample.Work.Done)
				assert.Equal(t, milliseconds(syncTime), figures[usualWrite])
				assert.Greater(t, figures[catchUpTime], backlog)
				assert.GreaterOrEqual(t, figures[longestWrite], longest[side.Library].least)
				assert.LessOrEqual(t, figures[longestWrite], longest[side.Library].most)
				if side.Library != etcdSame { // whose stalls are as long as some of the random election timeouts
					assert.Zero(t, figures[elections])
				}
			})
		})
	}
}
