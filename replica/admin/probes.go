package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raft/raft/internal/advice"
	"github.com/raft/raft/replica"
)

// probeTime limits a probe. Kubernetes waits for a second.
const probeTime = 700 * time.Millisecond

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
	if problem != "" && h.guard.check(r, reading) != nil {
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
	select {
	case <-host.Done():
		return replica.ErrClosed.Error()
	default:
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
	return g.Stopped != "" && g.Stopped != notStarted && g.Stopped != "closed" && !strings.Contains(g.Stopped, replica.ErrRemoved.Error())
}

func (h *handler) getReady(w http.ResponseWriter, r *http.Request) error {
	ctx, cancel := context.WithTimeout(r.Context(), probeTime)
	defer cancel()
	onlyLeader := r.URL.Query().Has("leader")
	if onlyLeader && h.wholeHost(r) {
		return errorf(CodeInvalid, "each group of a Host has its own leader: choose one, with the parameter group=N")
	}
	return h.probe(w, r, func() string { return h.warmup.unready(ctx, h.host) }, func(m replica.AnyMember) string {
		problem := unready(ctx, m)
		if problem == "" && onlyLeader {
			if s := m.Status(); s.Leader != s.ID {
				return "this member does not lead"
			}
		}
		return problem
	})
}

// unready returns why a member is not ready, or "".
func unready(ctx context.Context, m replica.AnyMember) string {
	own := m.Status()
	self, known := roster(own.Members).byID(own.ID)
	switch {
	case ended(m) != "":
		return ended(m)
	case own.Waiting != "":
		return "this member does not take part yet: " + own.Waiting
	case !known || !self.Voter && !self.NonVoter:
		return "this member is being added, and has not caught up yet"
	case self.Diverged:
		return "this member has another state than most members"
	case own.Leader == 0:
		return "this member knows no leader"
	}
	goal, problem := leaderCommitted(ctx, m, own)
	if problem != "" {
		return problem
	}
	// A follower of a resting group learns late that the last entries are committed. It is enough that it has them.
	for own = m.Status(); own.LastIndex < goal || own.Applied < min(goal, own.Committed); own = m.Status() {
		if !pause(ctx, 10*time.Millisecond) {
			return fmt.Sprintf("this member is catching up: it has applied %s of %s entries", advice.Number(own.Applied), advice.Number(goal))
		}
	}
	return ""
}

// leaderCommitted returns the commit index of the leader. A follower's own index does not show how much it lacks.
func leaderCommitted(ctx context.Context, m replica.AnyMember, own replica.Status) (index uint64, problem string) {
	if own.Leader == own.ID {
		return own.Committed, ""
	}
	ctx, cancel := context.WithTimeout(ctx, probeTime*2/3) // a third member may hang
	defer cancel()
	for _, r := range m.Survey(ctx) {
		if r.ID == own.Leader && r.Leader == r.ID {
			if self, _ := roster(r.Members).byID(own.ID); self.Diverged { // after a restart, this member may not know it yet
				return 0, "this member had another state than most members at the last comparison: replace it, or verify again"
			}
			return r.Committed, ""
		} else if r.ID == own.Leader {
			return 0, "the leader has stepped down"
		}
	}
	leader, _ := roster(m.Status().Members).byID(own.Leader)
	return 0, "the leader does not answer: " + whySilent(leader)
}

// checkedTogether limits how many groups are checked at the same time.
const checkedTogether = 256

// warmup remembers which groups of a Host have caught up, so that one probe goes on where the last has ended.
type warmup struct {
	mu       sync.Mutex
	caughtUp map[uint64]bool
	over     bool
}

// unready returns why a host is not ready, or "".
func (w *warmup) unready(ctx context.Context, host *replica.Host) string {
	if why := hostEnded(host); why != "" {
		return why
	}
	groups := host.Status()
	if len(groups) == 0 {
		return "this host has no groups"
	}
	if !slices.ContainsFunc(groups, func(g replica.GroupStatus) bool { return g.Leader != 0 }) {
		g, _ := assess(groups[0])
		return fmt.Sprintf("no group of this host has a leader; group %d: %s", g.Group, g.Problem)
	}
	pending := w.pending(groups)
	problems := make([]string, len(pending))
	var checking sync.WaitGroup
	free := make(chan struct{}, checkedTogether)
	for i, group := range pending {
		m := host.Member(group)
		if problems[i] = notStarted; m == nil {
			continue
		}
		free <- struct{}{}
		checking.Go(func() {
			defer func() { <-free }()
			if problems[i] = "not checked yet"; !isLate(ctx) {
				problems[i] = unready(ctx, m)
			}
		})
	}
	checking.Wait()
	return w.note(pending, problems)
}

// isLate reports whether too little time is left to ask a leader.
func isLate(ctx context.Context) bool {
	deadline, _ := ctx.Deadline()
	return ctx.Err() != nil || time.Until(deadline) < probeTime/4
}

// pending returns the groups that the host still has to wait for.
func (w *warmup) pending(groups []replica.GroupStatus) (pending []uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, g := range groups {
		if w.over || w.caughtUp[g.Group] {
			continue
		}
		if _, t := assess(g); g.Stopped == notStarted || t != stopped && t != waiting && t != noMajority && t != diverged {
			pending = append(pending, g.Group)
		}
	}
	return pending
}

// note records the result for each group, and describes the problems.
func (w *warmup) note(groups []uint64, problems []string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.caughtUp == nil {
		w.caughtUp = map[uint64]bool{}
	}
	left, last := 0, 0
	for i, group := range groups {
		if problems[i] == "" {
			w.caughtUp[group] = true
		} else {
			left, last = left+1, i
		}
	}
	if left > 0 {
		return "waiting for " + some(left, groups[last], problems[last])
	}
	w.over, w.caughtUp = true, nil
	return ""
}
