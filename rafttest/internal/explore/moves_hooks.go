package explore

import (
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
)

// hookMoves lets a member call the hooks of the model at any moment. A call without an effect leads to no new state.
func (x *explorer) hookMoves(n *node, id uint8, to []move) []move {
	for _, kind := range x.model.hooks {
		call := move{kind: kind, spends: spendHook, member: id}
		if kind != coresim.ActPermitAll {
			to = x.addIfAllowed(n, to, call)
			continue
		}
		for i := range x.size {
			call.target = uint8(i + 1)
			to = x.addIfAllowed(n, to, call)
		}
	}
	if x.model.forgetful && x.isAskedToVote(n, id) {
		to = append(to, move{kind: coresim.ActForget, member: id})
	}
	return to
}

func (x *explorer) isAskedToVote(n *node, id uint8) bool {
	for i := range x.size {
		if x.flies(n, uint8(i+1), id, raftpb.MsgPreVote, raftpb.MsgVote) {
			return true
		}
	}
	return false
}
