package explore

import "github.com/raft/raft/rafttest/internal/coresim"

// fetchMoves lets each open fetch read the disk at any moment, and end at any later one. A fetch
// may also fail. That counts as a crash, because it stops a member that needs the result.
//
// These moves get no variants with a crash or a stall: a crash before them would end the fetch, and
// a result gives the member no entries, term or vote to write.
func (x *explorer) fetchMoves(n *node, to []move) []move {
	for i := range x.size {
		m := x.members.at(n.members[i]).Member
		for k := range m.Fetches {
			if !m.Fetches[k].WasRead() {
				to = append(to, moveOf(m.FetchAction(coresim.ActFetch, k), free))
			}
			to = append(to, moveOf(m.FetchAction(coresim.ActFetched, k), free))
			to = x.addIfAllowed(n, to, moveOf(m.FetchAction(coresim.ActFetchFailed, k), spendCrash))
		}
	}
	return to
}

func moveOf(a coresim.Action, spends expense) move {
	return move{kind: a.Kind, spends: spends, member: uint8(a.Member), target: uint8(a.Target), n: uint16(a.N)}
}
