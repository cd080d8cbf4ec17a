package replica

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// Two clusters may have the same member ids, addresses, terms and indexes, and Raft would splice
// their logs. So each cluster, and each group of a Host, has an id that no other has.
// docs/membership.md has the rules, and the reasons why they are enough. In the code:
//   - admission.go decides whether a member without a log founds, joins or is refused;
//   - belonging.go decides which frames a member with a log believes;
//   - identity.go stores the directory id of each member;
//   - this file makes and stores the id.

// clusterID is the id of a cluster. It is 0 in a cluster that an earlier version has founded, until
// all its members are upgraded.
type clusterID uint64

func (c clusterID) String() string {
	if c == 0 {
		return ""
	}
	return fmt.Sprintf("%016x", uint64(c))
}

// newClusterID returns an id that depends on all its parts.
func newClusterID(parts ...any) clusterID {
	sum := sha256.Sum256(fmt.Appendln(nil, parts...))
	return max(1, clusterID(binary.LittleEndian.Uint64(sum[:])))
}

// foundedID returns the id of the group that these founders begin, or 0 if dirs lacks the directory
// id of one of them.
func foundedID(group uint64, founders, dirs map[uint64]string) clusterID {
	parts := []any{"founded", group}
	for _, id := range slices.Sorted(maps.Keys(founders)) {
		if dirs[id] == "" {
			return 0
		}
		parts = append(parts, id, dirs[id])
	}
	return newClusterID(parts...)
}

// lineage identifies a cluster.
type lineage struct {
	Founders map[uint64]string
	Cluster  clusterID `json:",omitempty"`
	// Key comes with the id. Any host may learn the id, but only members get the key. So it proves that
	// a host is a member, even to one that has missed all changes since.
	Key uint64 `json:",omitempty"`
}

func newKey(random uint64) uint64 { return max(1, random) }

// same reports whether both describe one cluster. Without an id, only the founders can tell.
func (l lineage) same(other lineage) bool {
	if l.Cluster != 0 && other.Cluster != 0 {
		return l.Cluster == other.Cluster
	}
	return maps.Equal(l.Founders, other.Founders)
}

// groupRecord is stored in the log when a member begins to take part in its group.
type groupRecord struct {
	lineage
	// Expelled are the members that Recover has removed. Their logs may contradict this log.
	Expelled []uint64 `json:",omitempty"`
	// Recovered: Recover was called on this member's directory.
	Recovered bool `json:",omitempty"`
	// Refused says why this member must not run again: see group.disown.
	Refused string `json:",omitempty"`
}

// readRecord returns the durable groupRecord, or nil if the member has never taken part in the group.
func readRecord(log *raftlog.Group) (*groupRecord, error) {
	note := log.Note()
	if note == nil {
		return nil, nil
	}
	r := &groupRecord{}
	if err := json.Unmarshal(note, r); err != nil {
		return nil, fmt.Errorf("replica: the record of group %d: %w", log.ID(), err)
	}
	return r, nil
}

func (r *groupRecord) addTo(b *raftlog.Batch, log *raftlog.Group) error {
	note, err := json.Marshal(r)
	if err == nil {
		err = b.SetNote(log, note)
	}
	if err != nil {
		return fmt.Errorf("replica: storing the record of group %d: %w", log.ID(), err)
	}
	return nil
}

// record returns the durable groupRecord, or nil. engine.admit has checked that it can be read.
func (g *group) record() *groupRecord {
	r, _ := readRecord(g.log)
	return r
}

// store adds a record to the next write. If that fails, it ends the member and returns false.
func (g *group) store(r *groupRecord) bool {
	b := g.engine.batch()
	b.urgent = true
	err := r.addTo(&b.Batch, g.log)
	if err != nil {
		g.engine.remove(g, err)
	}
	return err == nil
}

// adopt stores the id that this member's cluster has got after its founding.
func (g *group) adopt(l lineage) {
	r := g.record()
	if g.cluster != 0 || l.Cluster == 0 || l.Key == 0 || r == nil || !r.same(l) {
		return // the log may also hold the id from before a recovery
	}
	g.cluster, g.key, r.lineage = l.Cluster, l.Key, l
	if g.store(r) {
		g.logger.Info("the cluster has got its id", "cluster", g.cluster.String())
	}
}

