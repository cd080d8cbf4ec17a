//go:build slow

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

// DefaultEpisodes returns the names of the episodes that need no optional fault.
func DefaultEpisodes() string {
	return plan{interruptsBootstrap: true, order: episodesWith(0)}.String()
}

// LimitPages sets the sizes of recordings and pages. The test must not be parallel.
func LimitPages(t *testing.T, recording, page int) {
	usualRecording, usualPage := recordingSize, pageSize
	recordingSize, pageSize = recording, page
	t.Cleanup(func() { recordingSize, pageSize = usualRecording, usualPage })
}
