package coresim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

var errCorrupt = errors.New("rafttest: simulated disk corruption: an entry has a wrong checksum")

// disk holds the durable data of a member, and its pending writes. It is the member's raft.Storage.
//
// Invariant: entries[i].Index == Start.Index+1+i.
type disk struct {
	// hard is the last hard state written, and hardSynced is the last one that certainly survives a
	// crash.
	hard, hardSynced *raftpb.HardState
	LastSnapshot     *raftpb.Snapshot
	Start            position
	entries          []*raftpb.Entry
	// corrupt is the index of a damaged entry, or 0.
	corrupt uint64
	Writes  []write
	// Reads counts the member's own reads of entries and snapshots. unchecked describes those that
	// checkOwnReads has not seen yet.
	Reads     uint64
	unchecked ownReads
}

// ownReads describes reads that a member has made itself, and so has waited for.
type ownReads struct {
	lowest   uint64 // the lowest index that was read, or 0
	snapshot bool
}

type position struct{ Index, term uint64 }

// write holds the data of a Ready that must become durable.
type write struct {
	mark     uint64
	snapshot *raftpb.Snapshot
	entries  []*raftpb.Entry
	hard     *raftpb.HardState
	sync     bool
	// content is the checksum of the entries at the time when Ready returned them.
	content uint64
}

// Units returns the number of parts of a write. The parts are written in this order: the snapshot,
// each entry, and the hard state. After a crash, only a prefix of them may be on disk.
func (w *write) Units() (n uint64) {
	n = uint64(len(w.entries))
	if w.snapshot != nil {
		n++
	}
	if w.hard != nil {
		n++
	}
	return n
}

// put makes the first n units of w durable. A unit is a snapshot, an entry or a hard state.
func (d *disk) put(w *write, n uint64) {
	if w.snapshot != nil && n > 0 {
		d.reset(w.snapshot)
		n--
	}
	if k := min(n, uint64(len(w.entries))); k > 0 {
		d.append(w.entries[:k])
		n -= k
	}
	if w.hard != nil && n > 0 {
		d.hard = w.hard
		if w.sync {
			d.hardSynced = w.hard
		}
	}
}

// Sync makes sure that the hard state survives a crash.
func (d *disk) Sync() { d.hardSynced = d.hard }

// Synced reports whether the hard state certainly survives a crash.
func (d *disk) Synced() bool { return d.hardSynced == d.hard }

// replacedBy returns the index of the first entry that w replaces, or 0 if there is none.
func (d *disk) replacedBy(w *write) uint64 {
	if len(w.entries) > 0 && w.entries[0].GetIndex() <= d.Last() {
		return w.entries[0].GetIndex()
	}
	return 0
}

// crash makes the first n units (snapshots, entries or hard states) of the pending writes durable,
// and drops the rest. If n is 0, the disk also loses a hard state that was not synced.
func (d *disk) crash(n uint64) {
	if n == 0 {
		d.hard = d.hardSynced
	}
	for i := range d.Writes {
		w := &d.Writes[i]
		d.put(w, n)
		n -= min(n, w.Units())
	}
	d.Writes = nil
}

// reset replaces the whole log with a snapshot.
func (d *disk) reset(s *raftpb.Snapshot) {
	meta := s.GetMetadata()
	d.LastSnapshot = s
	d.Start = position{Index: meta.GetIndex(), term: meta.GetTerm()}
	d.entries = nil
}

// append writes ents to the log. They replace all existing entries from ents[0].Index on.
func (d *disk) append(ents []*raftpb.Entry) {
	first := ents[0].GetIndex()
	if first <= d.Start.Index {
		panic(fmt.Sprintf("rafttest: the library writes an entry at index %d, but the log is compacted up to index %d; please report this bug in the library", first, d.Start.Index))
	}
	keep := first - d.Start.Index - 1
	if keep > uint64(len(d.entries)) {
		panic(fmt.Sprintf("rafttest: the library writes an entry at index %d, which leaves a gap: the log ends at index %d; "+
			"please report this bug in the library", first, d.Last()))
	}
	if keep < uint64(len(d.entries)) {
		d.entries = slices.Clone(d.entries[:keep]) // a copy, because readers may still use the old slice
	}
	d.entries = append(d.entries, ents...)
}

