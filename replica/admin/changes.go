package admin

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/replica"
)

// shortCall is the default timeout of calls that do not depend on the size of the state.
const shortCall = 15 * time.Second

// maxChangeBytes limits the body of a request with a Change.
const maxChangeBytes = 64 << 10

// action makes a call on a member, and says what it has done.
type action func(ctx context.Context, m replica.AnyMember, c Change) (done string, err error)

// changing returns the function that serves an action. A timeout of 0 means none.
func changing(act action, timeout time.Duration) func(*handler, http.ResponseWriter, *http.Request) error {
	return func(h *handler, w http.ResponseWriter, r *http.Request) error {
		m, _, err := h.memberOf(r)
		if err != nil {
			return err
		}
		c, err := readChange(r.Body)
		if err != nil {
			return err
		}
		return h.call(w, r, m, timeout, func(ctx context.Context) (string, error) { return act(ctx, m, c) })
	}
}

// call runs f for as long as patience allows, logs its outcome, and answers with a Result.
func (h *handler) call(w http.ResponseWriter, r *http.Request, m replica.AnyMember, timeout time.Duration, f func(context.Context) (string, error)) error {
	p, err := newPatience(w, r, m, timeout)
	if err != nil {
		return err
	}
	defer p.end()
	alive, err := startKeepAlive(w, r)
	if err != nil {
		return err
	}
	defer alive.stop() // f may panic
	done, err := f(p.ctx)
	err = p.explain(private.Reveal(err)) // the request was admitted
	h.record(r, done, err)
	return alive.answer(Result{Message: done}, err)
}

// record logs what a request has done, or why it has failed.
func (h *handler) record(r *http.Request, done string, err error) {
	log := h.log.With("call", routeOf(r), "from", r.RemoteAddr)
	if group, given, _ := number(r, "group"); given {
		log = log.With("group", group)
	}
	if err != nil {
		log.Warn("admin request failed", "err", err)
	} else {
		log.Info("admin request succeeded", "result", done)
	}
}

// readChange reads a body. An empty one is an empty Change.
func readChange(body io.Reader) (c Change, _ error) {
	data, err := io.ReadAll(io.LimitReader(body, maxChangeBytes+1))
	if err != nil {
		return c, errorf(CodeInvalid, "reading the request body: %v", err)
	} else if len(data) > maxChangeBytes {
		return c, errorf(CodeInvalid, "the request body has more than %d bytes", maxChangeBytes)
	}
	in := json.NewDecoder(bytes.NewReader(bytes.TrimPrefix(data, []byte("\ufeff"))))
	in.DisallowUnknownFields()
	if err = in.Decode(&c); err == nil {
		if _, err = in.Token(); err == nil {
			err = errors.New("unexpected data follows the JSON object")
		}
	}
	if err != io.EOF {
		return Change{}, errorf(CodeInvalid, `the request body must be JSON such as {"member": "host-3:7000", "id": "4", "address": "host-4:7000"}: %v`, err)
	}
	c.Member = strings.TrimSpace(c.Member)
	c.Address = strings.TrimSpace(c.Address)
	return c, nil
}

func (c Change) options() (options []replica.ChangeOption) {
	if c.Force {
		options = append(options, replica.Force)
	}
	if c.NonVoter {
		options = append(options, replica.NonVoter)
	}
	return options
}

// roster lists members or hosts, so that they can be chosen by address.
type roster []replica.MemberStatus

func (r roster) byID(id uint64) (m replica.MemberStatus, found bool) {
	if at := slices.IndexFunc(r, func(m replica.MemberStatus) bool { return m.ID == id }); at >= 0 {
		return r[at], true
	}
	return replica.MemberStatus{ID: id}, false
}

// name returns what people call a member: its address, with the id if the address is not enough.
func (r roster) name(id uint64) string {
	m, found := r.byID(id)
	if !found {
		return fmt.Sprint(id)
	}
	if slices.ContainsFunc(r, func(other replica.MemberStatus) bool { return other.ID != id && other.Address == m.Address }) {
		return fmt.Sprintf("%s (id %d)", m.Address, id)
	}
	return m.Address
}

