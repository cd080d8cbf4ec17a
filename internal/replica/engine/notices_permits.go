package engine

import (
	"slices"

	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/raftpb"
)

// A follower that both proposes and waits for changes may base its next command on that of another member. So the leader
// sends it permits for all entries, which are a round trip earlier than a notice.

// eagerTicks is how long a proposal or a FrameAwaits counts.
const eagerTicks = 2 * ElectionTicks

// watcher is a follower that has sent a FrameAwaits. The times are ticks.
type watcher struct{ id, awaitsUntil, proposesUntil uint64 }

func (c *notices) watcher(id uint64) *watcher {
	for i := range c.watchers {
		if c.watchers[i].id == id {
			return &c.watchers[i]
		}
	}
	return nil
}

func (c *notices) noteWatcher(id, now uint64) {
	if c.watcher(id) == nil {
		c.watchers = append(c.watchers, watcher{id: id})
	}
	c.watcher(id).awaitsUntil = now + eagerTicks
}

// noteProposal is called with each forwarded proposal. Its sender says whether permits suit the cluster.
func (c *notices) noteProposal(m *raftpb.Message, now uint64) {
	if w := c.watcher(m.From); w != nil && m.FollowerCommit {
		w.proposesUntil = now + eagerTicks
	}
}

// permitWatchers is called before each Ready.
func (c *notices) permitWatchers(n *node) {
	e := n.engine
	if len(c.watchers) == 0 || e.anyFull { // see Group.send
		return
	}
	c.watchers = unlessEmpty(slices.DeleteFunc(c.watchers, func(w watcher) bool { return e.now >= w.awaitsUntil }))
	for _, w := range c.watchers {
		if e.now < w.proposesUntil {
			hooks.Of(n.rn).PermitAll(w.id)
		}
	}
}
