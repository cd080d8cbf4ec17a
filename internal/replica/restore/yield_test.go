package restore

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOnlyOneAttemptYields(t *testing.T) {
	var y Yield
	assert.Equal(t, []bool{true, true, false}, []bool{y.Stalled(7), y.Stalled(7), y.Stalled(8)})
}

func TestRestoreFailsIfNoAttemptBeginsAfterAYield(t *testing.T) {
	var y Yield
	assert.False(t, y.Interrupted(5))
	assert.False(t, y.Fails(5000), "no attempt has stalled")

	y.Stalled(7)
	assert.True(t, y.Interrupted(10))
	assert.True(t, y.Interrupted(500))
	assert.False(t, y.Fails(609))
	assert.True(t, y.Fails(610), "a lost first piece gives no further time")

	y.Advanced()
	assert.False(t, y.Fails(5000))
}
