package nodes

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// In virtual time, only the links count.
func TestWritesTakeTheTimeOfTheLink(t *testing.T) {
	for _, library := range []string{ours, etcdWide, etcdBatched} {
		for _, atOnce := range []int{1, 1000} {
			synctest.Test(t, func(t *testing.T) {
				sample, err := writeAt(starters[library], make([]time.Duration, atOnce))
				require.NoError(t, err)
				assert.EqualValues(t, atOnce, sample.Work.Done)
				least := milliseconds(longRoundTrip + time.Duration(atOnce*commandSize)*longLinks.perByte)
				longest := valuesOf(sample)[longestWrite]
				assert.Greater(t, longest, least, library)
				if atOnce == 1 || library != ours { // the window does not fill
					assert.InEpsilon(t, least, longest, 0.05, library)
				}
			})
		}
	}
}

func TestFailoverTakesATimeoutAndThreeRoundTrips(t *testing.T) {
	for _, library := range []string{ours, etcdSame} {
		synctest.Test(t, func(t *testing.T) {
			took, terms, err := failover(starters[library])
			require.NoError(t, err)
			assert.Greater(t, took, 8*longTick+3*longRoundTrip, library)
			assert.Positive(t, terms, library)
		})
	}
}
