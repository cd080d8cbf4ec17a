package schedule

import (
	"math/rand/v2"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/trace"
)

// maxStorm limits the number of messages that are delivered between two ticks.
const maxStorm = 2_000

// ending performs the check at the end of a fair schedule: faults end, and the cluster must
// recover. After each tick, ending completes all resulting work before any member ticks again.
type ending struct {
	*player
	clients *coresim.Workload
	rng     *rand.Rand
	// next is the highest request number that was used so far.
	next uint64
}

func newEnding(p *player) *ending {
	e := &ending{player: p, clients: p.workload(), rng: rand.New(rand.NewPCG(p.s.Setup.Seed, 0xe0d))}
	for i := range p.s.Actions {
		if op, _, ok := coresim.RequestOf(p.s.Actions[i].Data); ok {
			e.next = max(e.next, op.Number)
		}
	}
	return e
}

// run performs the phases of the check from 0 to last, but stops at a phase that breaks a rule. It
// returns the last phase performed. Phase 0 heals the cluster, and the later phases check that the
// cluster recovers.
func (e *ending) run(last int) int {
	if !e.heal() || last == 0 {
		return 0
	}
	// The bounds are smaller than in a simulated run, because no message is late or lost here.
	r := coresim.Recovery{Driver: e, C: e.c, SettleBound: 20, ProgressBound: 10, Attempts: 1}
	phase, _ := r.Run(last - 1)
	return 1 + phase
}

func (e *ending) do(a coresim.Action) {
	if e.c.Violation == nil {
		e.c.Now += length(&a)
		e.c.Do(&a)
	}
}

func (e *ending) Request(a coresim.Action) {
	e.do(a)
	e.quiet()
}

func (e *ending) Wait(n int, done func() bool) bool {
	for range n * 2 * e.c.Setup.ElectionTick {
		e.c.StopIf(e.stop)
		if e.c.Violation != nil {
			return false
		}
		if done() {
			return true
		}
		for _, m := range e.c.Members {
			if m.Up() {
				e.Request(coresim.Action{Kind: coresim.ActTick, Member: m.ID, N: 1})
			}
		}
	}
	return e.c.Violation == nil && done()
}

// heal drops all messages, resumes suspended members, and restarts members that are down, unless
// they must stay down. It reports whether the cluster must recover after that.
func (e *ending) heal() bool {
	e.c.Note(trace.Phase, "the actions are over, faults end")
	for _, p := range slices.SortedFunc(slices.Values(e.c.InFlight), coresim.ByNumber) {
		e.do(*p.Action(coresim.ActDrop))
	}
	rest := e.impair()
	for _, m := range e.c.Members {
		switch {
		case m.Impaired == coresim.Down:
			e.do(coresim.Action{Kind: coresim.ActCrash, Member: m.ID})
		case m.Paused && e.c.Setup.LeaseReads:
			// Restart the member instead of resuming it. The number of ticks that it has missed is
			// unknown. A leader that resumed without those ticks could use an expired lease.
			e.do(coresim.Action{Kind: coresim.ActCrash, Member: m.ID})
			e.do(coresim.Action{Kind: coresim.ActRestart, Member: m.ID})
		case m.Paused:
			e.do(coresim.Action{Kind: coresim.ActResume, Member: m.ID})
		case !m.Up() && m.Sound() && !m.Removed:
			e.do(coresim.Action{Kind: coresim.ActRestart, Member: m.ID})
		}
	}
	e.failSnapshots()
	e.quiet()
	return e.c.QuorumWithout(rest) && (len(rest) == 0 || !e.c.OpenChange())
}

// impair applies the faults in Schedule.Impaired, and returns the impaired members.
//
// If check-quorum is off, impair marks all of them as down, whatever their fault. The reason is that
// a deaf, mute or stalled leader would never step down.
func (e *ending) impair() (rest []uint64) {
	for _, imp := range e.s.Impaired {
		m := e.c.Member(imp.Member)
		how := slices.Index(coresim.ImpairmentNames[:], imp.How)
		if m == nil || how < int(coresim.Down) {
			continue
		}
		m.Impaired = coresim.Impairment(how)
		if !m.Up() || e.c.Setup.DisableCheckQuorum {
			m.Impaired = coresim.Down
		}
		rest = append(rest, m.ID)
	}
	return rest
}

