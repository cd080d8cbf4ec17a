// Package race lets tests do less work under the race detector, where they run many times slower.
package race

import "testing"

// Skip skips a test under the race detector. It is for tests in which nothing runs in parallel, so
// that there is no race to find.
func Skip(t *testing.T) {
	t.Helper()
	if Enabled {
		t.Skip("nothing in it runs in parallel")
	}
}
