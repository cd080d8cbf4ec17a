//go:build slow

package admission_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/sim/workload"
	"github.com/raft/raft/internal/testing/tier"
)

// importOf returns workers without a deadline, who never pause.
func importOf(cost times, lasts time.Duration) callers {
	return callers{Hosts: []uint64{1}, Load: load{Cost: cost, Callers: 150, Rate: 100000, Deadline: workload.NoDeadline, Lasts: lasts}}
}

// A machine on disk answers a whole batch at once. The next one must be in the log by then.
func TestImportKeepsAMachineOnDiskBusy(t *testing.T) {
	tier.LongWithRace(t)
	const lasts, cost = 20 * time.Second, 20 * ms
	site, job := servers{Commit: times{Mean: ms}, RoundTrip: 100 * ms}, importOf(times{Mean: cost}, lasts)
	got := workload.With(t, scene{site, []callers{job}}.run)
	inTime := got.Answered - job.Callers // each worker's last call ends later
	assert.GreaterOrEqual(t, inTime, int(lasts/cost)*9/10, "%v", got)
}
