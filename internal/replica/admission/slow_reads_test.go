//go:build slow

package admission_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/sim/workload"
)

// The read functions take three seconds in each second, so they must overlap, although commands arrive between them.
func TestSlowReadsBesideWritesRunTogether(t *testing.T) {
	const read, lasts = 20 * ms, 2 * time.Second
	for name, tt := range map[string]struct {
		site  servers
		apply time.Duration
	}{
		"on the leader":    {},
		"on a follower":    {site: servers{Called: []uint64{2}}},
		"Apply takes time": {apply: ms},
	} {
		t.Run(name, func(t *testing.T) {
			s := scene{tt.site, []callers{
				{Class: "writers", Load: load{Seed: 1, Cost: times{Mean: tt.apply}, Rate: 200, Lasts: lasts}},
				{Class: "readers", Load: load{Seed: 2, Cost: times{Mean: read}, Rate: 150, Lasts: lasts}, Scan: true},
			}}
			for _, got := range workload.With(t, s.play) {
				assert.EqualValues(t, 100, got.Tally.Served(), "%s: %v", got.Class, got.Tally)
				assert.Less(t, got.Tally.MeanAnswer(), 5*read, "%s: %v", got.Class, got.Tally)
			}
		})
	}
}

// This is the twin: tasks wait here too, but because one Apply in 50 takes 630 ms. If they were merged, answers would
// also wait for later slow commands, and some would miss their deadline.
func TestSlowCommandsDelayNoEarlierAnswers(t *testing.T) {
	writers := callers{Load: load{Seed: 13, Cost: times{Mean: 14 * ms, Rare: 50}, Rate: 50, Lasts: 10 * time.Second}}
	oneRead := callers{Load: load{Cost: times{Mean: 100 * ms}, Rate: 1, Burst: 1, Lasts: ms}, Scan: true}
	for name, classes := range map[string][]callers{
		"without reads":     {writers},
		"after a slow read": {writers, oneRead},
	} {
		t.Run(name, func(t *testing.T) {
			got := workload.With(t, scene{servers{}, classes}.run)
			assert.EqualValues(t, 100, got.Served(), "%v", got)
		})
	}
}
