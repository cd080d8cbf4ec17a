package replica

import (
	"errors"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// refusal is the reason why a leader refuses a proposal. Members send refusals to each other as
// numbers, so the meaning of a number must not change.
type refusal uint64

const (
	accepted refusal = iota
	// tryAgain: the leader may accept the proposal later.
	tryAgain
	refusedIllegal
	refusedMajority
	refusedSpent
	refusedKnown
	refusedUnknown
	// refusedSender: the member that made the proposal was removed.
	refusedSender
	// refusedFull: too few members have room on their disks for commands.
	refusedFull
	// refusedAddress: another member has the address of the new one.
	refusedAddress
	// refusedLast: no voter would be left.
	refusedLast
)

func (r refusal) Error() string {
	switch r {
	case refusedMajority:
		return "after this change, the leader would not hear from a majority of the voters"
	case refusedSpent:
		return "the member with this id was removed, and ids are never used again"
	case refusedKnown:
		return "there is a member with this id; Move changes its address"
	case refusedUnknown:
		return "there is no such member"
	case tryAgain:
		return "the leader may accept this change later"
	case refusedSender:
		return ErrRemoved.Error()
	case refusedFull:
		return ErrFull.Error()
	case refusedLast:
		return "this is the last voter of the cluster; to give the cluster up, close this member and delete its directory"
	case refusedAddress:
		return "another member has this address; Replace puts the new member in its place"
	default:
		return "the members do not allow this change"
	}
}

// Is makes errors.Is(refusedSender, ErrRemoved) true.
func (r refusal) Is(target error) bool { return r == refusedSender && target == ErrRemoved }

// refusalOf returns the refusal that describes err, or tryAgain if none does.
func refusalOf(err error) refusal {
	var refused refusal
	var change *raft.ConfChangeError
	switch {
	case errors.As(err, &refused):
		return refused
	case errors.As(err, &change) && change.PendingIndex == 0:
		return refusedIllegal
	}
	return tryAgain
}

// judge decides whether this leader accepts a change of the members. It refuses a change whose ids
// or addresses do not fit the present members. It also refuses a change that could cost the
// cluster its majority, unless the change is forced.
func (g *group) judge(change *raftpb.ConfChangeV2) refusal {
	if !g.leads {
		if g.rn.BasicStatus().RaftState == raft.StateLeader {
			return tryAgain // a new leader does not know yet which members are running
		}
		return accepted // the leader will check the change
	}
	if !g.addressCompared && len(g.members.addresses) == 1 {
		return tryAgain // a new member must not get an address that followAddress is about to correct
	}
	details, err := readDetails(change.GetContext())
	if err != nil {
		return refusedIllegal
	}
	voters := slices.Clone(g.members.conf.GetVoters())
	for _, c := range change.GetChanges() {
		_, known := g.members.addresses[c.NodeId]
		_, spent := g.members.removed[c.NodeId]
		switch c.Type {
		case raftpb.ConfChangeAddNode:
			voters = append(voters, c.NodeId)
		case raftpb.ConfChangeRemoveNode:
			voters = slices.DeleteFunc(voters, func(id uint64) bool { return id == c.NodeId })
		}
		switch {
		case spent:
			return refusedSpent
		case known && c.Type == raftpb.ConfChangeAddLearnerNode:
			return refusedKnown
		case c.Type == raftpb.ConfChangeAddLearnerNode && g.members.occupied(c.NodeId, &details):
			return refusedAddress
		case !known && c.Type != raftpb.ConfChangeAddLearnerNode:
			return refusedUnknown
		}
	}
	if len(voters) == 0 {
		return refusedLast
	}
	silent := 0
	for _, id := range voters {
		// When a group wakes, group.wake records all members on running hosts as heard, even members
		// that have stopped. So g.hears is not enough: the member must also have sent something since
		// the group woke.
		at, _ := g.heard.get(id)
		if id != g.engine.self && (!g.hears(id) || g.wokeAt > 0 && at <= g.wokeAt) {
			silent++
		}
	}
	switch {
	case details.Force:
		return accepted
	case 2*silent < len(voters):
		if g.resignsFirst(voters) {
			return tryAgain // this leader is handing over, and the next one will accept the change
		}
		return accepted
	case g.engine.now < max(g.leadsSince, g.wokeAt)+electionTicks:
		return tryAgain // this leader was just elected or just woke, and may not have heard from all members yet
	}
	return refusedMajority
}

// resignsFirst begins a handover if a change would remove this leader. The handover spares the
// group an election timeout. `voters` are the voters after the change.
//
// The result is false if a handover is not needed, is not possible, or was tried recently. In these
// cases, this leader accepts the change itself.
func (g *group) resignsFirst(voters []uint64) bool {
	e := g.engine
	tried := g.resignedAt > 0 && e.now < g.resignedAt+2*electionTicks
	if tried || slices.Contains(voters, e.self) || !e.resign(g) {
		return false
	}
	g.resignedAt = e.now
	return true
}

// hears reports whether this member has heard from the given member within the last election
// timeout. Members of a resting group send nothing. During a rest, a member therefore counts as
// heard unless its host is silent.
func (g *group) hears(id uint64) bool {
	if g.resting {
		n := g.engine.neighbour[id]
		return n != nil && !n.silent
	}
	limit := uint64(electionTicks)
	if g.engine.rests {
		limit += restAfter // the leader may pause its heartbeats for restAfter ticks (awake.go)
	}
	at, ever := g.heard.get(id)
	return ever && g.engine.now < at+limit
}

// ticks holds one tick for each host. It is a slice, because a map of a few hosts takes more memory.
type ticks []heardAt

type heardAt struct{ host, tick uint64 }

func (t ticks) get(host uint64) (tick uint64, known bool) {
	for i := range t {
		if t[i].host == host {
			return t[i].tick, true
		}
	}
	return 0, false
}

func (t *ticks) set(host, tick uint64) {
	for i := range *t {
		if (*t)[i].host == host {
			(*t)[i].tick = tick
			return
		}
	}
	*t = append(*t, heardAt{host, tick})
}

func (t *ticks) forget(host uint64) {
	*t = slices.DeleteFunc(*t, func(h heardAt) bool { return h.host == host })
}

// judgeForwarded returns why this leader refuses a forwarded proposal, or nil. The leader refuses
// all proposals of removed members. It refuses commands if disks are full. For a change of the
// members, g.judge decides.
func (g *group) judgeForwarded(m *raftpb.Message) error {
	if _, spent := g.members.removed[m.From]; spent {
		return refusedSender
	}
	for _, e := range m.Entries {
		if e.Type == raftpb.EntryNormal {
			if g.majorityFull() {
				return refusedFull
			} else if g.engine.full != nil {
				return tryAgain // this leader hands over soon, because its disk is full
			}
			continue
		}
		cc, err := raftpb.DecodeConfChange(e)
		if err != nil {
			return refusedIllegal
		}
		if refused := g.judge(cc.AsV2()); refused != accepted {
			return refused
		}
	}
	return nil
}

// tagOf returns the tag of a proposal, which names the member that proposed it. If the proposal
// has no tag, the result is zero.
func tagOf(e *raftpb.Entry) tag {
	if e.Type == raftpb.EntryNormal {
		return readTag(e.Data)
	}
	cc, err := raftpb.DecodeConfChange(e)
	if err != nil {
		return tag{}
	}
	return readTag(cc.AsV2().GetContext())
}

// caughtUp returns the ids of the members that have caught up, in ascending order: this leader
// hears from them, and they have stored the log up to a recent commit index.
func (g *group) caughtUp() (ids []uint64) {
	g.rn.WithProgress(func(p raft.PeerStatus) {
		if p.ID != g.engine.self && p.Match > 0 && p.Match >= g.committedBefore && g.hears(p.ID) {
			ids = append(ids, p.ID)
		}
	})
	return ids
}

// prefer hands leadership over if another member should have it.
func (g *group) prefer(caughtUp []uint64) {
	if best := g.preferred(caughtUp); best != g.engine.self {
		g.logger.Info("transferring leadership to a preferred member", "to", best)
		g.engine.transfer(g, best)
	}
}

// preferred returns the member that should lead: this leader, unless another one has a higher
// priority, or this leader's disk is full.
func (g *group) preferred(caughtUp []uint64) uint64 {
	best := g.engine.self
	for _, id := range caughtUp {
		preferred := g.engine.priorities[id] > g.engine.priorities[best] || best == g.engine.self && g.engine.full != nil
		able := slices.Contains(g.members.conf.Voters, id) && !g.members.replaces(id) && !g.isFull(id) && !g.engine.closes(id)
		if preferred && able {
			best = id
		}
	}
	return best
}

// applyChange makes a committed change of the members take effect.
func (g *group) applyChange(e *raftpb.Entry) (*raftpb.ConfChangeV2, error) {
	cc, err := raftpb.DecodeConfChange(e)
	if err != nil {
		return nil, err
	}
	change := cc.AsV2()
	conf, err := g.rn.ApplyConfChange(cc)
	switch {
	case errors.Is(err, raft.ErrConfChangeRefused):
		g.logger.Warn("a change of the members has no effect", "index", e.Index, "err", err)
		return change, nil
	case err != nil:
		return nil, err
	}
	next, err := g.members.after(change, conf)
	if err != nil {
		return nil, err
	}
	g.setMembers(g.engine.memberships.share(next))
	g.viewChanged()
	if details, _ := readDetails(change.GetContext()); details.Named != nil { // g.members.after has checked the error
		g.adopt(*details.Named)
	}
	if g.lead != raft.None {
		g.askUnchecked()
	}
	g.wake() // the change may have removed this member, or added one that needs the log
	return change, nil
}

// leave is called at each tick of a removed member, and refuses the member's calls. The member asks
// the others to confirm its removal. It ends lingerTicks after the first confirmation.
func (g *group) leave(periodic bool) {
	g.calls.refuse(ErrRemoved)
	g.reads.end(ErrRemoved)
	switch {
	case g.removedAt > 0 && g.engine.now >= g.removedAt+lingerTicks:
		g.engine.remove(g, ErrRemoved)
	case g.removedAt == 0 && periodic:
		g.askIfRemoved()
	}
}

// askIfRemoved finds out whether this member was removed. It sends all others an empty frameFence,
// only to provoke an answer: a voter answers any frame of a removed member with a frameRemoved.
func (g *group) askIfRemoved() {
	for id := range g.members.addresses {
		if id != g.engine.self {
			g.sendNumbers(id, frameFence, numbers{})
		}
	}
}
