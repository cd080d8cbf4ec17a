// Package phrase has the words by which code recognizes a cause that reaches it only as a text: from another host,
// which may run the last release, or in a replica.Status. Any other cause is a type, and needs no phrase.
//
// The writer of such a text and its reader use the same constant. Released versions send and read these words, so they
// must not change. Neither must the causes in package health, which has the table for MemberStatus.Trouble.
package phrase

import "strings"

// A part may be anywhere in its text.
type part string

func (p part) In(text string) bool { return strings.Contains(text, string(p)) }

func (p part) Ends(text string) bool { return strings.HasSuffix(text, string(p)) }

// A prefix begins its text.
type prefix string

func (p prefix) Begins(text string) bool { return strings.HasPrefix(text, string(p)) }

// In the refusal of a connection, and so in MemberStatus.LastError.
const (
	OlderCopy part   = "runs on an older copy of its directory"         // the refusing host has found that of itself
	Successor part   = "has probably lost its disk"                     // a new member has the address of a former one
	BothRun   part   = "if both run, give this one an ID of its own"    // a running host has the id, but another directory
	OtherDir  part   = "is known by the data of another directory"      // wire.Answer.OtherDir
	Recovered part   = "was recovered, and goes on without this member" // wire.Answer.Recovered
	OtherID   prefix = "it is for member"                               // the greeting has reached another host
)

// In Status.Warnings.
const (
	Damaged  prefix = "its state is damaged" // only from Inspect
	Flawed   prefix = "a part of its state"
	BusyDisk part   = "has been busy with a write"
)

// In GroupStatus.Stopped.
const (
	NotStarted      = "not started" // the group has data, but the program has not started it yet
	Closed          = "closed"
	Removed    part = "replica: this member was removed from the cluster"
)

// TwoHistories is in the text of raft.ErrTwoHistories, which a stopped member stores in its identity file.
const TwoHistories part = "two histories exist"

// LongWithoutLeader is the Status.Unready of a group that waiting does not help. The other hosts may have removed it.
const LongWithoutLeader = "this member knows no leader, and has not for a long time"

// OfOther rewords what another member says about itself.
func OfOther(text string) string { return strings.Replace(text, "this member", "it", 1) }
