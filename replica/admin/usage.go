package admin

import (
	"context"
	"sync"
	"time"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/replica"
)

// usageTime limits the wait for the Usage of other hosts.
const usageTime = 500 * time.Millisecond

func usageOf(u *replica.Usage) *Usage {
	if u == nil {
		return nil
	}
	return &Usage{
		UptimeSeconds:      u.Uptime.Seconds(),
		Commands:           u.Commands,
		CommandSeconds:     u.CommandTime.Seconds(),
		LogWrites:          u.LogWrites,
		LogSeconds:         u.LogTime.Seconds(),
		LogSize:            u.LogSize,
		DiskFree:           u.DiskFree,
		DiskSize:           u.DiskSize,
		CountsTransactions: u.CountsTransactions,
		Transactions:       u.Transactions,
		TransactionSeconds: u.TransactionTime.Seconds(),
	}
}

// askForUsage sets the Usage of hosts. All members on a host report the same, so it surveys at most one group for each host.
func (h *handler) askForUsage(ctx context.Context, hosts []Member, groups []replica.GroupStatus) {
	ctx, cancel := context.WithTimeout(withDiskTest(ctx, engine.SkipTests), usageTime)
	defer cancel()
	chosen := covering(groups)
	reports := make([][]replica.Status, len(chosen))
	var surveys sync.WaitGroup
	for i, group := range chosen {
		if m := h.host.Member(group); m != nil {
			surveys.Go(func() { reports[i] = m.Survey(ctx) })
		}
	}
	surveys.Wait()
	for i, host := range hosts {
		for _, ofGroup := range reports {
			if r := reportOf(ofGroup, uint64(host.ID)); r != nil && r.Usage != nil {
				hosts[i].Usage = usageOf(r.Usage)
			}
		}
	}
}

// covering returns a few groups that together have a member on each host that answers.
func covering(groups []replica.GroupStatus) (chosen []uint64) {
	covered := map[uint64]bool{}
	for _, g := range groups {
		before := len(covered)
		for _, m := range g.Members {
			if g.Waiting == "" && answers(&g.Status, m) {
				covered[m.ID] = true
			}
		}
		if len(covered) > before {
			chosen = append(chosen, g.Group)
		}
	}
	return chosen
}

// behind returns how far an index is behind a goal.
func behind(index, goal uint64) uint64 { return goal - min(index, goal) }

// lagOf returns Member.Lag, from the reports of the leader and of the member. Either may be nil.
func lagOf(id uint64, leader, said *replica.Status) *uint64 {
	if leader == nil {
		return nil
	}
	tracked, _ := roster(leader.Members).byID(id)
	unstored := behind(tracked.Match, leader.Committed)
	switch {
	case said != nil:
		// The plain difference also counts the entries that were committed between the two reports.
		return new(min(behind(said.Applied, leader.Committed), unstored+behind(said.Applied, said.LastIndex)))
	case tracked.Match == 0 && tracked.Voter: // the leader does not know its log
		return nil
	}
	return &unstored
}

// lagsOfHosts returns Member.Lag of each host for which it is known.
func lagsOfHosts(groups []replica.GroupStatus) map[uint64]uint64 {
	lags := map[uint64]uint64{}
	for _, g := range groups {
		for _, m := range g.Members {
			if m.ID == g.ID && g.Leader != 0 {
				lags[m.ID] += behind(g.Applied, g.Committed)
			} else if m.Match > 0 {
				lags[m.ID] += behind(m.Match, g.Committed)
			}
		}
	}
	return lags
}
