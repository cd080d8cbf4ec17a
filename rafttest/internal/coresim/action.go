package coresim

import (
	"encoding/binary"
	"hash/fnv"
	"slices"

	"github.com/raft/raft/raftpb"
)

// ActionKind is what an Action does.
type ActionKind uint8

// The kinds of actions: everything that can happen to a cluster.
const (
	// ActTick advances the clock of Member by N ticks, one by one. If Member is 0, it advances all
	// clocks in turn.
	ActTick ActionKind = iota + 1
	// ActLate advances the clock of Member by N ticks at once, as after a pause (TickN).
	ActLate
	// ActTimeout gives Member ticks until its role or term changes, but at most 3*ElectionTick of
	// them. A leader gets only one tick.
	ActTimeout
	// ActDeliver delivers Message to its receiver.
	ActDeliver
	// ActDrop drops Message.
	ActDrop
	// ActDuplicate duplicates Message in the network, so that it can be delivered twice.
	ActDuplicate
	// ActWrite completes the N oldest pending writes of Member, and so makes them durable.
	ActWrite
	// ActApply applies the N oldest batches of committed entries at Member; 0 means one.
	ActApply
	// ActCrash crashes Member partway through its pending writes. Each snapshot, entry and hard state in
	// them counts as one unit. The first N units reach the disk, and the rest are lost.
	ActCrash
	// ActPause suspends Member until ActResume, ActCrash or ActStop. ActResume ends the pause, and
	// advances the clock of Member at once by all ticks that it has missed, and N more.
	ActPause
	ActResume
	// ActRestart restarts Member from its disk. N is a bit mask of options. With the value 1, the member
	// runs with the opposite of Setup.DisablePreVote, and without Setup.FollowerCommit, until its next
	// restart. With the value 2, its disk is erased first, which is allowed only for a removed member.
	ActRestart
	// ActStart starts Member for the first time, with an empty disk.
	ActStart
	// ActStop stops Member because it was removed from the configuration.
	ActStop
	// ActLose destroys the disk of Member, which must be down. This id is never started again.
	ActLose
	// ActCorrupt corrupts the entry at index N on the disk of Member. Reading the entry then fails.
	ActCorrupt
	// ActPropose proposes Data at Member. If N is 1, the proposal is valid only in Member's current term,
	// as with RawNode.ProposeIn.
	ActPropose
	// ActRead asks Member for a linearizable read. Data is passed to StateMachine.Query.
	ActRead
	// ActChange proposes the configuration change Change at Member. If N is 1, the proposal is valid only
	// in Member's current term, as with RawNode.ProposeConfChangeIn.
	ActChange
	// ActTransfer asks Member for a transfer of leadership to Target.
	ActTransfer
	// ActCampaign tells Member to campaign.
	ActCampaign
	// ActForget tells Member to forget its leader.
	ActForget
	// ActCompact takes a snapshot of the applied state of Member, and compacts its log. The last N
	// entries that the snapshot covers stay in the log.
	ActCompact
	// ActUnreachable tells Member that messages to Target may be lost.
	ActUnreachable
	// ActSnapshotDone and ActSnapshotFailed tell Member the outcome of its snapshot for Target.
	ActSnapshotDone
	ActSnapshotFailed
	// These call the hooks of package hooks with their names. ActPermitAll is for the follower Target.
	ActStepDown
	ActWithdraw
	ActPermitAll
	ActExcuseDisk
	ActProlongTransfer
	// ActRemember calls the hook Resume: a Member that has just restarted empty gets its term and vote back.
	ActRemember
	// ActCommitKnown calls the hook CommitKnown with the last index that was committed before the term of Member.
	ActCommitKnown
	// ActFetch reads the disk of Member for one of its open fetches, and keeps the result. Target is the
	// follower that needs the result, or 0 for entries to apply. N is the number of older open fetches
	// with the same Target.
	ActFetch
	// ActFetched gives Member the result of such a fetch. It first reads the disk, unless ActFetch did.
	ActFetched
	// ActFetchFailed gives Member an error instead. This stops the member if it still needs the result.
	ActFetchFailed
)

// Action is an event of a cluster. A run depends only on the cluster's Setup and the actions.
type Action struct {
	Kind   ActionKind
	Member uint64
	// Target is a second member. Only some kinds of action use it.
	Target uint64
	// N is a number whose meaning depends on Kind. Only some kinds of action use it.
	N uint64
	// Data is the command or query of a client. Its first 8 bytes encode the Request.
	Data []byte
	// Change is the configuration change that is proposed.
	Change *raftpb.ConfChangeV2
	// Message selects the message to deliver, drop or copy.
	Message Selector
	// packet is the message to deliver, drop or copy. If it is nil, Cluster.Do searches for a
	// message that fits the Selector in the field Message.
	packet *Packet
}

// Action returns an action that delivers, drops or copies the message.
func (p *Packet) Action(kind ActionKind) *Action { return &Action{Kind: kind, packet: p} }

// MessageOf returns the message in flight that an action is about, or nil.
func MessageOf(a *Action) *raftpb.Message {
	if a.packet == nil {
		return nil
	}
	return a.packet.Message
}

