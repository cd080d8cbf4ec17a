package admin

import (
	"context"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/raft/raft/internal/notify"
	"github.com/raft/raft/internal/phrase"
	"github.com/raft/raft/internal/replica/engine"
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

func (h *handler) getOKToStop(w http.ResponseWriter, r *http.Request) error {
	wait, err := duration(r, "timeout", 0)
	if err == nil {
		wait, err = duration(r, "wait", wait)
	}
	if err != nil {
		return err
	}
	liftDeadlines(w)
	ctx, end := r.Context(), time.Now().Add(wait)
	repeat := func(check func(context.Context) string) string {
		if wait == 0 {
			return check(ctx)
		}
		return departBy(ctx, end, check)
	}
	return h.probe(w, r,
		func() string { return repeat(h.hostMustStay) },
		func(m replica.AnyMember) string {
			return repeat(func(ctx context.Context) string { return mustStay(ctx, m) })
		})
}

// departBy repeats depart until it succeeds, or the end has come.
// The pauses are random, so that members which wait for the same one do not get their answers together.
func departBy(ctx context.Context, end time.Time, check func(context.Context) string) string {
	why := depart(ctx, check)
	for why != "" && time.Now().Before(end) {
		delay := min(time.Until(end), stopPause/2+rand.N(stopPause))
		if notify.Sleep(ctx, delay) != nil {
			break
		}
		why = depart(ctx, check)
	}
	return why
}

// depart announces a stop, and takes that back if the check finds a reason to stay.
//
// It first checks without an announcement. Otherwise a member that waits in vain would bar changes of the members.
func depart(ctx context.Context, check func(context.Context) string) (why string) {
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

// hostMustStay returns why one of the running groups needs this host, or "".
func (h *handler) hostMustStay(ctx context.Context) string {
	// Anyone may ask, and thousands of surveys are costly. So requests take turns.
	select {
	case h.surveying <- struct{}{}:
		defer func() { <-h.surveying }()
	case <-ctx.Done():
		return ctx.Err().Error()
	}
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
