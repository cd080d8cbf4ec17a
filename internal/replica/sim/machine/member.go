package machine

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/sim/simhost"
	"github.com/raft/raft/replica"
)

type machineMember struct {
	host    *machineHost
	group   *machineGroup
	founder bool
	sim     *simhost.Member // nil if it does not run
	startAt int
	// stopped: the member was told to stop, and has not ended yet.
	stopped bool
	// gone is set when the group has removed the member. removed is set when the host has deleted
	// the member's data.
	gone, removed bool
	// returns: the member was to be added again, so its host starts it anew after each removal. returned: that has happened.
	returns, returned bool
	term, vote        uint64 // the last durable ones
	// with are the hosts that were started together with this one, to be added.
	with     []uint64
	members  map[uint64]string // as configured at the last start
	outdated bool              // the operator has found that none of those is a voter any more, and lists the current ones
	// lost is set if the member's host has lost its disk. foreign: this member does not exist, but
	// its id was added with the address of a host of the other cluster.
	lost    *loss
	foreign bool
	// state has the faults of its state machine.
	state stateFaults
	// begun: the member has stored that it takes part, in this cluster. applied is the highest index that its machine
	// has reached. The machine does nothing before the step hangsUntil.
	begun       bool
	cluster     uint64
	applied     uint64
	hangsUntil  int
	onlyFollows bool // the member is a non-voter, and does not lead
	waitsUntil  int  // the step at which the last client stops waiting for a change of the state, or 0
	// In a run of trials, aside is set if the member is new, has restarted or was taken away, and leaves if that was asked for.
	aside, leaves bool
	// dir is the directory of a persistent machine. synced is the path of a copy of that directory,
	// made when the machine's state was last durable.
	dir, synced string
	keptUpTo    uint64 // the end of the log when the member last stopped. Its database has no later command at a start
	due         [simhost.Kinds]int
	fetch       *simhost.Snapshot
	fetchDue    int
	// checkedVersion is the last version that the running member has reported, and the index of its members then.
	checkedVersion [2]uint64
}

func (m *machineMember) String() string {
	if m.host.single {
		return fmt.Sprintf("member %d", m.host.id)
	}
	return fmt.Sprintf("member %d of group %d", m.host.id, m.group.id)
}

// tend starts a member, runs its jobs, or removes its data, depending on the member's state.
func (r *machineRun) tend(m *machineMember) error {
	r.tendState(m)
	mayReturn := m.returns && m.lost == nil && !m.group.over
	switch {
	case m.sim != nil:
		r.fetchSnapshot(m, m.group.member)
		r.endWait(m)
		return r.runJobs(m)
	case m.removed && mayReturn:
		r.comeBack(m)
	case m.removed || m.absent() || r.now < m.startAt:
		return nil
	}
	m.host.active = true
	var err error
	if m.gone || m.group.over {
		if err = m.host.sim.Remove(m.group.id); err == nil {
			m.removed = true
		}
	} else {
		m.sim, err = m.host.sim.Start(r.options(m))
		if m.lost != nil {
			err = r.startedAfterLoss(m, err)
		}
	}
	if errors.Is(err, replica.ErrFull) || errors.Is(err, errStateDisk) || errors.Is(err, errFlaky) {
		const retrySteps = 20
		m.startAt = r.now + retrySteps
		return nil
	}
	if err != nil {
		return fmt.Errorf("%v: %w", m, err)
	}
	return nil
}

func (r *machineRun) options(m *machineMember) simhost.MemberOptions {
	members, join := r.configured(m)
	o := r.optionsWith(m, members, join)
	if r.plan.unnamed && m.founder {
		o.Former = map[uint64]string{}
		for _, id := range m.group.founders {
			o.Former[id] = r.address(id, 1)
		}
	}
	return o
}

