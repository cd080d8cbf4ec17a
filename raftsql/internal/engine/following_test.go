package engine

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMemberStandsByOnlyWhileUnused(t *testing.T) {
	steadyTick := func(f *following) { f.tick(f.commits+steadyCommits, false) }
	for name, tt := range map[string]struct {
		event func(*following)
		ticks int // until it stands by again
	}{
		"a call":          {(*following).noteUse, unusedTicks + 1},
		"a watcher":       {func(f *following) { f.tick(f.commits+steadyCommits, true) }, unusedTicks},
		"the writes slow": {func(f *following) { f.tick(f.commits+steadyCommits-1, false) }, 1},
	} {
		f := &following{resumed: make(chan struct{}, 1)}
		standsByAfter := func(ticks int) {
			for range ticks {
				require.False(t, f.standsBy.Load(), name)
				steadyTick(f)
			}
			require.True(t, f.standsBy.Load(), name)
		}
		standsByAfter(unusedTicks)
		require.Empty(t, f.resumed, name)
		tt.event(f)
		require.Len(t, f.resumed, 1, name)
		standsByAfter(tt.ticks)
	}
}
