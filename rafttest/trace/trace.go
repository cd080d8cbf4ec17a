// Package trace describes the run of a cluster, event by event. A trace can be written as text, as
// a page for a browser, or as JSON: see WriteText, WriteHTML and WriteJSON. The simulator and the
// explorer of package rafttest make traces, and so does package record.
//
// The source of the page is in the directory page.
package trace

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/raft/raft/internal/sys/printable"
	"github.com/raft/raft/internal/sys/textfile"
)

// Trace is the event history of one simulated or recorded run. Events are in the order in which they
// happened.
type Trace struct {
	// Title names the run in one line.
	Title string `json:"title"`
	// Info lists settings and results of the run, in the order in which they are shown.
	Info []Field `json:"info,omitempty"`
	// Members are all members that took part in the run, ascending.
	Members  []uint64  `json:"members"`
	Events   []Event   `json:"events"`
	Messages []Message `json:"messages"`
	// Violation is the broken rule, or nil.
	Violation *Violation `json:"violation,omitempty"`
}

// Field is a name and a value, both as text: one setting or result in Trace.Info.
type Field struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// Kind is the kind of an event. WriteHTML shows each known kind in its own way. For other kinds, it
// shows the name.
type Kind string

// The kinds of events.
const (
	Start     Kind = "start"     // a member started for the first time
	Restart   Kind = "restart"   // a member restarted from its disk
	Crash     Kind = "crash"     // a member stopped, and may have lost unsynced writes
	Stop      Kind = "stop"      // a member stopped for good
	Pause     Kind = "pause"     // a member is suspended
	Resume    Kind = "resume"    // a member goes on after a pause
	Tick      Kind = "tick"      // time passed at a member
	Deliver   Kind = "deliver"   // a message arrived
	Drop      Kind = "drop"      // a message was lost
	Duplicate Kind = "duplicate" // the network copied a message
	Write     Kind = "write"     // the oldest pending writes became durable
	WriteFail Kind = "writefail" // a write failed
	Apply     Kind = "apply"     // committed entries were applied
	Propose   Kind = "propose"   // a client proposed a command
	Read      Kind = "read"      // a client asked for a read
	Answer    Kind = "answer"    // a client got an answer
	Campaign  Kind = "campaign"  // a member was asked to campaign
	Transfer  Kind = "transfer"  // a leadership transfer was requested
	Change    Kind = "change"    // a configuration change was proposed
	Compact   Kind = "compact"   // a member took a snapshot and compacted its log
	Report    Kind = "report"    // a transport reported lost messages, or the outcome of a snapshot
	Network   Kind = "network"   // links were cut or healed
	Disk      Kind = "disk"      // something happened to a disk
	Phase     Kind = "phase"     // a part of the run began
	Fail      Kind = "fail"      // a rule was broken
)

// Event is one event, at one member or in the whole cluster.
type Event struct {
	// At is the virtual time in microseconds.
	At   uint64 `json:"at"`
	Kind Kind   `json:"kind"`
	// Member is the member at which the event happened, or 0 for the whole cluster.
	Member uint64 `json:"member,omitempty"`
	// Message is the delivered, lost or copied message: its index in Trace.Messages plus 1, or 0.
	Message int `json:"msg,omitempty"`
	// Text describes the event in one line. It does not repeat what the fields Kind, Member and Message
	// say.
	Text string `json:"text,omitempty"`
	// Sent are the messages that were sent: their indexes in Trace.Messages plus 1.
	Sent []int `json:"sent,omitempty"`
	// State is the state of Member after the event, or nil if it has not changed.
	State *State `json:"state,omitempty"`
}

