package replica

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// This file leads a member into its group. admission.go has the decisions.

// logPauseTicks is the least number of ticks between two log lines about members that cannot take part.
const logPauseTicks = 100

// entrance says how a member enters its group if it has no log.
type entrance struct {
	members map[uint64]string // Group.Members or Config.Members
	join    bool
	// former is usually nil. It lists the founders if an earlier version of this package stored them
	// in the identity file.
	former map[uint64]string
}

// admit starts a group. A new member first introduces itself to the others.
func (e *engine) admit(g *group, how entrance) {
	e.add(g)
	g.configured = how.members
	alone := len(how.members) == 1 && !how.join
	record, err := readRecord(g.log)
	switch {
	case err != nil:
		e.remove(g, err)
	case record != nil && record.Refused != "":
		e.remove(g, record.refusal())
	case record != nil:
		g.cluster, g.key = record.Cluster, cmp.Or(record.Key, g.key)
		if len(record.Expelled) > 0 {
			g.doubts().expelled = record.Expelled
		}
		e.begin(g, record.Founders)
	case how.former != nil:
		g.takePart(lineage{Founders: how.former})
	case alone && e.claim() != nil:
		g.disown(e.claim().why)
	default:
		g.joining = &admission{
			self: e.self, group: g.id, dirID: e.dirID, features: e.remotes.features[e.self],
			members: how.members, join: how.join, key: g.key, answers: map[uint64]*answer{},
		}
		g.joining.follow(nil)
		g.foundedAlone = alone
		g.introduceAgain()
	}
}

// takePart starts this member, and stores a groupRecord so that a restart needs no new admission.
func (g *group) takePart(l lineage) {
	g.joining, g.cluster, g.key = nil, l.Cluster, cmp.Or(l.Key, g.key)
	if g.store(&groupRecord{lineage: l}) {
		g.engine.begin(g, l.Founders)
	}
}

// introduceAgain repeats the introduction of a new member, because messages may be lost, and the
// other members may change. It forgets answers that were not repeated.
func (g *group) introduceAgain() {
	a, e := g.joining, g.engine
	maps.DeleteFunc(a.answers, func(_ uint64, w *answer) bool { return e.now >= w.at+3*electionTicks })
	g.decide()
	if g.joining == nil || g.err != nil {
		return
	}
	e.out.effects = append(e.out.effects, hostsNamed{addresses: a.others})
	for id := range a.others {
		g.introduceTo(id)
	}
}

// tickJoining is called every electionTicks ticks while this member waits for admission.
func (g *group) tickJoining() {
	a, e := g.joining, g.engine
	a.why = a.evaluate().why
	if c := e.claim(); c != nil && a.newest() == nil {
		a.why = fmt.Sprintf("%v: if this member has lost its disk, replace it, and start no other founders. Otherwise: %s", c.why, a.why)
	}
	if e.now >= max(e.nextLogAt, g.leadAt+2*electionTicks) && a.why != "" {
		e.nextLogAt = e.now + logPauseTicks
		g.logger.Warn("this member cannot take part yet", "why", a.why)
	}
	g.introduceAgain()
}

// decide acts on the answers so far.
func (g *group) decide() {
	a, e := g.joining, g.engine
	v := a.evaluate()
	if v.refusedBy != 0 {
		e.remove(g, fmt.Errorf("%w: member %d counts on its votes", ErrIdentity, v.refusedBy))
		return
	}
	if v.proposal != a.proposal || v.key > a.key {
		a.proposal, a.key = v.proposal, max(a.key, v.key)
		g.welcomeAll()
	}
	if len(v.members) > 0 {
		asked := a.others
		if a.follow(v.members); !maps.Equal(asked, a.others) {
			e.out.effects = append(e.out.effects, hostsNamed{addresses: a.others})
			for id := range a.others {
				if asked[id] == "" {
					g.introduceTo(id)
				}
			}
		}
	}
	if e.storeDirs(g, 0, v.dirs) && v.admitted != nil {
		if len(v.members) > 0 {
			g.doubts().named = slices.Sorted(maps.Keys(v.members))
		}
		g.takePart(*v.admitted)
	}
}

// welcomeAll tells the other new members that the answer of this one has changed.
func (g *group) welcomeAll() {
	for id, w := range g.joining.answers {
		if !w.Begun {
			g.welcome(id, w.from.dirID)
		}
	}
}

// receivedWhileJoining handles a frame for a member that waits for admission.
func (g *group) receivedWhileJoining(f *frame) {
	a, e := g.joining, g.engine
	asked := a.others[f.from] != ""
	switch {
	case f.kind == frameRemoved && asked && e.proven(f):
		e.remove(g, ErrRemoved)
	case f.kind == frameWelcome:
		w := g.readWelcome(f)
		if w == nil || asked && !e.proven(f) || !asked && !a.welcomes(w) {
			return
		}
		if w.Begun && a.members[f.from] == "" && a.running != nil && !a.running.same(w.lineage) {
			return // the running cluster has added a member of another one
		}
		if w.Begun {
			a.running = &lineage{Founders: w.Founders, Cluster: w.Cluster}
		}
		a.answers[f.from] = &answer{welcome: *w, from: f.remote, at: e.now}
		g.decide()
	case a.answers[f.from] == nil || f.cluster != 0:
		g.askBack(f.from) // the sender may have missed the introduction, or has news
	}
}
