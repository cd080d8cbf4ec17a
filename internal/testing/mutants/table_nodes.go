package mutants

// tableNodes are mutants for the enumeration of partitions, and for the random runs of real Nodes.
var tableNodes = []Mutant{
	{
		Number: "72a", Name: "leader-keeps-its-last-entries", File: "raft.go", Test: "TestJudgePartitions",
		Change:   "A leader steps down without sending its last entries, and then refuses its vote to the only member that could win.",
		Expected: rules(Liveness),
		Old:      `r.sendLastEntries()`,
		New:      "",
	},
	{
		Number: "72b", Name: "leader-keeps-gathered-entries", File: "replication.go", Test: "TestJudgePartitions",
		Change:   "A leader that steps down does not send the entries that wait for later ones.",
		Expected: rules(Liveness),
		Old:      `pr.Next <= r.log.last() && r.replicateTo(pr)`,
		New:      `pr.Next <= r.log.last() && !r.gathers(pr) && r.replicateTo(pr)`,
	},
	{
		Number: "73", Name: "node-misses-a-pause", File: "node_loop.go", Test: "TestJudgeNodesUnderFaults",
		Change:   "A Node counts at most one tick each time it reads its clock, so its lease outlasts a pause.",
		Expected: rules(Linearizability),
		Old:      `return n.lastTick - before`,
		New:      `return min(n.lastTick-before, 1)`,
	},
	{
		Number: "74a", Name: "rivals-never-yield", File: "node_loop.go", Test: "TestJudgeNodesUnderFaults",
		Change:   "Nodes whose pre-votes cross both go on, and split the vote.",
		Expected: rules(Liveness),
		Old:      `n.rn.raft.yieldToRival(t.msg)`,
		New:      "",
	},
	{
		Number: "74b", Name: "rivals-always-yield", File: "election.go", Test: "TestJudgeNodesUnderFaults",
		Change:   "A member yields again and again to a rival that receives nothing.",
		Expected: rules(Liveness),
		Old:      `r.yielded = true`,
		New:      "",
	},
	{
		Number: "75a", Name: "call-joins-an-older-read", File: "node_waiters.go", Test: "TestJudgeNodesUnderFaults",
		Change:   "A call of ReadIndex shares a round that began before it.",
		Expected: rules(Linearizability),
		Old:      `id, err := rn.ReadIndex()`,
		New:      "for id := range nr.asked {\nnr.asked[id], nr.waiting = append(nr.asked[id], nr.waiting...), nil\nreturn\n}\nid, err := rn.ReadIndex()",
	},
	{
		Number: "75b", Name: "read-awaits-an-older-round", File: "node_loop.go", Test: "TestJudgeNodesUnderFaults",
		Change:   "A call of ReadIndex that arrives during a round waits for some later event.",
		Expected: rules(Liveness),
		Old:      `n.reads.submit(n.rn)`,
		New:      "if len(n.reads.asked) == 0 {\nn.reads.submit(n.rn)\n}",
	},
}
