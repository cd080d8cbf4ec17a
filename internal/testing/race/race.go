// Package race lets tests do less work under the race detector, where they run many times slower.
package race

import "testing"

// Fewer returns the number of runs for a test: n normally, and fewer under the race detector. Each
// run has only one goroutine, so more runs would not help the detector find a race.
func Fewer(n uint64) uint64 {
	if Enabled {
		return max(1, n/12)
	}
	return n
}

// Skip skips a test under the race detector. It is for tests in which nothing runs in parallel, so
// that there is no race to find.
func Skip(t *testing.T) {
	t.Helper()
	if Enabled {
		t.Skip("nothing in it runs in parallel")
	}
}
