// Package oldtext turns the texts of release 0.14, which has no codes, into causes. No other package matches the text
// of a status or a refusal.
//
// Call it where such a text arrives: from another host, from an admin handler, or from a file. A function that takes a
// cause returns it unless it is empty, so a code always wins over its text.
//
// The words here are frozen. Members and raftctl of 0.14 match them too, so this release must still write them. The tests
// of each writer check that with this package.
package oldtext

import (
	"slices"
	"strings"

	"github.com/raft/raft/internal/replica/base"
)

// A rule gives the cause of the texts that match its words.
type rule struct {
	matches func(text, words string) bool
	words   string
	cause   base.Cause
}

var (
	has    = strings.Contains
	begins = strings.HasPrefix
	ends   = strings.HasSuffix
)

const (
	corruptState = "the state of this member is corrupt ("
	flawedState  = "a part of its state"
	failedVerify = "this member could not read its state for the last consistency check: "
	olderCopy    = "runs on an older copy of its directory"
	recovered    = "was recovered, and goes on without this member"
)

// connections are the refusals of a greeting. A text may go on after them, and then says more than the refusal.
var connections = []rule{
	{has, olderCopy, base.CauseOlderCopy},
	{ends, recovered, base.CauseRecovered},
	{has, recovered, base.CauseRecoveredStopped},
	{has, "has probably lost its disk", base.CauseSuccessor},
	{has, "if both run, give this one an ID of its own", base.CauseDuplicateID},
	{ends, "is known by the data of another directory", base.CauseOtherDirectory},
	{has, "it is for member", base.CauseWrongMember},
}

// troubles are the texts of package health. A text that begins with another one comes first.
var troubles = []rule{
	{begins, "it does not answer", base.CauseSilent},
	{begins, "it runs, but nothing from the leader reaches it", base.CauseOneWay},
	{begins, "its log cannot grow", base.CauseLogBlocked},
	{begins, "its disk is full", base.CauseDiskFull},
	{begins, "its disk hangs while reading old entries", base.CauseReadHangs},
	{begins, "its disk hangs", base.CauseDiskHangs},
	{begins, "its state is damaged", base.CauseCorrupt},
	{begins, "it cannot store the state that it needs", base.CauseStateNotStored},
	{begins, "its state machine has stalled while it catches up", base.CauseStalledCatchingUp},
	{begins, "its state machine has stalled", base.CauseStalled},
	{begins, "it waits for the leader to read old entries", base.CauseAwaitsEntries},
	{begins, "its entries reached no majority while it led", base.CauseEntriesLost},
	{begins, "it waits for a snapshot", base.CauseAwaitsSnapshot},
	{begins, "it answers heartbeats, but stores no entries", base.CauseNotStoring},
	{begins, "it cannot write a snapshot, or cannot read it back", base.CauseSnapshotFails},
	{begins, "its state machine is still catching up", base.CauseCatchingUp},
	{begins, "its state machine is too slow for the commands", base.CauseSlowApply},
	{begins, "its disk reads old entries so slowly that commands wait", base.CauseSlowReads},
	{begins, "its disk is much slower than those of the others", base.CauseSlowDisk},
	{begins, "its network links are much slower than those between the others", base.CauseSlowLink},
	{begins, "it is far behind the leader", base.CauseBehind},
	{begins, "its commands do not reach the leader", base.CauseCommandsLost},
}

// states are what a member says about itself, in a warning or as the reason why it is not ready.
var states = slices.Concat(troubles, []rule{
	{begins, flawedState, base.CauseFlawed},
	{begins, corruptState, base.CauseCorrupt},
	{begins, failedVerify, base.CauseVerifyFails},
	{begins, "its disk has been busy with a write", base.CauseDiskBusy},
	{begins, "this member knows no leader, and has not for a long time", base.CauseLongLeaderless},
	{ends, "because a restart would begin that again", base.CauseCatchingUp},
	{has, "wait if Restore or a command may take so long", base.CauseStalledCatchingUp},
	{begins, "the state machine of this member has not applied entry", base.CauseSlowApply},
})

var losses = []rule{
	{has, "two histories exist", base.CauseTwoHistories},
	{has, olderCopy, base.CauseOlderCopy},
}

// translate returns the cause of the first rule that matches, unless there is a cause already, or no text.
func translate(text string, cause base.Cause, rules []rule, otherwise base.Cause) base.Cause {
	if cause != "" || text == "" {
		return cause
	}
	for _, r := range rules {
		if r.matches(text, r.words) {
			return r.cause
		}
	}
	return otherwise
}

// Refusal returns the cause of wire.Answer.Refused.
func Refusal(text string, cause base.Cause) base.Cause {
	return translate(text, cause, connections, base.CauseRefused)
}

// Connection returns the cause of a text that says why a member cannot be reached.
func Connection(text string, cause base.Cause) base.Cause {
	return translate(text, cause, connections, base.CauseUnreachable)
}

// Status returns the cause of any other text in a status.
func Status(text string, cause base.Cause) base.Cause {
	return translate(text, cause, states, base.CauseOther)
}

// Warnings returns one cause for each warning. A program that wraps a member may have changed only the texts: if it has
// added some, those are translated, and if it has removed some, all are.
func Warnings(texts []string, causes []base.Cause) (all []base.Cause) {
	for i, text := range texts {
		var cause base.Cause
		if i < len(causes) && len(causes) <= len(texts) {
			cause = causes[i]
		}
		all = append(all, Status(text, cause))
	}
	return all
}

// Loss returns the cause of an error in an identity file, or "" if the text is empty. That file holds no codes.
func Loss(text string) base.Cause { return translate(text, "", losses, base.CauseDataLoss) }
