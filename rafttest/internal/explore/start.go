package explore

import (
	"cmp"
	"runtime"
	"slices"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/marks"
)

// newExplorer prepares a breadth-first search from the model's initial state.
func newExplorer(m Model) (*explorer, error) {
	if err := m.check(); err != nil {
		return nil, err
	}
	x := &explorer{model: &m, setup: m.Setup, size: m.Setup.Members + m.Joiners}
	x.setup.FixedTimeouts = true
	coresim.SetDefaults(&x.setup)
	x.budget = m.budget()
	x.namings = namings(x.alike())
	for range cmp.Or(max(m.Workers, 0), runtime.GOMAXPROCS(0)) {
		w := &worker{explorer: x, memo: make([]memoSlot, minMemoSlots), sums: make([]fingerprint, len(x.namings)), marks: marks.NewMarks()}
		w.scratch = *coresim.EmptyCluster(&x.setup, w.marks)
		if x.setup.LeaseReads {
			w.encoder.LeaseTicks = uint64(x.setup.ElectionTick)
		}
		x.workers = append(x.workers, w)
	}
	c, err := x.begin()
	if err != nil {
		return nil, err
	}
	x.start = c
	x.keepLateMessages = x.setup.DropEpoch != 0 && len(c.InFlight) > 0 // an old answer may become a hint
	x.enter(c)
	return x, nil
}

// alike returns the members that are interchangeable: the initial members that no configuration
// change of the model names.
func (x *explorer) alike() []uint64 {
	var named, ids []uint64
	all := slices.Clone(x.model.Changes)
	for _, s := range x.model.opening {
		all = append(all, s.action.Change)
	}
	for _, cc := range all {
		for _, change := range cc.GetChanges() {
			named = append(named, change.NodeId)
		}
	}
	for id := uint64(1); id <= uint64(x.setup.Members); id++ {
		if !slices.Contains(named, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// begin creates the cluster at the start of the search.
//
// The search treats members as interchangeable. The bootstrap entries would break this symmetry,
// because they list the members in a fixed order. To remove these entries, begin compacts all logs.
func (x *explorer) begin() (*coresim.Cluster, error) {
	c, err := coresim.NewCluster(&x.setup, true)
	if err != nil {
		return nil, err
	}
	c.KeepActions = true
	for range x.model.Joiners {
		x.do(c, coresim.Action{Kind: coresim.ActStart, Member: uint64(len(c.Members)) + 1})
	}
	for id := uint64(1); id <= uint64(x.setup.Members); id++ {
		x.do(c, coresim.Action{Kind: coresim.ActCompact, Member: id})
	}
	if x.model.Leader {
		x.play(c, campaigns(1), ticks(1, 1))
	}
	x.play(c, x.model.opening...)
	return c, nil
}

// do performs an action and its immediate effects. It is used to set up the first state.
func (x *explorer) do(c *coresim.Cluster, a coresim.Action) {
	if !c.Do(&a) {
		x.skipped = append(x.skipped, a.String())
	}
	if m := c.Member(a.Member); m != nil {
		x.settle(c, m, true)
	}
}

// enter stores c as the first node.
func (x *explorer) enter(c *coresim.Cluster) {
	w := x.workers[0]
	w.keepMessage(&coresim.Packet{Message: &raftpb.Message{}}) // the number 0 means no message
	var n node
	for i, m := range c.Members {
		n.members[i] = w.keepMember(m.Clone(), c.Members)
	}
	for _, p := range slices.SortedFunc(slices.Values(c.InFlight), coresim.ByNumber) {
		link := linkNumber(p.Sender, p.Message.To)
		n.links[link] = append(n.links[link], w.keepMessage(p))
	}
	n.truth = w.keepTruth(new(c.Truth.Clone()))
	x.first = chunk{first: 1}
	x.first.add(&n, x.size, 1)
	x.table.offer(w.fingerprint(&n), 1, 1)
	x.levels = []level{{chunks: []chunk{x.first}, first: 1}}
	x.states.Store(1)
	x.left.Store(1)
}
