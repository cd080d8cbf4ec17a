package engine

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// Two clusters may have the same member ids, addresses, terms and indexes, and Raft would splice
// their logs. So each cluster, and each group of a Host, has an id that no other has.
// docs/membership.md has the rules, and the reasons why they are enough. In the code:
//   - admission.go decides whether a member without a log founds, joins or is refused;
//   - belonging.go decides which frames a member with a log believes;
//   - package host stores the directory id of each member;
//   - this file makes and stores the id.

// newClusterID returns an id that depends on all its parts.
func newClusterID(parts ...any) wire.ClusterID {
	sum := sha256.Sum256(fmt.Appendln(nil, parts...))
	return max(1, wire.ClusterID(binary.LittleEndian.Uint64(sum[:])))
}

// foundedID returns the id of the group that these founders begin, or 0 if dirs lacks the directory
// id of one of them.
func foundedID(group uint64, founders, dirs map[uint64]string) wire.ClusterID {
	parts := []any{"founded", group}
	for _, id := range slices.Sorted(maps.Keys(founders)) {
		if dirs[id] == "" {
			return 0
		}
		parts = append(parts, id, dirs[id])
	}
	return newClusterID(parts...)
}

// Lineage identifies a cluster.
type Lineage struct {
	Founders map[uint64]string
	Cluster  wire.ClusterID `json:",omitempty"`
	// Key comes with the id. Any host may learn the id, but only members get the key. So it proves that
	// a host is a member, even to one that has missed all changes since.
	Key uint64 `json:",omitempty"`
}

func newKey(random uint64) uint64 { return max(1, random) }

// same reports whether both describe one cluster. Without an id, only the founders can tell.
func (l Lineage) same(other Lineage) bool {
	if l.Cluster != 0 && other.Cluster != 0 {
		return l.Cluster == other.Cluster
	}
	return maps.Equal(l.Founders, other.Founders)
}

// groupRecord is stored in the log when a member begins to take part in its group.
type groupRecord struct {
	Lineage
	// Expelled are the members that Recover has removed. Their logs may contradict this log.
	Expelled []uint64 `json:",omitempty"`
	// Recovered: Recover was called on this member's directory.
	Recovered bool `json:",omitempty"`
	// Former is the id of the cluster from before that recovery, or 0.
	Former wire.ClusterID `json:",omitempty"`
	// Refused says why this member must not run again: see Group.disown.
	Refused string `json:",omitempty"`
}

