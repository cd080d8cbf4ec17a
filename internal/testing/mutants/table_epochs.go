package mutants

// withoutEpochs are faults with which members return under one leader, while old messages are on
// their way and the transport drops their epochs.
const withoutEpochs = "drop-epoch,change=20,late=0.05,delay=3ms,compact=2,crash=0.3"

// tableEpochs are mutants with faults in the rules for messages without an epoch.
var tableEpochs = []Mutant{
	{
		Number: "9b", Name: "old-acks-without-epoch-count", File: "replication.go", Faults: withoutEpochs, Model: "replica-no-epochs",
		Change: "An acknowledgement without an epoch counts although it may precede the removal of its sender. The leader counts " +
			"entries that were lost with the member's disk.",
		Expected: rules(MatchTruth, NoFalseAlarm),
		Old:      `if m.Epoch == 0 && r.leader.removed.mayPrecedeRemoval(m) {`,
		New:      `if false {`,
	},
	{
		Number: "9c", Name: "message-without-epoch-refused", File: "follower.go", Faults: withoutEpochs,
		Change:   "A member that knows its epoch refuses messages without one. If the transport drops some epochs, the cluster stalls.",
		Expected: rules(Liveness),
		Old:      `case m.Epoch < r.leaderEpoch && m.Epoch != 0:`,
		New:      `case m.Epoch < r.leaderEpoch:`,
	},
	{
		Number: "9d", Name: "doubtful-ack-is-no-hint", File: "replication.go", Faults: withoutEpochs,
		Change: "The leader ignores an acknowledgement that may precede the removal of its sender. A member that was added again " +
			"never gets more than one append.",
		Expected: rules(Liveness),
		Old:      "r.probeAfter(pr, m.Index)\n",
		New:      "\n",
	},
	{
		Number: "9e", Name: "old-heartbeat-without-epoch-stops", File: "follower.go", Faults: withoutEpochs,
		Change:   "A member that knows that it was added again takes an old heartbeat without an epoch for a proof of data loss.",
		Expected: rules(NoFalseAlarm),
		Old:      `case r.mayBeOldHeartbeat(m):`,
		New:      `case false:`,
	},
	{
		Number: "19b", Name: "read-keys-repeat-without-epoch", File: "epoch.go", Faults: withoutEpochs,
		Change:   "A member that returns with an empty disk, and learns no epoch, uses the same keys for reads as before.",
		Expected: rules(Linearizability),
		Old:      `return notAnEpoch | max(r.log.committed, r.catchUp)`,
		New:      `return notAnEpoch`,
	},
}
