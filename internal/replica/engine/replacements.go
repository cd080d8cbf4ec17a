package engine

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raft/raft/internal/replica/membership"
)

// With Peers, a member that starts with an empty directory replaces its predecessor unasked. The cause may be a
// wrong path, so all members report that. It is no warning in the status, which would stop a rolling upgrade.

const (
	replacementShown  = 24 * 60 * 60 * time.Second
	replacementAdvice = "If the replacement was not intended, check that Config.Dir is the same at each start, " +
		"and is on persistent storage"
)

// replacements holds the tick of the latest replacement at each address.
type replacements map[string]uint64

// noteReplacements is called before the members change to `next`, at an index.
func (g *Group) noteReplacements(next *membership.Membership, index uint64) {
	isHistory := index <= g.applying.replayed.last || g.members.Addresses[g.engine.self] == ""
	if !g.belonging.HasPeers() || isHistory {
		return
	}
	for _, id := range g.members.ReplacedIn(next) {
		address := next.Removed[id]
		g.logger.Warn("a member was replaced automatically. "+replacementAdvice, "former", id, "address", address)
		if g.replaced == nil {
			g.replaced = replacements{}
		}
		g.replaced[address] = g.engine.now
	}
}

// recent returns Status.Replaced.
func (r replacements) recent(e *Engine) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r)), func(address string) bool {
		return time.Duration(e.now-r[address])*e.cfg.Tick >= replacementShown
	})
}

// describeReplacements returns a part of Status.Notice. The answers of a survey add what this member has missed or forgotten.
func describeReplacements(own []string, answers map[uint64]Status) string {
	all := slices.Clone(own)
	for _, s := range answers {
		all = append(all, s.Replaced...)
	}
	if len(all) == 0 {
		return ""
	}
	slices.Sort(all)
	return "Within the last day, a member was replaced automatically at " + strings.Join(slices.Compact(all), " and at ") + ". " + replacementAdvice
}