// find returns the id of the member with an address or an id. An unknown id is passed on: the cluster may know better.
func (r roster) find(member string) (uint64, error) {
	if member == "" {
		return 0, errorf(CodeInvalid, `the field "member" is missing: give the address or the id of a member`)
	}
	id, err := strconv.ParseUint(member, 10, 64)
	isNumber := err == nil
	if _, known := r.byID(id); isNumber && known {
		return id, nil
	}
	var ids []uint64
	var names []string
	for _, m := range r {
		names = append(names, r.name(m.ID))
		if m.Address == member {
			ids = append(ids, m.ID)
		}
	}
	switch {
	case len(ids) == 1:
		return ids[0], nil
	case len(ids) > 1:
		return 0, errorf(CodeInvalid, "several members have the address %s: choose one of the ids %v", member, ids)
	case isNumber && id != 0:
		return id, nil
	case len(r) == 0:
		return 0, errorf(CodeUnavailable, "this member does not know the cluster's membership, because it has stopped or has not joined yet: "+
			"send the request to another member")
	}
	return 0, errorf(CodeNotFound, "no member has the address %q; the members are %s", member, strings.Join(names, ", "))
}

// at returns the member other than `former` that has an address, or 0.
func (r roster) at(address string, former uint64) uint64 {
	for _, m := range r {
		if m.Address == address && m.ID != former {
			return m.ID
		}
	}
	return 0
}

// arrivalTime is how long a call without an id waits for the new member.
const arrivalTime = time.Minute

// admit calls Add or Replace with the id of the new member of a change. Without an id, the change means the
// present member at its address, which may be down. If there is none, the call asks the host there.
func admit(ctx context.Context, members func() roster, c Change, former uint64, call func(ctx context.Context, id uint64) error) error {
	if c.Address == "" {
		return errorf(CodeInvalid, `the field "address" is missing: give the address at which the other members can reach the new member`)
	}
	if id := cmp.Or(uint64(c.ID), members().at(c.Address, former)); id != 0 {
		return call(ctx, id)
	}
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	absent := errors.New("timed out waiting for the new member to start")
	defer time.AfterFunc(arrivalTime, func() {
		if members().at(c.Address, former) == 0 { // otherwise it catches up, which may take long
			giveUp(absent)
		}
	}).Stop()
	err := call(ctx, 0)
	if context.Cause(ctx) == absent && errors.Is(err, replica.ErrNoEffect) {
		return errorf(CodeInvalid, "gave up after %v waiting for a new member at %s: %v", arrivalTime, c.Address, err)
	}
	return err
}

func add(ctx context.Context, m replica.AnyMember, c Change) (string, error) {
	s := m.Status()
	members := roster(s.Members)
	there, _ := members.byID(members.at(c.Address, 0))
	successorWaits := there.LastErrorCause == base.CauseSuccessor
	if c.ID == 0 && !s.HasPeers && successorWaits {
		return "", errorf(CodeInvalid, "member %d is registered at %s, but a new member is waiting to join at that address: "+
			"use replace instead of add", there.ID, c.Address)
	}
	if c.Member != "" {
		id, err := members.find(c.Member)
		if err != nil {
			return "", err
		}
		present, known := members.byID(id)
		if !known || c.ID != 0 || c.Address != "" {
			return "", errorf(CodeInvalid, `invalid add request: give "id" and "address" to add a new member, `+
				`or only "member" to change the role of an existing member`)
		}
		c.ID = ID(id)
		c.Address = present.Address
	}
	role := "voter"
	if c.NonVoter {
		role = "non-voter"
	}
	err := admit(ctx, membersOf(m), c, 0, func(ctx context.Context, id uint64) error {
		return m.Add(ctx, id, c.Address, c.options()...)
	})
	return fmt.Sprintf("Member %s is a %s.", c.Address, role), err
}

func membersOf(m replica.AnyMember) func() roster {
	return func() roster { return m.Status().Members }
}

// replacer is a member or a host.
type replacer interface {
	Replace(ctx context.Context, former, id uint64, address string, options ...replica.ChangeOption) error
}

func replace(ctx context.Context, in replacer, members func() roster, c Change) (string, error) {
	before := members()
	former, err := before.find(c.Member)
	if err != nil {
		return "", err
	}
	err = admit(ctx, members, c, former, func(ctx context.Context, id uint64) error {
		return in.Replace(ctx, former, id, c.Address, c.options()...)
	})
	return fmt.Sprintf("%s has taken the place of %s.", c.Address, before.name(former)), err
}

