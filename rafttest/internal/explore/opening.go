package explore

import (
	"slices"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
)

// A scene is one step on the way to the first state of a search: an action, and the delivery of all
// messages that follow from it. Scenes let a small search begin in a state that only a huge one would reach.
type scene struct {
	action coresim.Action
	// loses, if set, selects the messages that are lost, and delays those that stay on their way until the search begins.
	loses, delays func(*raftpb.Message) bool
}

func (x *explorer) play(c *coresim.Cluster, scenes ...scene) {
	delayed := map[uint64]bool{}
	for _, s := range scenes {
		x.do(c, s.action)
		for len(c.InFlight) > len(delayed) && c.Violation == nil {
			due := slices.DeleteFunc(slices.Clone(c.InFlight), func(p *coresim.Packet) bool { return delayed[p.Number] })
			switch p := slices.MinFunc(due, coresim.ByNumber); {
			case s.delays != nil && s.delays(p.Message):
				delayed[p.Number] = true
			case s.loses != nil && s.loses(p.Message):
				x.do(c, *p.Action(coresim.ActDrop))
			default:
				x.do(c, *p.Action(coresim.ActDeliver))
			}
		}
	}
}

func does(id uint64, kind coresim.ActionKind) scene {
	return scene{action: coresim.Action{Kind: kind, Member: id}}
}

func campaigns(id uint64) scene { return does(id, coresim.ActTimeout) }

func ticks(id, n uint64) scene {
	return scene{action: coresim.Action{Kind: coresim.ActTick, Member: id, N: n}}
}

func changes(id uint64, cc *raftpb.ConfChangeV2) scene {
	return scene{action: coresim.Action{Kind: coresim.ActChange, Member: id, Change: cc}}
}

// about returns an action of member id that concerns target.
func about(id uint64, kind coresim.ActionKind, target uint64) scene {
	return scene{action: coresim.Action{Kind: kind, Member: id, Target: target}}
}

// openingClient is a client that the search does not use.
const openingClient = 2

func reads(id uint64) scene {
	op := coresim.Request{Client: openingClient, Number: 1}
	return scene{action: coresim.Action{Kind: coresim.ActRead, Member: id, Data: append(op.AppendTo(nil), 'k')}}
}

func proposes(id, number uint64) scene {
	op := coresim.Request{Client: openingClient, Number: number}
	return scene{action: coresim.Action{Kind: coresim.ActPropose, Member: id, Data: append(op.AppendTo(nil), "k=0"...)}}
}

// without loses all messages to these members.
func (s scene) without(ids ...uint64) scene {
	s.loses = func(m *raftpb.Message) bool { return slices.Contains(ids, m.To) }
	return s
}

// hidingCommit loses the messages that would tell these members that an index is committed.
func (s scene) hidingCommit(index uint64, ids ...uint64) scene {
	s.loses = func(m *raftpb.Message) bool { return m.Commit >= index && slices.Contains(ids, m.To) }
	return s
}

func (s scene) delayingFrom(id uint64) scene {
	s.delays = func(m *raftpb.Message) bool { return m.From == id }
	return s
}

func (s scene) delayingTo(id uint64) scene {
	s.delays = func(m *raftpb.Message) bool { return m.To == id }
	return s
}
