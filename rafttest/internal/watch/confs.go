package watch

import (
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/raft/raft/internal/core/confchange"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/rule"
)

// keptConfs limits the memory of a confHistory.
const keptConfs = 256

// conf is a configuration. Equal ones have equal texts.
type conf struct {
	confchange.Config
	text string
}

func confOf(cs *raftpb.ConfState) conf {
	config, err := confchange.FromConfState(cs)
	if err == nil {
		cs = config.ConfState()
	}
	return conf{Config: config, text: raftpb.DescribeConfState(cs)}
}

func (c conf) String() string { return "{" + c.text + "}" }

// span says that a member had a configuration after each entry in [from, through].
type span struct {
	from, through uint64
	conf          conf
	member        uint64
}

// confHistory holds the configurations that members have had. All members must agree on that of each index.
type confHistory struct {
	spans  []span
	latest span
}

// conflict returns a span that contradicts s, or nil.
func (h *confHistory) conflict(s span) *span {
	for i := range h.spans {
		if old := &h.spans[i]; old.from <= s.through && s.from <= old.through && old.conf.text != s.conf.text {
			return old
		}
	}
	return nil
}

// add records s, unless there is a conflict.
func (h *confHistory) add(s span) (conflict *span) {
	if old := h.conflict(s); old != nil {
		return old
	}
	if s.through >= h.latest.through {
		h.latest = s
	}
	for i := range h.spans {
		if old := &h.spans[i]; old.from <= s.through+1 && s.from <= old.through+1 && old.conf.text == s.conf.text {
			old.from = min(old.from, s.from)
			old.through = max(old.through, s.through)
			return nil
		}
	}
	if len(h.spans) == keptConfs {
		h.spans = slices.Delete(h.spans, 0, 1)
	}
	h.spans = append(h.spans, s)
	return nil
}

// change is a committed configuration change, or a snapshot, that the caller has not acknowledged.
type change struct {
	index uint64
	// entry and proposed are nil for a snapshot.
	entry    *raftpb.Entry
	proposed raftpb.ConfChangeI
	// result is nil until the caller calls ApplyConfChange.
	result *conf
}

func changesIn(entries []*raftpb.Entry) (changes []change) {
	for _, e := range entries {
		if e.Type == raftpb.EntryNormal {
			continue
		}
		if proposed, err := raftpb.DecodeConfChange(e); err == nil {
			changes = append(changes, change{index: e.Index, entry: e, proposed: proposed})
		}
	}
	return changes
}

func changesUpTo(changes []change, index uint64) []change {
	return changes[:sort.Search(len(changes), func(i int) bool { return changes[i].index > index })]
}

// takeChanges notes the changes of the offer that the caller has received.
func (m *member) takeChanges() {
	if meta := m.offer.Snapshot.GetMetadata(); meta != nil {
		m.changes = append(m.changes, change{index: meta.Index, result: new(confOf(meta.ConfState))})
	}
	m.changes = append(m.changes, m.offer.changes...)
	for _, c := range m.offer.changes {
		m.owed.Add(c.entry)
	}
}

// bootstrap describes the first call of Bootstrap in a cluster.
type bootstrap struct {
	member uint64
	peers  string
}

func (m *member) Bootstrapped(entries []*raftpb.Entry) {
	m.lock()
	defer m.unlock()
	var peers []string
	for _, c := range changesIn(entries) {
		added := c.proposed.(*raftpb.ConfChange)
		peer := fmt.Sprint(added.NodeId)
		if len(added.Context) > 0 {
			peer += "=" + digestOf(&raftpb.Entry{Data: added.Context}).describeData()
		}
		peers = append(peers, peer)
	}
	m.settingUp = false
	own := bootstrap{member: m.id, peers: strings.Join(peers, ", ")}
	switch first := m.cluster.bootstrap; {
	case first.member == 0:
		m.cluster.bootstrap = own
	case first.peers != own.peers:
		m.accuse(rule.SamePeers, "was bootstrapped with the peers [%s], but member %d was bootstrapped with [%s]",
			own.peers, first.member, first.peers)
	}
}

func (m *member) ConfChanged(applied raftpb.ConfChangeI, cs *raftpb.ConfState) {
	m.lock()
	defer m.unlock()
	result := confOf(cs)
	switch entry := m.owed.Take(applied); {
	case entry != nil:
		earlier := changesUpTo(m.changes, entry.Index-1)
		m.changes[len(earlier)].result = &result
		m.notice(Event{Kind: AppliesChange})
	case m.settingUp:
		m.conf = result
	case result.text != m.inForce.text:
		m.accuse(rule.ApplyConfChanges, "called ApplyConfChange(%s), but no committed configuration change is waiting to be applied; "+
			"it has acknowledged applying the entries up to index %d",
			raftpb.DescribeConfChange(applied), m.applied)
	}
	m.enforce(result)
}

// acknowledgeChanges checks the configurations that the member has had after m.applied, up to an index.
func (m *member) acknowledgeChanges(index uint64) {
	done := changesUpTo(m.changes, index)
	m.changes = m.changes[len(done):]
	for m.owed.TakeUpTo(index) != nil {
	}
	for i, c := range slices.Backward(done) {
		if c.proposed == nil { // the caller need not apply the entries before a snapshot
			done = done[i:]
			break
		}
	}
	from := m.applied + 1
	for _, c := range done {
		if c.proposed == nil {
			m.enforce(*c.result)
		} else {
			m.recordConf(from, c.index-1)
		}
		from = c.index
		switch {
		case c.result != nil:
			m.conf = *c.result
		case !m.maySkip(c):
			m.accuse(rule.ApplyConfChanges, "acknowledged entry %d, the configuration change %s, without calling ApplyConfChange",
				c.index, raftpb.DescribeConfChange(c.proposed))
		}
	}
	m.recordConf(from, index)
}

// maySkip reports whether a correct caller might leave out a change.
func (m *member) maySkip(c change) bool {
	next, err := m.conf.Next(c.proposed.AsV2())
	noEffect := err != nil || confOf(next.ConfState()).text == m.conf.text
	return noEffect || c.index <= m.mayBeAheadTo || m.editsChanges && len(m.conf.Voters) > 0
}

func (m *member) enforce(next conf) {
	for _, id := range m.inForce.Members() {
		if !next.Contains(id) {
			m.cluster.removed[id] = true
		}
	}
	m.inForce = next
}

func (m *member) recordConf(from, through uint64) {
	from = max(from, m.mayBeAheadTo)
	if from > through || len(m.conf.Voters) == 0 || !m.counts() {
		return
	}
	if other := m.cluster.confs.add(span{from: from, through: through, conf: m.conf, member: m.id}); other != nil {
		m.accuse(rule.ApplyConfChanges, "has the configuration %v after entry %d, but member %d had %v",
			m.conf, max(from, other.from), other.member, other.conf)
	}
}