// State is the visible state of a member.
type State struct {
	// Up is true if the member is running. Paused is true if it is suspended.
	Up     bool `json:"up"`
	Paused bool `json:"paused,omitempty"`
	// Role is follower, pre-candidate, candidate or leader.
	Role    string `json:"role,omitempty"`
	Term    uint64 `json:"term"`
	Vote    uint64 `json:"vote,omitempty"`
	Lead    uint64 `json:"lead,omitempty"`
	Commit  uint64 `json:"commit"`
	Applied uint64 `json:"applied"`
	// First is the index of the first entry in the log, or Last+1 if the log is empty. Durable is
	// the last index that is known to be on disk.
	First   uint64 `json:"first"`
	Last    uint64 `json:"last"`
	Durable uint64 `json:"durable"`
	// Config describes the configuration in force.
	Config string `json:"config,omitempty"`
	// LogFrom and Log describe how the member's log differs from its previous State: the entries in Log
	// replace all entries from index LogFrom on. If LogFrom is 0, the log has not changed, except that
	// entries before First were compacted.
	LogFrom uint64  `json:"logFrom,omitempty"`
	Log     []Entry `json:"log,omitempty"`
}

// Entry is one entry of a log.
type Entry struct {
	Term uint64 `json:"t"`
	// Text describes the contents. It is empty for the entry that a new leader appends first.
	Text string `json:"x,omitempty"`
	// Change: the entry holds a configuration change.
	Change bool `json:"c,omitempty"`
}

// Fate says what became of a message: whether it arrived or was lost.
type Fate string

// These are the possible outcomes of sending a message.
const (
	Pending   Fate = "pending"   // the message was still on its way when the run ended
	Delivered Fate = "delivered" // the message arrived
	Dropped   Fate = "dropped"   // the network has lost the message
	Refused   Fate = "refused"   // the receiver was down or has refused the message
)

// Message is one Raft message in a trace. If the network duplicates it, the copy is a separate Message.
type Message struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
	Type string `json:"type"`
	Term uint64 `json:"term"`
	// Text describes the contents in one line, without type, sender and receiver.
	Text string `json:"text,omitempty"`
	// SentAt and EndAt are indexes in Trace.Events. The message was sent at SentAt, and
	// delivered or lost at EndAt. EndAt is -1 while the message is on its way.
	SentAt int  `json:"sentAt"`
	EndAt  int  `json:"endAt"`
	Fate   Fate `json:"fate"`
	// CopyOf is set if the network created this message by duplicating another one: the original is
	// Trace.Messages[CopyOf-1]. Otherwise it is 0.
	CopyOf int `json:"copyOf,omitempty"`
}

// Violation describes a broken rule, and the members, entries and messages involved.
type Violation struct {
	// Rule is the name of the rule. Detail says which values broke it, in one or more lines.
	Rule   string `json:"rule"`
	Detail string `json:"detail"`
	// Event is the index in Trace.Events of the event at which the violation was found.
	Event int `json:"event"`
	// Cells, Members and Messages are the entries, members and messages that break the rule.
	// Messages are indexes in Trace.Messages plus 1.
	Cells    []Cell   `json:"cells,omitempty"`
	Members  []uint64 `json:"members,omitempty"`
	Messages []int    `json:"messages,omitempty"`
}

// Cell identifies a log entry: an index in the log of a member.
type Cell struct {
	Member uint64 `json:"member"`
	Index  uint64 `json:"index"`
}

// Check returns an error that names the first inconsistency, such as a member that is not in
// Members, or a reference to a message or event that does not exist. Traces are checked when written
// and when read, so a page or program that shows a trace can rely on its numbers.
func (t *Trace) Check() error {
	if !slices.IsSorted(t.Members) || len(slices.Compact(slices.Clone(t.Members))) != len(t.Members) {
		return fmt.Errorf("trace: Members %v must be in ascending order, without duplicates", t.Members)
	}
	if slices.Contains(t.Members, 0) {
		return fmt.Errorf("trace: Members must not contain the id 0")
	}
	for i, e := range t.Events {
		if err := t.checkEvent(e); err != nil {
			return fmt.Errorf("trace: event %d: %w", i, err)
		}
	}
	for i, m := range t.Messages {
		if err := t.checkMessage(m); err != nil {
			return fmt.Errorf("trace: message %d: %w", i+1, err)
		}
	}
	if t.Violation == nil {
		return nil
	}
	if err := t.checkViolation(t.Violation); err != nil {
		return fmt.Errorf("trace: violation: %w", err)
	}
	return nil
}

