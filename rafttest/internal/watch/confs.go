package watch

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/internal/confchange"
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
	index    uint64
	proposed raftpb.ConfChangeI // nil for a snapshot
	// result is nil until the caller calls ApplyConfChange.
	result *conf
}

func changesIn(snapshot *raftpb.Snapshot, committed []*raftpb.Entry) (changes []change) {
	if meta := snapshot.GetMetadata(); meta != nil {
		changes = append(changes, change{index: meta.Index, result: new(confOf(meta.ConfState))})
	}
	for _, e := range committed {
		if e.Type == raftpb.EntryNormal {
			continue
		}
		if proposed, err := raftpb.DecodeConfChange(e); err == nil {
			changes = append(changes, change{index: e.Index, proposed: proposed})
		}
	}
	return changes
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
	for _, c := range changesIn(nil, entries) {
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
		m.accuse(rule.SamePeers, "was bootstrapped with the peers [%s], but member %d with [%s]", own.peers, first.member, first.peers)
	}
}

func (m *member) ConfChanged(applied raftpb.ConfChangeI, cs *raftpb.ConfState) {
	m.lock()
	defer m.unlock()
	result := confOf(cs)
	i := slices.IndexFunc(m.changes, func(c change) bool { return c.result == nil && proto.Equal(c.proposed.AsV2(), applied.AsV2()) })
	if i < 0 { // the caller may have edited the change
		i = slices.IndexFunc(m.changes, func(c change) bool { return c.result == nil })
	}
	switch {
	case i >= 0:
		m.changes[i].result = &result
		m.notice(Event{Kind: AppliesChange})
	case m.settingUp:
		m.conf = result
	case result.text != m.inForce.text:
		m.accuse(rule.ApplyConfChanges, "called ApplyConfChange(%s), but has no committed change to apply; it has acknowledged entry %d",
			raftpb.DescribeConfChange(applied), m.applied)
	}
	m.enforce(result)
}

// acknowledgeChanges checks the configurations that the member has had after m.applied, up to an index.
func (m *member) acknowledgeChanges(index uint64) {
	for i, c := range slices.Backward(m.changes) {
		if c.proposed == nil && c.index <= index { // the caller need not apply the entries before a snapshot
			m.changes = m.changes[i:]
			break
		}
	}
	from := m.applied + 1
	n := 0
	for ; n < len(m.changes) && m.changes[n].index <= index; n++ {
		c := m.changes[n]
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
	m.changes = slices.Delete(m.changes, 0, n)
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
