package engine

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/wire"
)

// This file leads a member into its group. admission.go has the decisions.

// logPauseTicks is the least number of ticks between two log lines about members that cannot take part.
const logPauseTicks = 100

// repeatTicks is the least number of ticks before a new member logs the same reason for waiting again.
const repeatTicks = 12 * logPauseTicks

// Entrance says how a member enters its group if it has no log.
type Entrance struct {
	Members map[uint64]string // Group.Members or Config.Members
	Join    bool
	// Peers is Config.Peers, sorted. If it is set, Members names only this member.
	Peers []string
	// OfHost: the members are those of the whole host, and may name hosts outside this group.
	OfHost bool
	// Former is usually nil. It lists the founders if an earlier version of this package stored them
	// in the identity file.
	Former map[uint64]string
}

// Admit starts a group. A new member first introduces itself to the others.
func (e *Engine) Admit(g *Group, how Entrance) {
	e.add(g)
	g.belonging.configured, g.belonging.membersCompared = how.Members, how.OfHost
	alone := len(how.Members) == 1 && !how.Join
	var r *roster
	if len(how.Peers) > 0 {
		r = &roster{own: how.Members[e.self], peers: how.Peers, found: map[string]Identity{}}
		g.belonging.peers = &peers{list: how.Peers, applicants: map[string]*applicant{}, supplanted: map[uint64]uint64{}}
		g.belonging.membersCompared, alone = true, alone && len(r.peers) == 1 && r.listsSelf()
	}
	record, err := ReadRecord(g.log)
	switch {
	case err != nil:
		e.Remove(g, err)
	case e.losses.stored:
		e.end(g, e.losses.host)
	case record != nil && record.Refused != "":
		e.Remove(g, record.refusal())
	case record != nil:
		g.belonging.cluster, g.belonging.key = record.Cluster, cmp.Or(record.Key, g.belonging.key)
		if record.Recovered || len(record.Expelled) > 0 {
			g.doubts().expelled, g.doubts().former = record.Expelled, record.Former
		}
		e.begin(g, record.Founders)
	case how.Former != nil:
		g.takePart(Lineage{Founders: how.Former})
	case alone && e.claim() != nil:
		g.disown(e.claim().why)
	default:
		g.belonging.joining = &admission{
			self: e.self, group: g.id, dirID: e.dirID,
			members: how.Members, join: how.Join, key: g.belonging.key, answers: map[uint64]*answer{}, contacts: e.remotes.contacts, roster: r,
		}
		g.identifyPeers()
		g.belonging.joining.follow(nil)
		g.belonging.foundedAlone = alone
		g.introduceAgain()
	}
}

// takePart starts this member, and stores a groupRecord so that a restart needs no new admission.
func (g *Group) takePart(l Lineage) {
	g.belonging.joining, g.belonging.cluster, g.belonging.key = nil, l.Cluster, cmp.Or(l.Key, g.belonging.key)
	if g.store(&groupRecord{Lineage: l}) {
		g.engine.begin(g, l.Founders)
	}
}

// introduceAgain repeats the introduction of a new member, because messages may be lost, and the
// other members may change. It forgets answers that were not repeated.
func (g *Group) introduceAgain() {
	a, e := g.belonging.joining, g.engine
	maps.DeleteFunc(a.answers, func(_ uint64, w *answer) bool { return e.now >= w.at+3*ElectionTicks })
	g.decide()
	if g.belonging.joining == nil || g.err != nil {
		return
	}
	e.out.Effects = append(e.out.Effects, HostsNamed{Addresses: a.others})
	for id := range a.others {
		g.introduceTo(id)
	}
}

// tickJoining is called every ElectionTicks ticks while this member waits for admission.
func (g *Group) tickJoining() {
	a, e := g.belonging.joining, g.engine
	a.overdue = true
	if e.now >= max(e.nextLogAt, g.leader.since+2*ElectionTicks) {
		r := &e.remotes
		if why := g.waitsFor(); why != "" && (why != r.logged || e.now >= r.loggedAt+repeatTicks) {
			e.nextLogAt, r.logged, r.loggedAt = e.now+logPauseTicks, why, e.now
			g.logger.Warn("this member cannot take part yet", "why", why)
		}
	}
	g.identifyPeers()
	g.introduceAgain()
}

// decide acts on the answers so far.
func (g *Group) decide() {
	a, e := g.belonging.joining, g.engine
	v := a.evaluate()
	if v.refusedBy != 0 {
		e.Remove(g, fmt.Errorf("%w: member %d counts on its votes", ErrIdentity, v.refusedBy))
		return
	}
	if v.proposal != a.proposal || v.key > a.key {
		a.proposal, a.key = v.proposal, max(a.key, v.key)
		g.welcomeAll()
	}
	if len(v.members) > 0 {
		asked := a.others
		if a.follow(v.members); !maps.Equal(asked, a.others) {
			e.out.Effects = append(e.out.Effects, HostsNamed{Addresses: a.others})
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
func (g *Group) welcomeAll() {
	for id, w := range g.belonging.joining.answers {
		if !w.Begun {
			g.welcome(id, w.from.DirID)
		}
	}
}

// receivedWhileJoining handles a frame for a member that waits for admission.
func (g *Group) receivedWhileJoining(f *wire.Frame) {
	a, e := g.belonging.joining, g.engine
	asked := a.others[f.From] != ""
	g.identifySender(f)
	switch {
	case f.Kind == wire.FrameRemoved && asked && e.proven(f):
		e.Remove(g, ErrRemoved)
	case f.Kind == wire.FrameWelcome:
		w := g.readWelcome(f)
		if w == nil || asked && !e.proven(f) || !asked && !a.welcomes(w) {
			return
		}
		if w.Begun && a.members[f.From] == "" && a.running != nil && !a.running.same(w.Lineage) {
			return // the running cluster has added a member of another one
		}
		if w.Begun {
			a.running = &Lineage{Founders: w.Founders, Cluster: w.Cluster}
		}
		a.answers[f.From] = &answer{welcome: *w, from: f.Remote, at: e.now}
		g.decide()
		g.askToBeAdded(a.answers[f.From])
	case a.answers[f.From] == nil || f.Cluster != 0:
		g.askBack(f.From) // the sender may have missed the introduction, or has news
	}
}

// begin makes a member take part in its group. The log of a new group begins with the founders. A
// member that is not a founder joins an existing group, and waits for the log from the leader.
func (e *Engine) begin(g *Group, founders map[uint64]string) {
	if g.err != nil {
		return
	}
	g.belonging.started, g.belonging.beganAt = true, e.now
	g.leader.expect(e.now)
	e.touch(g)
	if hs, _, err := g.log.InitialState(); err != nil || hs == nil && founders[e.self] != "" {
		if err = errors.Join(err, g.bootstrap(founders)); err != nil {
			e.Remove(g, err)
			return
		}
		g.campaignIfFirst(slices.Sorted(maps.Keys(founders)))
	} else {
		g.campaignIfFirst(g.members.Conf.GetVoters())
	}
}

// bootstrap writes the first entries of a new cluster's log.
func (g *Group) bootstrap(addresses map[uint64]string) error {
	var peers []raft.Peer
	for id, address := range addresses {
		context, err := (&ChangeDetails{Addresses: map[uint64]string{id: address}}).context()
		if err != nil {
			return err
		}
		peers = append(peers, raft.Peer{ID: id, Context: context})
	}
	return g.rn.Bootstrap(peers)
}
