package explore

import (
	"flag"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
)

var (
	large   = flag.Bool("large", false, "explore the large models")
	rewrite = flag.Bool("rewrite", false, "write the table of models into the manual")
)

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
	"fetch": 8_382, "fetch-terms": 240, "fetch-members": 210, "fetch-snapshot": 3_689, "fetch-replay": 1_973,

	"replica-election": 11_010, "replica-proposals": 62_590, "replica-crash": 9_194, "replica-transfer": 5_388, "replica-snapshot": 18_949,
	"replica-remove": 8_727, "replica-replace": 33_719, "replica-permit-all": 4_246, "replica-hooks": 131_457, "replica-clocks": 16_459,
	"replica-commit-known": 17_199, "replica-epochs": 615, "replica-no-epochs": 1_488,
}

func TestEveryModelIsExploredToItsEnd(t *testing.T) {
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

func describeBounds(m Model) string {
	var bounds []string
	add := func(name string, limit int) {
		if limit == Many {
			bounds = append(bounds, name+"=many")
		} else if limit > 0 {
			bounds = append(bounds, fmt.Sprint(name, "=", limit))
		}
	}
	for field, limit := range reflect.ValueOf(m.Budget).Fields() {
		add(strings.ToLower(field.Name), int(limit.Int()))
	}
	add("ticks", m.Ticks)
	add("hooks", m.hookCalls)
	return strings.Join(bounds, ", ")
}

func withCommas(n uint64) string {
	if n < 1000 {
		return strconv.FormatUint(n, 10)
	}
	return fmt.Sprintf("%s,%03d", withCommas(n/1000), n%1000)
}

func tableOfModels() string {
	table := "| model | members | bounds | states |\n|---|--:|---|--:|\n"
	for _, m := range append(replicaModels(), generalModels()...) {
		states := statesOf[m.Name]
		if m.large != (Budget{}) {
			m.Budget, states = m.large, statesOfLarge[m.Name]
		}
		table += fmt.Sprintf("| `%s` | %d | %s | %s |\n", m.Name, m.Setup.Members+m.Joiners, describeBounds(m), withCommas(states))
	}
	var sum uint64
	for _, m := range proofModels() {
		sum += statesOf[m.Name]
	}
	return table + fmt.Sprintf("| %d models for single conditions | | | %s |\n", len(proofModels()), withCommas(sum))
}

func TestManualListsTheModels(t *testing.T) {
	const path = "../../../docs/develop/models.md"
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	page := strings.ReplaceAll(string(data), "\r\n", "\n")
	table := regexp.MustCompile(`(?m)^\| model \|.*\n(\|.*\n)*`)
	if *rewrite {
		page = table.ReplaceAllLiteralString(page, tableOfModels())
		require.NoError(t, os.WriteFile(path, []byte(page), 0o644))
	}
	assert.Equal(t, tableOfModels(), table.FindString(page), "run this test with -rewrite")
}
