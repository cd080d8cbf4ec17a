package engine

import (
	"maps"
	"slices"

	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// A member believes a frame only if all of this holds (docs/membership.md):
//   - The frame carries the id of the cluster. If one side has no id, the sender's welcome must have
//     named the same founders.
//   - The sender is a member.
//   - The sender has the directory that this host has stored for it.

// belonging says to which cluster a member belongs, and how far it has got with entering or leaving it.
type belonging struct {
	// cluster is the id of the group, which all its frames carry (belonging_cluster.go).
	cluster wire.ClusterID
	key     uint64     // Lineage.Key. While the group has no id, it is the key that this member proposes
	joining *admission // set while this new member waits to be admitted (admission.go)
	doubted *doubts    // see Group.doubts
	// configured are the members that the user has named in Group.Members or Config.Members.
	configured map[uint64]string
	peers      *peers // set with Config.Peers (belonging_peers.go)
	beganAt    uint64 // the tick at which this member began to take part
	// removedAt is 0 until another member confirms that this one was removed. Then it is the tick of
	// the confirmation plus 1.
	removedAt uint64
	// started is set once this member takes part in the group. A new member must be admitted first.
	started         bool
	expelled        bool // a recovery has removed this member
	foundedAlone    bool // this member has founded the group alone since it was started, and is its only voter
	membersCompared bool // compareMembers has run, or is not needed
	addressCompared bool // followAddress has run
}

func (b *belonging) membersChanged(m *Membership) {
	b.foundedAlone = b.foundedAlone && len(m.Conf.GetVoters()) <= 1
}

func (b *belonging) releaseMemory() {
	if d := b.doubted; d != nil && len(d.checked)+len(d.named)+len(d.foreign)+len(d.expelled) == 0 && d.former == 0 {
		b.doubted = nil
	}
}

// doubts is what a member has found out about hosts that it could not believe at once. Most members
// need none of it.
type doubts struct {
	checked idSet // hosts whose welcome has described this cluster
	named   idSet // the members according to another member, which may know more than this one
	foreign idSet // members that are being added, but belong to another cluster
	// expelled are the members that Recover has removed. former is the id that their cluster has.
	expelled idSet
	former   wire.ClusterID
	// withoutID are the members that have told this leader that the cluster has no id.
	withoutID idSet
	// asked are the hosts that Group.askBack has asked at the tick askedAt.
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
func (g *Group) doubts() *doubts {
	if g.belonging.doubted == nil {
		g.belonging.doubted = &doubts{}
	}
	return g.belonging.doubted
}

// believes reports whether a frame counts. If that is not certain yet, it asks. The frame is then
// dropped, as the network might have done.
func (g *Group) believes(f *wire.Frame) bool {
	sameID := g.belonging.cluster != 0 && f.Cluster == g.belonging.cluster
	_, spent := g.members.Removed[f.From]
	if _, heard := g.heard.get(f.From); heard && sameID && f.Known && !spent {
		return true
	}
	if told := g.tellRemoved(f); g.ofOtherCluster(f) {
		switch {
		case told:
		case f.Cluster == g.doubts().former:
			g.tellRecovered(f)
		default:
			g.reportForeign(f.From, "cluster", f.Cluster.String(), "own", g.belonging.cluster.String())
		}
		return false
	}
	ours := sameID || g.doubts().checked.has(f.From)
	switch {
	case spent:
		// A removed leader leads until it has applied its removal. Proposals get their refusal.
		return ours && f.Known && (f.From == g.leader.id || f.Message.GetType() == raftpb.MsgProp)
	case f.Kind == wire.FrameRemoved:
		// A voter need not be checked: after a recovery, it sends no welcome.
		if g.engine.proven(f) && (ours && g.isMember(f.From) || g.members.isVoter(f.From)) {
			return true
		}
		g.askBack(f.From)
		return false
	case !g.isMember(f.From):
		g.askAbout(f.From)
		return false
	case !ours:
		g.askBack(f.From)
		return false
	case !f.Known:
		g.engine.storeDirs(g, f.From, map[uint64]string{f.From: f.Remote.DirID})
		return false
	}
	if g.belonging.cluster == 0 && f.Cluster != 0 {
		g.askBack(f.From) // its welcome brings the id
	}
	return true
}

func (g *Group) ofOtherCluster(f *wire.Frame) bool {
	return g.belonging.cluster != 0 && f.Cluster != 0 && f.Cluster != g.belonging.cluster
}

// isMember reports whether a host is a member according to this log or to another member. While
// the log names no members, the hosts that have admitted this one count: it has stored their directory ids.
func (g *Group) isMember(id uint64) bool {
	_, known := g.members.Addresses[id]
	_, heard := g.heard.get(id)
	if len(g.members.Addresses) == 0 { // the first entries are not applied yet
		known = g.belonging.configured[id] != "" || g.engine.dirOf(id) != ""
	}
	return known || heard || g.belonging.doubted != nil && g.belonging.doubted.named.has(id)
}

// provesMember reports whether a welcome shows that its sender is a member. All members that this one
// knows may have been replaced while it was down, so the key is enough. A cluster without an id has no key.
func (g *Group) provesMember(id uint64, w *welcome) bool {
	return g.isMember(id) || g.belonging.cluster != 0 && w.Key == g.belonging.key
}

// askAbout asks an unknown host for its key, and the known members whether that host is a member.
func (g *Group) askAbout(unknown uint64) {
	g.askBack(unknown)
	for id := range g.members.Addresses {
		g.askBack(id)
	}
}

// welcomed handles the answer to an introduction, on a member that takes part in its group.
func (g *Group) welcomed(f *wire.Frame) {
	e := g.engine
	_, spent := g.members.Removed[f.From]
	_, listed := g.members.Addresses[f.From]
	if spent || listed && !e.proven(f) {
		return
	}
	w, record := g.readWelcome(f), g.record()
	if w == nil || record == nil {
		return
	}
	d, dir := g.doubts(), map[uint64]string{f.From: f.Remote.DirID}
	own := Lineage{Founders: record.Founders, Cluster: g.belonging.cluster}
	d.foreign.remove(f.From)
	switch {
	case !w.Begun:
		// A member that was added completely, and has no log, has lost it. Only a founder may be late, and an id names its directory.
		joins := w.Added != nil && w.Added.same(own)
		hadLog := g.members.isVoter(f.From) || g.members.NonVoter(f.From) && !g.members.Adding(f.From)
		if listed && (joins && !hadLog || g.belonging.cluster == 0 && record.Founders[f.From] != "") {
			e.storeDirs(g, f.From, dir)
		}
	case !w.same(own):
		if listed {
			d.foreign.add(f.From)
		}
		g.reportForeign(f.From, "founders", slices.Sorted(maps.Keys(w.Founders)), "cluster", w.Cluster.String(), "own", g.belonging.cluster.String())
	case g.provesMember(f.From, w) && e.storeDirs(g, f.From, dir) && e.dirOf(f.From) == f.Remote.DirID:
		d.checked.add(f.From)
		for id := range w.Members {
			d.named.add(id)
		}
		if len(g.members.Addresses) == 0 {
			e.out.Effects = append(e.out.Effects, HostsNamed{Addresses: w.Members})
		}
		if g.adopt(w.Lineage); g.err == nil {
			g.lacksID(f.From, w.Term)
		}
	}
}

// reportForeign logs now and then that a host belongs to another cluster.
func (g *Group) reportForeign(id uint64, details ...any) {
	e := g.engine
	if e.now < e.nextLogAt {
		return
	}
	e.nextLogAt = e.now + logPauseTicks
	text := "ignoring a member of another cluster: stop it, or give that cluster other addresses"
	if _, added := g.members.Candidates[id]; added {
		text = "a member that is being added belongs to another cluster, or has begun one of its own: " + ForeignAdvice
	}
	g.logger.Error(text, append([]any{"id", id}, details...)...)
}

// ForeignAdvice says what to do about a member that is being added, but belongs to another cluster.
const ForeignAdvice = "Remove it, and add one with a new id, a new directory, and Config.Join; for a group of a Host, choose another host, and set Group.Join"

// askUnchecked introduces this member to each member whose directory it does not know, and to those
// that are being added. So this host stores their directory ids, or learns of a foreign one.
func (g *Group) askUnchecked() {
	for id := range g.members.Addresses {
		if g.isUnchecked(id) {
			g.invite(id)
		}
	}
}

// invite introduces this member to another one. A new member may lack the address of this one, and then
// could not ask for a welcome. So it gets one in advance, if its directory id is known.
func (g *Group) invite(id uint64) {
	dir := g.engine.dirOf(id)
	if there := g.engine.remotes.dialed[id]; dir == "" && there != nil {
		dir = there.DirID
	}
	if _, added := g.members.Candidates[id]; added && dir != "" {
		g.welcome(id, dir)
	}
	g.introduceTo(id)
}

func (g *Group) isUnchecked(id uint64) bool {
	_, added := g.members.Candidates[id]
	_, heard := g.heard.get(id)
	return id != g.engine.self && (g.engine.dirOf(id) == "" || added && !heard)
}

// MayFetch reports whether a host may receive a snapshot of this group.
func (g *Group) MayFetch(from *wire.Remote, cluster wire.ClusterID) bool {
	_, spent := g.members.Removed[from.ID]
	ours := g.belonging.cluster != 0 && cluster == g.belonging.cluster || (g.belonging.cluster == 0 || cluster == 0) && g.doubts().checked.has(from.ID)
	return ours && !spent && g.isMember(from.ID) && g.engine.dirOf(from.ID) == from.DirID
}

// IsForeign reports whether a member that is being added is known to belong to another cluster.
func (g *Group) IsForeign(id uint64) bool { return g.doubts().foreign.has(id) }
