package coresim

import (
	"cmp"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/raftpb"
)

// Encoder encodes parts of a cluster, so that package explore can compare states. It writes the
// values that can influence what happens later.
//
// It leaves out values that follow from others, such as the state machine, which follows from the
// applied entries. It also leaves out the number of starts, which has no influence because all
// timeouts are fixed.
type Encoder struct {
	b      []byte
	rename func(uint64) uint64
	// LeaseTicks is the number of ticks for which a member grants no votes after a heartbeat. It is
	// 0 without leases.
	LeaseTicks uint64
}

// Encode calls write, and returns the bytes that this call has written. Each member id in the result
// is replaced by rename(id). The result is valid until the next call of Encode.
func (w *Encoder) Encode(rename func(uint64) uint64, write func(*Encoder)) []byte {
	w.b, w.rename = w.b[:0], rename
	write(w)
	return w.b
}

func (w *Encoder) numbers(ns ...uint64) {
	for _, n := range ns {
		w.b = binary.AppendUvarint(w.b, n)
	}
}

func (w *Encoder) id(id uint64) { w.numbers(w.name(id)) }

func (w *Encoder) name(id uint64) uint64 {
	if id == raft.None {
		return id
	}
	return w.rename(id)
}

func (w *Encoder) flags(flags ...bool) {
	var n uint64
	for i, set := range flags {
		if set {
			n |= 1 << i
		}
	}
	w.numbers(n)
}

func (w *Encoder) entries(ents []*raftpb.Entry) {
	w.numbers(uint64(len(ents)))
	for _, e := range ents {
		w.b = hooks.AppendCanonicalEntry(w.b, e, w.rename)
	}
}

func (w *Encoder) snapshot(s *raftpb.Snapshot) {
	w.flags(s != nil)
	if s != nil {
		w.b = hooks.AppendCanonicalSnapshot(w.b, s, w.rename)
	}
}

func (w *Encoder) config(cs *raftpb.ConfState) {
	w.snapshot(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{ConfState: cs}})
}

func (w *Encoder) hard(hs *raftpb.HardState) {
	w.numbers(hs.GetTerm())
	w.id(hs.GetVote())
	w.numbers(hs.GetCommit(), hs.GetIncarnation(), hs.GetCatchUp())
}

// Packet writes a message and its sender.
func (w *Encoder) Packet(p *Packet) {
	w.id(p.Sender)
	w.b = hooks.AppendCanonicalMessage(w.b, p.Message, w.rename)
}

// Member writes a member with its disk.
func (w *Encoder) Member(m *Member) {
	w.id(m.ID)
	w.flags(m.Up(), m.Started, m.Removed, m.Lost, m.Paused)
	if m.Up() {
		w.b = hooks.Of(m.Node).AppendState(w.b, w.rename)
	}
	w.disk(m.Disk)
	w.numbers(uint64(len(m.Batches)))
	for i := range m.Batches {
		w.snapshot(m.Batches[i].Snapshot)
		w.entries(m.Batches[i].Entries)
	}
	w.fetches(m.Fetches)
	w.numbers(m.Applied)
	w.config(m.Config)
	if w.LeaseTicks > 0 {
		w.promises(m)
	}
	w.numbers(uint64(len(m.Reads)))
	for i := range m.Reads {
		r := &m.Reads[i]
		w.numbers(r.id, r.floor, r.index)
	}
}

// fetches writes the open fetches, in the order of their followers' new names.
func (w *Encoder) fetches(open []OpenFetch) {
	w.numbers(uint64(len(open)))
	byName := func(a, b OpenFetch) int { return cmp.Compare(w.name(a.For), w.name(b.For)) }
	if !slices.IsSortedFunc(open, byName) {
		open = slices.SortedStableFunc(slices.Values(open), byName)
	}
	for i := range open {
		f := &open[i]
		w.id(f.For)
		w.numbers(f.Term, f.Epoch, f.Lo, f.Hi, f.MaxBytes)
		w.flags(f.WasRead())
		if res := f.result; res != nil {
			w.flags(res.Err != nil, errors.Is(res.Err, raft.ErrCompacted))
			w.entries(res.Entries)
			w.snapshot(res.Snapshot)
		}
	}
}

// promises writes how many ticks ago m received each heartbeat on which a lease may depend.
func (w *Encoder) promises(m *Member) {
	if m.answered {
		w.numbers(1 + min(m.ticks-m.heardAt, w.LeaseTicks))
	}
	w.numbers(uint64(len(m.unanswered)))
	for i := range m.unanswered {
		h := &m.unanswered[i]
		w.numbers(h.term, min(m.ticks-h.heardAt, w.LeaseTicks))
		w.b = append(w.b, h.round...)
	}
}

