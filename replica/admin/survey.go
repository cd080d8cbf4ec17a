package admin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/replica"
)

const (
	// surveyTime limits the wait for the reports of other members. It is enough for three surveys at the default Tick.
	surveyTime = 1600 * time.Millisecond
	// surveyPause lies between two surveys.
	surveyPause = 50 * time.Millisecond
)

// withDiskTest says how surveys treat the disks, unless ctx says that already.
func withDiskTest(ctx context.Context, test engine.DiskTest) context.Context {
	if ctx.Value(engine.DiskTestKey{}) != nil {
		return ctx
	}
	return context.WithValue(ctx, engine.DiskTestKey{}, test)
}

// look asks all members. It asks again after a late answer, a handover or a restart, which are no cause for alarm.
func look(ctx context.Context, m replica.AnyMember) *view {
	ctx, cancel := context.WithTimeout(withDiskTest(ctx, engine.SkipDisks), surveyTime)
	defer cancel()
	earlier := &view{}
	for {
		reports := m.Survey(ctx)
		own := ownReport(reports, m.Status())
		for _, r := range earlier.reports {
			if known, is := roster(own.Members).byID(r.ID); is && seemsWell(known) && reportOf(reports, r.ID) == nil {
				reports = append(reports, r)
			}
		}
		v := newView(own, reports)
		if ctx.Err() != nil && len(v.reports) <= len(earlier.reports) {
			return earlier // this survey was cut short, so its Spare and MustStay take the pending answers for lost
		}
		unsettled := v.awaitsAnswer() || v.electing() || v.connecting() || v.arriving() || v.comparing()
		if !unsettled || notify.Sleep(ctx, surveyPause) != nil {
			return v
		}
		earlier = v
	}
}

func seemsWell(m replica.MemberStatus) bool { return reachable(m) && !m.Unfit }

func (v *view) awaitsAnswer() bool {
	owesReport := func(m replica.MemberStatus) bool { return seemsWell(m) && v.report(m.ID) == nil }
	return v.own.Waiting == "" && slices.ContainsFunc(v.own.Members, owesReport)
}

// connecting reports whether a member has answered, although another one has no connection to it yet.
func (v *view) connecting() bool {
	return slices.ContainsFunc(v.reports, func(r replica.Status) bool {
		return slices.ContainsFunc(r.Members, func(to replica.MemberStatus) bool {
			return to.LastError != "" && to.Silent == 0 && v.report(to.ID) != nil
		})
	})
}

// arriving reports whether a member is not ready yet, although nothing is known to be wrong with it.
func (v *view) arriving() bool {
	return slices.ContainsFunc(v.members, func(m replica.MemberStatus) bool { return v.member(m).State == StateUnready })
}

// comparing reports whether the members disagree on who has diverged. Each ends a comparison by itself, so some
// may still report the one before.
func (v *view) comparing() bool {
	return slices.ContainsFunc(v.reports, func(r replica.Status) bool {
		return slices.ContainsFunc(r.Members, func(m replica.MemberStatus) bool {
			own, known := roster(v.own.Members).byID(m.ID)
			return known && (own.Diverged != m.Diverged || own.Disputed != m.Disputed)
		})
	})
}

// electing reports whether the leader is changing in the usual time. Members stay ready meanwhile.
func (v *view) electing() bool {
	return v.leader == 0 && len(v.own.Members) > 0 && v.own.Unready == "" && v.own.Spare >= 0
}

// spare returns how many voters may fail. A member that is not ready may lack the latest changes, or most links, and
// one without a leader reports no spare. Then one that is ready and has a leader knows better.
func (v *view) spare() int {
	readyWithLeader := func(r replica.Status) bool { return r.Unready == "" && r.Leader != 0 }
	if at := slices.IndexFunc(v.reports, readyWithLeader); at >= 0 && !readyWithLeader(v.own) {
		return v.reports[at].Spare
	}
	return v.own.Spare
}

// ownReport returns the entry of the asking member in its survey. Unlike its plain status, that takes the answers into account.
func ownReport(reports []replica.Status, plain replica.Status) replica.Status {
	return *cmp.Or(reportOf(reports, plain.ID), &plain)
}

// reportOf returns the report of a member, or nil.
func reportOf(reports []replica.Status, id uint64) *replica.Status {
	if at := slices.IndexFunc(reports, func(r replica.Status) bool { return r.ID == id }); at >= 0 {
		return &reports[at]
	}
	return nil
}

// view holds what the members have reported.
type view struct {
	own     replica.Status
	reports []replica.Status // of the members that have answered, with own first
	members roster           // according to the member that knows best
	leader  uint64
	term    uint64
}

func newView(own replica.Status, reports []replica.Status) *view {
	v := &view{own: own, reports: []replica.Status{own}}
	best := own
	for _, r := range reports {
		if r.ID == own.ID {
			continue
		}
		v.reports = append(v.reports, r)
		if len(r.Members) > 0 && r.Committed > best.Committed {
			best = r
		}
	}
	v.members = best.Members
	for _, r := range v.reports {
		v.term = max(v.term, r.Term)
	}
	for _, r := range v.reports {
		// Followers still name a leader for a while after it has failed or stepped down.
		if r.Leader != 0 && r.Term == v.term && v.stillLeads(r.Leader) {
			v.leader = r.Leader
		}
	}
	return v
}

// stillLeads reports whether a member says that it leads. Without its report, another member must hear it.
func (v *view) stillLeads(id uint64) bool {
	if said := v.report(id); said != nil {
		return said.Leader == said.ID
	}
	return v.heardBy(id) != nil
}

// report returns what a member has said, or nil.
func (v *view) report(id uint64) *replica.Status { return reportOf(v.reports, id) }

// heardBy returns the report of a member that is in contact with the given one, or nil. So a member counts
// as up if only the asked member cannot reach it.
func (v *view) heardBy(id uint64) *replica.Status {
	for i, r := range v.reports {
		if m, _ := roster(r.Members).byID(id); m.Active && reachable(m) {
			return &v.reports[i]
		}
	}
	return nil
}

func reachable(m replica.MemberStatus) bool { return m.LastError == "" && m.Silent == 0 }
