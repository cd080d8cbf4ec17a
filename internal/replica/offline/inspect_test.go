package offline

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/oldtext"
)

// Raftctl of 0.14 matches these texts in a report.
func TestMarksKeepTheirReleasedTexts(t *testing.T) {
	for _, mark := range markWarnings {
		assert.Equal(t, mark.cause, oldtext.Status(mark.warning, ""))
	}
}
