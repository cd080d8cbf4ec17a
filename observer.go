package raft

import (
	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/raftpb"
)

// startObserver returns nil unless the member is watched.
func (c *Config) startObserver(hs *raftpb.HardState, cs *raftpb.ConfState) hooks.Observer {
	if c.Observer == nil {
		return nil
	}
	return c.Observer(hooks.Start{
		ID: c.ID, Storage: c.Storage, HardState: hs, ConfState: cs, Applied: c.Applied, ElectionTick: c.ElectionTick,
		BackgroundFetch: c.BackgroundFetch,
	})
}

func (r *raft) observeOffer(rd *Ready) {
	r.observer.Offered(hooks.Ready{
		HardState: rd.HardState, Entries: rd.Entries, Snapshot: rd.Snapshot, CommittedEntries: rd.CommittedEntries,
		Messages: rd.Messages, MustSync: rd.MustSync, Mark: rd.Mark, Leads: r.state == StateLeader,
		Role: r.state.String(), Lead: r.lead,
	})
}

func (r *raft) observeAwaitedFetches() {
	if !r.cfg.BackgroundFetch {
		return
	}
	var members []uint64
	if r.needsFetchToApply() || r.log.applying.orEmpty().fetch != (Fetch{}) {
		members = append(members, None)
	}
	if r.leader != nil {
		for i := range r.leader.table {
			if pr := &r.leader.table[i]; pr.Fetching {
				members = append(members, pr.ID)
			}
		}
	}
	r.observer.FetchesAwaited(members)
}
