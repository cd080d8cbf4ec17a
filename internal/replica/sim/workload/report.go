package workload

import (
	"encoding/json"
	"fmt"
	"os"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
)

// With runs a workload in virtual time. It uses one processor, which is faster there, and makes runs more alike.
func With[T any](t *testing.T, run func(*testing.T) T) (result T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) { result = run(t) })
	return result
}

// Outcome tells how a class of callers was served.
type Outcome struct {
	Class string
	Load  Load
	Tally Tally
	// Yields marks bursts beside the steady calls of another member. If they conflict, the bursts wait, and may time out.
	Yields bool
	// Faults marks calls during faults. Over all seeds, their failures, unknown outcomes and waiting must not grow.
	Faults bool
}

// Report runs the workloads of n seeds, and attaches the outcomes to their subtests. Package compat compares them between versions.
func Report(t *testing.T, n int, run func(t *testing.T, seed uint64) []Outcome) {
	if os.Getenv("RAFTTEST_REPORT") == "" {
		t.Skip("run .ci/long last-release")
	}
	for _, seed := range tier.Seeds(n) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			outcomes := With(t, func(t *testing.T) []Outcome { return run(t, seed) })
			text, err := json.Marshal(outcomes)
			require.NoError(t, err)
			t.Attr("outcomes", string(text))
		})
	}
}
