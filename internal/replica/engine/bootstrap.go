package engine

import (
	"github.com/raft/raft/internal/replica/belonging"
)

// Bootstrap lets this member begin a new cluster, if it is new.
func (g *Group) Bootstrap() { g.belong(belonging.Requested{}) }

// Bootstrap is like Group.Bootstrap, for all present and later groups.
func (e *Engine) Bootstrap() {
	if !e.cfg.Requested {
		e.cfg.Requested = true
		e.tellAll(belonging.Requested{})
	}
}

// noteHeld is called when a member takes part. The first one shows that the host runs on the directory that is meant
// for it, so its other groups need no request.
func (e *Engine) noteHeld() {
	if e.cfg.Many && !e.cfg.Requested {
		e.out.Effects = append(e.out.Effects, GroupHeld{})
	}
}
