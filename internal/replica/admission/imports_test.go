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

// The users' timeouts are those that the manual advises.
func TestCheapCallsAreServedBesideADearImport(t *testing.T) {
	tier.LongWithRace(t)
	const s = time.Second
	site := servers{Commit: times{Mean: ms}, CostInCommit: true, RoundTrip: 100 * ms, Called: allHosts}
	users := func(rate int, deadline, skip, lasts time.Duration) callers {
		return callers{Load: load{Cost: times{Mean: ms}, Rate: rate, Burst: 1, Deadline: deadline, Skip: skip, Lasts: lasts}}
	}
	late := importOf(times{Mean: 60 * ms}, 40*s)
	late.After = 10 * s
	for name, classes := range map[string][]callers{
		"the last batch has only cheap calls": {users(1, 2*s, 20*s, 120*s), importOf(times{Mean: 85 * ms}, 120*s)},
		"the mean knows only cheap calls": {
			users(1, 2*s, 22*s, 50*s), late, users(100, 2*s, 0, 10*s),
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := workload.With(t, scene{site, classes}.run)
			assert.EqualValues(t, 100, got.Served(), "%v", got)
		})
	}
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

// All callers cancel after a second, so their commands yield to each other. That must not make them seem dearer.
func TestCallersThatLeaveKeepTheirWindowOnASlowDisk(t *testing.T) {
	tier.LongWithRace(t)
	got := workload.With(t, drawLeaving(2).run)
	assert.GreaterOrEqual(t, got.Served(), 82.0, "%v", got)
}
