package machine

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/race"
)

// The others know a new member by its first address, and have not stored its directory id yet.
func TestPeersConvergeIfNewMemberChangesItsAddress(t *testing.T) {
	race.Skip(t)
	test, err := NewTest[*sum, int, int](func(string) *sum { return &sum{} }, t.TempDir())
	require.NoError(t, err)
	test.Command = func(r *rand.Rand) any { return r.IntN(1000) }
	const head = "seed 1, 3 members, snapshots after 1000 bytes, with Peers"
	for name, c := range map[string]struct {
		schedule string
		from, to int
	}{
		"non-voter after the founding": {head + ", no vote for server 3\n%d shift 3 2 5", 10, 70},
		"candidate":                    {head + "\n200 wipe 3 1 100\n%d shift 3 2 5", 300, 330},
	} {
		t.Run(name, func(t *testing.T) {
			for at := c.from; at < c.to; at += 3 {
				broken, err := test.Repeat(fmt.Sprintf(c.schedule, at))
				require.NoError(t, err)
				require.Nil(t, broken, "at step %d", at)
			}
		})
	}
}
