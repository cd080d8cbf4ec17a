package mutants

const (
	gateFile      = "internal/replica/runner/gate.go"
	snapshotsFile = "internal/replica/runner/snapshots.go"
	// syncAfterFunction and syncBeforeFunction are the right and a wrong order in a job.
	syncAfterFunction  = "			if err := j.WriteState(counted); err != nil {\n				return err\n			}\n			return r.sync(info)\n"
	syncBeforeFunction = "			if err := r.sync(info); err != nil {\n				return err\n			}\n			return j.WriteState(counted)\n"
)

// tableCalls are mutants that break the table of a machine's calls.
var tableCalls = []Mutant{
	{
		Number: "216a", Name: "unknown-enum-value-is-applied", File: "internal/replica/wire/tag.go",
		Change:   "An old member applies a new kind of command by its own rules.",
		Expected: rules(SingleCopy),
		Test:     "TestCommandWithUnknownEnumValueStopsMember",
		Old:      "return t.Strict() && t.Seq&enumsSeq != 0",
		New:      "return false",
	},
	{
		Number: "216b", Name: "stored-enum-value-is-refused", File: "internal/replica/wire/tag.go",
		Change:   "A member stops at a command with an unknown enum value that an earlier release has committed.",
		Expected: rules(Recovery),
		Test:     "TestStoredCommandMayHaveAnUnknownEnumValue",
		Old:      "return t.Strict() && t.Seq&enumsSeq != 0",
		New:      "return t.Strict()",
	},
	{
		Number: "215", Name: "half-right-machine-runs", File: "internal/replica/runner/machine.go",
		Change:   "A machine without Sync counts as one in memory, and applies all commands again after a restart.",
		Expected: rules(AppliedOnce),
		Test:     "TestOpenRefusesAHalfRightMachine",
		Old:      "err = CheckMethods[C](machine, find)",
		New:      "err = nil",
	},
	{
		Number: "350", Name: "restore-beside-a-snapshot", File: snapshotsFile,
		Change:   "Restore does not wait for Sync and the functions of Snapshot and Digest. A copy may hold two states mixed.",
		Expected: rules(TableOfCalls),
		Old:      "	r.awaitJobs()\n",
	},
	{
		Number: "351", Name: "sync-before-the-function", File: snapshotsFile,
		Change:   "Sync is called between Snapshot and its function. A machine that holds a lock until then hangs.",
		Expected: rules(TableOfCalls),
		Old:      syncAfterFunction,
		New:      syncBeforeFunction,
	},
	{
		Number: "352", Name: "function-is-not-called", File: gateFile,
		Change:   "If a snapshot file cannot be created, the function of Snapshot is never called, and keeps its transaction.",
		Expected: rules(TableOfCalls),
		Old:      "		release(j.write, why)\n",
	},
	{
		Number: "353", Name: "batch-without-commit", File: "internal/replica/runner/runner.go",
		Change:   "A batch that ends in a snapshot is not committed before Snapshot is called.",
		Expected: rules(TableOfCalls),
		Old:      "r.disk == nil || e.Index <= r.diskIndex {",
		New:      "r.disk == nil || e.Index <= r.diskIndex || t.Save != nil {",
	},
}

// CallsOfHosts are like tableCalls, but belong to package realhosts.
var CallsOfHosts = []Mutant{
	{
		Number: "F40", Name: "host-restores-beside-a-snapshot", File: snapshotsFile,
		Change: "Restore does not wait for Sync and the functions of Snapshot.",
		Old:    "	r.awaitJobs()\n",
	},
	{
		Number: "F41", Name: "host-syncs-before-the-function", File: snapshotsFile,
		Change: "Sync is called between Snapshot and its function. A machine that holds a lock until then hangs.",
		Old:    syncAfterFunction,
		New:    syncBeforeFunction,
	},
	{
		Number: "F42", Name: "host-does-not-call-the-function", File: gateFile,
		Change: "If a snapshot or a backup fails early, the function of Snapshot is never called.",
		Old:    "		release(j.write, why)\n",
	},
}
