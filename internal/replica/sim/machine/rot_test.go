package machine

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/internal/testing/tier"
)

type sumOnDisk struct {
	sum
	Index uint64
	file  string
}

func openSum(dir string) *sumOnDisk {
	s := &sumOnDisk{file: filepath.Join(dir, "sum")}
	data, _ := os.ReadFile(s.file) // a new machine has no file
	_ = json.Unmarshal(data, s)
	return s
}

func (s *sumOnDisk) Applied() (uint64, error) { return s.Index, nil }
func (s *sumOnDisk) Sync() error              { return nil }

func (s *sumOnDisk) Commit(index uint64) error {
	s.Index = index
	data, _ := json.Marshal(s)
	return os.WriteFile(s.file, data, 0o600)
}

func TestDamagedMembersAreMended(t *testing.T) { runPlans(t, tier.Size[uint64](4, 300), newRotPlan) }

func TestDamageMayStrikeHalfDoneWork(t *testing.T) {
	runPlans(t, tier.Size[uint64](6, 200), newRepairsPlan)
}

func TestAbsentMemberFollowsNewOnes(t *testing.T) {
	runPlans(t, tier.Size[uint64](3, 60), newTurnoverPlan)
}

func TestDivergedMembersGiveNoAnswers(t *testing.T) {
	runPlans(t, tier.Size[uint64](4, 100), newDivergencePlan)
}

func TestLongLoadsAreServed(t *testing.T) { runPlans(t, tier.Size[uint64](1, 20), newLoadPlan) }

// runPlans runs the first seeds of one kind of plan. It reads each plan from its schedule, as the repetition of a failure does.
func runPlans(t *testing.T, seeds uint64, draw func(seed uint64) *machinePlan) {
	tier.Slow(t)
	race.Skip(t)
	inMemory, err := NewTest[*sum, int, int](func(string) *sum { return &sum{} }, t.TempDir())
	require.NoError(t, err)
	onDisk, err := NewTest[*sumOnDisk, int, int](openSum, t.TempDir())
	require.NoError(t, err)
	inMemory.Read = func(m any) any { return m.(*sum).Total }
	onDisk.Read = func(m any) any { return m.(*sumOnDisk).Total }
	for seed := range seeds {
		test := []*Test{inMemory, onDisk}[seed%2]
		test.Command = func(r *rand.Rand) any { return r.IntN(1000) }
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			f, err := test.Repeat(draw(seed).text(func(uint64) string { return "" }))
			require.NoError(t, err)
			if f != nil {
				t.Errorf("%s: %s", f.Rule, f.Detail)
			}
		})
	}
}
