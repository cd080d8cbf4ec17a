package sim

import (
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/rafttest/internal/coresim"
)

// client sends a request only after the previous one was answered or has timed out.
type client struct {
	// op is the current operation, which began at time asked. If there is none, op.Number is 0.
	op    coresim.Request
	asked uint64
}

// maxClientTimeout is the longest time that a client waits for an answer, in microseconds.
const maxClientTimeout = 400_000

func (s *simulation) startClients() {
	s.clients = make([]client, 3+s.rng.IntN(coresim.MaxClients-2))
	s.clientTimeout = maxClientTimeout >> s.rng.IntN(4)
	s.maxRestartDelay = 500_000 >> s.rng.IntN(7)
	for i := range s.clients {
		s.queue.push(event{at: s.rng.Uint64N(200_000), kind: evClient, a: uint64(i)})
	}
}

// clientTurn starts a client's next operation if the last one has ended or has taken too long.
func (s *simulation) clientTurn(e *event) {
	cl := &s.clients[e.a]
	pause := 2_000 + s.rng.Uint64N(40_000)
	s.queue.push(event{at: e.at + pause, kind: evClient, a: e.a})
	if cl.op.Number != 0 && e.at < cl.asked+s.clientTimeout {
		return
	}
	m := s.server()
	if m == nil || s.silent || s.hostOf(m).frozen {
		return
	}
	s.maybeFlood(m, uint16(e.a))
	s.nextOp++
	cl.op = coresim.Request{Client: uint16(e.a), Number: s.nextOp}
	cl.asked = e.at
	data := cl.op.AppendTo(nil)
	kind := coresim.ActPropose
	if s.rng.IntN(2) == 0 {
		kind = coresim.ActRead
		data = append(data, s.workload.Question(s.rng, s.nextOp)...)
	} else {
		data = append(data, s.workload.Command(s.rng, s.nextOp)...)
	}
	a := &coresim.Action{Kind: kind, Member: m.ID, Data: data}
	if kind == coresim.ActPropose {
		a.N = s.nextOp % 2 // every second command may take effect only in the current term
	}
	s.do(a)
}

// floodedWindows are the values of MaxInflightMsgs with which clients flood the leader. They are
// large enough for a leader to gather entries, and cheap to fill.
var floodedWindows = []int{19, 41}

// maybeFlood sometimes fills most of a leader's window at once, which the clients' operations are
// too few for. The proposals have the number 0, so state machines and the history ignore them.
func (s *simulation) maybeFlood(m *coresim.Member, client uint16) {
	window := s.c.Setup.MaxInflightMsgs
	if s.calm || !slices.Contains(floodedWindows, window) || m.Status().RaftState != raft.StateLeader || !s.chance(0.03) {
		return
	}
	for range window {
		s.do(&coresim.Action{Kind: coresim.ActPropose, Member: m.ID, Data: coresim.Request{Client: client}.AppendTo(nil)})
	}
}

// server returns the member that a client sends its request to, or nil. Half of the time, server
// chooses a member that considers itself the leader.
func (s *simulation) server() *coresim.Member {
	if s.rng.IntN(2) == 0 {
		return s.anyUp()
	}
	var lead *coresim.Member
	n := 0
	for _, m := range s.c.Members {
		if m.Up() && m.Status().RaftState == raft.StateLeader {
			n++
			if s.rng.IntN(n) == 0 {
				lead = m
			}
		}
	}
	if lead == nil {
		return s.anyUp()
	}
	return lead
}

// Answered records that a client's request has ended. The client may then send its next one.
func (s *simulation) Answered(op coresim.Request) {
	if int(op.Client) < len(s.clients) && s.clients[op.Client].op == op {
		s.clients[op.Client].op.Number = 0
	}
}
