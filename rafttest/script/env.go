package script

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// env is the cluster of one script.
type env struct {
	config  raft.Config
	members []*member // by ascending id
	// network holds the messages on their way, oldest first.
	network []*raftpb.Message
	// delayed holds messages that are kept back until the script's "resume" command.
	delayed []*raftpb.Message
	cuts    []link

	out   strings.Builder
	quiet bool

	// leaders holds the leader of each term. No term may have two (§5.2).
	leaders map[uint64]uint64
	// applied holds the entry applied at each index. All members must apply the same one (§5.4.3).
	applied map[uint64]*raftpb.Entry
}

func newEnv() *env {
	return &env{leaders: map[uint64]uint64{}, applied: map[uint64]*raftpb.Entry{}}
}

func (e *env) printf(format string, values ...any) { fmt.Fprintf(&e.out, format+"\n", values...) }

// detailf prints a line, unless e.quiet is set.
func (e *env) detailf(format string, values ...any) {
	if !e.quiet {
		e.printf(format, values...)
	}
}

// printed returns the output since the last call, or "ok" if there is none.
func (e *env) printed() string {
	out := e.out.String()
	e.out.Reset()
	if out == "" {
		return "ok"
	}
	return strings.TrimSuffix(out, "\n")
}

// outcome prints an error of the library. It prints nothing for success.
func (e *env) outcome(err error) {
	if err != nil {
		e.printf("error: %v", err)
	}
}

func (e *env) find(id uint64) *member {
	i := slices.IndexFunc(e.members, func(m *member) bool { return m.id == id })
	if i < 0 {
		return nil
	}
	return e.members[i]
}

// noMember returns the error for an id that no member has.
func (e *env) noMember(id uint64) error {
	var ids []uint64
	for _, m := range e.members {
		ids = append(ids, m.id)
	}
	return fmt.Errorf(`there is no member %d: use one of %v, or create it first with the command "members", "bootstrap" or "add"`, id, ids)
}

// violationf returns the error for a violated rule of Raft, and says where to look for the bug.
func violationf(format string, values ...any) error {
	return fmt.Errorf(`%w; please report this as a bug in the library, unless the script causes it: `+
		`by "crash" with "wipe", or by "add" with a log, term, vote or commit index that no real cluster could have`,
		fmt.Errorf(format, values...))
}

// member reads the next argument as the id of a running member, and returns that member.
func (e *env) member(a *args) *member {
	id := a.number("the id of a member")
	m := e.find(id)
	switch {
	case m == nil:
		a.fail("%w", e.noMember(id))
	case m.node == nil:
		a.fail("member %d is down: restart it first", id)
	}
	return m
}

// some reads the remaining arguments as ids, and returns these members, or all if there are no ids.
func (e *env) some(a *args) []*member {
	var ms []*member
	for _, id := range a.numbers("the id of a member", a.rest()) {
		m := e.find(id)
		if m == nil {
			a.fail("%w", e.noMember(id))
		}
		ms = append(ms, m)
	}
	if len(ms) == 0 {
		return e.members
	}
	return ms
}

func (e *env) check() error {
	for _, m := range e.members {
		if m.node == nil {
			continue
		}
		if err := m.node.CheckInvariants(); err != nil {
			return err
		}
		if err := e.checkLeader(m.id, m.node.Status()); err != nil {
			return err
		}
	}
	return nil
}

func (e *env) checkLeader(id uint64, s raft.Status) error {
	if s.RaftState != raft.StateLeader {
		return nil
	}
	if other, ok := e.leaders[s.Term]; ok && other != id {
		return violationf("election safety is violated: members %d and %d both lead term %d", other, id, s.Term)
	}
	e.leaders[s.Term] = id
	return nil
}

// checkApplied checks that all members apply the same entry at this index.
func (e *env) checkApplied(entry *raftpb.Entry) error {
	first, ok := e.applied[entry.GetIndex()]
	if ok && !proto.Equal(first, entry) {
		return violationf("state machine safety is violated: one member applied %s, and another applies %s at the same index",
			raftpb.DescribeEntry(first), raftpb.DescribeEntry(entry))
	}
	e.applied[entry.GetIndex()] = entry
	return nil
}

// note prints the role of a member if it has changed.
func (e *env) note(m *member) {
	if m.node == nil {
		return
	}
	s := m.node.Status()
	now := role{state: s.RaftState, term: s.Term, lead: s.Lead}
	if now == m.shown {
		return
	}
	m.shown = now
	e.printf("%d is %v, term %d%s", m.id, now.state, now.term, leaderSuffix(m.id, now.lead))
}

