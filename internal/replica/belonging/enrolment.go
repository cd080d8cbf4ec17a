package belonging

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
)

// A member without a log introduces itself to the other members, and stores nothing until their
// answers decide one of these (docs/develop/proofs-replica.md#the-rules):
//   - All founders are new, one has a request (bootstrap.go), and all propose the same id. They found the cluster.
//   - A cluster runs, and its id shows that this very directory is among its founders.
//   - A cluster has added this member, and a majority of the other voters confirms its directory id.
//   - A cluster counts on this member's votes, but not on this directory. The member is refused.

// enrolment holds the answers that a new member has received to its introduction.
type enrolment struct {
	self, group uint64
	dirID       string
	members     map[uint64]string // as configured
	join        bool              // this member never founds
	drawn       bool              // Entrance.Drawn
	trace       Trace             // Entrance.Trace
	unasked     bool              // Entrance.NeedsRequest, until the event Requested
	unfit       string            // Entrance.Unfit
	// others are the members to ask: those in the Config, and those of the running cluster.
	others  map[uint64]string
	answers map[uint64]*answer
	// welcomed are the founders whose introductions were answered in this period, over the present connections.
	// They learn of changes by welcomeAll, so a repetition needs no answer. With thousands of new groups,
	// such answers would delay all others, and so cause more repetitions.
	welcomed IDs
	// running is the last running cluster that has answered, or nil.
	running *membership.Lineage
	// proposal is the id that this member would give to a new cluster, or 0. hasProposed stays set once it was not 0.
	proposal    wire.ClusterID
	hasProposed bool
	// key is the key that it would give to that cluster: the largest one that a founder has drawn.
	key uint64
	// agreed is the verdict to found a cluster, while its directory ids are being stored. They can never change
	// afterwards, so this member must not go on to found with the successor of one of these directories.
	agreed *verdict
	// overdue is set once the others have had time to answer.
	overdue bool
	contact func(host uint64) Contact
	roster  *roster // set with Config.Peers, and fills members (roster.go)
}

// answer is a welcome, its sender, and the tick of its arrival.
type answer struct {
	welcome
	from *wire.Remote
	at   uint64
	// former: it has listed the former member of this host, which was taken out of Members.
	former bool
}

// verdict is what follows from the answers so far.
type verdict struct {
	// admitted is the cluster in which this member takes part, once dirs are stored; or nil.
	admitted *membership.Lineage
	// dirs are the directory ids to store. members are the current members of a running cluster.
	dirs, members map[uint64]string
	proposal      wire.ClusterID
	key           uint64
	refusedBy     uint64 // a member that counts on a former directory of this one
	why           string // what this member waits for
}

// phase returns the phase of a member that is not admitted yet.
func (v *verdict) phase(self uint64) Phase {
	switch {
	case v.proposal != 0:
		return Bootstrapping
	case v.members[self] != "":
		return Joining
	}
	return Asking
}

// describe completes the welcome of a new member.
func (a *enrolment) describe(w *welcome) {
	newest := a.newest()
	w.Cluster = a.proposal
	w.Key = a.key
	w.Join = a.join && newest == nil && !a.trace.tookPart()
	if r := a.roster; r != nil {
		mayFound := r.listsSelf() && a.running == nil
		w.Join = a.join && mayFound && !r.nonVoter
		w.NonVoter = r.nonVoter && mayFound
	}
	w.Requested, w.Unfit = a.asksToFound(), a.unfit
	w.Join = w.Join && a.unfit == "" // hosts of the last release do not read Unfit
	if newest != nil && newest.Members[a.self] != "" {
		w.Added = &membership.Lineage{Founders: newest.Founders, Cluster: newest.Cluster}
	}
}

func (a *enrolment) evaluate() verdict {
	if a.agreed != nil && len(a.clusters()) == 0 {
		return *a.agreed
	}
	newest := a.newest()
	if newest == nil {
		return a.found()
	}
	v := a.enter(newest)
	v.members = newest.Members
	if v.members[a.self] == "" && len(newest.Voters) > 0 {
		// A member that is being added may be a host of another cluster, and all groups would use its address.
		v.members = maps.Clone(v.members)
		maps.DeleteFunc(v.members, func(id uint64, _ string) bool { return !slices.Contains(newest.Voters, id) })
	}
	return v
}

