package raftnode

import (
	"slices"

	"github.com/raft/raft"
)

// keptSections limits how much of the log is kept for members that are catching up. The unit is a
// section of Config.SnapshotEntries entries or Config.SnapshotBytes bytes.
const keptSections = 8

// trimmer decides when and how far to compact the log. It divides the applied log into sections of
// maxEntries entries or maxBytes bytes, whichever is reached first. The current section and the
// last full one are always kept. So a member that was down only briefly can catch up from the log.
type trimmer struct {
	maxEntries, maxBytes uint64

	// The number and the total size of the entries in the current section of the log.
	entries, bytes uint64
	// The last index of each full section that may still be in the log, in ascending order.
	ends []uint64
}

// cut says how far the log may be compacted.
type cut struct {
	// Entries up to the soft limit may be removed, unless a member that is catching up needs them.
	// Entries up to the hard limit are removed in any case.
	soft, hard uint64
}

// add counts an applied entry. If the log can now be compacted, add returns how far, and true.
func (t *trimmer) add(index, size uint64) (cut, bool) {
	t.entries++
	t.bytes += size
	if t.entries < t.maxEntries && t.bytes < t.maxBytes {
		return cut{}, false
	}
	t.entries, t.bytes = 0, 0
	t.ends = append(t.ends, index)
	if len(t.ends) == 1 {
		return cut{}, false
	}
	c := cut{soft: t.ends[len(t.ends)-2]}
	if len(t.ends) > keptSections {
		c.hard = t.ends[len(t.ends)-1-keptSections]
		t.ends = slices.Delete(t.ends, 0, len(t.ends)-keptSections)
	}
	return c, true
}

// reset restarts the counting after a snapshot was installed. The argument is the snapshot's index.
func (t *trimmer) reset(index uint64) {
	t.entries, t.bytes, t.ends = 0, 0, []uint64{index}
}

// within returns the index up to which to compact the log, between c.hard and c.soft. It keeps the
// entries that active followers still need, according to st.
func (c cut) within(st raft.Status) uint64 {
	index := c.soft
	for _, p := range st.Progress {
		if p.ID != st.ID && p.RecentActive {
			index = min(index, max(p.Match, p.PendingSnapshot))
		}
	}
	return max(index, c.hard)
}
