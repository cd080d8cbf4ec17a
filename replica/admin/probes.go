package admin

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/sys/access"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/replica"
)

// A verdict is the response to a probe. Anyone may read it, so it is one of these values, and never a text from a
// status or an error: those may hold addresses, paths and the program's data.
type verdict struct {
	cause replica.Cause
	text  string
}

var (
	passed = verdict{"", "ok"}

	memberClosed   = verdict{base.CauseClosed, "this member is closed, or is shutting down"}
	memberRemoved  = verdict{base.CauseRemoved, "this member was removed from the cluster"}
	memberFailed   = verdict{base.CauseFailed, "this member has stopped after a failure: see its logging output"}
	needsBootstrap = verdict{base.CauseNeedsBootstrap, "this member has no data, and has found no cluster: check its volume and the other servers. " +
		`Only a new cluster needs "raftctl bootstrap"`}
	notJoined      = verdict{base.CauseJoining, "this member has not joined a cluster yet: see its status"}
	twoClusters    = verdict{base.CauseSplit, "two clusters exist: see the status"}
	memberDiverged = verdict{base.CauseDiverged, "this member may have another state than most members: see its status"}
	filesMissing   = verdict{base.CauseFilesMissing, "files that a restart needs are missing: take a backup, and see the status"}
	logFull        = verdict{base.CauseDiskFull, "this member's log cannot grow: check its disk space"}
	memberUnfit    = verdict{base.CauseUnhealthy, "this member is unhealthy: see its status"}
	leaderUnknown  = verdict{base.CauseNoLeader, "this member knows no leader: see its status"}
	notCaughtUp    = verdict{base.CauseCatchingUp, "this member is catching up, or is not ready for another reason: see its status"}
	notLeader      = verdict{base.CauseNotLeader, "this member is not the leader"}
	stillNeeded    = verdict{base.CauseNeeded, "the others cannot do without this member now: see the status"}

	hostClosed      = verdict{base.CauseClosed, "this host is closed"}
	allGroupsFailed = verdict{base.CauseFailed, "all groups of this host have failed: see its status"}
	noGroups        = verdict{base.CauseNoGroups, "this host has no groups"}
	noGroupReady    = verdict{base.CauseNoLeader, "no group of this host has a leader and is ready: see its status"}
	groupsAwaited   = verdict{base.CauseCatchingUp, "this host is waiting for groups to start or to catch up: see its status"}
	groupStopped    = verdict{base.CauseGroupStopped, "this group does not run on this host: see its status"}
)

// fixedErrors replace the messages of errors on the routes of probes and metrics. CodeNotFound names only a group number.
var fixedErrors = map[Code]string{
	CodeInvalid: "a parameter is invalid: group must be a whole number, wait and timeout must be durations such as 30s, " +
		"and on a Host, leader needs the parameter group=N",
	CodeToken:       `this request needs the admin token, in the header "Authorization: Bearer TOKEN"`,
	CodeForbidden:   "this request is not authorized: a request for the status gives the cause",
	CodeUnavailable: groupStopped.text,
}

// withFixedText returns an error with the code of err, and without any free text.
func withFixedText(err error) *Error {
	e := errorOf(err)
	if e.Code == CodeNotFound {
		return e
	}
	return &Error{Code: e.Code, Message: cmp.Or(fixedErrors[e.Code], "the request has failed")}
}