func (r *machineRun) optionsWith(m *machineMember, members map[uint64]string, join bool) simhost.MemberOptions {
	m.due = [simhost.Kinds]int{}
	m.fetch = nil
	m.members = members
	return simhost.MemberOptions{
		Group: m.group.id, Members: members, Join: join, Dir: m.dir, SnapshotBytes: r.plan.snapshotBytes,
		Random: rand.New(rand.NewPCG(r.plan.noise(m.host.id, m.host.lives, m.group.id, uint64(r.now)), 0)),
		Now:    func() time.Duration { return time.Duration(r.now) * stepLength },
		Disk:   m.disk(), MayDiverge: r.plan.has(eventDiverge), Resumes: r.plan.resumes,
		Synced: func() { // the state is durable now; a power failure may lose later changes
			if !r.closes {
				m.synced = r.copyDir(m.dir)
			}
		},
	}
}

// configured returns how a member starts. A founder lists all founders, or waits to be named by them.
// A member that is added later lists itself and the current members, or only itself.
func (r *machineRun) configured(m *machineMember) (members map[uint64]string, join bool) {
	g, id := m.group, m.host.id
	const variants, variantSalt = 6, 11
	variant := r.plan.noise(id, g.id, variantSalt) % variants
	join = r.startsWithJoin(m, variant)
	members = map[uint64]string{}
	addressReused := r.beside != nil && r.beside.reused == id
	listsOthers := !join || variant > 1 || addressReused
	if listsOthers {
		listsCurrent := !m.founder || m.returned && !m.alone() || m.outdated
		if listsCurrent {
			maps.Copy(members, g.newest().Members)
			maps.DeleteFunc(members, func(id uint64, _ string) bool { return g.member(id).foreign })
		}
		if len(members) == 0 {
			for _, founder := range g.founders {
				members[founder] = r.address(founder, 1)
			}
		}
	}
	for _, other := range append([]uint64{id}, m.with...) {
		members[other] = cmp.Or(members[other], r.address(other, 1))
	}
	knowsNoFounder := !m.founder && len(members) == 1
	return members, join || knowsNoFounder
}

// startsWithJoin reports whether m sets Join. If both are valid, variant, a random number below 6, decides.
func (r *machineRun) startsWithJoin(m *machineMember, variant uint64) bool {
	founders := m.group.founders
	switch {
	case m.alone():
		return false
	case m.returned:
		return true
	case m.founder && len(founders) == 1:
		return m.lost != nil && m.lost.begun
	case m.founder:
		return variant == 0 && m.host.id != founders[0] && !r.plan.unnamed
	}
	byChoice := variant < 3 && m.with == nil
	return byChoice || r.plan.has(eventWipe, eventDamage, eventRevert)
}

func (t *Test) copyDir(from string) string {
	dir := t.newDir()
	if from != "" {
		if err := os.CopyFS(dir, os.DirFS(from)); err != nil {
			panic(fmt.Sprintf("rafttest: %v", err)) // the test cannot go on without a disk
		}
	}
	return dir
}

// checkEnded fails the run if a member has misused its machine, or has ended although it was neither removed nor told to stop.
func (r *machineRun) checkEnded(m *machineMember) {
	err := m.sim.Ended()
	if misuse := m.sim.Misuse(); misuse != nil {
		r.fail(TableOfCalls, "%v calls its state machine in a way that replica.Machine forbids: %v", m, misuse)
	}
	if blocked := m.sim.Blocked(); blocked != nil {
		r.fail(Recovers, "%v was repaired, but cannot begin a snapshot or a backup: %v", m, blocked)
	}
	if err == nil {
		return
	}
	switch {
	case errors.Is(err, replica.ErrRemoved):
		m.gone = true
	case errors.Is(err, replica.ErrIdentity) && m.lost != nil:
		r.refused(m)
	case errors.Is(err, errStateDisk), m.endsRepair(err):
		r.restartLater(m)
	case errors.Is(err, raft.ErrDataLoss) && m.host.image.runs():
		m.startAt = noTimeout
	case !errors.Is(err, replica.ErrClosed) || !m.stopped:
		r.fail(Recovers, "%v has stopped unexpectedly: %v", m, err)
	}
	m.group.truth.ended(m, nil)
	m.close()
}

