package explore

import (
	"sync"

	"github.com/raft/raft"
	"github.com/raft/raft/progress"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
)

// pool stores each distinct value once, under a number.
//
// Reading a value needs no lock. A reader gets the number of a value, directly or indirectly, from
// keep. keep locks mu, so storing the value happens before the read.
type pool[T any] struct {
	mu     sync.Mutex
	ids    map[fingerprint]uint32
	chunks [poolChunks][]T
}

const (
	poolChunk  = 1 << 11
	poolChunks = 1 << 16
)

func (p *pool[T]) at(id uint32) *T { return &p.chunks[id/poolChunk][id%poolChunk] }

// keep returns the number of the value with this fingerprint. If the value is new, create makes it.
func (p *pool[T]) keep(f fingerprint, create func() T) uint32 {
	p.mu.Lock()
	id, found := p.ids[f]
	p.mu.Unlock()
	if found {
		return id
	}
	value := create() // slow, so it runs without the lock
	p.mu.Lock()
	defer p.mu.Unlock()
	if id, found := p.ids[f]; found {
		return id
	}
	if p.ids == nil {
		p.ids = map[fingerprint]uint32{}
	}
	id = uint32(len(p.ids))
	p.ids[f] = id
	if id%poolChunk == 0 {
		p.chunks[id/poolChunk] = make([]T, poolChunk)
	}
	p.chunks[id/poolChunk][id%poolChunk] = value
	return id
}

// pools hold the parts of all states found. Each part is stored once, and states refer to it by
// number. This saves memory, because most new states consist of parts that are already stored.
type pools struct {
	namings  []naming
	members  pool[pooledMember]
	truths   pool[pooledTruth]
	messages pool[pooledMessage]
}

// These are the parts of a state. The field prints holds the fingerprints of the part: one for each
// way to rename the members.
type (
	pooledMember struct {
		*coresim.Member
		prints   []fingerprint
		facts    facts
		memories []pooledMemory
	}
	pooledMemory struct {
		coresim.Memory
		prints []fingerprint
	}
	pooledTruth struct {
		*coresim.Truth
		prints []fingerprint
	}
	pooledMessage struct {
		*raftpb.Message
		prints []fingerprint
	}
)

// matters reports whether a later check may still need g, an acknowledgement or a vote.
func matters(g *coresim.Memory, sender, receiver *facts) bool {
	if g.IsVote {
		return sender.durableTerm <= g.Term || receiver.durableTerm <= g.Term
	}
	return receiver.leads && receiver.term == g.Term
}

// facts are the properties of a member that decide which moves are possible.
type facts struct {
	up, leads       bool
	campaigns       bool
	term            uint64
	durableTerm     uint64
	commit          uint64
	units           int // the number of snapshots, entries and hard states in pending writes
	writes          int
	batches         int
	reads           int
	forgets         bool // a crash may lose a commit index that is not synced
	compactable     bool
	members         uint8 // bit id-1 is set if member id is in the configuration
	lagging         uint8 // bit id-1 is set if this leader knows that member id lacks entries
	snapshotPending uint8 // bit id-1 is set if this leader's snapshot for member id is pending
}

func factsOf(m *coresim.Member) facts {
	f := facts{
		up:          m.Up(),
		durableTerm: m.Disk.DurableTerm(),
		writes:      len(m.Disk.Writes),
		batches:     len(m.Batches),
		reads:       len(m.Reads),
		forgets:     !m.Disk.Synced(),
		compactable: m.Up() && m.Applied > m.Disk.LastSnapshot.GetMetadata().GetIndex(),
	}
	for i := range m.Disk.Writes {
		f.units += int(m.Disk.Writes[i].Units())
	}
	if !f.up {
		return f
	}
	s := m.Node.BasicStatus()
	f.campaigns = s.RaftState == raft.StateCandidate || s.RaftState == raft.StatePreCandidate
	f.term = s.Term
	f.commit = s.Commit
	f.leads = s.RaftState == raft.StateLeader
	for id := uint64(1); id <= maxExplored; id++ {
		if coresim.InConfig(m.Config, id) {
			f.members |= 1 << (id - 1)
		}
	}
	m.Node.WithProgress(func(p raft.PeerStatus) {
		bit := uint8(1) << (p.ID - 1)
		if p.Match < s.LastIndex {
			f.lagging |= bit
		}
		if p.State == progress.Snapshot {
			f.snapshotPending |= bit
		}
	})
	return f
}

// prints returns the fingerprints of a part of a state, one for each way to rename the members. The
// first way renames no member. The caller passes the fingerprint for that way as unrenamed.
func (w *worker) prints(unrenamed fingerprint, encode func(*coresim.Encoder)) []fingerprint {
	all := make([]fingerprint, len(w.namings))
	all[0] = unrenamed
	for i := 1; i < len(all); i++ {
		all[i] = w.print(i, encode)
	}
	return all
}

func (w *worker) print(naming int, write func(*coresim.Encoder)) fingerprint {
	return digest(w.encoder.Encode(w.namings[naming].of, write))
}

// keepMember adds a member to the pool. The checks remember the votes and acknowledgements that the
// member has sent. keepMember first removes those that no later check needs.
func (w *worker) keepMember(m *coresim.Member, all []*coresim.Member) uint32 {
	f := factsOf(m)
	memories := m.Forget(func(g coresim.Memory) bool {
		to := &f
		if other := all[g.To-1]; other != m {
			to = new(factsOf(other))
		}
		return matters(&g, &f, to)
	})
	write := func(c *coresim.Encoder) { c.Member(m) }
	first := w.print(0, write)
	whole := first
	for i := range memories {
		whole.plus(w.print(0, func(c *coresim.Encoder) { c.Memory(m.ID, &memories[i]) }), 0)
	}
	return w.members.keep(whole, func() pooledMember {
		kept := pooledMember{Member: m, prints: w.prints(first, write), facts: f}
		for i := range memories {
			write := func(c *coresim.Encoder) { c.Memory(m.ID, &memories[i]) }
			kept.memories = append(kept.memories, pooledMemory{Memory: memories[i], prints: w.prints(w.print(0, write), write)})
		}
		return kept
	})
}

func (w *worker) keepTruth(t *coresim.Truth) uint32 {
	write := func(c *coresim.Encoder) { c.Truth(t) }
	first := w.print(0, write)
	whole := w.print(0, func(c *coresim.Encoder) { c.Known(t) })
	whole.plus(first, 1)
	return w.truths.keep(whole, func() pooledTruth {
		return pooledTruth{Truth: new(*t), prints: w.prints(first, write)}
	})
}

func (w *worker) keepMessage(p *coresim.Packet) uint32 {
	write := func(c *coresim.Encoder) { c.Packet(p) }
	first := w.print(0, write)
	return w.messages.keep(first, func() pooledMessage { return pooledMessage{Message: p.Message, prints: w.prints(first, write)} })
}