func (w *Encoder) disk(d *disk) {
	w.hard(d.hard)
	w.flags(d.Synced())
	if !d.Synced() {
		w.hard(d.hardSynced)
	}
	w.snapshot(d.LastSnapshot)
	w.numbers(d.Start.Index, d.Start.term)
	w.entries(d.entries)
	w.numbers(d.corrupt, uint64(len(d.Writes)))
	for i := range d.Writes {
		p := &d.Writes[i]
		w.snapshot(p.snapshot)
		w.entries(p.entries)
		w.flags(p.hard != nil, p.sync)
		w.hard(p.hard)
	}
}

// Memory writes g, an acknowledgement or a vote that the member with this id has sent.
func (w *Encoder) Memory(id uint64, g *Memory) {
	w.id(id)
	w.id(g.To)
	w.flags(g.IsVote, g.forgotten)
	w.numbers(g.Term, g.epoch, g.index)
}

// Truth writes the committed entries, the configurations and the leaders. It omits uncommitted
// entries, for these reasons:
//
//   - An entry that is still in a log or a message is encoded with that log or message.
//   - Any other entry belongs to a term that no longer has a leader. No new entry can get that
//     term, so no new entry can conflict with the omitted one.
func (w *Encoder) Truth(t *Truth) {
	w.numbers(uint64(len(t.committed)))
	for _, e := range t.committed {
		w.numbers(e.term, e.by)
	}
	w.numbers(t.changes...)
	w.numbers(uint64(len(t.changes)))
	for i := range t.Configs {
		if c := &t.Configs[i]; c.Index >= t.bootstrapped {
			w.numbers(c.Index)
			w.config(c.State)
		}
	}
	led := slices.SortedFunc(slices.Values(t.leaders), func(a, b leaderOf) int { return cmp.Compare(a.term, b.term) })
	for _, l := range led {
		w.numbers(l.term)
		w.id(l.id)
	}
}

// Known writes all entries that were ever in a log, including those that Encoder.Truth omits.
func (w *Encoder) Known(t *Truth) {
	w.numbers(t.largest)
	for _, at := range t.known {
		w.numbers(uint64(len(at)))
		for _, k := range at {
			w.numbers(k.prevTerm)
			w.b = hooks.AppendCanonicalEntry(w.b, k.entry, w.rename)
		}
	}
}

// Memory is an acknowledgement or a vote that a member has sent, and that later checks may need.
type Memory struct {
	Ack
	IsVote bool
}

// Clone returns a copy of m that shares the state machine with m. Call CopyMachine before m or the
// copy applies a command.
func (m *Member) Clone() *Member {
	c := *m
	c.Disk = m.Disk.clone()
	if m.Node != nil {
		c.Node = m.Node.Clone(c.Disk, nil)
	}
	c.Batches = slices.Clip(m.Batches)
	c.Fetches = slices.Clone(m.Fetches)
	c.Reads = slices.Clone(m.Reads)
	c.acks = slices.Clone(m.acks)
	c.bound = slices.Clone(m.bound)
	c.keys = maps.Clone(m.keys)
	c.votes = slices.Clone(m.votes)
	c.unanswered = slices.Clone(m.unanswered)
	c.seen.matches = slices.Clone(m.seen.matches)
	return &c
}

// CopyMachine gives m a state machine that it does not share with its clones. If the new machine
// cannot restore the snapshot of the old one, a rule is broken, and CopyMachine returns false.
func (c *Cluster) CopyMachine(m *Member) bool {
	snapshot := m.machine.inner.Snapshot()
	m.machine = sessions{inner: c.newMachine(), last: slices.Clone(m.machine.last)}
	if err := m.machine.inner.Restore(snapshot); err != nil {
		c.broken(simrule.StateMachineSafety, m, "has a state machine whose Restore fails on the output of its own Snapshot: %v", err)
		return false
	}
	return true
}

// Forget removes each acknowledgement or vote g from m if matters(g) is false. It returns the
// remaining ones.
func (m *Member) Forget(matters func(Memory) bool) (left []Memory) {
	keeps := func(g Memory) bool {
		if !matters(g) {
			return false
		}
		left = append(left, g)
		return true
	}
	m.acks = slices.DeleteFunc(m.acks, func(a Ack) bool { return !keeps(Memory{Ack: a}) })
	m.votes = slices.DeleteFunc(m.votes, func(p sentVote) bool {
		return !keeps(Memory{IsVote: true, Ack: Ack{Term: p.Term, To: p.For}})
	})
	return left
}

// Clone returns an independent copy of t.
func (t *Truth) Clone() Truth {
	c := *t
	c.known = slices.Clone(t.known)
	for i := range c.known {
		c.known[i] = slices.Clip(c.known[i])
	}
	c.committed = slices.Clip(t.committed)
	c.changes = slices.Clip(t.changes)
	c.Configs = slices.Clip(t.Configs)
	c.leaders = slices.Clip(t.leaders)
	c.bound = maps.Clone(t.bound)
	c.lost = maps.Clone(t.lost)
	c.boundChanges = slices.Clip(t.boundChanges)
	return c
}
