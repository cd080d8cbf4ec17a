package mutants

// tablePeers are mutants of members with Config.Peers.
var tablePeers = []Mutant{
	{
		Number: "200a", Name: "majority-of-peers-founds", File: "internal/replica/belonging/roster.go",
		Change:   "A majority of the Peers is enough to found. Two members that have lost their disks found a second cluster.",
		Expected: rules(OneHistory),
		Old: "(len(missing) > 0 || !r.listsSelf())",
		New: "(2*len(missing) >= len(r.peers) || !r.listsSelf())",
	},
	{
		Number: "200b", Name: "first-peer-at-an-address-stays", File: "internal/replica/belonging/roster.go",
		Change:   "A new member keeps the first id that it has found at an address. A disk that is lost during the founding blocks it.",
		Expected: rules(Recovery),
		Old:      "	if now.ID == 0 {",
		New:      "	if now.ID == 0 || before.ID != 0 {",
	},
	{
		Number: "201a", Name: "applicant-is-not-looked-for", File: "internal/replica/belonging/requests.go",
		Change:   "A leader adds any host that asks for it, at the address that this host claims.",
		Expected: rules(OneHistory),
		Old:      "\treturn fresh && there.ID == r.id\n",
		New:      "\treturn true\n",
	},
	{
		Number: "201b", Name: "lost-candidate-stays", File: "internal/replica/belonging/converge.go",
		Change:   "A member that loses its disk again while it is being added keeps its address for ever.",
		Expected: rules(Recovery),
		Old:      "i >= 0 || len(there) > 1 {",
		New:      "i >= 0 && false {",
	},
	{
		Number: "201c", Name: "applicant-wakes-no-group", File: "internal/replica/belonging/requests.go",
		Change:   "A resting leader does not wake for a member that asks to be added.",
		Expected: rules(Recovery),
		Old:      "\ts.do(Wake{})\n",
		New:      "",
	},
}
