package sim

import (
	"sync/atomic"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
)

// Pulse shows other goroutines the progress of a run, and lets them stop the run. It has no other
// influence on the run. If Beats does not grow for a long time, the run hangs. The zero value is
// ready for use by one run.
type Pulse struct {
	stopped atomic.Bool
	beats   atomic.Uint64
	// doing describes the current action. Its bytes are, from the lowest one: the kind of action,
	// the type of the message, and the two members involved.
	doing atomic.Uint64
}

// judging is the value of doing while the answers to the clients are checked, after the run.
const judging = 0xff

func (p *Pulse) begin(a *coresim.Action) {
	if p == nil {
		return
	}
	m := a.Message
	from, to := m.From, a.Member
	if sent := coresim.MessageOf(a); sent != nil {
		m.Type = sent.GetType()
		from = sent.GetFrom()
		to = sent.GetTo()
	}
	p.doing.Store(uint64(a.Kind) | uint64(m.Type&0xff)<<8 | from&0xff<<16 | to&0xff<<24)
	p.beats.Add(1)
}

func (p *Pulse) judges() {
	if p != nil {
		p.doing.Store(judging)
		p.beats.Add(1)
	}
}

// Stop ends the run soon, with Result.Stopped. It may be called before the run begins.
func (p *Pulse) Stop() { p.stopped.Store(true) }

func (p *Pulse) isStopped() bool { return p != nil && p.stopped.Load() }

// Beats returns the number of actions started.
func (p *Pulse) Beats() uint64 { return p.beats.Load() }

// Judging reports whether the run is over and the history of the clients is being checked, which
// takes up to ten seconds and much memory.
func (p *Pulse) Judging() bool { return p.doing.Load() == judging }

// Doing describes the last action started.
func (p *Pulse) Doing() string {
	doing := p.doing.Load()
	kind := coresim.ActionKind(doing)
	from := doing >> 16 & 0xff
	to := doing >> 24 & 0xff
	switch kind {
	case 0:
		return "the start of the cluster"
	case judging:
		return "the responses to the clients are being checked"
	case coresim.ActDeliver, coresim.ActDrop, coresim.ActDuplicate:
		return kind.String() + " " + itoa(from) + "->" + itoa(to) + " " + raftpb.MessageType(doing>>8&0xff).String()
	}
	if to == 0 {
		return kind.String()
	}
	return kind.String() + " " + itoa(to)
}
