package admin

import (
	"fmt"
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/replica"
)

// whyNoSpare continues the words "tolerates no failure". It returns "" if failed voters are the whole reason. fit
// has the ids of the others. The first report is that of the asked member.
func whyNoSpare(spare, voters int, fit []uint64, reports ...replica.Status) string {
	switch {
	case spare != 0:
		return ""
	case voters == 1:
		return ", because it has only one voter"
	case voters == 2:
		return ", because it has only two voters"
	case len(fit) <= voters/2+1:
		return ""
	case slices.Contains(reports[0].NoticeCauses, base.CauseStopReserved):
		return ", because a member has reserved a stop"
	case !slices.ContainsFunc(reports, func(r replica.Status) bool { return r.Leader != 0 }):
		return ", because no leader is known"
	}
	for _, r := range reports {
		members := roster(r.Members)
		at := slices.IndexFunc(members, func(m replica.MemberStatus) bool { return slices.Contains(fit, m.ID) && !reachable(m) })
		if slices.Contains(fit, r.ID) && at >= 0 {
			return fmt.Sprintf(", because member %s has no contact with member %s", members.name(r.ID), members.name(members[at].ID))
		}
	}
	// The reports show no joint configuration, no first dial that is under way, and on a Host no links between other hosts.
	return ", because a connection between two voters is missing, as just after a restart, or drops large packets, or the membership is changing"
}

// whyNoSpareOnHost is whyNoSpare for the first of the weakest groups.
func whyNoSpareOnHost(spare int, statuses []replica.GroupStatus) string {
	at := slices.IndexFunc(statuses, func(s replica.GroupStatus) bool { return s.Spare == 0 && s.Stopped == "" && s.Waiting == "" })
	if at < 0 {
		return ""
	}
	s := &statuses[at].Status
	voters, fit := 0, []uint64{}
	for _, m := range s.Members {
		if m.Voter {
			voters++
		}
		if m.Voter && answers(s, m) && !m.Unfit {
			fit = append(fit, m.ID)
		}
	}
	return whyNoSpare(spare, voters, fit, *s)
}
