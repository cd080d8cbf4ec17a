package health

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// All hosts of a process share the blank record, so even a write of zeros would be a data race.
func TestForwardedCommandDoesNotWriteTheBlankRecord(t *testing.T) {
	blank.record.complaint.at = 7
	defer func() { blank.record.complaint.at = 0 }()
	new(State).Forwarded(2, 1)
	assert.EqualValues(t, 7, blank.record.complaint.at)
}
