package base

import (
	"errors"
	"maps"
	"slices"
)

// Cause is the code of a reason in a status, a probe or a refusal. Decisions read it, and never the text beside it.
//
// Programs and other releases read these words, so none may change its spelling or its meaning. A new one needs a row
// in docs/errors.md. A guard of an earlier release refuses while it sees that one.
type Cause string

// Why a member has stopped.
var (
	CauseNotStarted   = define("not-started")
	CauseClosed       = define("closed")
	CauseRemoved      = define("removed")
	CauseDataLoss     = define("data-loss")
	CauseTwoHistories = define("two-histories")
	CauseOlderCopy    = define("older-copy")
	CauseFailed       = define("failed") // any other error
)

// Why a connection fails.
var (
	CauseUnreachable      = define("unreachable")
	CauseOneWay           = define("one-way")
	CauseBrokenLink       = define("broken-link") // a warning: this member cannot reach one that runs
	CauseMoved            = define("moved")
	CauseTLSMismatch      = define("tls-mismatch")
	CauseCertificate      = define("certificate")
	CauseTooOld           = define("too-old")
	CauseWrongMember      = define("wrong-member")
	CauseSuccessor        = define("successor")
	CauseOtherDirectory   = define("other-directory")
	CauseDuplicateID      = define("duplicate-id")
	CauseOtherCluster     = define("other-cluster")
	CauseRecovered        = define("recovered")
	CauseRecoveredStopped = define("recovered-stopped")
	CauseRefused          = define("refused") // any other refusal
)

// What is wrong with a member's disk or state.
var (
	CauseDiskFull         = define("disk-full")
	CauseDiskSmall        = define("disk-small")
	CauseLogBlocked       = define("log-blocked")
	CauseFilesMissing     = define("files-missing")
	CauseDiskBusy         = define("disk-busy")
	CauseDiskHangs        = define("disk-hangs")
	CauseSlowDisk         = define("slow-disk")
	CauseReadHangs        = define("read-hangs")
	CauseSlowReads        = define("slow-reads")
	CauseCorrupt          = define("corrupt")
	CauseRepairNeedsSpace = define("repair-needs-space")
	CauseFlawed           = define("flawed")
	CauseDiverged         = define("diverged")
	CauseStateNotStored   = define("state-not-stored")
	CauseSnapshotFails    = define("snapshot-fails")
	CauseVerifyFails      = define("verify-fails")
	CauseMachineError     = define("state-machine-error")
)

// Why a member does not keep up, or is not ready.
var (
	CauseNeedsBootstrap    = define("needs-bootstrap")
	CauseJoining           = define("joining")
	CauseCatchingUp        = define("catching-up")
	CauseStalledCatchingUp = define("stalled-catching-up")
	CauseStalled           = define("stalled")
	CauseSlowApply         = define("slow-apply")
	CauseOverloaded        = define("overloaded")
	CauseSilent            = define("silent")
	CauseSlowLink          = define("slow-link")
	CauseEntriesLost       = define("entries-lost")
	CauseCommandsLost      = define("commands-lost")
	CauseNotStoring        = define("not-storing")
	CauseBehind            = define("behind")
	CauseAwaitsSnapshot    = define("awaits-snapshot")
	CauseAwaitsEntries     = define("awaits-entries")
	CauseCertificateEnds   = define("certificate-expiry")
	CauseMigrating         = define("migrating")
	CauseMigrationFailed   = define("migration-failed")
	CauseLongTransaction   = define("long-transaction")
)

// What is wrong with a cluster, or why a member must not stop.
var (
	CauseNoLeader        = define("no-leader")
	CauseLongLeaderless  = define("long-without-leader")
	CauseNoMajority      = define("no-majority")
	CauseSplit           = define("split")
	CauseSnapshotsDiffer = define("snapshots-differ")
	CauseNeeded          = define("needed")
	CauseLastCopy        = define("last-copy")
	CauseChanging        = define("changing")
)

// Notices, which are no faults.
var (
	CauseStopReserved   = define("stop-reserved")
	CauseReplaced       = define("replaced")
	CauseUnsynced       = define("unsynced")
	CauseArchiveWorks   = define("archive-works")
	CauseArchiveTrouble = define("archive-trouble")
)

// Summaries, for probes and lists of groups. A status has the details.
var (
	CauseUnhealthy    = define("unhealthy")
	CauseNotLeader    = define("not-leader")
	CauseNoGroups     = define("no-groups")
	CauseGroupStopped = define("group-stopped")
)

// CauseOther stands for a text that came without a code, and on which no decision depends.
var CauseOther = define("other")

var known = map[Cause]bool{}

func define(c Cause) Cause {
	known[c] = true
	return c
}

// Causes returns all causes of this release, sorted.
func Causes() []Cause { return slices.Sorted(maps.Keys(known)) }

// UnknownCause returns the first of the causes that this release does not define, or "". It skips empty ones.
func UnknownCause(causes ...Cause) Cause {
	for _, c := range causes {
		if c != "" && !known[c] {
			return c
		}
	}
	return ""
}

// Reason is a cause with its text for people. The zero value says that nothing is wrong.
type Reason struct {
	Cause Cause
	Text  string
}

// Because returns a reason, or the zero value if the text is empty.
func Because(cause Cause, text string) Reason {
	if text == "" {
		return Reason{}
	}
	return Reason{Cause: cause, Text: text}
}

// Parts returns the text and the cause, for the two fields of a status.
func (r Reason) Parts() (string, Cause) { return r.Text, r.Cause }

// AppendReasons adds reasons to two lists of equal length. It skips those that are zero.
func AppendReasons(texts []string, causes []Cause, reasons ...Reason) ([]string, []Cause) {
	for _, r := range reasons {
		if r.Text != "" {
			texts, causes = append(texts, r.Text), append(causes, r.Cause)
		}
	}
	return texts, causes
}

// AppendNotices is like AppendReasons, but joins the texts as sentences.
func AppendNotices(text string, causes []Cause, reasons ...Reason) (string, []Cause) {
	for _, r := range reasons {
		if r.Text == "" {
			continue
		}
		if text != "" {
			text += ". "
		}
		text, causes = text+r.Text, append(causes, r.Cause)
	}
	return text, causes
}

// coded is an error that knows its cause.
type coded interface {
	error
	Code() Cause
}

type codedError struct {
	error
	cause Cause
}

func (e codedError) Code() Cause   { return e.cause }
func (e codedError) Unwrap() error { return e.error }

// WithCause returns an error that wraps err and has its text, and in which CauseOf finds the cause.
func WithCause(cause Cause, err error) error { return codedError{error: err, cause: cause} }

// CauseOf returns the result of the first method Code in the tree of err, or "".
func CauseOf(err error) Cause {
	if c, found := errors.AsType[coded](err); found {
		return c.Code()
	}
	return ""
}
