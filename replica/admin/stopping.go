package admin

import (
	"context"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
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

// A stopCheck returns why a member or host may not stop. Any text refuses the stop, whatever its cause.
type stopCheck func(context.Context) base.Reason

// unchecked refuses a stop because the check has failed.
func unchecked(err error) base.Reason { return base.Because(base.CauseNeeded, err.Error()) }

// getOKToStop lets every request wait, also one with a wrong token: a hook that failed early would let its pod go.
func (h *handler) getOKToStop(w http.ResponseWriter, r *http.Request) (verdict, error) {
	wait, err := duration(r, "timeout", 0)
	if err == nil {
		wait, err = duration(r, "wait", wait)
	}
	if err != nil {
		return verdict{}, err
	}
	liftDeadlines(w)
	end, refusal := time.Now().Add(wait), h.guard.checkReserving(r)
	decide := func(subject stopSubject, check stopCheck, lacksFiles func() bool) verdict {
		attempt := check
		if refusal != nil {
			attempt = func(ctx context.Context) base.Reason { return h.strangers.share(ctx, subject, check) }
		} else if wait > 0 {
			attempt = func(ctx context.Context) base.Reason { return depart(ctx, check) }
		}
		switch {
		case repeatUntil(r.Context(), end, attempt).Text == "":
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
		check := func(ctx context.Context) base.Reason { return mustStay(ctx, m) }
		return decide(stopSubject{group: group}, check, func() bool { return m.Status().FilesMissing })
	})
	if v == passed && wait > 0 && refusal != nil && expectsReservation(r) {
		return verdict{}, refusal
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
func repeatUntil(ctx context.Context, end time.Time, attempt stopCheck) base.Reason {
	why := attempt(ctx)
	for why.Text != "" && time.Now().Before(end) {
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
func depart(ctx context.Context, check stopCheck) (why base.Reason) {
	why = check(ctx)
	if why.Text != "" {
		return why
	}
	d := &engine.Departure{}
	why = check(context.WithValue(ctx, engine.DepartureKey{}, d))
	if why.Text != "" {
		d.End()
	} else {
		time.AfterFunc(stopPermit, d.End)
	}
	return why
}

// mustStay asks the other members, and returns why this one may not stop, if so. A member that has ended may stop.
func mustStay(ctx context.Context, m replica.AnyMember) (why base.Reason) {
	ctx = withDiskTest(ctx, engine.AwaitDisks)
	for range stopSurveys {
		reports, heard := m.Survey(ctx), m.Status()
		own := ownReport(reports, heard)
		why = base.Because(own.MustStayCause, own.MustStay)
		if why.Text == "" || heard.MustStay != "" {
			break
		}
	}
	return why
}

// hostMustStayInTurn lets requests take turns, because thousands of surveys are costly.
func (h *handler) hostMustStayInTurn(ctx context.Context) base.Reason {
	select {
	case h.surveying <- struct{}{}:
		defer func() { <-h.surveying }()
	case <-ctx.Done():
		return unchecked(ctx.Err())
	}
	return h.hostMustStay(ctx)
}

// hostMustStay returns why one of the running groups needs this host, if one does.
func (h *handler) hostMustStay(ctx context.Context) base.Reason {
	groups := h.host.Status()
	if why := neededBy(groups); why.Text != "" {
		return why
	}
	for part := range slices.Chunk(groups, surveyedTogether) {
		var surveys sync.WaitGroup
		for i := range part {
			if m := h.host.Member(part[i].Group); m != nil {
				surveys.Go(func() { part[i].MustStay, part[i].MustStayCause = mustStay(ctx, m).Parts() })
			}
		}
		surveys.Wait()
		if why := neededBy(part); why.Text != "" {
			return why
		}
	}
	return neededBy(h.host.Status()) // a host may have failed since the first survey
}

// neededBy counts the groups that need this host, and gives the reason of the first.
func neededBy(groups []replica.GroupStatus) base.Reason {
	n, first := 0, replica.GroupStatus{}
	for _, g := range slices.Backward(groups) {
		if g.MustStay != "" && !isLeftOver(g) {
			n, first = n+1, g
		}
	}
	if n == 0 {
		return base.Reason{}
	}
	return base.Because(first.MustStayCause, "this host cannot stop safely, because it is needed in "+some(n, first.Group, first.MustStay))
}

// isLeftOver reports whether a group has long had no leader, although its hosts run. They have probably removed it.
func isLeftOver(g replica.GroupStatus) bool {
	unreachable := func(m replica.MemberStatus) bool { return m.ID != g.ID && !reachable(m) }
	return g.UnreadyCause == base.CauseLongLeaderless && !slices.ContainsFunc(g.Members, unreachable)
}