// ReadRecord returns the durable groupRecord, or nil if the member has never taken part in the group.
func ReadRecord(log *raftlog.Group) (*groupRecord, error) {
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

// record returns the durable groupRecord, or nil. Engine.Admit has checked that it can be read.
func (g *Group) record() *groupRecord {
	r, _ := ReadRecord(g.log)
	return r
}

// store adds a record to the next write. If that fails, it ends the member and returns false.
func (g *Group) store(r *groupRecord) bool {
	b := g.engine.batch()
	b.Urgent = true
	err := r.addTo(&b.Batch, g.log)
	if err != nil {
		g.engine.Remove(g, err)
	}
	return err == nil
}

// adopt stores the id that this member's cluster has got after its founding.
func (g *Group) adopt(l Lineage) {
	r := g.record()
	if g.belonging.cluster != 0 || l.Cluster == 0 || l.Key == 0 || r == nil || !r.same(l) {
		return // the log may also hold the id from before a recovery
	}
	g.belonging.cluster, g.belonging.key, r.Lineage = l.Cluster, l.Key, l
	if g.store(r) {
		g.logger.Info("the cluster has got its id", "cluster", g.belonging.cluster.String())
	}
}

// needsID reports whether this member leads a cluster without an id, and all members have connected since
// the start. Otherwise it could not get one, and may rest.
func (g *Group) needsID() bool {
	if g.belonging.cluster != 0 || !g.leader.isSelf {
		return false
	}
	for id := range g.members.Addresses {
		if !g.engine.hasGreeted(id) {
			return false
		}
	}
	return true
}

// askForID asks all members whether the cluster has an id. This leader may have missed the entry
// with the id, if it has received a snapshot in its place.
func (g *Group) askForID() {
	g.doubts().withoutID = nil
	for _, id := range slices.Sorted(maps.Keys(g.members.Addresses)) {
		if id != g.engine.self {
			g.introduceTo(id)
		}
	}
	g.lacksID(g.engine.self, g.applying.term)
}

// lacksID notes that a member knows no id, although it has applied an entry of the given term. If
// that is so for all members and this leader's term, no earlier leader has given an id, and this one
// proposes it. The entry is a change that changes no member.
func (g *Group) lacksID(member, appliedTerm uint64) {
	e, term := g.engine, g.rn.BasicStatus().Term
	if !g.needsID() || appliedTerm != term {
		return
	}
	d, r := g.doubts(), g.record()
	d.withoutID.add(member)
	for id := range g.members.Addresses {
		if !d.withoutID.has(id) || r == nil {
			return
		}
	}
	details := ChangeDetails{Named: &Lineage{Founders: r.Founders, Cluster: newClusterID("named", g.id, e.dirID, term), Key: g.belonging.key}}
	c, err := NewChange(raftpb.ConfChangeUpdateNode, e.self, details)
	if err == nil {
		err = g.rn.ProposeConfChange(c.change)
	}
	if err != nil {
		g.logger.Debug("the cluster gets its id later", "err", err)
	}
}

// disown ends a member that has founded its cluster alone, because another cluster knows it by
// another directory. The member has probably lost its disk, so the refusal is stored.
func (g *Group) disown(why error) {
	r := &groupRecord{Lineage: Lineage{Founders: g.belonging.configured, Cluster: g.belonging.cluster}, Refused: why.Error()}
	if g.store(r) {
		g.engine.Remove(g, r.refusal())
	}
}

func (r *groupRecord) refusal() error {
	return fmt.Errorf("%w: it has founded a cluster alone, but %s. If that member is left over from another cluster, stop it. Then move this directory aside, or call Recover on it to keep its commands", ErrIdentity, r.Refused)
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
	claimTicks = 20 * ElectionTicks
	// A member that knows no other one, and waits to be added, ends after claims for graceTicks ticks.
	graceTicks = 6 * ElectionTicks
)

// claim returns the current claim, or nil.
func (e *Engine) claim() *claim {
	if c := e.remotes.claim; c != nil && e.now < c.last+claimTicks {
		return c
	}
	return nil
}

// Mistaken is called with each claim. Any host can make one, so it ends only members that have no other
// member to ask.
func (e *Engine) Mistaken(why error) {
	if e.claim() == nil {
		e.remotes.claim = &claim{first: e.now}
	}
	c := e.remotes.claim
	c.why, c.last = why, e.now
	for _, g := range slices.Clone(e.order) {
		switch a := g.belonging.joining; {
		case g.belonging.foundedAlone:
			g.disown(why)
		case a != nil && a.roster == nil && len(a.others) == 0 && e.now >= max(c.first, g.leader.since)+graceTicks:
			e.Remove(g, fmt.Errorf("%w: %w. If that member is left over from another cluster, stop it, and start this one again", ErrIdentity, why))
		}
	}
}

// Refused is called when the host at an address refuses a connection, because it knows this host by
// another directory. That ends the new members that need its answer.
func (e *Engine) Refused(by uint64, address string, why error) {
	for _, g := range slices.Clone(e.order) {
		if g.belonging.joining != nil && g.belonging.joining.needs(by, address) {
			e.Remove(g, fmt.Errorf("%w: %w", ErrIdentity, why))
		} else if _, added := g.members.Candidates[by]; added && g.members.Addresses[by] == address {
			g.doubts().foreign.add(by)
			g.reportForeign(by, "err", why)
		}
	}
}
