// Package rule names the rules that a caller of the core must follow. docs/core/contract.md explains them.
package rule

import (
	"cmp"
	"fmt"
)

// Rule is the name of a rule.
type Rule string

// The rules for a storage.
const (
	ReadBack              Rule = "ReadBack"
	WriteOrder            Rule = "WriteOrder"
	KeepAcknowledged      Rule = "KeepAcknowledged"
	SyncAtStart           Rule = "SyncAtStart"
	SnapshotMatchesIndex  Rule = "SnapshotMatchesIndex"
	CompactBehindSnapshot Rule = "CompactBehindSnapshot"
	CheckDiskErrors       Rule = "CheckDiskErrors"
	NeverRetrySync        Rule = "NeverRetrySync"
	StopOrRecover         Rule = "StopOrRecover"
	DetectCorruption      Rule = "DetectCorruption"
)

// The rules for a loop.
const (
	SamePeers        Rule = "SamePeers"
	ResumeAtApplied  Rule = "ResumeAtApplied"
	WriteBeforeAck   Rule = "WriteBeforeAck"
	SyncBeforeAck    Rule = "SyncBeforeAck"
	AckEveryReady    Rule = "AckEveryReady"
	ApplyInOrder     Rule = "ApplyInOrder"
	ApplyConfChanges Rule = "ApplyConfChanges"
	ReadOnlyData     Rule = "ReadOnlyData"
	KeepRunning      Rule = "KeepRunning"
	FinishFetches    Rule = "FinishFetches"
	ProposeOnce      Rule = "ProposeOnce"
	AnswerAfterApply Rule = "AnswerAfterApply"
	ReadAfterIndex   Rule = "ReadAfterIndex"
)

// The rules for a transport.
const (
	DeliverUnchanged     Rule = "DeliverUnchanged"
	DeliverProposalsOnce Rule = "DeliverProposalsOnce"
	DeliverEventually    Rule = "DeliverEventually"
	ReportSnapshots      Rule = "ReportSnapshots"

	CloseSilentConnections Rule = "CloseSilentConnections"
)

// The guarantees that hold if the caller follows all rules above.
const (
	SameCommittedEntries Rule = "SameCommittedEntries"
	Linearizability      Rule = "Linearizability"
	Recovery             Rule = "Recovery"
)

// The rules that only rafttest.Program needs.
const (
	Setup         Rule = "Setup"
	CleanShutdown Rule = "CleanShutdown"
	VirtualTime   Rule = "VirtualTime"
)

// Manual is the page that explains the rules.
const Manual = "https://github.com/raft/raft/blob/main/docs/core/contract.md"

