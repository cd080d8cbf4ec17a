package machine

import (
	"slices"
	"strings"

	"github.com/raft/raft/internal/replica/base"
)

// A remedy is what the operator does about a warning with one of its causes. People read only the text of the
// warning, so that must have the words, too.
type remedy struct {
	causes   []base.Cause
	words    string
	ends     []string // kinds of faults
	restarts bool
}

var remedies = []remedy{
	{causes: []base.Cause{base.CauseDiskFull, base.CauseStateNotStored, base.CauseRepairNeedsSpace}, words: "make room", ends: []string{faultFull}},
	{
		causes: []base.Cause{base.CauseDiskBusy, base.CauseDiskHangs, base.CauseSlowDisk, base.CauseReadHangs, base.CauseSlowReads},
		words:  "check that disk", ends: []string{faultStuck, faultSlow},
	},
	{causes: []base.Cause{base.CauseSnapshotFails, base.CauseStateNotStored}, words: "its log", ends: []string{faultFiles}},
	{
		causes: []base.Cause{base.CauseSnapshotFails, base.CauseStalled, base.CauseStalledCatchingUp, base.CauseSlowApply, base.CauseCatchingUp},
		words:  "restart", ends: []string{faultMachine, faultSnapshot}, restarts: true,
	},
}

// followAdvice does what the warnings say, on the member that gives them. That must end each known fault of a disk or machine.
func (r *trialsRun) followAdvice() {
	for _, f := range slices.Clone(r.lasting) {
		m := f.group.member(f.host.id)
		if m.sim == nil || !f.named {
			continue
		}
		s := m.sim.Status()
		var ended, restarts, deletes bool
		for i, text := range s.Warnings {
			deletes = deletes || strings.Contains(text, "delete") || strings.Contains(text, "empty")
			for _, remedy := range remedies {
				if slices.Contains(remedy.causes, s.WarningCauses[i]) {
					ended = ended || slices.Contains(remedy.ends, f.kind) && strings.Contains(text, remedy.words)
					restarts = restarts || remedy.restarts
				}
			}
		}
		switch {
		case deletes:
			r.failIn(f.group, Advice, "the status warnings of %v advise the operator to delete data, which this fault does not require", m)
		case !ended && causes[f.kind] != nil && f.group.has(m):
			r.failIn(f.group, Advice, "the status warnings of %v give no advice that would end its fault", m)
		case restarts:
			r.crash(f.host, false, 0)
		}
	}
}
