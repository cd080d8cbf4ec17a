package mutants

// tableFiles are mutants that take a wrong file for a state, or overlook the loss of a file.
var tableFiles = []Mutant{
	{
		Number: "F70", Name: "restore-takes-any-file", File: "internal/replica/host/restore.go",
		Change: "Restore takes input without a header for a raw snapshot. A saved error page empties the state.",
		Test:   "TestRawSnapshotNeedsItsOwnCall",
		Old:    "if snapshot.AllowsRaw(ctx) {",
		New:    "if true {",
	},
	{
		Number: "F71", Name: "empty-snapshot-is-moved", File: "raftfsm/move.go",
		Change: "Move migrates a snapshot of 0 bytes.",
		Test:   "TestMoveIsRefused",
		Old:    "		return errNoBytes\n",
	},
}
