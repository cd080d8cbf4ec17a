package explore

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
)

var large = flag.Bool("large", false, "explore the large models")

// statesOf is the expected number of states of each model. If a change of the protocol changes
// these numbers, check that this was intended.
var statesOf = map[string]uint64{
	"election": 52_753, "replication": 15_617, "durability": 29_909, "snapshot": 189_248, "members": 46_866, "joint": 13_865, "read": 109_008,
	"lease": 239_653, "permits": 155_215, "permits-members": 190_262,

	"permits-syncs": 133_698, "permits-four": 37, "permits-joint": 542, "permits-loss": 1_914, "permits-term": 85_160, "permits-restart": 57_714,
	"late-votes": 114_389, "late-votes-old": 11_883, "late-votes-joint": 29_146,
	"changes": 3_958, "changes-pre-vote": 8_920, "changes-news": 10_292, "changes-snapshot": 1_936,
	"read-keys": 4_230, "read-rounds": 5_674, "read-half": 51_936, "read-joint": 403,
	"lease-restart": 92, "lease-transfer": 288_575, "lease-members": 545, "late-acks": 1_157,
	"fetch": 8_688, "fetch-terms": 240, "fetch-members": 210, "fetch-snapshot": 3_689, "fetch-replay": 1_973,

	"replica-election": 11_010, "replica-proposals": 62_590, "replica-crash": 9_194, "replica-transfer": 5_388, "replica-snapshot": 18_949,
	"replica-remove": 8_727, "replica-replace": 33_719, "replica-permit-all": 4_246, "replica-hooks": 131_457, "replica-clocks": 16_459,
	"replica-commit-known": 17_199, "replica-epochs": 615, "replica-no-epochs": 1_488,
}

func TestEveryModelIsExploredToItsEnd(t *testing.T) {
	tier.Slow(t)
	for _, m := range Models() {
		t.Run(m.Name, func(t *testing.T) {
			if !tier.Full() && statesOf[m.Name] > quickModel {
				m.MostStates = 500
			}
			m.Workers = 2
			e := explore(t, m)
			require.Nil(t, e.Violation, "%v", e)
			if m.MostStates > 0 {
				t.Skip("only its first states were explored: set RAFTTEST_LONG=1 for all")
			}
			require.True(t, e.Complete(), "%v", e)
			assert.Equal(t, statesOf[m.Name], e.States)
		})
	}
}

// statesOfLarge is the same for LargeModels.
var statesOfLarge = map[string]uint64{
	"election": 1_561_856, "replication": 464_257, "durability": 1_475_393, "snapshot": 1_164_005, "members": 1_133_708, "joint": 514_611,
	"read": 670_843, "lease": 2_001_921, "permits": 539_521, "permits-members": 2_544_225,

	"replica-election": 380_614, "replica-proposals": 662_056, "replica-crash": 115_552, "replica-transfer": 150_842,
	"replica-snapshot": 2_326_654, "replica-remove": 3_916_468, "replica-permit-all": 410_996, "replica-hooks": 289_697,
	"replica-commit-known": 198_897, "replica-clocks": 4_486_208, "replica-epochs": 96_691,
}

func TestLargeModelsAreExploredToTheirEnd(t *testing.T) {
	if !*large {
		t.Skip("run .ci/long models")
	}
	for _, m := range LargeModels() {
		t.Run(m.Name, func(t *testing.T) {
			e := explore(t, m)
			t.Log(e)
			require.True(t, e.Complete())
			assert.Equal(t, statesOfLarge[m.Name], e.States)
		})
	}
}

// Otherwise a search would begin in another situation than its model says.
func TestOpeningsArePlayedInFull(t *testing.T) {
	for _, m := range Models() {
		x := explorerOf(t, m)
		assert.Empty(t, x.skipped, m.Name)
		assert.Nil(t, x.start.Violation, m.Name)
	}
}
