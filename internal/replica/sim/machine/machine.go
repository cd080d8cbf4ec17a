// Package machine simulates clusters of replica for rafttest.Machine. It runs a state machine on simulated
// hosts (package simhost) in virtual time, with the faults of a plan, and checks every answer against a
// single copy of the machine. A run depends only on its plan, which follows from a seed.
package machine

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/raft/raft/internal/replica/sim/conformance"
	"github.com/raft/raft/internal/replica/sim/replicasim"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/replica"
)

// Broken has the fields of rafttest.MachineFailure, which describes them.
type Broken struct {
	Rule     simrule.Rule
	Detail   string
	Seed     uint64
	Schedule string
	Events   int
}

// Package rafttest exports these rules, and says what they mean.
const (
	Deterministic   simrule.Rule = "deterministic machine"
	SnapshotIsWhole simrule.Rule = "snapshot is whole"
	SingleCopy      simrule.Rule = "answers of a single copy"
	AppliedOnce     simrule.Rule = "applied once"
	OneHistory      simrule.Rule = "one history"
	Roles           simrule.Rule = "roles"
	TableOfCalls    simrule.Rule = "table of calls"
	Converges       simrule.Rule = "convergence"
	TrueStatus      simrule.Rule = "true status"
	Advice          simrule.Rule = "advice"
	HandoversEnd    simrule.Rule = "handovers die down"
	Recovers        simrule.Rule = "recovery"
)

// Test is a rafttest.Machine without its type parameters.
type Test struct {
	Command func(*rand.Rand) any
	Read    func(any) any // nil if Machine.Read is nil
	// Alone checks the machine without a cluster.
	Alone *conformance.Tester

	machines replicasim.Machines
	// persistent: the machine keeps its state on disk, in a directory below dir.
	persistent bool
	// closes: the machine has a method Close.
	closes bool
	// digests: the machine is a replica.Digester. mayVerify is the result of verifiable, or nil.
	digests   bool
	mayVerify *bool
	dir       string
	dirs      int // directories created so far
}

// NewTest returns a test of the machines that `create` makes. Machines on disk get directories below
// dir. The caller must set Command, and for Begin and Simulate also Alone.
func NewTest[M replica.Machine[C, R], C, R any](create func(dir string) M, dir string) (*Test, error) {
	machines, err := replicasim.New[M, C, R](create)
	if err != nil {
		return nil, err
	}
	t := &Test{machines: machines, dir: dir}
	var none M
	_, t.digests = any(none).(replica.Digester)
	if t.persistent, t.closes, err = conformance.Implements[C](create, dir); err != nil {
		return nil, err
	}
	return t, nil
}

// Begin performs the checks that come once before all seeds.
func (t *Test) Begin(tb testing.TB) *Broken { return brokenAlone(t.Alone.Begin(tb)) }

// brokenAlone returns the failure for a mistake that was found without a cluster, or nil for nil.
func brokenAlone(v *conformance.Mistake) *Broken {
	if v == nil {
		return nil
	}
	rules := [...]simrule.Rule{conformance.OfApply: Deterministic, conformance.OfSnapshot: SnapshotIsWhole, conformance.OfDisk: Recovers}
	return &Broken{Rule: rules[v.Topic], Seed: v.Seed, Detail: v.Detail}
}

// Simulate first tests the machine alone, and then performs the runs of a seed.
func (t *Test) Simulate(seed uint64) *Broken {
	if f := brokenAlone(t.Alone.Seed(seed)); f != nil {
		return f
	}
	for _, p := range plansOf(seed) {
		if f := t.run(p); f != nil {
			return f
		}
	}
	return nil
}

// plansOf returns the plans of a seed.
func plansOf(seed uint64) (plans []*machinePlan) {
	if seed%trialsEvery == 2 {
		plans = append(plans, newTrialsPlan(seed))
	}
	if seed%readsEvery == 4 {
		plans = append(plans, newReadsPlan(seed))
	}
	if seed%rotEvery == 5 {
		plans = append(plans, withFlakyFiles(withAims(newRotPlan(seed))))
	}
	if seed%repairsEvery == 3 {
		plans = append(plans, withFlakyFiles(newRepairsPlan(seed)))
	}
	if isLoadSeed(seed) {
		plans = append(plans, newLoadPlan(seed))
	}
	if seed%divergenceEvery == 6 {
		plans = append(plans, withFlakyFiles(newDivergencePlan(seed)))
	}
	plans = append(plans, withFlakyFiles(withAims(newPlan(seed))))
	if seed%peersEvery == 0 {
		plans = append(plans, withFlakyFiles(withAims(newPeersPlan(seed))))
	}
	if seed%aimedTrialsEvery == 3 {
		plans = append(plans, newAimedTrialsPlan(seed))
	}
	if seed%growthEvery == 1 {
		plans = append(plans, newGrowthPlan(seed))
	}
	if seed%turnoverEvery == 7 {
		plans = append(plans, withFlakyFiles(newTurnoverPlan(seed)))
	}
	for n := range uint64(briefRuns) {
		plans = append(plans, newBriefPlan(seed, n))
	}
	return plans
}

// Repeat performs the run of a Broken.Schedule.
func (t *Test) Repeat(schedule string) (*Broken, error) {
	plan, err := parsePlan(schedule)
	if err != nil {
		return nil, err
	}
	return t.run(plan), nil
}

func (t *Test) commandNumber(seed, n uint64) any {
	return t.Command(rand.New(rand.NewPCG(seed, n)))
}

func show(v any) string {
	const most = 200
	text := fmt.Sprintf("%+v", v)
	switch v.(type) {
	case string, []byte:
		text = fmt.Sprintf("%q", v)
	}
	if len(text) > most {
		text = text[:most] + "..."
	}
	return text
}
