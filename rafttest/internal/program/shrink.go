package program

import (
	"slices"
	"testing"
	"time"

	"github.com/raft/raft/rafttest/internal/rule"
)

const (
	// shrinkBudget is the number of episodes that Shrink may perform: about as many as in eight whole runs.
	shrinkBudget = 140
	// A shorter run has other times, and so other luck. So a plan gets several seeds.
	seedsPerPlan = 4
	// seedPeriod is the distance between two seeds that choose the same variants of the episodes.
	seedPeriod = 20
	// A plan must fail this many times in a row, because the order of goroutines varies.
	failuresInARow = 3
)

// shrinker holds the shortest run that is known to break a rule.
type shrinker struct {
	t       *testing.T
	cfg     Config
	failure *Failure
	spent   int
	// needsOneSuspect keeps a shorter run from explaining less.
	needsOneSuspect bool
}

// Shrink looks for a run with fewer episodes and clients that breaks the same rule. It returns the Config of
// the shortest one, and its failure. Those are its arguments if it finds none.
func Shrink(t *testing.T, cfg Config, f *Failure) (Config, *Failure) {
	if !CanShrink(cfg, f) {
		return cfg, f
	}
	s := &shrinker{t: t, cfg: cfg, failure: f, needsOneSuspect: f.Rule == rule.Linearizability && len(f.Suspects) == 1}
	if !s.keepOneEpisode() {
		s.keepLastEpisodes()
		s.dropEpisodes()
	}
	s.singleOutCause()
	s.tryWithout(func(p *plan) { p.interruptsBootstrap = false })
	s.tryWithout(func(p *plan) { p.probesSyncs = false })
	s.tryWithout(func(p *plan) { p.quiet = true })
	s.chooseSeed()
	return s.cfg, s.failure
}

// CanShrink is false if the user has chosen the episodes, if none has begun, or if the run has left goroutines behind.
func CanShrink(cfg Config, f *Failure) bool {
	return cfg.Only == "" && len(f.begun.order) > 0 && !leavesGoroutines(f)
}

func leavesGoroutines(f *Failure) bool {
	return f.Rule == rule.VirtualTime || f.Rule == rule.CleanShutdown
}

// keepOneEpisode begins with the episode in which the failure has shown, because most failures need no other.
func (s *shrinker) keepOneEpisode() bool {
	order := s.failure.begun.order
	last := order[len(order)-1:]
	if s.try(plan{order: last}, seedsPerPlan) || s.try(plan{order: last, probesSyncs: true}, seedsPerPlan) {
		return true
	}
	return slices.ContainsFunc(episodesWith(s.cfg.ExtraFaults), func(i int) bool { return s.try(plan{order: []int{i}}, 1) })
}

func (s *shrinker) keepLastEpisodes() {
	all := s.failure.begun.order
	for n := 2; n < len(all); n *= 2 {
		if s.try(plan{order: all[len(all)-n:], probesSyncs: true}, seedsPerPlan) {
			return
		}
	}
}

// dropEpisodes leaves out one episode after the other, from the end. Any other episode may expose what an earlier
// one has broken, so the last one is not exempt.
func (s *shrinker) dropEpisodes() {
	for i := len(s.failure.begun.order) - 1; i >= 0; i-- {
		if p := s.failure.begun; i < len(p.order) && len(p.order) > 1 {
			p.order = slices.Delete(slices.Clone(p.order), i, i+1)
			s.try(p, seedsPerPlan/2)
		}
	}
}

// singleOutCause looks for an episode that leaves only one possible cause, such as a snapshot without a restart.
func (s *shrinker) singleOutCause() {
	if s.failure.Rule != rule.Linearizability || len(s.failure.Suspects) < 2 {
		return
	}
	s.needsOneSuspect = true
	s.needsOneSuspect = slices.ContainsFunc(episodesWith(s.cfg.ExtraFaults), func(i int) bool { return s.try(plan{order: []int{i}}, 1) })
}

func (s *shrinker) tryWithout(drop func(*plan)) {
	p := s.failure.begun
	drop(&p)
	if p.String() != s.failure.begun.String() {
		s.try(p, seedsPerPlan)
	}
}

// chooseSeed looks for a seed with which the same plan fails after fewer events.
func (s *shrinker) chooseSeed() {
	cfg := s.cfg
	for range seedsPerPlan {
		cfg.Seed += seedPeriod
		p := s.failure.begun
		if f := s.run(cfg, p); f != nil && f.Events() < s.failure.Events() {
			s.adopt(cfg, f)
		}
	}
}

// try adopts a plan if it fails reliably with one of so many seeds.
func (s *shrinker) try(p plan, seeds uint64) bool {
	cfg := s.cfg
	for i := range seeds {
		cfg.Seed = s.cfg.Seed + i*seedPeriod
		if f := s.run(cfg, p); f != nil && s.adopt(cfg, f) {
			return true
		}
	}
	return false
}

// adopt takes a failure as the shortest one, if it repeats with the episodes that had begun.
func (s *shrinker) adopt(cfg Config, f *Failure) bool {
	for range failuresInARow - 1 {
		if s.run(cfg, f.begun) == nil {
			return false
		}
	}
	f.isShortened = true
	s.needsOneSuspect = f.Rule == rule.Linearizability && len(f.Suspects) == 1
	cfg.Only = f.begun.String()
	s.cfg, s.failure = cfg, f
	return true
}

// run returns nil unless the run breaks the same rule. It does nothing once the budget is spent, or if the test
// could time out before it has reported the failure.
func (s *shrinker) run(cfg Config, p plan) *Failure {
	cfg.Only = p.String()
	s.spent += len(p.order)
	if deadline, ok := s.t.Deadline(); s.spent > shrinkBudget || ok && time.Until(deadline) < 20*time.Second {
		return nil
	}
	f := Run(s.t, cfg).Failure
	if f != nil && leavesGoroutines(f) {
		s.spent += shrinkBudget
	}
	if f == nil || f.Rule != s.failure.Rule || s.needsOneSuspect && len(f.Suspects) != 1 {
		return nil
	}
	if showsLateRestore(s.failure) && !showsLateRestore(f) {
		return nil
	}
	return f
}

// showsLateRestore reports whether inquiry.lateRestore has named the cause. Most episodes show only its effects.
func showsLateRestore(f *Failure) bool {
	return f.Rule == rule.Linearizability && f.hasLikeliestCause(rule.AckEveryReady)
}
