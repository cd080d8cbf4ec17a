package health

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// A host that is not heard cannot take its reservation back.
func TestSilentHostDoesNotDepart(t *testing.T) {
	h := Host{Reserved: true}
	h.Tick(SilentTicks)
	assert.False(t, h.Departs())
	h.Heard(SilentTicks)
	assert.True(t, h.Departs())
}
