package machine

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// The copy names its auditor as a member, but lacks its directory id.
func TestOlderCopyIsNoticedByAnAuditorThatWasBeingAdded(t *testing.T) {
	test, err := NewTest[*sum, int, int](func(string) *sum { return &sum{} }, t.TempDir())
	require.NoError(t, err)
	test.Command = func(r *rand.Rand) any { return r.IntN(1000) }
	broken, err := test.Repeat("seed 3003131, 1 members, snapshots after 1978 bytes\n111 observer 1 2 0\n119 image 1 0 2\n187 revert 1 1 12")
	require.NoError(t, err)
	require.Nil(t, broken)
}