// newest returns the answer that knows most of the running cluster that this member may enter, or nil.
func (a *enrolment) newest() *answer {
	if a.roster != nil {
		return a.ownCluster()
	}
	if all := a.clusters(); len(all) > 0 {
		return slices.MaxFunc(all, a.compare)
	}
	return nil
}

// compare orders answers by how much they know. One that names this member knows more than one that does not.
func (a *enrolment) compare(v, w *answer) int {
	return cmp.Or(cmp.Compare(oneIf(v.Members[a.self] != ""), oneIf(w.Members[a.self] != "")), cmp.Compare(v.Applied, w.Applied))
}

// found decides whether this member founds a cluster (rule 1). Each founder first proposes the id that
// follows from the directories that it has seen. So all agree on the id, even if a directory is
// replaced meanwhile.
func (a *enrolment) found() verdict {
	unfit := a.whyUnfit()
	if unfit != "" && !a.join && a.running == nil { // the operator need not wait for the others to learn that
		return verdict{why: unfit}
	}
	if a.roster != nil {
		if why := a.whyNoBootstrap(); why != "" {
			return verdict{why: why}
		}
	} else if a.join && len(a.members) == 1 {
		return verdict{why: a.notAdded()}
	}
	dirs := map[uint64]string{a.self: a.dirID}
	for _, id := range ids(a.members) {
		switch w := a.answers[id]; {
		case w == nil:
		case w.Join && a.running != nil:
			return verdict{why: fmt.Sprintf("an existing cluster responded earlier, "+
				"but member %d is now waiting to join a cluster: that member may have lost its disk", id)}
		case !w.agrees(a.members) && a.roster != nil:
			return verdict{why: fmt.Sprintf("the member at %s does not yet agree with this member on which members run at the "+
				"addresses in Peers: see its logging output for the reason", a.members[id])}
		case !w.agrees(a.members):
			return verdict{why: fmt.Sprintf("member %d has different Members in its Config: "+
				"%v instead of %v. %s", id, w.Founders, a.members, sameMembersAdvice)}
		default:
			dirs[id] = w.from.DirID
		}
	}
	switch {
	case len(dirs) < len(a.members):
		return verdict{why: a.unanswered(a.members)}
	case a.roster != nil && a.roster.nonVoter:
		return verdict{why: "NonVoter is set, and no running cluster has responded. To bootstrap a new cluster, " +
			"leave NonVoter unset on at least one member"}
	case a.join:
		return verdict{why: "Join is set, and no running cluster has responded. Check the volumes and the other servers. " +
			"To bootstrap a new cluster, leave Join unset on at least one member, and send the request to that one"}
	case unfit != "":
		return verdict{why: unfit}
	case !a.isRequested():
		return verdict{} // State.WaitsFor has the advice
	}
	return a.propose(dirs)
}

// propose admits this founder if all others propose the same id and key. A member with Config.NonVoter has
// answered that it is new, but is no founder: it asks to be added afterwards.
func (a *enrolment) propose(dirs map[uint64]string) verdict {
	founders := maps.Clone(a.members)
	for id, w := range a.answers {
		if w.NonVoter {
			delete(founders, id)
			delete(dirs, id)
		}
	}
	v := verdict{proposal: bootstrapID(a.group, founders, dirs), key: a.key}
	for id := range dirs {
		if w := a.answers[id]; w != nil && !w.Join {
			v.key = max(v.key, w.Key)
		}
	}
	for _, id := range ids(dirs) {
		w := a.answers[id]
		mustAgree := w != nil && !w.Join
		if mustAgree && (w.Cluster != v.proposal || w.Key != v.key) {
			v.why = fmt.Sprintf("the cluster cannot be bootstrapped yet: member %d has not heard from all initial members, "+
				"or has heard from a running cluster", id)
			return v
		}
	}
	v.admitted = &membership.Lineage{Founders: founders, Cluster: v.proposal, Key: v.key}
	v.dirs = dirs
	return v
}

// agrees reports whether a new member is willing to be one of these founders.
func (w *welcome) agrees(founders map[uint64]string) bool {
	if !w.Join {
		return maps.Equal(w.Founders, founders)
	}
	for id := range w.Founders {
		if founders[id] == "" {
			return false
		}
	}
	return true
}

