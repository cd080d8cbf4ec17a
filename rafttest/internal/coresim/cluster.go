// Package coresim simulates a cluster of the core's RawNodes, with their disks and the messages between
// them. Only actions change a cluster, so the same setup and the same actions always give the same
// run. After each action, the cluster checks the rules of Raft. Package sim chooses the actions at
// random, package explore tries all possible actions, and package schedule repeats recorded ones.
//
// action.go defines the actions. cluster.go performs them, with start.go, clock.go, network.go,
// disk.go, fetch.go, requests.go and ready.go. The checks (checks*.go) compare the member that an action
// has changed with the history of the whole run (truth.go, history.go). They skip the other members, so
// that a check does not get slower as the run gets longer. Package simrule lists the rules. recovery.go
// checks that the cluster recovers after faults, and emptied.go decides which member may return with an
// empty disk.
//
// To show a run, a caller repeats it while tracer.go records its events. So runs that pass pay nothing
// for traces.
package coresim

import (
	"fmt"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/marks"
)

// Cluster holds the members, the messages between them, and what the checks remember.
type Cluster struct {
	Setup *Setup
	// If thorough is set, the whole state of a member is checked after every action.
	thorough bool
	// Members are ordered by id: member 1 is Members[0].
	Members []*Member
	// InFlight holds the messages that have not arrived yet, in no particular order.
	InFlight []*Packet
	spare    []*Packet
	sent     uint64 // the number of messages sent so far

	Truth   Truth
	history *history     // nil if the answers to clients are not checked
	Marks   *marks.Marks // nil if rare situations are not counted
	watch   watcher
	// If timed is set, rules about time are checked.
	timed  bool
	tracer *tracer // nil if the run is not traced
	// If KeepActions is set, Actions holds all actions in the order in which they began.
	Actions     []Action
	KeepActions bool
	// Now is the virtual time in microseconds. The packages sim and schedule advance it.
	Now uint64
	// doing is the kind of the current action.
	doing ActionKind
	// stepped is the message that a member is handling, or nil.
	stepped *raftpb.Message
	// arrived is the Packet.origin of the last delivered message.
	arrived uint64
	// toldToCampaign is true during the checks that follow the delivery of a MsgTimeoutNow.
	toldToCampaign bool
	// emptied is the member that has returned with an empty disk, or None. At most one may do so.
	emptied uint64
	// Violation is the first rule that was broken.
	Violation *Violation
}

// watcher is notified of events of the cluster. Package sim and the tracer implement it.
type watcher interface {
	Sent(p *Packet)
	// Answered is called when a client's operation has ended.
	Answered(op Request)
	// Configured is called when a member has applied a configuration change or a snapshot.
	Configured(m *Member)
}

// Observe turns on the checks of the answers to clients and of the rules about time. If w is not
// nil, it is notified of all events from now on.
func (c *Cluster) Observe(w watcher) {
	c.history = &history{}
	c.timed = true
	if w != nil {
		c.watch = w
	}
}

type noWatcher struct{}

func (noWatcher) Sent(*Packet)       {}
func (noWatcher) Answered(Request)   {}
func (noWatcher) Configured(*Member) {}

// add creates a member without starting it.
func (c *Cluster) add(id uint64) *Member {
	m := &Member{ID: id, Disk: &disk{}}
	c.Members = append(c.Members, m)
	return m
}

// Member returns the member with this id, or nil if there is none.
func (c *Cluster) Member(id uint64) *Member {
	if id == 0 || id > uint64(len(c.Members)) {
		return nil
	}
	return c.Members[id-1]
}

// Do performs an action and checks its effects. It returns false if the action is impossible.
func (c *Cluster) Do(a *Action) bool {
	switch a.Kind {
	case ActDeliver, ActDrop, ActDuplicate:
		if a.packet == nil {
			a.packet = closest(&a.Message, c.InFlight)
		}
		if a.packet == nil {
			return false
		}
	}
	before, place := len(c.Actions), -1
	if c.KeepActions {
		c.Actions = append(c.Actions, recorded(a))
	}
	if c.tracer != nil {
		place = c.tracer.begin(a)
	}
	done := c.perform(a)
	if place >= 0 {
		c.tracer.end(place, a, done)
	}
	if !done {
		c.Actions = c.Actions[:before]
	}
	return done
}

func (c *Cluster) perform(a *Action) (done bool) {
	m := c.Member(a.Member)
	c.doing = a.Kind
	defer func() {
		if p := recover(); p != nil {
			done = true
			c.Fail(&Violation{Rule: simrule.NoPanic, Detail: fmt.Sprint(p), Members: []uint64{a.Member}})
		}
	}()
	if !c.act(m, a) {
		return false
	}
	if m.Up() {
		c.pump(m)
	}
	if m.Up() { // a corrupt entry may have stopped it meanwhile
		c.checkMember(m)
	}
	return true
}