func (v verdict) send(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if v != passed {
		w.Header().Set(access.CauseHeader, string(v.cause))
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	fmt.Fprintln(w, v.text)
}

// judge returns the verdict of the function that applies to a request.
func (h *handler) judge(r *http.Request, ofHost func() verdict, ofMember func(m replica.AnyMember, group uint64) verdict) (verdict, error) {
	if h.wholeHost(r) {
		return ofHost(), nil
	}
	m, group, err := h.memberOf(r)
	switch {
	case err == nil:
		return ofMember(m, group), nil
	case errorOf(err).Code == CodeUnavailable:
		return groupStopped, nil
	}
	return verdict{}, err
}

// asProbe makes a route that sends the verdict of a function.
func asProbe(probe func(*handler, http.ResponseWriter, *http.Request) (verdict, error)) func(*handler, http.ResponseWriter, *http.Request) error {
	return func(h *handler, w http.ResponseWriter, r *http.Request) error {
		v, err := probe(h, w, r)
		if err == nil {
			v.send(w)
		}
		return err
	}
}

func (h *handler) getHealth(_ http.ResponseWriter, r *http.Request) (verdict, error) {
	return h.judge(r, h.hostHealth, func(m replica.AnyMember, _ uint64) verdict { return memberHealth(m) })
}

func memberHealth(m replica.AnyMember) verdict {
	if !notify.IsClosed(m.Done()) {
		return passed
	}
	switch err := m.Err(); {
	case errors.Is(err, replica.ErrRemoved):
		return memberRemoved
	case err == nil:
		return memberClosed
	}
	return memberFailed
}

// hostHealth fails if the host is closed, or all its groups have failed.
func (h *handler) hostHealth() verdict {
	if notify.IsClosed(h.host.Done()) {
		return hostClosed
	}
	if slices.ContainsFunc(h.host.Groups(), func(group uint64) bool { return h.host.Member(group) != nil }) {
		return passed
	}
	groups := h.host.Status()
	if len(groups) == 0 || slices.ContainsFunc(groups, func(g replica.GroupStatus) bool { return !hasFailed(g) }) {
		return passed
	}
	return allGroupsFailed
}

func hasFailed(g replica.GroupStatus) bool {
	return g.Stopped != "" && !slices.Contains([]replica.Cause{base.CauseNotStarted, base.CauseClosed, base.CauseRemoved}, g.StoppedCause)
}

func (h *handler) getReady(_ http.ResponseWriter, r *http.Request) (verdict, error) {
	onlyLeader := r.URL.Query().Has("leader")
	if onlyLeader && h.wholeHost(r) {
		return verdict{}, &Error{Code: CodeInvalid}
	}
	return h.judge(r, h.checkHost, func(m replica.AnyMember, _ uint64) verdict {
		s := m.Status()
		switch v := memberHealth(m); {
		case v != passed:
			return v
		case s.Unready != "":
			return whyUnready(&s)
		case len(s.Members) == 0: // Done is closed only when the state machine has returned
			return memberClosed
		case onlyLeader && s.Leader != s.ID:
			return notLeader
		}
		return passed
	})
}

// whyUnready returns the most urgent fact about a member that is not ready.
func whyUnready(s *replica.Status) verdict {
	own, _ := roster(s.Members).byID(s.ID)
	switch {
	case s.NeedsBootstrap:
		return needsBootstrap
	case s.Waiting != "":
		return notJoined
	case s.Removed:
		return memberRemoved
	case s.Split != "":
		return twoClusters
	case own.Diverged:
		return memberDiverged
	case s.FilesMissing:
		return filesMissing
	case own.Full:
		return logFull
	case own.Unfit:
		return memberUnfit
	case s.Leader == 0:
		return leaderUnknown
	}
	return notCaughtUp
}

// checkHost returns whether the host is ready. It remembers whether the groups have caught up.
func (h *handler) checkHost() verdict {
	if v := h.hostHealth(); v != passed {
		return v
	}
	groups := h.host.Status()
	if len(groups) == 0 {
		return noGroups
	}
	v := passed
	switch {
	case slices.ContainsFunc(groups, isReady):
		if !h.warm.Load() && slices.ContainsFunc(groups, isAwaited) {
			v = groupsAwaited
		}
	case slices.ContainsFunc(groups, func(g replica.GroupStatus) bool { return g.NeedsBootstrap }):
		v = needsBootstrap
	default:
		v = noGroupReady
	}
	h.warm.Store(v == passed)
	return v
}

func isReady(g replica.GroupStatus) bool { return g.Stopped == "" && g.Unready == "" }

// isAwaited reports whether a group is not ready, and may become so by waiting.
func isAwaited(g replica.GroupStatus) bool {
	_, t := assess(g)
	serious := slices.Contains([]trouble{stopped, waiting, noMajority, tooFewFit, diverged}, t)
	if g.UnreadyCause == base.CauseLongLeaderless || (g.StoppedCause != base.CauseNotStarted && serious) {
		return false
	}
	return !isReady(g)
}
