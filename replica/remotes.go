package replica

import "slices"

// remote describes the host at the other end of a connection. It is never changed.
type remote struct {
	id uint64
	// dirID is empty if a host of an earlier version has answered a greeting.
	dirID    string
	features features // those that both hosts know
	priority int
	address  string // where its greeting says that it listens
}

// isNot reports whether the host is known to have another directory than this stored one.
func (r *remote) isNot(dirID string) bool { return r.dirID != "" && dirID != "" && r.dirID != dirID }

// remotes is what an engine knows of the directories and versions of other hosts.
type remotes struct {
	// dirs returns the durable directory id of a host, or "".
	dirs func(host uint64) string
	// features holds the features of this host, and of those whose directory ids are stored.
	features map[uint64]features
	// dialed holds the host that has last answered at the address that a Config or a log names.
	dialed map[uint64]*remote
	// callers holds the addresses of the hosts that have connected while their directory ids were unknown.
	callers map[uint64]string
	claim   *claim // see engine.claim
	// storing are the hosts whose directory ids are being stored. waiting holds the groups that need
	// them, and the hosts with which each goes on afterwards.
	storing idSet
	waiting map[*group]idSet
}

// dirOf returns the durable directory id of a host, or "".
func (e *engine) dirOf(id uint64) string {
	if id == e.self {
		return e.dirID
	}
	return e.remotes.dirs(id)
}

// supports reports whether a host is known to have a feature.
func (e *engine) supports(id uint64, f features) bool { return e.remotes.features[id].has(f) }

// proven reports whether a frame comes from the host that its id stands for: it has the stored
// directory id, or this host has found it at its address. Hosts of other clusters use the same ids.
func (e *engine) proven(f *frame) bool {
	there := e.remotes.dialed[f.from]
	return f.known || there != nil && (there.dirID == f.remote.dirID || there.dirID == "" && f.remote.features == 0)
}

// storeDirs reports whether this host has stored directory ids for all these members of g. If not, it
// begins to store the given ones. Afterwards g goes on with its admission, or with the host `then`.
func (e *engine) storeDirs(g *group, then uint64, dirs map[uint64]string) (stored bool) {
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
		e.out.effects = append(e.out.effects, saveDirs{dirs: missing})
	}
	if !stored {
		if r.waiting == nil {
			r.waiting = map[*group]idSet{}
		}
		hosts := r.waiting[g]
		hosts.add(then)
		r.waiting[g] = hosts
	}
	return stored
}

// dirsSaved handles the end of an effect saveDirs. After an error, the groups try again when their
// introductions are repeated.
func (e *engine) dirsSaved(dirs map[uint64]string, err error) {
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
func (g *group) resume(hosts idSet) {
	if g.joining != nil {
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
func (e *engine) greeted(r *remote) {
	e.priorities[r.id], e.remotes.features[r.id] = r.priority, r.features
}

// connected is called when another host has connected to this one.
func (e *engine) connected(r *remote) {
	if e.dirOf(r.id) == r.dirID {
		e.greeted(r)
	} else {
		e.remotes.callers[r.id] = r.address
	}
	e.reachable(r.id)
}

// dialed is called when this host has connected to another one, at an address from a Config or a log.
func (e *engine) dialed(r *remote) {
	e.remotes.dialed[r.id] = r
	e.reachable(r.id)
}

// reachable is called when there is a new connection with a host. That host may have been down and
// missed introductions, so the members here that need its answer ask it again.
func (e *engine) reachable(host uint64) {
	for _, g := range e.order {
		if a := g.joining; a != nil && a.others[host] != "" || g.members.addresses[host] != "" && g.isUnchecked(host) {
			g.invite(host)
		}
	}
}