// stop ends a member, but not its host.
func (m *machineMember) stop() {
	m.stopped = true
	m.sim.Stop()
}

func (m *machineMember) close() {
	if m.alone() && m.lost.refusals == 0 {
		m.lost.givenUp = true // only the run in which it has founded can be refused
	}
	m.keptUpTo = m.group.truth.last()
	m.sim.Close()
	m.sim = nil
	m.stopped = false
	m.onlyFollows = false
	m.waitsUntil = 0
	m.checkedVersion = [2]uint64{}
}

// runJobs performs the member's jobs that are due, such as applying entries or writing snapshots.
func (r *machineRun) runJobs(m *machineMember) error {
	for kind := range simhost.Kinds {
		if m.sim.Jobs(kind) == 0 || r.hangs(m, kind) {
			continue
		}
		if m.due[kind] == 0 {
			m.due[kind] = r.now + r.jobDelay(m, kind)
		}
		if r.now < m.due[kind] {
			continue
		}
		m.due[kind], m.host.active = 0, true
		if kind == simhost.Tidy && r.dawdles(m) {
			m.sim.Postpone()
			continue
		}
		if err := m.sim.Run(kind); err != nil || m.host.off {
			return err
		}
	}
	return nil
}

// hangs reports whether a fault holds up the jobs of a kind.
func (r *machineRun) hangs(m *machineMember, kind simhost.Kind) bool {
	if kind == simhost.Apply {
		return r.now < m.hangsUntil || m.suffers(faultMachine) || m.sim.IsBusy()
	}
	return m.suffers(faultSnapshot) || m.host.suffers(faultStuck) != nil
}

// dawdles reports whether a snapshot that is due takes longer. In a third of the seeds, snapshots are so slow during
// the faults that a restore may overtake them.
func (r *machineRun) dawdles(m *machineMember) bool {
	return r.plan.seed%3 == 1 && !r.recovering && r.plan.noise(uint64(r.now), m.host.id, m.group.id, 350)%8 != 0
}

func (r *machineRun) jobDelay(m *machineMember, kind simhost.Kind) int {
	noise := int(r.plan.noise(uint64(r.now), m.host.id, uint64(kind)+1, m.group.id) % 1000)
	switch {
	case kind == simhost.Tidy:
		return noise % 40
	case r.now < m.host.slowUntil:
		return noise % 100
	case noise > 20:
		return 0
	default:
		return noise % 4
	}
}

var errBroken = errors.New("simulated fault: the connection broke")

// fetchSnapshot copies a snapshot that m wants. byID finds the member that has it.
func (r *machineRun) fetchSnapshot(m *machineMember, byID func(uint64) *machineMember) {
	const leastSteps, stepsSpread, delaySalt = 3, 60, 4
	const breaksOneIn, breakSalt = 4, 5
	if wanted := m.sim.Wanted(); wanted != nil {
		delay := leastSteps + int(r.plan.noise(uint64(r.now), m.host.id, delaySalt, m.group.id)%stepsSpread)
		m.fetch = wanted
		m.fetchDue = r.now + delay
	}
	if m.fetch == nil || r.now < m.fetchDue || m.host.suffers(faultStuck) != nil {
		return
	}
	wanted := m.fetch
	m.fetch = nil
	m.host.active = true
	from := byID(wanted.From)
	// A broken transfer is a fault. Each doubles the pause before the next, so a few would outlast any limit of heal.
	breaks := !r.plan.trials && !r.recovering && r.plan.noise(uint64(r.now), m.host.id, breakSalt)%breaksOneIn == 0
	sourceDown := from == nil || from.sim == nil
	if breaks || sourceDown || r.isCut(m.host.id, from.host.id) || dropsLarge(from.host, m.host) {
		m.sim.Fetched(wanted, nil, errBroken)
		return
	}
	m.group.fetched = true
	data, err := from.sim.Snapshot(wanted, m.sim)
	m.sim.Fetched(wanted, data, err)
}
