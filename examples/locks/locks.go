package main

import (
	"encoding/json"
	"errors"
	"io"
	"maps"
	"time"

	"github.com/raft/raft/replica"
)

// version is the Config.Version of this release. Version 0 stops at a command with Elapsed or Deadline,
// and at a snapshot with Measured. Its commands must keep their effect, because members replay them.
const version = 1

// Command is a request of a client, or the time.
type Command struct {
	Op    string // acquire, renew, release, tick or skip
	ID    string // if not empty, a repetition gets the first answer and has no effect
	Name  string
	Token uint64
	TTL   time.Duration
	Now   time.Time // the leader's clock, in stored ticks from before Locks.Measured is set

	Elapsed  time.Duration // the time that the leader has measured since its last tick
	Deadline time.Time     // if not zero, the command is refused once Locks.Now is later
}

// Lease is a lock or a remembered answer. Its time runs from the next tick, because that tick also
// covers time from before the lease.
type Lease struct {
	Token   uint64
	TTL     time.Duration
	Expires time.Time // zero before that tick
}

// Locks is the state machine.
type Locks struct {
	Held    map[string]Lease // by name
	Answers map[string]Lease // by Command.ID
	Now     time.Time        // the stored time; once Measured is set, it is no time of day
	Last    uint64           // the highest token so far
	// Measured records that a tick with Elapsed was applied. Until then, Now may jump, so commands get no Deadline.
	Measured bool `json:",omitzero"`

	at replica.Position // of the current command; no part of the state
}

const (
	// retryTime is how long a client may repeat a request.
	retryTime = 10 * time.Minute
	// attemptTime is how long a command with a Deadline may take to reach the log.
	attemptTime = 2 * time.Minute
)

// NewLocks returns a machine in which all locks are free.
func NewLocks() *Locks { return &Locks{Held: map[string]Lease{}, Answers: map[string]Lease{}} }

// At implements replica.Positioned.
func (l *Locks) At(p replica.Position) { l.at = p }

// Apply returns the token of the lock, or 0 if it refuses the command.
func (l *Locks) Apply(c Command) uint64 {
	if first, repeated := l.Answers[c.ID]; repeated {
		return first.Token
	}
	keep := retryTime
	if !c.Deadline.IsZero() {
		if l.Now.After(c.Deadline) { // the answer to another attempt may have expired
			return 0
		}
		keep += attemptTime
	}
	token := l.execute(c)
	if token != 0 && c.ID != "" { // a refusal has no effect, so it may be decided anew
		l.Answers[c.ID] = Lease{Token: token, TTL: keep}
	}
	return token
}

func (l *Locks) execute(c Command) uint64 {
	lock, held := l.Held[c.Name]
	switch owns := held && lock.Token == c.Token; {
	case c.Op == "acquire" && !held:
		// The index begins anew in a cluster that was restored from the backup of another one.
		l.Last = max(l.Last+1, l.at.Index)
		l.Held[c.Name] = Lease{Token: l.Last, TTL: c.TTL}
		return l.Last
	case c.Op == "renew" && owns:
		l.Held[c.Name] = Lease{Token: c.Token, TTL: c.TTL}
		return c.Token
	case c.Op == "release" && owns:
		delete(l.Held, c.Name)
		return c.Token
	case c.Op == "skip":
		l.Last = max(l.Last, c.Token)
	case c.Op == "tick":
		if c.Elapsed > 0 {
			l.Now = l.Now.Add(c.Elapsed)
			l.Measured = true
		} else if c.Now.After(l.Now) { // the clock of a new leader may be behind
			l.Now = c.Now
		}
		expire(l.Held, l.Now)
		expire(l.Answers, l.Now)
	}
	return 0
}

// expire treats each lease alone, so the order of the map does not matter.
func expire(leases map[string]Lease, now time.Time) {
	for key, lease := range leases {
		if lease.Expires.IsZero() {
			lease.Expires = now.Add(lease.TTL)
			leases[key] = lease
		} else if now.After(lease.Expires) {
			delete(leases, key)
		}
	}
}

// Snapshot copies the state, and returns a function that writes the copy.
func (l *Locks) Snapshot() (func(io.Writer) error, error) {
	state := *l
	state.Held, state.Answers = maps.Clone(l.Held), maps.Clone(l.Answers)
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(state) }, nil
}

// Restore replaces the state. It refuses the JSON of other programs.
func (l *Locks) Restore(r io.Reader) error {
	*l = *NewLocks()
	decoder := json.NewDecoder(r)
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(l); err != nil {
		return err
	}
	if l.Held == nil || l.Answers == nil {
		return errors.New("invalid snapshot: the field Held or Answers is null")
	}
	return nil
}
