package realhosts

import "github.com/raft/raft/internal/testing/mutants"

// tableFiles are mutants that take a wrong file for a state, or overlook the loss of a file.
var tableFiles = []mutants.Mutant{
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
	{
		Number: "F72", Name: "missing-files-not-watched", File: "internal/replica/host/missing.go",
		Change: "A host never checks its files. It acknowledges commands that no restart finds.",
		Test:   "TestMissingFilesOnAllMembersLeaveABackup",
		Old:    "for notify.Sleep(h.ctx, filesPause) == nil {",
		New:    "for false && notify.Sleep(h.ctx, filesPause) == nil {",
	},
	{
		Number: "F73", Name: "missing-log-replaced-unnoticed", File: "raftlog/missing.go",
		Change: "The log takes a copy of its directory for its own, and changes that copy.",
		Test:   "TestMovedLogIsWholeWhenItComesBack",
		Old:    "os.SameFile(own, named) &&",
		New:    "named != nil &&",
	},
	{
		Number: "F74", Name: "missing-log-gets-snapshots", File: "internal/replica/snapshot/dir.go",
		Change: "A member whose directory was moved writes a snapshot elsewhere, and compacts the moved log.",
		Test:   "TestMissingDirectoriesCanBeMovedBack",
		Old:    "if d.Log == nil {",
		New:    "if true {",
	},
	{
		Number: "F75", Name: "missing-log-counts-in-majority", File: "internal/replica/engine/snapshots_missing.go",
		Change: "A member without its files helps to commit commands.",
		Test:   "TestMissingFilesOfOneMemberCountInNoMajority",
		Old:    "return g.majorityFull() || ",
		New:    "return true || ",
	},
	{
		Number: "F76", Name: "missing-log-stops-writes", File: "raftlog/missing.go",
		Change: "A log without its files cannot store a vote, so no leader serves a backup.",
		Test:   "TestMissingFilesUnderLoadStopNoMember",
		Old:    "case l.opts.OnMissing == nil, ",
		New:    "case true, ",
	},
	{
		Number: "F77", Name: "missing-snapshot-stays-missing", File: "internal/replica/engine/snapshots_missing.go",
		Change: "A deleted snapshot is not written again.",
		Test:   "TestMissingFilesThatDoNoHarm",
		Old:    "\t\tg.addSaveTask(g.beginSnapshot())\n",
	},
}
