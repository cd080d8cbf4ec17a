package engine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestReplacementIsShownForADay(t *testing.T) {
	r := replacements{"a:1": 1, "a:2": 2}
	require.Equal(t, []string{"a:2"}, r.recent(&Engine{now: 25, cfg: Config{Tick: time.Hour}}))
}
