package machine

import (
	"math/rand/v2"
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/testing/simrule"
)

// This file has the trial of a leader whose reads of old entries never end, while its writes work.

const (
	// One in readsEvery seeds has such a run.
	readsEvery = 10
	// In absentSteps, the clients write more than the cache of a log holds.
	absentSteps = 80 * stepsPerTick
	// rescueSteps is the time to notice the read, to elect a leader, and to catch up.
	rescueSteps = 4 * progressSteps
)

func newReadsPlan(seed uint64) *machinePlan {
	rng := rand.New(rand.NewPCG(seed, 11))
	p := &machinePlan{
		seed:          seed,
		trials:        true,
		slowReads:     true,
		groups:        1,
		founders:      []uint64{3, 3, 5}[rng.IntN(3)],
		rests:         rng.IntN(3) == 0,
		snapshotBytes: 1 << 20, // a snapshot would make the reads needless
	}
	if p.founders == 3 && rng.IntN(4) == 0 {
		p.groups = 4
	}
	p.events = []machineEvent{p.newLastingEvent(rng, trialReads, p.slots()[0])}
	return p
}

// tryReads lets a minority miss commands, and return to a leader that cannot read them.
func (r *trialsRun) tryReads(g *machineGroup, e machineEvent) {
	r.endFaults()
	defer r.endFaults()
	r.workFor(judgeSteps) // a preferred member takes over
	voters := g.votersFrom(0)
	if r.failure != nil || len(voters) < 3 {
		return
	}
	r.calmAt = noTimeout
	majority := len(voters)/2 + 1
	absent := voters[majority:]
	for _, m := range absent {
		r.turnOff(m, e.other/2)
	}
	r.workFor(absentSteps)
	if r.failure != nil {
		return
	}
	r.lasting = nil
	for _, m := range absent {
		m.host.startAt = 0
	}
	reader := voters[0]
	r.inflict(&lastingFault{kind: faultReads, group: g, host: reader.host, since: r.now, until: r.now + noTimeout})
	if len(absent) > 1 && e.other%2 == 1 {
		r.turnOff(voters[1], 0)
	}
	r.checkAllServe()
	if len(r.groups) == 1 && len(reader.host.reads) > 0 {
		r.checkReadNamed(reader)
	}
}

// workDuringHang is like work, but no single answer is due: a read counts as hanging only after progressSteps.
func (r *trialsRun) workDuringHang(steps int, done func() bool) bool {
	r.changed = r.now
	return r.work(steps, func() bool {
		r.changed = r.now
		return done()
	})
}

// checkAllServe checks that each member on a running host answers a new command. For that, it must catch up.
func (r *trialsRun) checkAllServe() {
	began := r.now
	for _, g := range r.groups {
		waits := func(m *machineMember) bool {
			return g.has(m) && m.host.suffers(faultDown) == nil && r.callers[m].served <= began
		}
		if !r.workDuringHang(rescueSteps, func() bool { return !slices.ContainsFunc(g.members, waits) }) {
			r.failIn(g, simrule.Progress, "a member has completed no command for %d ticks, although only one host has hanging disk reads",
				rescueSteps/stepsPerTick)
		}
	}
}

// readCauses are those that a disk with slow reads can have.
var readCauses = []base.Cause{base.CauseReadHangs, base.CauseSlowReads, base.CauseAwaitsEntries, base.CauseSnapshotFails}

// checkReadNamed checks that all sound members come to blame the reader alone, and that it does not lead again.
func (r *trialsRun) checkReadNamed(reader *machineMember) {
	g := reader.group
	isMistaken := func(m *machineMember) bool {
		s := m.sim.Status()
		for _, said := range s.Members {
			other := g.member(said.ID)
			if other == reader && !slices.Contains(readCauses, said.TroubleCause) || other.condition() == sound && said.Trouble != "" {
				return true
			}
		}
		return s.Leader == 0 || s.Leader == reader.host.id
	}
	if !r.workDuringHang(rescueSteps, func() bool { return !slices.ContainsFunc(g.soundMembers(), isMistaken) }) {
		r.failIn(g, TrueStatus, "the disk reads of %v hang, but the healthy members do not all report another leader, and only this member as faulty",
			reader)
	}
	if r.work(progressSteps, func() bool { return g.newest().Lead == reader.host.id }) {
		r.failIn(g, HandoversEnd, "%v has become the leader again, although its disk reads still hang", reader)
	}
}
