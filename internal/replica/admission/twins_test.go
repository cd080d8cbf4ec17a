//go:build slow

package admission_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/sim/workload"
	"github.com/raft/raft/internal/testing/tier"
)

// These are the programs of the row "hurry" in docs/develop/settled-cases.md.
func TestTwinsBesideAHurriedCaller(t *testing.T) {
	tier.LongWithRace(t)
	const s, commit = time.Second, 10 * ms
	site, cost := servers{Commit: times{Mean: commit}, Called: allHosts}, times{Mean: 10 * ms}
	readers := func(deadline time.Duration) callers {
		return callers{Load: load{Rate: 1, Burst: 1, Deadline: deadline, Lasts: 30 * s}, Read: true, Hosts: []uint64{2}}
	}
	t.Run("steady writes without a hurry", func(t *testing.T) {
		writers := callers{Load: load{Cost: cost, Rate: 85, Deadline: time.Minute, Lasts: 30 * s}}
		got := workload.With(t, scene{site, []callers{writers, readers(10 * commit)}}.run)
		assert.EqualValues(t, 100, got.Served(), "%v", got)
		assert.Less(t, got.Longest, 2*s)
	})
	t.Run("an import", func(t *testing.T) {
		job := callers{Load: load{Cost: cost, Rate: 1, Burst: 2000, Deadline: workload.NoDeadline, Lasts: ms}, After: 2 * s, Hosts: []uint64{1}}
		for _, got := range workload.With(t, scene{site, []callers{readers(30 * commit), job}}.play) {
			assert.EqualValues(t, 100, got.Tally.Served(), "%+v: %v", got.Load, got.Tally)
		}
	})
}

// Two of five clients leave early in each burst, but the machine works mostly for those who stay.
// TestOverloadOfClientsThatHangUp has the twin, in which most work would be in vain.
func TestSubmitServesThoseWhoStay(t *testing.T) {
	const s = time.Second
	cost := times{Mean: 5 * ms}
	var classes []callers
	for i := range 3 {
		after := time.Duration(i) * 10 * s
		classes = append(classes,
			callers{Class: "stay", After: after, Load: load{Seed: uint64(i), Cost: cost, Rate: 240, Deadline: workload.NoDeadline, Cancel: time.Hour, Lasts: s}},
			callers{After: after, Load: load{Seed: uint64(i), Cost: cost, Rate: 160, Deadline: workload.NoDeadline, Cancel: 300 * ms, Lasts: s}})
	}
	for _, got := range workload.With(t, scene{servers{Submit: true}, classes}.play) {
		if got.Class == "stay" {
			assert.EqualValues(t, 100, got.Tally.Served(), "%v", got.Tally)
		}
	}
}

// The import's commands work in Commit, and a few are dear. So its batches look like those of a slow disk.
// TestSpellsOfSlowCommitsFailFewCalls has that twin.
func TestUsersJoinAnImportThatWorksInCommit(t *testing.T) {
	tier.LongWithRace(t)
	const s = time.Second
	site := servers{Commit: times{Mean: ms}, CostInCommit: true}
	for mean, deadline := range map[time.Duration]time.Duration{5 * ms: s, 40 * ms: 4 * s} {
		for seed := range uint64(3) {
			job := callers{After: 2 * s, Load: load{Seed: seed, Cost: times{Mean: mean, Rare: 10}, Callers: 400, Rate: 100000, Deadline: workload.NoDeadline, Lasts: 72 * s}}
			users := callers{After: 60 * s, Load: load{Seed: seed, Cost: times{Mean: ms / 10}, Rate: 10, Deadline: deadline, Skip: 3 * s, Lasts: 13 * s}}
			got := workload.With(t, scene{site, []callers{users, job}}.run)
			assert.GreaterOrEqual(t, got.Served(), 95.0, "commands of %v, seed %d: %v", mean, seed, got)
		}
	}
}

// In ten minutes, some batches of a few commands take equally long by chance.
func TestUsersAreServedThroughoutALongImport(t *testing.T) {
	tier.LongWithRace(t)
	const s = time.Second
	site := servers{Commit: times{Mean: ms}, CostInCommit: true}
	for _, seed := range tier.Seeds(tier.Size(1, 16)) {
		job := load{Seed: seed, Cost: times{Mean: 80 * ms, Spread: true}, Callers: 100, Rate: 100000, Deadline: workload.NoDeadline, Lasts: 600 * s}
		users := load{Cost: times{Mean: ms / 10}, Rate: 1, Burst: 1, Deadline: 4 * s, Skip: 10 * s, Lasts: job.Lasts}
		got := workload.With(t, site.run(users, job))
		assert.GreaterOrEqual(t, got.Served(), 99.0, "seed %d: %v", seed, got)
	}
}

// The calls need a twentieth of the machine's time, and never come alone. Each can be answered within two commits,
// but a few may be late until some batches have shown that the disk is slow.
func TestSpellsOfSlowCommitsFailFewCalls(t *testing.T) {
	tier.LongWithRace(t)
	const s = time.Second
	for _, c := range []struct{ commit, spell, deadline time.Duration }{
		{400 * ms, 3 * s, s}, {400 * ms, 10 * s, s}, {800 * ms, 10 * s, 2 * s}, {800 * ms, 30 * s, 10 * s},
	} {
		site := servers{Commit: times{Mean: c.commit}, Spell: c.spell, CostInCommit: true}
		got := workload.With(t, site.run(load{Cost: times{Mean: ms}, Rate: 50, Burst: 10, Deadline: c.deadline, Lasts: 4 * c.spell}))
		assert.GreaterOrEqual(t, got.Served(), 97.0, "%+v: %v", c, got)
	}
}