func leaderSuffix(id, lead uint64) string {
	switch lead {
	case raft.None:
		return ", leader unknown"
	case id:
		return ""
	default:
		return fmt.Sprintf(", leader %d", lead)
	}
}

// member is a RawNode with its disk and state machine.
type member struct {
	id      uint64
	config  raft.Config
	storage *raft.MemoryStorage
	node    *raft.RawNode // nil if it is down
	shown   role

	// taken holds the Readys that were received but not acknowledged, oldest first. When storeTo has
	// stored one of them, it sets that Ready's Snapshot, Entries and HardState to nil.
	taken []raft.Ready
	// applying are the entries that were handed out to be applied, and are not applied yet.
	applying []*raftpb.Entry
	machine  machine
	// fetches are those that "take-fetches" has taken since the last start. An answered one is nil.
	fetches []*openFetch
}

// role is the part of a member's state whose changes are printed by env.note.
type role struct {
	state raft.StateType
	term  uint64
	lead  uint64
}

// machine is a state machine that stores the applied entries.
type machine struct {
	index uint64
	conf  *raftpb.ConfState
	lines []string
}

func (mc *machine) restore(s *raftpb.Snapshot) {
	*mc = machine{index: s.GetMetadata().GetIndex(), conf: s.GetMetadata().GetConfState()}
	if len(s.GetData()) > 0 {
		mc.lines = strings.Split(string(s.GetData()), "\n")
	}
}

// timeouts is a Rand for the member with this id. It leads to an election timeout of
// ElectionTick+id-1 ticks, for ids up to ElectionTick.
type timeouts uint64

func (id timeouts) IntN(n int) int { return int(id-1) % n }

func (m *member) start() error {
	m.machine = machine{}
	if snap, err := m.storage.Snapshot(); err == nil {
		m.machine.restore(snap)
	}
	m.taken, m.applying, m.fetches = nil, nil, nil
	cfg := m.config
	cfg.ID = m.id
	cfg.Storage = m.storage
	cfg.Applied = m.machine.index
	cfg.Rand = timeouts(m.id)
	node, err := raft.NewRawNode(&cfg)
	if err != nil {
		return err
	}
	m.node = node
	s := node.Status()
	m.shown = role{state: s.RaftState, term: s.Term, lead: s.Lead}
	m.machine.conf = cmp.Or(m.machine.conf, s.Config)
	return nil
}

// storeTo stores the data of the Readys in m.taken, up to the given Ready.Mark.
func (m *member) storeTo(mark uint64) error {
	for i := range m.taken {
		rd := &m.taken[i]
		if rd.Mark > mark {
			break
		}
		if err := m.storage.Save(rd.Snapshot, rd.Entries, rd.HardState); err != nil {
			return violationf("the member's storage refuses the Ready with Mark %d: %w", rd.Mark, err)
		}
		rd.Snapshot = nil
		rd.Entries = nil
		rd.HardState = nil
	}
	return nil
}

// forget removes the acknowledged Readys from m.taken: those up to the given Ready.Mark.
func (m *member) forget(mark uint64) {
	for len(m.taken) > 0 && m.taken[0].Mark <= mark {
		m.taken = m.taken[1:]
	}
}

func (e *env) applyTo(m *member, index uint64) error {
	for len(m.applying) > 0 && m.applying[0].GetIndex() <= index {
		entry := m.applying[0]
		m.applying = m.applying[1:]
		if entry.GetIndex() != m.machine.index+1 {
			return violationf("entries must be applied consecutively, but index %d follows index %d", entry.GetIndex(), m.machine.index)
		}
		if err := e.checkApplied(entry); err != nil {
			return err
		}
		m.machine.index = entry.GetIndex()
		if entry.GetType() == raftpb.EntryNormal {
			if len(entry.GetData()) > 0 {
				m.machine.lines = append(m.machine.lines, string(entry.GetData()))
			}
			continue
		}
		if err := e.applyChange(m, entry); err != nil {
			return err
		}
	}
	return nil
}

func (e *env) applyChange(m *member, entry *raftpb.Entry) error {
	cc, err := raftpb.DecodeConfChange(entry)
	if err != nil {
		return err
	}
	conf, err := m.node.ApplyConfChange(cc)
	if err != nil {
		e.printf("%d does not apply %s: %v", m.id, raftpb.DescribeEntry(entry), err)
	}
	m.machine.conf = conf
	e.detailf("%d has configuration %s", m.id, raftpb.DescribeConfState(conf))
	return nil
}
