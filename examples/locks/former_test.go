// This file is the state machine of version 0, as released with 0.11. Never change what it does.

package main

import (
	"encoding/json"
	"errors"
	"io"
	"maps"
	"time"

	"github.com/raft/raft/replica"
)

type formerCommand struct {
	Op    string
	ID    string
	Name  string
	Token uint64
	TTL   time.Duration
	Now   time.Time
}

type formerLocks struct {
	Held    map[string]Lease
	Answers map[string]Lease
	Now     time.Time
	Last    uint64

	at replica.Position
}

func newFormerLocks() *formerLocks {
	return &formerLocks{Held: map[string]Lease{}, Answers: map[string]Lease{}}
}

func (l *formerLocks) At(p replica.Position) { l.at = p }

func (l *formerLocks) Apply(c formerCommand) uint64 {
	if first, repeated := l.Answers[c.ID]; repeated {
		return first.Token
	}
	token := l.execute(c)
	if token != 0 && c.ID != "" {
		l.Answers[c.ID] = Lease{Token: token, TTL: 10 * time.Minute}
	}
	return token
}

func (l *formerLocks) execute(c formerCommand) uint64 {
	lock, held := l.Held[c.Name]
	switch owns := held && lock.Token == c.Token; {
	case c.Op == "acquire" && !held:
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
		if c.Now.After(l.Now) {
			l.Now = c.Now
		}
		formerExpire(l.Held, l.Now)
		formerExpire(l.Answers, l.Now)
	}
	return 0
}

func formerExpire(leases map[string]Lease, now time.Time) {
	for key, lease := range leases {
		if lease.Expires.IsZero() {
			lease.Expires = now.Add(lease.TTL)
			leases[key] = lease
		} else if now.After(lease.Expires) {
			delete(leases, key)
		}
	}
}

func (l *formerLocks) Snapshot() (func(io.Writer) error, error) {
	state := *l
	state.Held, state.Answers = maps.Clone(l.Held), maps.Clone(l.Answers)
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(state) }, nil
}

func (l *formerLocks) Restore(r io.Reader) error {
	*l = *newFormerLocks()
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