// enter decides whether this member takes part in the running cluster that w describes (rule 4).
func (a *enrolment) enter(w *answer) verdict {
	founder := w.Founders[a.self] != "" && w.Offered == 0 && !a.trace.tookPart()
	switch {
	case w.former:
		return verdict{why: "the group still lists the member on this host, although Host.Remove has deleted its data: " +
			"on another member, call Remove with this host's id, and then Add"}
	case founder && w.Cluster != 0:
		return a.enterAsInitial(w)
	case !founder && w.Members[a.self] == "" && a.roster != nil:
		return verdict{why: a.notAccepted(w)}
	case !founder && w.Members[a.self] == "":
		return verdict{why: a.notAdded() + ". " + began(w.Founders)}
	case !founder && slices.Contains(w.Voters, a.self):
		return verdict{refusedBy: w.from.ID} // a member becomes a voter only after it has stored the log
	}
	// The founder of a cluster without an id cannot prove its directory, and is treated like an added member.
	voters := a.otherVoters(w)
	v, noted := verdict{dirs: map[uint64]string{}}, 0
	maps.Copy(v.dirs, w.Dirs)
	for id := range voters {
		other := a.answers[id]
		if other == nil || other.Begun && !other.Same(w.Lineage) {
			continue
		}
		if other.Begun || founder && other.agrees(w.Founders) {
			v.dirs[id] = other.from.DirID
		}
		if other.Dirs[a.self] == a.dirID {
			noted++
		}
	}
	listed := cmp.Or(w.Members[a.self], w.Founders[a.self])
	if 2*noted > len(voters) {
		v.admitted = &w.Lineage
	} else if why := a.noMajority(w); why != "" {
		v.why = "a cluster has begun to add this member, but " + why
	} else if r := a.roster; r != nil && listed != r.own {
		v.why = fmt.Sprintf("a cluster has begun to add this member at %s, but its Address is %s. If that lasts, run %s",
			listed, r.own, moveCommand(a.self, r.own))
	} else {
		v.why = cmp.Or(a.unanswered(voters), fmt.Sprintf("the cluster's members have not connected to "+
			"this member at %s yet", listed))
	}
	return v
}

// otherVoters returns the addresses of the voters that w names, except this member.
func (a *enrolment) otherVoters(w *answer) map[uint64]string {
	voters := maps.Clone(w.Members)
	if len(voters) == 0 {
		voters = maps.Clone(w.Founders) // the answering member has not applied the first entries yet
	}
	maps.DeleteFunc(voters, func(id uint64, _ string) bool {
		lacksVote := len(w.Voters) > 0 && !slices.Contains(w.Voters, id)
		return id == a.self || lacksVote
	})
	return voters
}

// enterAsInitial admits this member if the cluster's id was made from its directory.
func (a *enrolment) enterAsInitial(w *answer) verdict {
	dirs := membership.Merged(w.Dirs, map[uint64]string{a.self: a.dirID})
	switch bootstrapID(a.group, w.Founders, dirs) {
	case w.Cluster:
		return verdict{admitted: &w.Lineage, dirs: dirs}
	case 0:
		return verdict{why: fmt.Sprintf("cannot verify that this member is one of the initial members: "+
			"member %d does not know the ids of all their data directories", w.from.ID)}
	}
	return verdict{refusedBy: w.from.ID}
}

// follow makes this member ask the given members of a running cluster, beside those in its Config.
// The cluster's addresses count only if the cluster has added this member.
func (a *enrolment) follow(members map[uint64]string) {
	if members[a.self] != "" {
		a.others = membership.Merged(a.members, members)
	} else {
		a.others = membership.Merged(members, a.members)
	}
	maps.DeleteFunc(a.others, func(id uint64, address string) bool {
		hasOwnAddress := a.roster != nil && address == a.roster.own
		return id == a.self || hasOwnAddress
	})
}

// needs reports whether the host at an address is one that this member relies on. A member that is
// only being added does not count: it may belong to another cluster.
func (a *enrolment) needs(id uint64, address string) bool {
	w, needed := a.newest(), a.members[id] != ""
	if w != nil && len(w.Voters) > 0 {
		needed = slices.Contains(w.Voters, id)
	}
	return needed && a.others[id] == address
}

// welcomes reports whether the answer of a host counts, although this member has not asked for it by
// its address. The members that it knows may all have been replaced.
func (a *enrolment) welcomes(w *welcome) bool {
	if a.running != nil {
		return w.Begun && a.running.Same(w.Lineage)
	}
	namesSelf := w.Members[a.self] != "" || w.Founders[a.self] != ""
	return w.Begun && a.join && namesSelf
}
