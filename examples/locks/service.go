package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

type service struct {
	member *replica.Member[*Locks, Command, uint64]
}

const (
	// tickTime is the precision of leases: each lasts up to two ticks longer than its TTL. The time
	// without a leader, and the time that the ticks take to commit, come on top.
	tickTime = 200 * time.Millisecond
	// requestTime limits the wait for a majority.
	requestTime = 10 * time.Second
)

// keepTime proposes ticks whenever this member leads, until ctx or the member ends.
func (s service) keepTime(ctx context.Context) {
	for {
		lead, err := s.member.Leading(ctx)
		if err != nil {
			return
		}
		for lead.Err() == nil {
			if err := s.tick(lead); err != nil && lead.Err() == nil {
				log.Print("lock leases cannot expire, because the tick command failed: ", err)
			}
		}
	}
}

// tick waits, and proposes how long that took. With the time of day, one clock that is an hour ahead
// would stop the stored time for an hour.
func (s service) tick(lead context.Context) error {
	start := time.Now()
	select {
	case <-time.After(tickTime):
	case <-lead.Done():
		return lead.Err()
	}
	_, err := s.member.Do(lead, Command{Op: "tick", Elapsed: time.Since(start)})
	return err
}

// attempt applies a command once. One with an ID gets a deadline, because the network may deliver it
// after the answer to a repetition has expired.
func (s service) attempt(ctx context.Context, c Command) (uint64, error) {
	if c.ID == "" {
		return s.member.Do(ctx, c)
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTime/2) // so that no client takes lateness for a refusal
	defer cancel()
	err := s.member.Read(ctx, func(l *Locks) {
		if l.Measured {
			c.Deadline = l.Now.Add(attemptTime)
		}
	})
	if err != nil {
		return 0, err
	}
	return s.member.Do(ctx, c)
}

// do applies a command. If an acquire is refused, do tries again whenever the lock is free, for the
// given time. Waiting clients get the lock in no certain order. Each has its own Wait, so thousands of
// them would slow down all writes. For that many, see docs/program/calls.md#long-polls.
func (s service) do(ctx context.Context, c Command, wait time.Duration) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, wait+requestTime)
	defer cancel()
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		token, err := s.attempt(ctx, c)
		if token != 0 || err != nil || c.Op != "acquire" || waiting.Err() != nil {
			return token, err
		}
		err = s.member.Wait(waiting, func(l *Locks) bool {
			return l.Held[c.Name].Token == 0 || l.Answers[c.ID].Token != 0 // a repetition may have got the lock
		})
		if err != nil && waiting.Err() == nil {
			return 0, err
		}
	}
}

// routes returns the routes for clients, and the admin handler with these options.
func (s service) routes(options admin.Options) *http.ServeMux {
	mux := http.NewServeMux()
	var checked atomic.Bool
	mux.HandleFunc("POST /locks/{name}/{op}", func(w http.ResponseWriter, r *http.Request) { s.change(w, r, &checked) })
	mux.HandleFunc("GET /locks/{name}", s.holder)
	options.Restore = s.restore
	mux.Handle("/raft/", admin.Handler(s.member, options))
	return mux
}

// change serves a request. checked says that skipIfRecovered has succeeded in this process. That is
// enough, because no process outlives a recovery.
func (s service) change(w http.ResponseWriter, r *http.Request, checked *atomic.Bool) {
	c, wait, err := parse(r)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	if !checked.Load() {
		if err := s.skipIfRecovered(r.Context(), wait); err != nil {
			fail(w, fmt.Errorf("%v", err)) // the request itself was not sent, so its outcome is known
			return
		}
		checked.Store(true)
	}
	token, err := s.do(r.Context(), c, wait)
	switch {
	case err != nil:
		fail(w, err)
	case token == 0 && c.Op == "acquire":
		http.Error(w, "the lock is held", http.StatusConflict)
	case token == 0:
		http.Error(w, "this token does not hold the lock", http.StatusConflict)
	default:
		fmt.Fprintln(w, token)
	}
}

func parse(r *http.Request) (c Command, wait time.Duration, err error) {
	c = Command{Op: r.PathValue("op"), Name: r.PathValue("name")}
	if key := r.Header.Get("Idempotency-Key"); key != "" {
		c.ID = fmt.Sprintf("%s %q %q", c.Op, c.Name, key)
	}
	var ttlErr, waitErr, tokenErr error
	c.TTL, ttlErr = time.ParseDuration(cmp.Or(r.FormValue("ttl"), "10s"))
	wait, waitErr = time.ParseDuration(cmp.Or(r.FormValue("wait"), "0s"))
	c.Token, tokenErr = strconv.ParseUint(cmp.Or(r.FormValue("token"), "0"), 10, 64)
	const maxNameBytes = 1000 // with the ID
	validTTL := ttlErr == nil && c.TTL > 0 && c.TTL <= time.Hour
	validWait := waitErr == nil && wait >= 0 && wait <= time.Hour
	switch {
	case c.Op != "acquire" && c.Op != "renew" && c.Op != "release":
		err = errors.New("the path must end with acquire, renew or release")
	case !utf8.ValidString(c.Name) || len(c.Name)+len(c.ID) > maxNameBytes:
		err = errors.New("the lock name is not valid UTF-8, or the name and the Idempotency-Key together are too long")
	case !validTTL || !validWait:
		err = errors.New("ttl and wait must be durations such as 10s, up to 1h")
	case tokenErr != nil:
		err = errors.New("the token parameter must be the number that the acquire request returned")
	}
	return c, wait, err
}

// holder answers with the token that holds a lock, or 0.
func (s service) holder(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTime)
	defer cancel()
	var token uint64
	if err := s.member.Read(ctx, func(l *Locks) { token = l.Held[r.PathValue("name")].Token }); err != nil {
		fail(w, err)
		return
	}
	fmt.Fprintln(w, token)
}

// skip moves the tokens to the time in microseconds. No token has reached that, unless this clock is
// behind that of an earlier skip.
func (s service) skip(ctx context.Context) error {
	_, err := s.member.Do(ctx, Command{Op: "skip", Token: uint64(time.Now().UnixMicro())})
	return err
}

// skipIfRecovered skips the tokens that only the lost members of a recovered cluster knew.
func (s service) skipIfRecovered(ctx context.Context, wait time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, wait+requestTime)
	defer cancel()
	if err := s.member.Read(ctx, func(*Locks) {}); err != nil { // a new member must join first
		return err
	}
	if len(s.member.Status().Formers) == 0 {
		return nil
	}
	return s.skip(ctx)
}

// restore replaces all locks, and skips the tokens that were handed out after the backup. Until it has
// answered, keep the clients away.
func (s service) restore(ctx context.Context, _ uint64, backup io.Reader) error {
	if err := s.member.Restore(ctx, backup, NewLocks()); err != nil {
		return err
	}
	if err := s.skip(ctx); err != nil {
		return fmt.Errorf("the backup was restored, but advancing the token counter failed, "+
			"so lock tokens may repeat: restore again (%v): %w", err, replica.ErrUnknownOutcome)
	}
	return nil
}

// fail answers 504 if the request may have taken effect, and otherwise 503. Only the log gets the text of the
// error, which may name servers and files.
func fail(w http.ResponseWriter, err error) {
	log.Printf("a request has failed: %q", err)
	if errors.Is(err, replica.ErrUnknownOutcome) {
		http.Error(w, "the outcome is unknown: the request may still take effect", http.StatusGatewayTimeout)
		return
	}
	http.Error(w, "this member cannot serve the request: its log says why", http.StatusServiceUnavailable)
}
