package engine

import (
	"maps"
	"slices"

	"github.com/raft/raft/internal/replica/wire"
)

// remotes is what an engine knows of the directories and versions of other hosts.
type remotes struct {
	// dirs returns the durable directory id of a host, or "".
	dirs func(host uint64) string
	// contacts describes the connections to a host.
	contacts contacts
	// logged is the last reason for waiting that a new member has logged, at the tick loggedAt.
	logged   string
	loggedAt uint64
	// features holds the features of this host, and of those whose directory ids are stored.
	features map[uint64]wire.Features
	// dialed holds the host that has last answered at the address that a Config or a log names.
	dialed map[uint64]*wire.Remote
	claim  *claim // see Engine.claim
	// storing are the hosts whose directory ids are being stored. waiting holds the groups that need
	// them, and the hosts with which each goes on afterwards.
	storing idSet
	waiting map[*Group]idSet
}

// dirOf returns the durable directory id of a host, or "".
func (e *Engine) dirOf(id uint64) string {
	if id == e.self {
		return e.dirID
	}
	return e.remotes.dirs(id)
}

// hasGreeted reports whether a host with the stored directory id has connected since the start.
func (e *Engine) hasGreeted(id uint64) bool {
	_, greeted := e.remotes.features[id]
	return greeted
}

// supports reports whether a host is known to have a feature.
func (e *Engine) supports(id uint64, f wire.Features) bool { return e.remotes.features[id].Has(f) }

// lacks reports whether a host is known to lack a feature.
func (e *Engine) lacks(id uint64, f wire.Features) bool {
	return e.hasGreeted(id) && !e.supports(id, f)
}

// proven reports whether a frame comes from the host that its id stands for: it has the stored
// directory id, or this host has found it at its address. Hosts of other clusters use the same ids.
func (e *Engine) proven(f *wire.Frame) bool {
	there := e.remotes.dialed[f.From]
	return f.Known || there != nil && there.DirID == f.Remote.DirID
}

// storeDirs reports whether this host has stored directory ids for all these members of g. If not, it
// begins to store the given ones. Afterwards g goes on with its admission, or with the host `then`.
func (e *Engine) storeDirs(g *Group, then uint64, dirs map[uint64]string) (stored bool) {
	r, missing := &e.remotes, map[uint64]string{}
	stored = true
	for id, dir := range dirs {
		if e.dirOf(id) != "" {
			continue
		}
		if stored = false; !r.storing.has(id) {
			r.storing.add(id)
			missing[id] = dir
		}
	}
	if len(missing) > 0 {
		e.out.Effects = append(e.out.Effects, SaveDirs{Dirs: missing})
	}
	if !stored {
		if r.waiting == nil {
			r.waiting = map[*Group]idSet{}
		}
		hosts := r.waiting[g]
		hosts.add(then)
		r.waiting[g] = hosts
	}
	return stored
}

// DirsSaved handles the end of an effect saveDirs. After an error, the groups try again when their
// introductions are repeated.
func (e *Engine) DirsSaved(dirs map[uint64]string, err error) {
	for id := range dirs {
		e.remotes.storing.remove(id)
	}
	if len(e.remotes.storing) > 0 {
		return
	}
	waiting := e.remotes.waiting
	e.remotes.waiting = nil
	for _, g := range slices.Clone(e.order) {
		if hosts := waiting[g]; hosts != nil && err == nil {
			g.resume(hosts)
			e.touch(g)
		}
	}
}

// resume goes on after directory ids were stored.
func (g *Group) resume(hosts idSet) {
	if g.belonging.joining != nil {
		g.welcomeAll()
		g.decide()
		return
	}
	for _, id := range hosts {
		if dir := g.engine.dirOf(id); dir != "" {
			g.welcome(id, dir) // a new member waits for this
			g.introduceTo(id)
		}
	}
}

// greeted notes the settings of a host whose directory id is the stored one.
func (e *Engine) greeted(r *wire.Remote) {
	e.priorities[r.ID], e.remotes.features[r.ID] = r.Priority, r.Features
}

// KeepHosts forgets what the engine has learned of other hosts, except for those that are known. A later
// connection teaches it again.
func (e *Engine) KeepHosts(known func(host uint64) bool) {
	keep := func(id uint64) bool { return id == e.self || e.neighbour[id] != nil || known(id) }
	keepHosts(e.priorities, keep)
	keepHosts(e.remotes.features, keep)
	keepHosts(e.remotes.dialed, keep)
	e.out.Frames = slices.DeleteFunc(e.out.Frames, func(f RouteFrames) bool { return len(f.Bytes) == 0 && e.neighbour[f.Route.Host] == nil })
}

func keepHosts[V any](m map[uint64]V, keep func(host uint64) bool) {
	maps.DeleteFunc(m, func(id uint64, _ V) bool { return !keep(id) })
}

// Connected is called when another host has connected to this one.
func (e *Engine) Connected(r *wire.Remote) {
	if e.dirOf(r.ID) == r.DirID {
		e.greeted(r)
	}
	e.reachable(r.ID)
}

// Dialed is called when this host has connected to another one, at an address from a Config or a log.
func (e *Engine) Dialed(r *wire.Remote) {
	e.remotes.dialed[r.ID] = r
	e.reachable(r.ID)
}

// reachable is called when there is a new connection with a host. That host may have been down and
// missed introductions, so the members here that need its answer ask it again.
func (e *Engine) reachable(host uint64) {
	for _, g := range e.order {
		if a := g.belonging.joining; a != nil && a.others[host] != "" || g.members.Addresses[host] != "" && g.isUnchecked(host) {
			g.invite(host)
		}
	}
}