func (t *Trace) checkEvent(e Event) error {
	if e.Member == 0 && e.State != nil {
		return fmt.Errorf("State is set, so Member must not be 0")
	}
	return cmp.Or(t.checkMembers(given(e.Member)...), t.checkNumbers(given(e.Message)...), t.checkNumbers(e.Sent...))
}

func (t *Trace) checkMessage(m Message) error {
	err := cmp.Or(t.checkMembers(m.From, m.To), t.checkPlace(m.SentAt), t.checkNumbers(given(m.CopyOf)...))
	switch {
	case err != nil || m.EndAt == -1:
		return err
	case m.EndAt < m.SentAt:
		return fmt.Errorf("EndAt (event %d) must not be before SentAt (event %d)", m.EndAt, m.SentAt)
	default:
		return t.checkPlace(m.EndAt)
	}
}

func (t *Trace) checkViolation(v *Violation) error {
	members := slices.Clone(v.Members)
	for _, cell := range v.Cells {
		members = append(members, cell.Member)
	}
	return cmp.Or(t.checkPlace(v.Event), t.checkMembers(members...), t.checkNumbers(v.Messages...))
}

// given returns a slice that contains only n. If n is 0 (no member or no message), it returns nil.
func given[T int | uint64](n T) []T {
	if n == 0 {
		return nil
	}
	return []T{n}
}

func (t *Trace) checkMembers(ids ...uint64) error {
	for _, id := range ids {
		if _, found := slices.BinarySearch(t.Members, id); !found {
			return fmt.Errorf("member %d is not among the members %v", id, t.Members)
		}
	}
	return nil
}

func (t *Trace) checkNumbers(numbers ...int) error {
	for _, number := range numbers {
		if number < 1 || number > len(t.Messages) {
			return fmt.Errorf("message %d does not exist: the trace has %d messages, numbered from 1", number, len(t.Messages))
		}
	}
	return nil
}

func (t *Trace) checkPlace(place int) error {
	if place < 0 || place >= len(t.Events) {
		return fmt.Errorf("event %d does not exist: the trace has %d events, numbered from 0", place, len(t.Events))
	}
	return nil
}

// Until returns the part of the trace up to the virtual time end. Messages that are still on their
// way at that time have the fate Pending. A violation found later is left out.
func (t *Trace) Until(end time.Duration) *Trace {
	cut := *t
	for i, e := range t.Events {
		if e.At > uint64(end.Microseconds()) {
			cut.Events = t.Events[:i]
			break
		}
	}
	events := len(cut.Events)
	cut.Messages = nil
	for _, m := range t.Messages {
		if m.SentAt >= events {
			break // messages are in the order of sending
		}
		if m.EndAt >= events {
			m.EndAt, m.Fate = -1, Pending
		}
		cut.Messages = append(cut.Messages, m)
	}
	if t.Violation != nil && t.Violation.Event >= events {
		cut.Violation = nil
	}
	return &cut
}

// WriteJSON writes a trace in the format of ReadJSON. Equal traces give equal bytes.
func WriteJSON(w io.Writer, t *Trace) error {
	if err := t.Check(); err != nil {
		return err
	}
	return printable.WriteJSON(w, t, "")
}

// ReadJSON reads a trace in the format of WriteJSON, and checks it. The text may have up to 1 GiB, and may begin with
// comments, which are lines that begin with #. It must be UTF-8, or UTF-16 with a byte-order mark.
func ReadJSON(r io.Reader) (*Trace, error) {
	text, err := textfile.ReadFrom("trace", r, textfile.Large)
	if err != nil {
		return nil, err
	}
	var t Trace
	if err := json.NewDecoder(strings.NewReader(textfile.SkipPreamble(text))).Decode(&t); err != nil {
		return nil, fmt.Errorf("trace: %w", err)
	}
	if err := t.Check(); err != nil {
		return nil, err
	}
	return &t, nil
}
