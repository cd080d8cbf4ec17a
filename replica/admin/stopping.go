package admin

import (
	"context"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/phrase"
	"github.com/raft/raft/internal/sys/access"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/replica"
)

const (
	// stopPause is the mean time between two checks of a request that waits.
	stopPause = 300 * time.Millisecond
	// stopPermit is how long the others count a member as stopped, after a request that waits has succeeded.
	stopPermit = time.Minute
	// stopSurveys is how often one check asks members that seem well, but do not answer in time.
	stopSurveys = 3
	// surveyedTogether limits how many groups of a Host are surveyed at the same time.
	surveyedTogether = 256
)

// A stopCheck returns why a member or host may not stop, or "".
type stopCheck func(context.Context) string

// getOKToStop lets every request wait, also one with a wrong token: a hook that failed early would let its pod go.
func (h *handler) getOKToStop(w http.ResponseWriter, r *http.Request) (verdict, error) {
	wait, err := duration(r, "timeout", 0)
	if err == nil {
		wait, err = duration(r, "wait", wait)
	}
	if err != nil {
		return "", err
	}
	liftDeadlines(w)
	end, refusal := time.Now().Add(wait), h.guard.checkReserving(r)
	decide := func(subject stopSubject, check stopCheck, lacksFiles func() bool) verdict {
		attempt := check
		if refusal != nil {
			attempt = func(ctx context.Context) string { return h.strangers.share(ctx, subject, check) }
		} else if wait > 0 {
			attempt = func(ctx context.Context) string { return depart(ctx, check) }
		}
		switch {
		case repeatUntil(r.Context(), end, attempt) == "":
			return passed
		case lacksFiles():
			return filesMissing
		}
		return stillNeeded
	}
	v, err := h.judge(r, func() verdict {
		check := h.hostMustStayInTurn
		if refusal != nil {
			check = h.hostMustStay // strangers have their own queue, so that they delay no operator
		}
		return decide(stopSubject{wholeHost: true}, check, func() bool { return h.host.Metrics().FilesMissing > 0 })
	}, func(m replica.AnyMember, group uint64) verdict {
		check := func(ctx context.Context) string { return mustStay(ctx, m) }
		return decide(stopSubject{group: group}, check, func() bool { return m.Status().FilesMissing })
	})
	if v == passed && wait > 0 && refusal != nil && expectsReservation(r) {
		return "", refusal
	}
	return v, err
}

// expectsReservation reports whether the client would take "ok" to mean that the stop is reserved.
func expectsReservation(r *http.Request) bool {
	_, sendsToken := access.Bearer(r)
	return sendsToken || r.URL.Query().Get("reserve") == "true"
}

// repeatUntil repeats an attempt until it succeeds, or the end has come.
// The pauses are random, so that members which wait for the same one do not get their answers together.
func repeatUntil(ctx context.Context, end time.Time, attempt stopCheck) string {
	why := attempt(ctx)
	for why != "" && time.Now().Before(end) {
		delay := min(time.Until(end), stopPause/2+rand.N(stopPause))
		if notify.Sleep(ctx, delay) != nil {
			break
		}
		why = attempt(ctx)
	}
	return why
}

// depart announces a stop, and takes that back if the check finds a reason to stay.
//
// It first checks without an announcement. Otherwise a member that waits in vain would bar changes of the members.
func depart(ctx context.Context, check stopCheck) (why string) {
	why = check(ctx)
	if why != "" {
		return why
	}
	d := &engine.Departure{}
	why = check(context.WithValue(ctx, engine.DepartureKey{}, d))
	if why != "" {
		d.End()
	} else {
		time.AfterFunc(stopPermit, d.End)
	}
	return why
}

// mustStay asks the other members, and returns why this one may not stop, or "". A member that has ended may stop.
func mustStay(ctx context.Context, m replica.AnyMember) (why string) {
	for range stopSurveys {
		reports, heard := m.Survey(ctx), m.Status()
		why = ownReport(reports, heard).MustStay
		if why == "" || heard.MustStay != "" {
			break
		}
	}
	return why
}

// hostMustStayInTurn lets requests take turns, because thousands of surveys are costly.
func (h *handler) hostMustStayInTurn(ctx context.Context) string {
	select {
	case h.surveying <- struct{}{}:
		defer func() { <-h.surveying }()
	case <-ctx.Done():
		return ctx.Err().Error()
	}
	return h.hostMustStay(ctx)
}

// hostMustStay returns why one of the running groups needs this host, or "".
func (h *handler) hostMustStay(ctx context.Context) string {
	groups := h.host.Status()
	if why := neededBy(groups); why != "" {
		return why
	}
	for part := range slices.Chunk(groups, surveyedTogether) {
		var surveys sync.WaitGroup
		for i := range part {
			if m := h.host.Member(part[i].Group); m != nil {
				surveys.Go(func() { part[i].MustStay = mustStay(ctx, m) })
			}
		}
		surveys.Wait()
		if why := neededBy(part); why != "" {
			return why
		}
	}
	return neededBy(h.host.Status()) // a host may have failed since the first survey
}

func neededBy(groups []replica.GroupStatus) string {
	return nameGroups("this host cannot stop safely, because it is needed in ", groups, func(g replica.GroupStatus) string {
		if isLeftOver(g) {
			return ""
		}
		return g.MustStay
	})
}

// isLeftOver reports whether a group has long had no leader, although its hosts run. They have probably removed it.
func isLeftOver(g replica.GroupStatus) bool {
	unreachable := func(m replica.MemberStatus) bool { return m.ID != g.ID && !reachable(m) }
	return g.Unready == phrase.LongWithoutLeader && !slices.ContainsFunc(g.Members, unreachable)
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
