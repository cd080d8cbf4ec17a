package program

import (
	"testing"
	"time"
)

// Hurry makes Run notice a hang within a fraction of a second. The test must not be parallel.
func Hurry(t *testing.T) {
	usual := lookEvery
	lookEvery = 10 * time.Millisecond
	t.Cleanup(func() { lookEvery = usual })
}