// recorded returns a copy of an action for a schedule. The copy has a Selector instead of the
// packet.
func recorded(a *Action) Action {
	r := *a
	if a.packet != nil {
		r.packet = nil
		r.Message = exactSelector(a.packet.Message)
	}
	return r
}

// Selector describes a message by its contents. With it, a replay can find the message even if other
// actions were removed from the run. If several messages match equally well, the oldest one is
// chosen.
type Selector struct {
	Type           raftpb.MessageType
	From, To       uint64
	Term           uint64
	Index, LogTerm uint64
	Commit         uint64
	Entries        int
	Reject         bool
	Context        string
	// Digest distinguishes messages whose other fields are equal; 0 matches all.
	Digest uint32
}

func selectorOf(m *raftpb.Message) Selector {
	return Selector{
		Type: m.Type, From: m.From, To: m.To, Term: m.Term, Index: m.Index, LogTerm: m.LogTerm, Commit: m.Commit,
		Entries: len(m.Entries), Reject: m.Reject, Context: string(m.Context),
	}
}

// exactSelector returns a selector with all fields set, including the digest.
func exactSelector(m *raftpb.Message) Selector {
	s := selectorOf(m)
	s.Digest = digestOf(m)
	return s
}

// digestOf returns a hash of those parts of a message for which a Selector has no field. The hash is
// never 0, because a Selector with the digest 0 accepts any digest.
func digestOf(m *raftpb.Message) uint32 {
	h := fnv.New32a()
	var b []byte
	for _, n := range [...]uint64{m.Vote, m.RejectHint, m.Epoch, m.Snapshot.GetMetadata().GetIndex()} {
		b = binary.AppendUvarint(b, n)
	}
	if m.FollowerCommit {
		b = append(b, 2)
	}
	if m.NoAck {
		b = append(b, 1)
	}
	for _, e := range m.Entries {
		b = binary.AppendUvarint(binary.AppendUvarint(b, e.GetTerm()), uint64(len(e.GetData())))
		b = append(b, e.GetData()...)
	}
	h.Write(b)
	return max(h.Sum32(), 1)
}

// distance returns how much m differs from s. It is negative if type, sender or receiver differ.
func (s *Selector) distance(m *raftpb.Message) int {
	if m.Type != s.Type || m.From != s.From || m.To != s.To {
		return -1
	}
	const termWeight, rejectWeight, fieldWeight = 6, 4, 2
	d := 0
	if m.Term != s.Term {
		d += termWeight
	}
	if m.Reject != s.Reject {
		d += rejectWeight
	}
	for _, differs := range [...]bool{
		m.Index != s.Index,
		len(m.Entries) != s.Entries,
		m.LogTerm != s.LogTerm,
		m.Commit != s.Commit,
		string(m.Context) != s.Context,
	} {
		if differs {
			d += fieldWeight
		}
	}
	if d == 0 && s.Digest != 0 && s.Digest != digestOf(m) {
		d++
	}
	return d
}

// closest returns the packet that differs least from s. It returns nil if no packet has the type,
// the sender and the receiver that s names.
func closest(s *Selector, packets []*Packet) *Packet {
	var best *Packet
	var least, leastGap int
	for _, p := range packets {
		d := s.distance(p.Message)
		farther := best != nil && d > least
		if d < 0 || farther {
			continue
		}
		gap := s.gap(p.Message)
		closer := best == nil || d < least || gap < leastGap
		winsTie := !closer && gap == leastGap && p.Number < best.Number
		if closer || winsTie {
			best, least, leastGap = p, d, gap
		}
	}
	return best
}

// gap returns how much the terms and indexes in m differ from those in s. In a shortened run, even
// the right message may differ from s, because removing an action changes the terms and indexes of
// later messages.
func (s *Selector) gap(m *raftpb.Message) int {
	return gap(m.Term, s.Term) + gap(m.Index, s.Index) + gap(m.LogTerm, s.LogTerm) + gap(m.Commit, s.Commit)
}

func gap(a, b uint64) int { return int(min(max(a, b)-min(a, b), 1<<20)) }

// PossibleActions returns actions that may have an effect now: deliveries, writes, applied batches,
// results of fetches, crashes and restarts. If timeouts is set, the list also includes ActTimeout.
func (c *Cluster) PossibleActions(timeouts bool) []Action {
	var list []Action
	for _, p := range c.InFlight {
		s := exactSelector(p.Message)
		if !slices.ContainsFunc(list, func(a Action) bool { return a.Message == s }) {
			list = append(list, Action{Kind: ActDeliver, Message: s})
		}
	}
	for _, m := range c.Members {
		switch {
		case !m.Up():
			list = append(list, Action{Kind: ActRestart, Member: m.ID})
			continue
		case timeouts:
			list = append(list, Action{Kind: ActTimeout, Member: m.ID})
		}
		if n := len(m.Disk.Writes); n > 0 {
			list = append(list, Action{Kind: ActWrite, Member: m.ID, N: uint64(n)})
		}
		if len(m.Batches) > 0 {
			list = append(list, Action{Kind: ActApply, Member: m.ID})
		}
		for i := range m.Fetches {
			list = append(list, m.FetchAction(ActFetched, i))
		}
		list = append(list, Action{Kind: ActCrash, Member: m.ID})
	}
	return list
}
