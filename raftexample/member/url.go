package member

import (
	"context"
	"fmt"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/raftnode"
)

// urlPause is the time between attempts to get the current list of members.
const urlPause = time.Second

// checkURL logs a warning if the cluster knows this member by another URL than the one in Config.
// It checks at once against the local data. These may be out of date, so it checks again when there
// is a leader.
func (m *Member) checkURL(ctx context.Context) {
	if raftnode.CheckPeerURL(m.cfg.self().URL) != nil {
		return // others cannot reach this URL; Config.checkPeerURL has already warned about it
	}
	if stored := find(m.node.Members(), m.cfg.ID).URL; stored != "" && stored != m.cfg.self().URL {
		m.log.Warn("this member's URL in --cluster differs from its stored URL; once a leader is known, this member logs the "+
			"command that registers the new URL. If other members have moved too, start all members with the new URLs in "+
			"--cluster",
			"stored", stored, "own", m.cfg.self().URL)
	}
	if _, err := m.node.WaitLeader(ctx); err != nil {
		return // the member is stopping
	}
	checked, done := context.WithCancel(ctx)
	defer done()
	notify.Every(checked.Done(), urlPause, func() {
		if err := m.node.Barrier(checked); err != nil {
			m.log.Debug("cannot yet compare this member's URL with the one registered in the cluster; retrying", "err", err)
			return
		}
		m.compareURL(m.node.Members())
		done()
	})
}

// compareURL logs a warning if this member's URL in the list differs from its configured URL.
func (m *Member) compareURL(members []api.Member) {
	own := m.cfg.self().URL
	known := find(members, m.cfg.ID)
	if known.ID == 0 || known.URL == own {
		return
	}
	move := fmt.Sprintf("raftexample members add %d %s", m.cfg.ID, own)
	if known.Role == api.RoleLearner {
		move += " --learner"
	}
	m.log.Warn("the cluster has a different URL registered for this member: restart the member with that URL, "+
		"or run the logged command to register the new one",
		"theirs", known.URL, "own", own, "command", move)
}

// movedTicks is the number of ticks between calls of lookElsewhere. With the default tick, this
// interval equals dialTimeout. So an attempt to connect can finish before the next call switches to
// the other URL.
const movedTicks = 20

// lookElsewhere helps to reach members whose URLs have changed. If a peer's URL in Config.Cluster
// differs from its URL in the log, the transport tries both in turn until it connects. Trying a
// wrong URL is safe, because the handshake checks the peer's id.
//
// The URLs in the log are not enough, because only a leader can update them. If a majority moves at
// the same time, the members cannot reach each other at the old URLs, and so cannot elect a leader.
func (m *Member) lookElsewhere() {
	members := m.node.Members()
	for _, p := range m.transport.Stats().Peers {
		logged, given := find(members, p.ID).URL, find(m.cfg.Cluster, p.ID).URL
		if logged == "" || given == "" || logged == given || p.Control.Active {
			continue
		}
		next := given
		if p.URL == given {
			next = logged
		}
		if err := m.transport.UpdatePeer(p.ID, next); err != nil {
			m.log.Debug("cannot switch to a peer's alternative URL", "id", p.ID, "url", next, "err", err)
		}
	}
}

// membersAsReached returns all members. A connected member has the URL that the transport uses for
// it. Any other member has its URL from the log.
func (m *Member) membersAsReached() []api.Member {
	members := m.node.Members()
	for _, p := range m.transport.Stats().Peers {
		for i := range members {
			if members[i].ID == p.ID && p.Control.Active {
				members[i].URL = p.URL
			}
		}
	}
	return members
}
