package machine

import (
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/sim/simhost"
)

// This file has the exceptions for a limit that the manual states. Hosts compare their disks by the average time per
// write. With few writes, that average follows a change of all disks late, which looks like one slow disk.
// They excuse only that advice: readiness, Spare and MustStay must still be right.

const (
	// A host replaces its average after windowWrites, or after writes that took windowSteps in sum.
	windowWrites, windowSteps = 20, 10 * stepsPerTick
	// averagedWrites is the number of quick writes after which a host has replaced its average twice.
	averagedWrites = 2 * windowWrites
	// comparedSteps is how long a disk must seem slower before it gets the blame.
	comparedSteps = 30 * stepsPerTick
)

// noteAverage is called for each write. It notes when the average of the host has forgotten faultAllSlow.
func (r *machineRun) noteAverage(h *machineHost) {
	switch f := h.suffers(faultAllSlow); {
	case f != nil:
		if !h.isStale(r.now) {
			h.staleSince = f.since
		}
		h.staleWrites = averagedWrites
	case h.staleWrites > 0:
		h.staleWrites--
		h.staleUntil = r.now + echoSteps
	}
}

func (h *machineHost) isStale(now int) bool { return h.staleWrites > 0 || now < h.staleUntil }

// excuseOldAverages clears the blame that the balance of leaders puts on a host whose average still has the slow writes
// of a fault that has ended.
func (r *trialsRun) excuseOldAverages(s *simhost.Status) {
	for i, said := range s.Members {
		h := r.host(said.ID)
		present := h.suffers(faultAllSlow)
		isOld := h.isStale(r.now) && (present == nil || present.since != h.staleSince)
		if isOld && !h.single && said.TroubleCause == base.CauseSlowDisk {
			s.Members[i].Trouble, s.Members[i].TroubleCause = "", ""
		}
	}
}

// writesToMeasure returns the number of writes after which the average of a host has only those of faultAllSlow.
func (f *lastingFault) writesToMeasure() int {
	steps := max(1, f.size)
	return 2 * min(windowWrites, (windowSteps+steps-1)/steps)
}

func (f *lastingFault) noteSlowWrite(h *machineHost, now int) {
	if f.slowWrites == nil {
		f.slowWrites = map[uint64]int{}
	}
	f.slowWrites[h.id]++
	if f.slowWrites[h.id] == f.writesToMeasure() {
		f.measuredAt = now
	}
}

// excuseLateAverages clears the blame for a slow disk, if a host has needed comparedSteps to measure faultAllSlow.
func (r *trialsRun) excuseLateAverages(g *machineGroup, s *simhost.Status) {
	f := r.hosts[0].suffers(faultAllSlow)
	if f == nil || r.now < f.since+comparedSteps {
		return
	}
	isLate := slices.ContainsFunc(g.members, func(m *machineMember) bool { return f.slowWrites[m.host.id] < f.writesToMeasure() })
	wasLate := f.measuredAt >= f.since+comparedSteps && r.now < f.measuredAt+2*echoSteps // the balance blames for 3 s
	if !isLate && !wasLate {
		return
	}
	dropWarnings(s, base.CauseSlowDisk)
	for i, said := range s.Members {
		if said.TroubleCause == base.CauseSlowDisk {
			s.Members[i].Trouble, s.Members[i].TroubleCause = "", ""
		}
	}
}

// dropWarnings removes the warnings with this cause.
func dropWarnings(s *simhost.Status, cause base.Cause) {
	for i, c := range slices.Backward(s.WarningCauses) {
		if c == cause {
			s.Warnings, s.WarningCauses = slices.Delete(s.Warnings, i, i+1), slices.Delete(s.WarningCauses, i, i+1)
		}
	}
}
