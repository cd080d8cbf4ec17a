package replica

import (
	"maps"
	"slices"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// A member believes a frame only if all of this holds (docs/membership.md):
//   - The frame carries the id of the cluster. If one side has no id, the sender's welcome must have
//     named the same founders.
//   - The sender is a member.
//   - The sender has the directory that this host has stored for it.

// doubts is what a member has found out about hosts that it could not believe at once. Most members
// need none of it.
type doubts struct {
	checked idSet // hosts whose welcome has described this cluster
	named   idSet // the members according to another member, which may know more than this one
	foreign idSet // members that are being added, but belong to another cluster
	// expelled are the members that Recover has removed.
	expelled idSet
	// withoutID are the members that have told this leader that the cluster has no id.
	withoutID idSet
	// asked are the hosts that group.askBack has asked at the tick askedAt.
	asked   idSet
	askedAt uint64
}

type idSet []uint64

func (s idSet) has(id uint64) bool { return slices.Contains(s, id) }

func (s *idSet) add(id uint64) {
	if !s.has(id) {
		*s = append(*s, id)
	}
}

func (s *idSet) remove(id uint64) {
	*s = slices.DeleteFunc(*s, func(other uint64) bool { return other == id })
}

// doubts returns the doubts of this member, allocating them if nil.
func (g *group) doubts() *doubts {
	if g.doubted == nil {
		g.doubted = &doubts{}
	}
	return g.doubted
}

// believes reports whether a frame counts. If that is not certain yet, it asks. The frame is then
// dropped, as the network might have done.
func (g *group) believes(f *frame) bool {
	sameID := g.cluster != 0 && f.cluster == g.cluster
	_, spent := g.members.removed[f.from]
	if _, heard := g.heard.get(f.from); heard && sameID && f.known && !spent {
		return true
	}
	if told := g.tellRemoved(f); g.isForeign(f) {
		if !told {
			g.reportForeign(f.from, "cluster", f.cluster.String(), "own", g.cluster.String())
		}
		return false
	}
	ours := sameID || g.doubts().checked.has(f.from)
	switch {
	case spent:
		// A removed leader leads until it has applied its removal. Proposals get their refusal.
		return ours && f.known && (f.from == g.lead || f.message.GetType() == raftpb.MsgProp)
	case f.kind == frameRemoved:
		// A voter need not be checked: after a recovery, or in an earlier version, it sends no welcome.
		if g.engine.proven(f) && (ours && g.isMember(f.from) || g.members.isVoter(f.from)) {
			return true
		}
		g.askBack(f.from)
		return false
	case !g.isMember(f.from):
		g.askAbout(f.from)
		return false
	case !ours:
		g.askBack(f.from)
		return false
	case !f.known:
		g.engine.storeDirs(g, f.from, map[uint64]string{f.from: f.remote.dirID})
		return false
	}
	if g.cluster == 0 && f.cluster != 0 {
		g.askBack(f.from) // its welcome brings the id
	}
	return true
}

func (g *group) isForeign(f *frame) bool {
	return g.cluster != 0 && f.cluster != 0 && f.cluster != g.cluster
}

// isMember reports whether a host is a member according to this log or to another member.
func (g *group) isMember(id uint64) bool {
	_, known := g.members.addresses[id]
	_, heard := g.heard.get(id)
	if len(g.members.addresses) == 0 { // the first entries are not applied yet
		_, known = g.configured[id]
	}
	return known || heard || g.doubted != nil && g.doubted.named.has(id)
}

// provesMember reports whether a welcome shows that its sender is a member. All members that this one
// knows may have been replaced while it was down, so the key is enough. If this member has no key, it
// must believe a host with the same founders, but only after it has had no leader for a while.
func (g *group) provesMember(id uint64, w *welcome) bool {
	if w.Cluster == 0 && g.rn.BasicStatus().LastIndex == 0 {
		return true // a leader of an earlier version has no key, and this member has no log to lose
	}
	if g.isMember(id) || g.cluster != 0 {
		return g.isMember(id) || w.Key == g.key
	}
	last := g.leadAt
	if g.lead != raft.None {
		heard, _ := g.heard.get(g.lead)
		last = max(last, heard)
	}
	return len(g.members.addresses) == 0 || !g.leads && !g.resting && g.engine.now >= last+2*electionTicks
}

// askAbout asks an unknown host for its key, and the known members whether that host is a member.
func (g *group) askAbout(unknown uint64) {
	g.askBack(unknown)
	for id := range g.members.addresses {
		g.askBack(id)
	}
}

// tellRemoved answers a frame of a removed member, and reports whether it has done so.
func (g *group) tellRemoved(f *frame) bool {
	_, spent := g.members.removed[f.from]
	switch {
	case f.kind == frameRemoved:
		return false
	case g.doubted != nil && g.doubted.expelled.has(f.from) && f.known:
		buf := g.engine.out.frames.to(route{host: f.from})
		*buf = appendNumbers(*buf, target{group: g.id, cluster: f.cluster}, frameRemoved, numbers{}) // it still has the former id
	case spent && g.votes() && !g.isForeign(f):
		g.sendNumbers(f.from, frameRemoved, numbers{})
	default:
		return false
	}
	return true
}

// welcomed handles the answer to an introduction, on a member that takes part in its group.
func (g *group) welcomed(f *frame) {
	e := g.engine
	_, spent := g.members.removed[f.from]
	_, listed := g.members.addresses[f.from]
	if spent || listed && !e.proven(f) {
		return
	}
	w, record := g.readWelcome(f), g.record()
	if w == nil || record == nil {
		return
	}
	d, dir := g.doubts(), map[uint64]string{f.from: f.remote.dirID}
	own := lineage{Founders: record.Founders, Cluster: g.cluster}
	d.foreign.remove(f.from)
	switch {
	case !w.Begun:
		// A voter without a log has lost it. Only a founder may be late, and an id names its directory.
		joins := w.Added != nil && w.Added.same(own) || !f.remote.features.has(featureClusterID)
		if listed && (joins && !g.members.isVoter(f.from) || g.cluster == 0 && record.Founders[f.from] != "") {
			e.storeDirs(g, f.from, dir)
		}
	case !w.same(own):
		if listed {
			d.foreign.add(f.from)
		}
		g.reportForeign(f.from, "founders", slices.Sorted(maps.Keys(w.Founders)), "cluster", w.Cluster.String(), "own", g.cluster.String())
	case g.provesMember(f.from, w) && e.storeDirs(g, f.from, dir) && e.dirOf(f.from) == f.remote.dirID:
		d.checked.add(f.from)
		for id := range w.Members {
			d.named.add(id)
		}
		if len(g.members.addresses) == 0 {
			e.out.effects = append(e.out.effects, hostsNamed{addresses: w.Members})
		}
		if g.adopt(w.lineage); g.err == nil {
			g.lacksID(f.from, w.Term)
		}
	}
}

// reportForeign logs now and then that a host belongs to another cluster.
func (g *group) reportForeign(id uint64, details ...any) {
	e := g.engine
	if e.now < e.nextLogAt {
		return
	}
	e.nextLogAt = e.now + logPauseTicks
	text := "ignoring a member of another cluster: stop it, or give that cluster other addresses"
	if _, added := g.members.candidates[id]; added {
		text = "a member that is being added belongs to another cluster, or has begun one of its own: " + foreignAdvice
	}
	g.logger.Error(text, append([]any{"id", id}, details...)...)
}

// foreignAdvice says what to do about a member that is being added, but belongs to another cluster.
const foreignAdvice = "Remove it, and add one with a new id, an empty directory, and Config.Join; for a group of a Host, choose another host, and set Group.Join"

// askUnchecked introduces this member to each member whose directory it does not know, and to those
// that are being added. So this host stores their directory ids, or learns of a foreign one.
func (g *group) askUnchecked() {
	for id := range g.members.addresses {
		if g.isUnchecked(id) {
			g.invite(id)
		}
	}
}

// invite introduces this member to another one. A new member may lack the address of this one, and then
// could not ask for a welcome. So it gets one in advance, if its directory id is known.
func (g *group) invite(id uint64) {
	dir := g.engine.dirOf(id)
	if there := g.engine.remotes.dialed[id]; dir == "" && there != nil {
		dir = there.dirID
	}
	if _, added := g.members.candidates[id]; added && dir != "" {
		g.welcome(id, dir)
	}
	g.introduceTo(id)
}

func (g *group) isUnchecked(id uint64) bool {
	_, added := g.members.candidates[id]
	_, heard := g.heard.get(id)
	return id != g.engine.self && (g.engine.dirOf(id) == "" || added && !heard)
}

// mayFetch reports whether a host may receive a snapshot of this group.
func (g *group) mayFetch(from *remote, cluster clusterID) bool {
	_, spent := g.members.removed[from.id]
	ours := g.cluster != 0 && cluster == g.cluster || (g.cluster == 0 || cluster == 0) && g.doubts().checked.has(from.id)
	return ours && !spent && g.isMember(from.id) && g.engine.dirOf(from.id) == from.dirID
}

// isForeignCandidate reports whether a member that is being added is known to belong to another cluster.
func (m *member) isForeignCandidate(id uint64) bool {
	answer := make(chan bool, 1)
	if !m.worker.event(func(*engine) { answer <- m.group.doubts().foreign.has(id) }) {
		return false
	}
	select {
	case is := <-answer:
		return is
	case <-time.After(explainTimeout):
		return false
	}
}
