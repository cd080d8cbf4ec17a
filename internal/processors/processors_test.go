package processors

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestUseOneLastsUntilTheLastRelease(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	first, second := UseOne(), UseOne()
	first()
	assert.Equal(t, 1, runtime.GOMAXPROCS(0))
	assert.Equal(t, 4, Count())
	second()
	assert.Equal(t, 4, runtime.GOMAXPROCS(0))
}

func TestReleaseKeepsALaterSetting(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	release := UseOne()
	runtime.GOMAXPROCS(3)
	release()
	assert.Equal(t, 3, Count())
}