// compact removes the entries up to the given index.
func (d *disk) compact(index uint64) {
	if index <= d.Start.Index {
		return
	}
	n := index - d.Start.Index
	d.Start = position{Index: index, term: d.entries[n-1].GetTerm()}
	d.entries = d.entries[n:]
}

func (d *disk) Last() uint64 { return d.Start.Index + uint64(len(d.entries)) }

// termAt returns the term of entry i, if the disk knows it.
func (d *disk) termAt(i uint64) (term uint64, known bool) {
	switch {
	case i < d.Start.Index || i > d.Last():
		return 0, false
	case i == d.Start.Index:
		return d.Start.term, true
	default:
		return d.entries[i-d.Start.Index-1].GetTerm(), true
	}
}

// holds reports whether the entry with this index and term is durable, or covered by a snapshot.
func (d *disk) holds(index, term uint64) bool {
	if index <= d.LastSnapshot.GetMetadata().GetIndex() {
		return true // entries covered by a snapshot are committed
	}
	t, known := d.termAt(index)
	return known && t == term
}

func (d *disk) DurableTerm() uint64 { return d.hard.GetTerm() }
func (d *disk) vote() uint64        { return d.hard.GetVote() }

func (d *disk) clone() *disk {
	c := *d
	c.entries = slices.Clip(c.entries)
	c.Writes = slices.Clip(c.Writes)
	return &c
}

// fetch reads for a Fetch. That does not count as a read of the member.
func (d *disk) fetch(f raft.Fetch) raft.FetchResult { return f.Do(new(*d)) }

func (d *disk) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	return d.hard, d.LastSnapshot.GetMetadata().GetConfState(), nil
}

func (d *disk) Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	d.Reads++
	d.unchecked.lowest = min(lo, cmp.Or(d.unchecked.lowest, lo))
	switch {
	case lo <= d.Start.Index:
		return nil, raft.ErrCompacted
	case hi > d.Last()+1:
		return nil, raft.ErrUnavailable
	case d.corrupt >= lo && d.corrupt < hi:
		return nil, fmt.Errorf("%w: entry %d", errCorrupt, d.corrupt)
	}
	ents := d.entries[lo-d.Start.Index-1 : hi-d.Start.Index-1]
	var size uint64
	for i, e := range ents {
		size += uint64(raftpb.EntrySize(e))
		if size > maxBytes && i > 0 {
			return ents[:i:i], nil
		}
	}
	return slices.Clip(ents), nil
}

func (d *disk) Term(i uint64) (uint64, error) {
	switch {
	case i < d.Start.Index:
		return 0, raft.ErrCompacted
	case i > d.Last():
		return 0, raft.ErrUnavailable
	case d.corrupt != 0 && i == d.corrupt && i > d.Start.Index:
		return 0, fmt.Errorf("%w: entry %d", errCorrupt, d.corrupt)
	}
	t, _ := d.termAt(i)
	return t, nil
}

func (d *disk) FirstIndex() (uint64, error) { return d.Start.Index + 1, nil }
func (d *disk) LastIndex() (uint64, error)  { return d.Last(), nil }

func (d *disk) Snapshot() (*raftpb.Snapshot, error) {
	d.Reads++
	d.unchecked.snapshot = true
	if d.LastSnapshot == nil {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return d.LastSnapshot, nil
}

// lose destroys a member's disk. The checks still treat the entries on that disk as durable.
func (c *Cluster) lose(m *Member) bool {
	if m.Up() || m.Lost {
		return false
	}
	m.Lost = true
	return true
}

func (c *Cluster) corrupt(m *Member, index uint64) bool {
	if index <= m.Disk.Start.Index || index > m.Disk.Last() {
		return false
	}
	m.Disk.corrupt = index
	return true
}