// needsID reports whether this member leads a cluster without an id, whose members can all read one.
func (g *group) needsID() bool {
	if g.cluster != 0 || !g.leads {
		return false
	}
	for id := range g.members.addresses {
		if !g.engine.supports(id, featureClusterID) {
			return false
		}
	}
	return true
}

// askForID asks all members whether the cluster has an id. This leader may have missed the entry
// with the id, if it has received a snapshot in its place.
func (g *group) askForID() {
	g.doubts().withoutID = nil
	for _, id := range slices.Sorted(maps.Keys(g.members.addresses)) {
		if id != g.engine.self {
			g.introduceTo(id)
		}
	}
	g.lacksID(g.engine.self, g.applyingTerm)
}

// lacksID notes that a member knows no id, although it has applied an entry of the given term. If
// that is so for all members and this leader's term, no earlier leader has given an id, and this one
// proposes it. The entry is a change that changes no member.
func (g *group) lacksID(member, appliedTerm uint64) {
	e, term := g.engine, g.rn.BasicStatus().Term
	if !g.needsID() || appliedTerm != term {
		return
	}
	d, r := g.doubts(), g.record()
	d.withoutID.add(member)
	for id := range g.members.addresses {
		if !d.withoutID.has(id) || r == nil {
			return
		}
	}
	details := changeDetails{Named: &lineage{Founders: r.Founders, Cluster: newClusterID("named", g.id, e.dirID, term), Key: g.key}}
	c, err := newChange(raftpb.ConfChangeUpdateNode, e.self, details)
	if err == nil {
		err = g.rn.ProposeConfChange(c.change)
	}
	if err != nil {
		g.logger.Debug("the cluster gets its id later", "err", err)
	}
}

// disown ends a member that has founded its cluster alone, because another cluster knows it by
// another directory. The member has probably lost its disk, so the refusal is stored.
func (g *group) disown(why error) {
	r := &groupRecord{lineage: lineage{Founders: g.configured, Cluster: g.cluster}, Refused: why.Error()}
	if g.store(r) {
		g.engine.remove(g, r.refusal())
	}
}

func (r *groupRecord) refusal() error {
	return fmt.Errorf("%w: it has founded a cluster alone, but %s. If that member is left over from another cluster, stop it. Then delete this directory, or call Recover on it to keep its commands", ErrIdentity, r.Refused)
}

// A claim is the statement of another host that it expects another directory at this address. Either
// this host has lost its disk, or the other one is left over from a former cluster.
type claim struct {
	why error
	// first and last are the ticks since which and until which the claim was repeated.
	first, last uint64
}

const (
	// A claim is forgotten if it is not repeated for claimTicks ticks.
	claimTicks = 20 * electionTicks
	// A member that knows no other one, and waits to be added, ends after claims for graceTicks ticks.
	graceTicks = 6 * electionTicks
)

// claim returns the current claim, or nil.
func (e *engine) claim() *claim {
	if c := e.remotes.claim; c != nil && e.now < c.last+claimTicks {
		return c
	}
	return nil
}

// mistaken is called with each claim. Any host can make one, so it ends only members that have no other
// member to ask.
func (e *engine) mistaken(why error) {
	if e.claim() == nil {
		e.remotes.claim = &claim{first: e.now}
	}
	c := e.remotes.claim
	c.why, c.last = why, e.now
	for _, g := range slices.Clone(e.order) {
		switch a := g.joining; {
		case g.foundedAlone:
			g.disown(why)
		case a != nil && len(a.others) == 0 && e.now >= max(c.first, g.leadAt)+graceTicks:
			e.remove(g, fmt.Errorf("%w: %w. If that member is left over from another cluster, stop it, and start this one again", ErrIdentity, why))
		}
	}
}

// refused is called when the host at an address refuses a connection, because it knows this host by
// another directory. That ends the new members that need its answer.
func (e *engine) refused(by uint64, address string, why error) {
	for _, g := range slices.Clone(e.order) {
		if g.joining != nil && g.joining.needs(by, address) {
			e.remove(g, fmt.Errorf("%w: %w", ErrIdentity, why))
		} else if _, added := g.members.candidates[by]; added && g.members.addresses[by] == address {
			g.doubts().foreign.add(by)
			g.reportForeign(by, "err", why)
		}
	}
	if e.remotes.callers[by] == address {
		e.mistaken(why) // the host has connected, but earlier versions do not say which directory they expect
	}
}