func (h *handler) postReplace(w http.ResponseWriter, r *http.Request) error {
	if !h.wholeHost(r) {
		return changing(func(ctx context.Context, m replica.AnyMember, c Change) (string, error) {
			return replace(ctx, m, membersOf(m), c)
		}, 0)(h, w, r)
	}
	c, err := readChange(r.Body)
	if err != nil {
		return err
	}
	return h.call(w, r, nil, hostCall, func(ctx context.Context) (string, error) {
		allHosts := func() roster { return hostsOf(h.host.Status()) }
		hosts := allHosts()
		// Host.Replace skips groups without the former host, so it would report success for a mistyped id.
		former, err := hosts.find(c.Member)
		_, knowsFormer := hosts.byID(former)
		newID := cmp.Or(uint64(c.ID), hosts.at(c.Address, former))
		_, knowsNew := hosts.byID(newID)
		if err == nil && !knowsFormer && !knowsNew {
			return "", errorf(CodeNotFound, "no group of this host has a member %d", former)
		}
		done, err := replace(ctx, h.host, allHosts, c)
		if _, own := errors.AsType[*Error](err); err != nil && !own {
			return "", &Error{Message: err.Error(), Code: CodeUnavailable, UnknownOutcome: true} // other groups may have changed
		}
		return done, err
	})
}

// hostCall is the default timeout for replacing a host. Without one, a group that lacks a majority would make the call wait forever.
const hostCall = time.Hour

func remove(ctx context.Context, m replica.AnyMember, c Change) (string, error) {
	members := roster(m.Status().Members)
	id, err := members.find(c.Member)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("Member %s is removed.", members.name(id)), m.Remove(ctx, id, c.options()...)
}

func move(ctx context.Context, m replica.AnyMember, c Change) (string, error) {
	members := roster(m.Status().Members)
	id, err := members.find(c.Member)
	if err != nil {
		return "", err
	}
	if c.Address == "" {
		return "", errorf(CodeInvalid, `the field "address" is missing: give the new address of the member`)
	}
	for _, other := range members {
		if other.ID != id && other.Address == strings.TrimSpace(c.Address) && reachable(other) {
			return "", errorf(CodeInvalid, "member %d runs at %s already: choose another address, or stop that member first", other.ID, other.Address)
		}
	}
	return fmt.Sprintf("Member %s has the address %s now: restart it with that address.", members.name(id), c.Address), m.Move(ctx, id, c.Address)
}

func lead(ctx context.Context, m replica.AnyMember, c Change) (string, error) {
	members := roster(m.Status().Members)
	id, err := members.find(c.Member)
	namesNoMember := c.Member == "" && c.ID == 0 && c.Address == ""
	if namesNoMember {
		id, err = successor(survey(ctx, m))
	}
	if err != nil {
		return "", err
	}
	if err := m.Lead(ctx, id); err != nil {
		e := errorOf(err)
		e.UnknownOutcome = e.Code == CodeUnavailable // the transfer may still succeed
		return "", e
	}
	return fmt.Sprintf("Member %s leads.", members.name(id)), nil
}

// successor returns the follower that is best suited to lead.
func successor(s Status) (uint64, error) {
	var best *Member
	for _, m := range s.Members {
		switch {
		case m.Role != RoleFollower || m.State != StateUp:
		case best == nil || best.Differs && !m.Differs:
			best = &m
		case m.Differs == best.Differs && lagsLess(&m, best):
			best = &m
		}
	}
	if best == nil {
		return 0, errorf(CodeRefused, "cannot transfer leadership: no other voter is up and has caught up. %s", s.Summary)
	}
	return uint64(best.ID), nil
}

// lagsLess reports whether a is closer to the leader than b. An unknown lag counts as the largest.
func lagsLess(a, b *Member) bool {
	return a.Lag != nil && (b.Lag == nil || *a.Lag < *b.Lag)
}

func snapshot(ctx context.Context, m replica.AnyMember, _ Change) (string, error) {
	err := m.Snapshot(ctx)
	status := m.Status()
	own, _ := roster(status.Members).byID(status.ID)
	return fmt.Sprintf("Member %s (id %d) has a snapshot at index %d.", own.Address, status.ID, status.Snapshot), err
}

func verify(ctx context.Context, m replica.AnyMember, _ Change) (string, error) {
	err := m.Verify(ctx)
	if err != nil && !errors.Is(err, replica.ErrDiverged) {
		return "", err
	}
	s := survey(ctx, m)
	own := roster(m.Status().Members)
	done := "The states of the members are equal."
	for _, member := range s.Members {
		switch judged, _ := own.byID(uint64(member.ID)); {
		case member.State == StateDiverged && !judged.Diverged && !judged.Disputed:
			// Another member has not finished this comparison yet, or this one has missed the last.
			done += fmt.Sprintf(" Member %s may have been left out of the comparison, or the result has not reached all members yet: "+
				"check the status.", member.Address)
		case err != nil && (member.State == StateDiverged || member.Differs):
			err = fmt.Errorf("%w; member %d is at %s", err, member.ID, member.Address)
		case member.State != StateUp:
			done += fmt.Sprintf(" Member %s is %s, and may have been left out of the comparison.", member.Address, member.State)
		}
	}
	return done, err
}