// Fixes has the remedy for each rule. It is empty if the remedy depends on the case.
var Fixes = map[Rule]string{
	ReadBack: "Let your Storage return exactly what was saved, and no error for a valid call. " +
		"Entries replace the log from their first index on, and a Ready's snapshot replaces all of it.",
	WriteOrder:            "Write atomically, or in this order: snapshot, entries, HardState, and last the state machine's own data. Sync each file before you write the next.",
	KeepAcknowledged:      "Store all fields, and sync each file and its directory before you rely on it, also when you compact.",
	SyncAtStart:           "When you open the storage, cut off a torn last write. Write again all data whose sync may have failed, because a second sync may skip it. Then sync the files and their directory.",
	SnapshotMatchesIndex:  "Take a snapshot's data, index, term and ConfState from the same applied entry. A restored snapshot also replaces your ConfState.",
	CompactBehindSnapshot: "Store the snapshot first, and compact at most up to its index.",
	CheckDiskErrors:       "Check the error of each write, sync, creation and rename, in every file. After one, stop the member, and acknowledge or delete nothing that relies on that operation.",
	NeverRetrySync:        "After a failed sync, stop the member, or write the data again. A second sync succeeds without writing it.",
	StopOrRecover:         "After a disk error, either end the whole process, or resume all work once the disk works. Do not let only a loop or a worker end. In the test, pass the error to Server.Fail.",
	DetectCorruption:      "Give all data in every file a checksum, and check it at each read. Treat a corrupt record as a torn write only if nothing proves that it was synced. Otherwise stop, or refuse to start.",

	SamePeers:        "Bootstrap all initial members with the same peers. Start a member that joins later with RestartNode.",
	ResumeAtApplied:  "At start, restore the stored snapshot if it is ahead of the state machine. Then set Config.Applied to the last applied index, and let InitialState return the ConfState of that index.",
	WriteBeforeAck:   "Save a Ready before you acknowledge it. Advance covers all Readys received so far, so a worker must call AckAppend(rd.Mark).",
	SyncBeforeAck:    "If MustSync is set, write and sync the whole Ready before you acknowledge it, even if it has only a HardState.",
	AckEveryReady:    "Call Advance after each Ready, or both AckAppend(rd.Mark) and AckApply with the index of the applied entry or snapshot.",
	ApplyInOrder:     "Replace the whole state by Ready.Snapshot, then apply each of CommittedEntries once, in order and deterministically.",
	ApplyConfChanges: "Call ApplyConfChange once for each committed EntryConfChange and EntryConfChangeV2, before you acknowledge it, also after a restart.",
	ReadOnlyData:     "Use a new buffer for each proposal and each received message. Copy the contents of a Ready before you change them. In a Storage, copy any bytes that the database may reuse or unmap later.",
	KeepRunning:      "Keep calling Tick and receiving Readys. Never wait for a peer or a client in the loop: drop a message if its queue is full.",
	FinishFetches:    "Call TakeFetches each time before your loop waits. Pass the result of each Fetch to Fetched, also if the read has failed or the term has changed.",
	ProposeOnce:      "After Propose has returned nil, neither repeat a command nor report it as dropped, unless ProposeIn proves its loss, or the state machine skips duplicates. Skipping duplicates allows only the repeat, not the report. If a command may still be applied, return an error other than ErrProposalDropped, such as ctx.Err(): it means that the outcome is unknown. A command passed to ProposeIn is proved lost when the member applies an entry of a later term, and has neither applied the command nor received a snapshot since the call.",
	AnswerAfterApply: "Acknowledge a write when its own entry is applied. Recognize it by an id that is unique across members and restarts.",
	ReadAfterIndex:   "Call ReadIndex for each read, also on the leader. Then wait until the state machine has applied that index, as Node.WaitApplied does.",

	DeliverUnchanged:     "Encode all fields, as proto.Marshal does, and decode each message into new memory.",
	DeliverProposalsOnce: "Never resend a MsgProp that may have arrived. Drop it instead.",
	DeliverEventually:    "Give each peer its own queue, reconnect after errors, read with io.ReadFull, learn the addresses of new members, and carry messages of every type and size.",
	ReportSnapshots:      "Call ReportSnapshot for each MsgSnap, also if you drop it or cannot connect.",

	CloseSilentConnections: "Let the peer respond with pings or acknowledgements, also for a snapshot. If none comes for some seconds, close the connection and dial again. A write deadline is not enough, nor is a timeout that keeps the connection, as in gRPC and HTTP/2.",

	SameCommittedEntries: "Check that no member has lost or edited its log. Another group, a restored backup or a forced cluster needs a new Watch.",
	Linearizability:      "",
	Recovery:             "",

	Setup:         "",
	CleanShutdown: "Return from each call when its context is done. In Close, stop the Node and all your goroutines.",
	VirtualTime:   "",
}

// A Finding is an observation that concerns a rule.
type Finding struct {
	Rule Rule
	// Text names the member and the values.
	Text string
	// Fix replaces the rule's remedy, if the case needs another one.
	Fix string
}

// Findingf returns a finding with a formatted text.
func (r Rule) Findingf(format string, args ...any) Finding {
	return Finding{Rule: r, Text: fmt.Sprintf(format, args...)}
}

// String returns the rule, the text and the fix.
func (f Finding) String() string {
	text := fmt.Sprintf("%s rule %s: %s", f.Rule.verdict(), f.Rule, f.Text)
	if fix := cmp.Or(f.Fix, Fixes[f.Rule]); fix != "" {
		text += "\n  Fix: " + fix
	}
	return text
}

// verdict returns the words before the name of a broken rule. They say who is at fault, if that is known.
func (r Rule) verdict() string {
	switch r {
	case Setup:
		return "invalid test setup, see"
	case SameCommittedEntries, Linearizability, Recovery:
		return "violation of"
	}
	return "your code breaks"
}
