package admin

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"github.com/raft/raft/internal/notify"
	"github.com/raft/raft/internal/phrase"
	"github.com/raft/raft/replica"
)

// answerProbe answers with the problem, or with "ok" if that is empty.
func answerProbe(w http.ResponseWriter, problem string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if problem != "" {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	fmt.Fprintln(w, cmp.Or(problem, "ok"))
}

// probe answers with the problem that one of the functions finds. With Options.Private, strangers do not learn which.
func (h *handler) probe(w http.ResponseWriter, r *http.Request, ofHost func() string, ofMember func(replica.AnyMember) string) error {
	var problem string
	if h.wholeHost(r) {
		problem = ofHost()
	} else if m, _, err := h.memberOf(r); err == nil {
		problem = ofMember(m)
	} else if errorOf(err).Code == CodeUnavailable {
		problem = err.Error()
	} else {
		return err
	}
	if problem != "" && h.guard.check(r, measuring) != nil && !h.guard.admitted(r) {
		problem = "not ok"
	}
	answerProbe(w, problem)
	return nil
}

func (h *handler) getHealth(w http.ResponseWriter, r *http.Request) error {
	return h.probe(w, r, func() string { return hostEnded(h.host) }, ended)
}

// hostEnded returns why a host is closed or all its groups have failed, or "".
func hostEnded(host *replica.Host) string {
	if notify.IsClosed(host.Done()) {
		return replica.ErrClosed.Error()
	}
	if slices.ContainsFunc(host.Groups(), func(group uint64) bool { return host.Member(group) != nil }) {
		return ""
	}
	groups := host.Status()
	if len(groups) == 0 || slices.ContainsFunc(groups, func(g replica.GroupStatus) bool { return !hasFailed(g) }) {
		return ""
	}
	return fmt.Sprintf("all groups have failed, such as group %d: %s", groups[0].Group, groups[0].Stopped)
}

func hasFailed(g replica.GroupStatus) bool {
	return g.Stopped != "" &&
		g.Stopped != phrase.NotStarted &&
		g.Stopped != phrase.Closed &&
		!phrase.Removed.In(g.Stopped)
}

func (h *handler) getReady(w http.ResponseWriter, r *http.Request) error {
	onlyLeader := r.URL.Query().Has("leader")
	if onlyLeader && h.wholeHost(r) {
		return errorf(CodeInvalid, "each group of a Host has its own leader: choose one, with the parameter group=N")
	}
	return h.probe(w, r, h.checkHost, func(m replica.AnyMember) string {
		s := m.Status()
		problem := cmp.Or(ended(m), s.Unready)
		switch {
		case problem == "" && len(s.Members) == 0: // Done is closed only when the machine has returned
			return "this member is shutting down"
		case problem == "" && onlyLeader && s.Leader != s.ID:
			return "this member is not the leader"
		}
		return problem
	})
}

// checkHost returns why the host is not ready, or "". It remembers whether the groups have caught up.
func (h *handler) checkHost() string {
	if why := hostEnded(h.host); why != "" {
		return why
	}
	groups := h.host.Status()
	if len(groups) == 0 {
		return "this host has no groups"
	}
	var why string
	if !slices.ContainsFunc(groups, func(g replica.GroupStatus) bool { return unready(g) == "" }) {
		why = nameGroups("no group of this host has a leader and is ready: ", groups, unready)
	} else if !h.warm.Load() {
		why = nameGroups("waiting for ", groups, awaited)
	}
	h.warm.Store(why == "")
	return why
}

func unready(g replica.GroupStatus) string { return cmp.Or(g.Stopped, g.Unready) }

// awaited is like unready, but leaves out a group that would not become ready by waiting.
func awaited(g replica.GroupStatus) string {
	_, t := assess(g)
	serious := slices.Contains([]trouble{stopped, waiting, noMajority, tooFewFit, diverged}, t)
	if g.Unready == phrase.LongWithoutLeader || (g.Stopped != phrase.NotStarted && serious) {
		return ""
	}
	return unready(g)
}

// nameGroups describes the groups that have a problem, after a prefix. It returns "" if none has one.
func nameGroups(prefix string, groups []replica.GroupStatus, problem func(replica.GroupStatus) string) string {
	n, first := 0, replica.GroupStatus{}
	for _, g := range slices.Backward(groups) {
		if problem(g) != "" {
			n, first = n+1, g
		}
	}
	if n == 0 {
		return ""
	}
	return prefix + some(n, first.Group, problem(first))
}