// failSnapshots tells the leaders that their pending snapshots have failed.
func (e *ending) failSnapshots() {
	for _, m := range e.c.Members {
		if !m.Up() {
			continue
		}
		var waiting []uint64
		m.Node.WithProgress(func(pr raft.PeerStatus) {
			if pr.PendingSnapshot > 0 {
				waiting = append(waiting, pr.ID)
			}
		})
		for _, id := range waiting {
			e.do(coresim.Action{Kind: coresim.ActSnapshotFailed, Member: m.ID, Target: id})
		}
	}
}

// quiet does all work that needs no ticks: it delivers messages in order, completes writes and
// fetches, and applies committed entries.
func (e *ending) quiet() {
	for range maxStorm {
		for _, m := range e.c.Members {
			e.work(m)
		}
		e.startAdded()
		if len(e.c.InFlight) == 0 || e.c.Violation != nil {
			return
		}
		e.hand(slices.MinFunc(e.c.InFlight, coresim.ByNumber))
	}
}

func (e *ending) work(m *coresim.Member) {
	for m.Up() && e.c.Violation == nil {
		switch {
		case len(m.Disk.Writes) > 0 && m.Impaired != coresim.Stalled:
			e.do(coresim.Action{Kind: coresim.ActWrite, Member: m.ID, N: uint64(len(m.Disk.Writes))})
		case len(m.Batches) > 0:
			e.do(coresim.Action{Kind: coresim.ActApply, Member: m.ID})
		case len(m.Fetches) > 0:
			e.do(m.FetchAction(coresim.ActFetched, 0))
		default:
			return
		}
	}
}

// hand delivers a message. It drops the message instead if the sender is mute, or if the receiver
// is deaf or down. If the message is a snapshot, hand reports the outcome to the sender.
func (e *ending) hand(p *coresim.Packet) {
	from := p.Sender
	to := p.Message.GetTo()
	snapshot := p.Message.GetType() == raftpb.MsgSnap
	receiver := e.c.Member(to)
	heard := receiver.Up() && receiver.Impaired != coresim.Deaf && e.c.Member(from).Impaired != coresim.Mute
	fate, report := coresim.ActDrop, coresim.ActSnapshotFailed
	if heard {
		fate, report = coresim.ActDeliver, coresim.ActSnapshotDone
	}
	e.do(*p.Action(fate))
	if snapshot {
		e.do(coresim.Action{Kind: report, Member: from, Target: to})
	}
}

// startAdded starts the members that were added to the newest configuration and do not run yet.
func (e *ending) startAdded() {
	conf := e.c.Newest()
	for _, ids := range [2][]uint64{conf.GetVoters(), conf.GetLearners()} {
		for _, id := range ids {
			switch m := e.c.Member(id); {
			case m == nil || !m.Started:
				e.do(coresim.Action{Kind: coresim.ActStart, Member: id})
			case m.Removed && !m.Lost:
				e.do(coresim.Action{Kind: coresim.ActRestart, Member: id})
			}
		}
	}
}

func (e *ending) Silence() {}

// Ask sends a write and a read to every healthy member.
func (e *ending) Ask() {
	for _, m := range e.c.Members {
		if !m.Healthy() || !coresim.InConfig(m.Config, m.ID) {
			continue
		}
		e.next++
		write := coresim.Request{Client: uint16(coresim.MaxClients + 2*m.ID), Number: e.next}
		e.do(coresim.Action{Kind: coresim.ActPropose, Member: m.ID, Data: append(write.AppendTo(nil), e.clients.Command(e.rng, e.next)...)})
		e.next++
		read := coresim.Request{Client: write.Client + 1, Number: e.next}
		e.do(coresim.Action{Kind: coresim.ActRead, Member: m.ID, Data: append(read.AppendTo(nil), e.clients.Question(e.rng, e.next)...)})
		e.quiet()
	}
}
