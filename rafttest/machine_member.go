package rafttest

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"

	"github.com/raft/raft/internal/replicasim"
	"github.com/raft/raft/replica"
)

type machineMember struct {
	host    *machineHost
	group   *machineGroup
	founder bool
	sim     replicasim.Member // nil if it does not run
	startAt int
	// stopped: the member was told to stop, and has not ended yet.
	stopped bool
	// gone is set when the group has removed the member. removed is set when the host has deleted
	// the member's data.
	gone, removed bool
	// dir is the directory of a persistent machine. synced is the path of a copy of that directory,
	// made when the machine's state was last durable.
	dir, synced string
	due         [replicasim.Kinds]int
	fetch       *replicasim.Snapshot
	fetchDue    int
}

func (m *machineMember) String() string {
	if m.host.single {
		return fmt.Sprintf("member %d", m.host.id)
	}
	return fmt.Sprintf("member %d of group %d", m.host.id, m.group.id)
}

// tend starts a member, runs its jobs, or removes its data, depending on the member's state.
func (r *machineRun) tend(m *machineMember) error {
	switch {
	case m.sim != nil:
		r.fetchSnapshot(m)
		return r.runJobs(m)
	case m.removed || r.now < m.startAt:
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
	}
	if errors.Is(err, replica.ErrFull) {
		m.startAt = r.now + 20
		return nil
	}
	if err != nil {
		return fmt.Errorf("%v: %w", m, err)
	}
	return nil
}

func (r *machineRun) options(m *machineMember) replicasim.MemberOptions {
	m.due, m.fetch = [replicasim.Kinds]int{}, nil
	return replicasim.MemberOptions{
		Group: m.group.id, Members: m.configured(), Dir: m.dir, SnapshotBytes: r.plan.snapshotBytes,
		Random: rand.New(rand.NewPCG(r.plan.noise(m.host.id, m.host.lives, m.group.id, uint64(r.now)), 0)),
		Synced: func() { // the state is durable now; a power failure may lose later changes
			if !r.closes {
				m.synced = r.copyDir(m.dir)
			}
		},
	}
}

// configured returns the member list with which a member starts. An initial member of a group lists
// all initial members. A member that is added later lists the current members and itself.
func (m *machineMember) configured() map[uint64]string {
	members := map[uint64]string{}
	if !m.founder {
		maps.Copy(members, m.group.newest().Members)
	}
	if len(members) == 0 {
		for _, id := range m.group.founders {
			members[id] = fmt.Sprintf("host-%d:1", id)
		}
	}
	if members[m.host.id] == "" {
		members[m.host.id] = fmt.Sprintf("host-%d:1", m.host.id)
	}
	return members
}

func (t *machineTest) copyDir(from string) string {
	dir := t.newDir()
	if from != "" {
		if err := os.CopyFS(dir, os.DirFS(from)); err != nil {
			panic(fmt.Sprintf("rafttest: %v", err)) // the test cannot go on without a disk
		}
	}
	return dir
}

// checkEnded fails the run if a member has ended, although it was neither removed nor told to stop.
func (r *machineRun) checkEnded(m *machineMember) {
	err := m.sim.Ended()
	if err == nil {
		return
	}
	switch {
	case errors.Is(err, replica.ErrRemoved):
		m.gone = true
	case !errors.Is(err, replica.ErrClosed) || !m.stopped:
		r.fail(Recovers, "%v has ended: %v", m, err)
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
	m.sim.Close()
	m.sim, m.stopped = nil, false
}

// runJobs performs the member's jobs that are due, such as applying entries or writing snapshots.
func (r *machineRun) runJobs(m *machineMember) error {
	for kind := range replicasim.Kinds {
		if m.sim.Jobs(kind) == 0 {
			continue
		}
		if m.due[kind] == 0 {
			m.due[kind] = r.now + r.jobDelay(m, kind)
		}
		if r.now < m.due[kind] {
			continue
		}
		m.due[kind], m.host.active = 0, true
		if err := m.sim.Run(kind); err != nil || m.host.off {
			return err
		}
	}
	return nil
}

func (r *machineRun) jobDelay(m *machineMember, kind replicasim.Kind) int {
	noise := int(r.plan.noise(uint64(r.now), m.host.id, uint64(kind)+1, m.group.id) % 1000)
	switch {
	case kind == replicasim.Tidy:
		return noise % 40
	case r.now < m.host.slowUntil:
		return noise % 100
	case noise > 20:
		return 0
	default:
		return noise % 4
	}
}

var errBroken = errors.New("the connection broke")

func (r *machineRun) fetchSnapshot(m *machineMember) {
	if wanted := m.sim.Wanted(); wanted != nil {
		m.fetch, m.fetchDue = wanted, r.now+3+int(r.plan.noise(uint64(r.now), m.host.id, 4, m.group.id)%60)
	}
	if m.fetch == nil || r.now < m.fetchDue {
		return
	}
	wanted := m.fetch
	m.fetch, m.host.active = nil, true
	from := m.group.member(wanted.From)
	if from == nil || from.sim == nil || r.isCut(wanted.From, m.host.id) || r.plan.noise(uint64(r.now), m.host.id, 5)%4 == 0 {
		m.sim.Fetched(wanted, nil, errBroken)
		return
	}
	m.group.fetched = true
	data, err := from.sim.Snapshot(wanted)
	m.sim.Fetched(wanted, data, err)
}
