package watch

import (
	"slices"

	"github.com/raft/raft/raftpb"
)

// A Repeat is a committed command that has the same data as an earlier one. That is harmless if the
// state machine skips duplicates, or if two clients have sent the same.
type Repeat struct {
	Earlier, Index uint64
	// Member has proposed the data, and Proposal was its Status.Proposals then. They are 0 if that is unknown.
	Member   uint64
	Proposal int
}

// commands remembers the last committed commands.
type commands struct {
	// indexes has the index of each, by its checksum.
	indexes recent[uint64, uint64]
	repeats []Repeat
}

// noteCommitted takes an entry that no member has got as committed before.
func (c *Cluster) noteCommitted(d digest) {
	if d.size == 0 || d.kind != raftpb.EntryNormal {
		return
	}
	if earlier, found := c.commands.indexes.get(d.sum); found {
		r := Repeat{Earlier: earlier, Index: d.index}
		r.Member, r.Proposal = c.proposerOf(d)
		kept := c.commands.repeats[max(0, len(c.commands.repeats)+1-keptEntries):]
		c.commands.repeats = append(kept, r)
	}
	c.commands.indexes.put(d.sum, d.index, len(c.commands.indexes.newer) >= keptEntries)
}

func (c *Cluster) proposerOf(d digest) (id uint64, proposal int) {
	for _, m := range c.members {
		if number, found := m.signs.proposed.get(d.sum); found {
			return m.id, number
		}
		if number, found := m.signs.proposedBefore.get(d.sum); found {
			return m.id, number
		}
	}
	return 0, 0
}

// Repeats returns the last ones, by ascending Index.
func (c *Cluster) Repeats() []Repeat {
	c.lock()
	defer c.unlock()
	return slices.Clone(c.commands.repeats)
}