func (c *Cluster) act(m *Member, a *Action) bool {
	switch a.Kind {
	case ActTick:
		if a.Member == 0 {
			return c.tickAll(a.N)
		}
	case ActDeliver, ActDrop, ActDuplicate:
		return c.transmit(a)
	case ActStart:
		return c.start(a)
	case ActRestart:
		return m != nil && c.restart(m, a.N)
	case ActLose:
		return m != nil && c.lose(m)
	case ActCorrupt:
		return m != nil && c.corrupt(m, a.N)
	}
	if !m.Up() {
		return false
	}
	if m.Paused && !wakes(a.Kind) {
		return false
	}
	return c.actOnRunning(m, a)
}

// actOnRunning performs an action that needs a running member. It reports whether the action was possible.
func (c *Cluster) actOnRunning(m *Member, a *Action) bool {
	switch a.Kind {
	case ActPause:
		m.Paused = true
	case ActResume:
		return c.resume(m, int(a.N))
	case ActTick:
		for range a.N {
			c.tick(m)
		}
	case ActLate:
		c.late(m, a.N)
	case ActTimeout:
		c.timeout(m)
	case ActWrite:
		return c.finishWrites(m, int(a.N))
	case ActApply:
		return c.applyBatches(m, int(max(a.N, 1)))
	case ActFetch, ActFetched, ActFetchFailed:
		return c.actOnFetch(m, a)
	case ActCrash:
		c.stop(m, a.N)
	case ActStop:
		m.Removed, m.RemovedAt = true, c.removedSince(m.ID)
		c.stop(m, 0)
	default:
		return c.ask(m, a)
	}
	return true
}

// wakes reports whether an action can happen to a suspended member.
func wakes(kind ActionKind) bool {
	return kind == ActResume || kind == ActCrash || kind == ActStop
}

// ask performs the actions that send a request or a report to a running member.
func (c *Cluster) ask(m *Member, a *Action) bool {
	switch a.Kind {
	case ActPropose:
		c.propose(m, a.Data, a.N == 1)
	case ActRead:
		c.read(m, a.Data)
	case ActChange:
		c.change(m, a.Change, a.N == 1)
	case ActTransfer:
		m.timing.noteTransferTo(a.Target)
		c.noteError(m, m.Node.TransferLeader(a.Target))
	case ActCampaign:
		c.noteError(m, m.Node.Campaign())
	case ActForget:
		c.noteError(m, m.Node.ForgetLeader())
	case ActCompact:
		return c.compact(m, a.N)
	case ActUnreachable:
		m.timing.reportedAt = m.ticks
		m.timing.noteLossTo(a.Target)
		m.Node.ReportUnreachable(a.Target)
	case ActSnapshotDone:
		m.Node.ReportSnapshot(a.Target, raft.SnapshotFinish)
	case ActSnapshotFailed:
		m.timing.reportedAt = m.ticks
		m.Node.ReportSnapshot(a.Target, raft.SnapshotFailure)
	default:
		return c.callHook(m, a)
	}
	return true
}

// Interrupted is the value of Cluster.Violation after a run or a replay was stopped early. It does
// not mean that a rule is broken.
var Interrupted = &Violation{}

// Fail records that a rule was broken. Only the first violation counts.
func (c *Cluster) Fail(v *Violation) {
	if c.Violation == nil {
		c.Violation = v
	}
}

// Mark counts a situation that the run has reached.
func (c *Cluster) Mark(k marks.Mark) { marks.Reach(c.Marks, k) }

// MaxIDs is the largest number of different members in a run.
const MaxIDs = 64

// StopIf ends the run if the given function returns true. The function may be nil.
func (c *Cluster) StopIf(stop func() bool) {
	if stop != nil && stop() {
		c.Fail(Interrupted)
	}
}

// Leader returns the leader of the highest term, or nil.
func (c *Cluster) Leader() *Member {
	var lead *Member
	for _, m := range c.Members {
		leads := m.Up() && m.seen.status.RaftState == raft.StateLeader
		if leads && (lead == nil || m.seen.status.Term > lead.seen.status.Term) {
			lead = m
		}
	}
	return lead
}

// Newest returns the configuration after the last change that any member has applied.
func (c *Cluster) Newest() *raftpb.ConfState {
	if n := len(c.Truth.Configs); n > 0 {
		return c.Truth.Configs[n-1].State
	}
	return &raftpb.ConfState{}
}

// Voting returns the voters of the newest configuration.
func (c *Cluster) Voting() []uint64 {
	conf := c.Newest()
	ids := slices.Concat(conf.GetVoters(), conf.GetVotersOutgoing())
	slices.Sort(ids)
	return slices.Compact(ids)
}

// StopOutsiders requests an ActStop for each running member that is not in conf. It reports whether
// it found such a member.
func (c *Cluster) StopOutsiders(conf *raftpb.ConfState, request func(Action)) (stopped bool) {
	for _, m := range c.Members {
		if m.Up() && !InConfig(conf, m.ID) {
			request(Action{Kind: ActStop, Member: m.ID})
			c.Mark(marks.RemovedMemberStopped)
			stopped = true
		}
	}
	return stopped
}
