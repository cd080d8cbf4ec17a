package script

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/raft/raft"
	"github.com/raft/raft/progress"
	"github.com/raft/raft/raftpb"
)

// setConfig changes the options of members that are added later.
func (e *env) setConfig(a *args) error {
	c := &e.config
	for name, field := range map[string]*int{
		"election-tick":     &c.ElectionTick,
		"heartbeat-tick":    &c.HeartbeatTick,
		"max-inflight-msgs": &c.MaxInflightMsgs,
		"max-pending-reads": &c.MaxPendingReads,
		"lease-drift-ticks": &c.LeaseDriftTicks,
	} {
		*field = int(a.value(name, uint64(*field)))
	}
	for name, field := range map[string]*uint64{
		"max-size-per-msg":             &c.MaxSizePerMsg,
		"max-uncommitted-size":         &c.MaxUncommittedSize,
		"max-committed-size-per-ready": &c.MaxCommittedSizePerReady,
	} {
		*field = a.value(name, *field)
	}
	for name, field := range map[string]*bool{
		"background-fetch":             &c.BackgroundFetch,
		"follower-commit":              &c.FollowerCommit,
		"lease-reads":                  &c.LeaseReads,
		"disable-pre-vote":             &c.DisablePreVote,
		"disable-check-quorum":         &c.DisableCheckQuorum,
		"disable-step-down-on-removal": &c.DisableStepDownOnRemoval,
		"disable-proposal-forwarding":  &c.DisableProposalForwarding,
	} {
		*field = *field || a.flag(name)
	}
	a.finish()
	return nil
}

// join starts a member whose storage has a configuration, a log and a hard state. Each may be nil.
func (e *env) join(id uint64, conf *raftpb.ConfState, log []*raftpb.Entry, hard *raftpb.HardState) (*member, error) {
	storage := raft.NewMemoryStorage()
	if len(conf.GetVoters()) > 0 {
		if err := storage.ApplySnapshot(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{ConfState: conf}}); err != nil {
			return nil, err
		}
	}
	if err := storage.Save(nil, log, hard); err != nil {
		return nil, err
	}
	switch {
	case id == raft.None:
		return nil, errors.New("member id must not be 0")
	case e.find(id) != nil:
		return nil, fmt.Errorf("cannot add member %d: the id is already in use", id)
	}
	m := &member{id: id, config: e.config, storage: storage}
	if err := m.start(); err != nil {
		return nil, err
	}
	e.members = append(e.members, m)
	slices.SortFunc(e.members, func(a, b *member) int { return int(a.id) - int(b.id) })
	return m, nil
}

// maxMembers is the largest number of members that a script can create at once. A larger number
// is probably a typing error.
const maxMembers = 16

func (a *args) count() uint64 {
	n := a.number("the number of members")
	if n == 0 || n > maxMembers {
		a.fail("the number of members (%d) must be from 1 to %d", n, maxMembers)
	}
	return n
}

func (e *env) addMembers(a *args) error {
	n := a.count()
	learners := a.list("learners")
	a.finish()
	conf := &raftpb.ConfState{Learners: learners}
	for id := uint64(1); id <= n; id++ {
		if !slices.Contains(learners, id) {
			conf.Voters = append(conf.Voters, id)
		}
	}
	for id := uint64(1); id <= n; id++ {
		if _, err := e.join(id, conf, nil, nil); err != nil {
			return err
		}
	}
	return nil
}

func (e *env) bootstrap(a *args) error {
	n := a.count()
	a.finish()
	var peers []raft.Peer
	for id := uint64(1); id <= n; id++ {
		peers = append(peers, raft.Peer{ID: id})
	}
	for _, p := range peers {
		m, err := e.join(p.ID, nil, nil, nil)
		if err != nil {
			return err
		}
		if err := m.node.Bootstrap(peers); err != nil {
			return err
		}
		e.note(m)
	}
	return nil
}

func (e *env) add(a *args) error {
	id := a.number("an id")
	conf := &raftpb.ConfState{Voters: a.list("voters"), Learners: a.list("learners")}
	var entries []*raftpb.Entry
	for i, term := range a.list("log") {
		entries = append(entries, &raftpb.Entry{
			Term: term, Index: uint64(i) + 1, Data: fmt.Appendf(nil, "%d.%d", term, i+1),
		})
	}
	hard := &raftpb.HardState{Term: a.value("term", 0), Vote: a.value("vote", 0), Commit: a.value("commit", 0)}
	a.finish()
	_, err := e.join(id, conf, entries, hard)
	return err
}

func (e *env) crash(a *args) error {
	m := e.member(a)
	wipe := a.flag("wipe")
	a.finish()
	m.node = nil
	if wipe {
		m.storage = raft.NewMemoryStorage()
	}
	return nil
}

func (e *env) restart(a *args) error {
	id := a.number("the id of a member")
	a.finish()
	m := e.find(id)
	switch {
	case m == nil:
		return e.noMember(id)
	case m.node != nil:
		return fmt.Errorf("member %d is running: crash it before you restart it", id)
	}
	if err := m.start(); err != nil {
		e.outcome(err)
		return nil
	}
	e.showStatus(m)
	return nil
}

func (e *env) compact(a *args) error {
	m := e.member(a)
	keep := a.value("keep", 0)
	a.finish()
	mc := &m.machine
	if _, err := m.storage.CreateSnapshot(mc.index, mc.conf, []byte(strings.Join(mc.lines, "\n"))); err != nil {
		return err
	}
	return m.storage.Compact(mc.index - keep)
}

type call func(*raft.RawNode) error

// input returns a command that calls one method of a RawNode. The function take parses the arguments
// of the command, and returns the call to make.
func input(take func(*args) call) func(*env, *args) error {
	return func(e *env, a *args) error {
		m := e.member(a)
		do := take(a)
		a.finish()
		e.outcome(do(m.node))
		e.note(m)
		return nil
	}
}

func takeTick(a *args) call {
	n := a.numberOr("the number of ticks", 1)
	return func(rn *raft.RawNode) error {
		for range n {
			rn.Tick()
		}
		return nil
	}
}

func takeLate(a *args) call {
	n := min(a.number("the number of ticks"), math.MaxInt32)
	return func(rn *raft.RawNode) error {
		rn.TickN(int(n))
		return nil
	}
}

func takePropose(a *args) call {
	data := []byte(a.word("data"))
	return func(rn *raft.RawNode) error { return rn.Propose(data) }
}

func takeTransfer(a *args) call {
	target := a.number("a target")
	return func(rn *raft.RawNode) error { return rn.TransferLeader(target) }
}

func (e *env) read(a *args) error {
	m := e.member(a)
	a.finish()
	id, err := m.node.ReadIndex()
	if err == nil {
		e.printf("%d asks for read %d", m.id, id)
	}
	e.outcome(err)
	e.note(m)
	return nil
}

func takeUnreachable(a *args) call {
	peer := a.number("a peer")
	return func(rn *raft.RawNode) error {
		rn.ReportUnreachable(peer)
		return nil
	}
}

func takeReport(a *args) call {
	peer := a.number("a peer")
	status := raft.SnapshotFinish
	switch word := a.word("finish or failure"); word {
	case "finish":
	case "failure":
		status = raft.SnapshotFailure
	default:
		a.fail(`the snapshot status %q must be "finish" or "failure"`, word)
	}
	return func(rn *raft.RawNode) error {
		rn.ReportSnapshot(peer, status)
		return nil
	}
}

func takeConfChange(a *args) call {
	cc := &raftpb.ConfChangeV2{}
	v1 := a.flag("as-v1")
	leave := a.flag("leave")
	switch {
	case a.flag("implicit"):
		cc.Transition = raftpb.ConfChangeTransitionJointImplicit
	case a.flag("explicit"):
		cc.Transition = raftpb.ConfChangeTransitionJointExplicit
	}
	for _, word := range a.rest() {
		types := map[byte]raftpb.ConfChangeType{
			'v': raftpb.ConfChangeAddNode, 'l': raftpb.ConfChangeAddLearnerNode,
			'r': raftpb.ConfChangeRemoveNode, 'u': raftpb.ConfChangeUpdateNode,
		}
		t, known := types[word[0]]
		if !known {
			a.fail("invalid change %q: must be v, l, r or u followed by a member id, as in v4", word)
		}
		cc.Changes = append(cc.Changes, &raftpb.ConfChangeSingle{Type: t, NodeId: a.parse("a change", word[1:])})
	}
	switch n := len(cc.Changes); {
	case leave && n > 0:
		a.fail(`"leave" cannot be combined with changes such as v4`)
	case !leave && n == 0:
		a.fail(`missing change: give one such as v4 (add voter 4), or the word "leave" (leave the joint configuration)`)
	case v1 && n != 1:
		a.fail(`"as-v1" needs exactly one change, but got %d`, n)
	}
	var change raftpb.ConfChangeI = cc
	if v1 {
		change = &raftpb.ConfChange{Type: cc.Changes[0].Type, NodeId: cc.Changes[0].NodeId}
	}
	return func(rn *raft.RawNode) error { return rn.ProposeConfChange(change) }
}

func (e *env) status(a *args) error {
	ms := e.some(a)
	a.finish()
	for _, m := range ms {
		e.showStatus(m)
	}
	return nil
}

func (e *env) showStatus(m *member) {
	if m.node == nil {
		e.printf("%d is down", m.id)
		return
	}
	s := m.node.Status()
	vote := "no vote"
	if s.Vote != raft.None {
		vote = fmt.Sprintf("vote for %d", s.Vote)
	}
	transfer := ""
	if s.LeadTransferee != raft.None {
		transfer = fmt.Sprintf(", handing over to %d", s.LeadTransferee)
	}
	e.printf("%d is %v, term %d%s%s, %s, log [%d, %d], commit %d, applied %d, %s", m.id, s.RaftState, s.Term,
		leaderSuffix(m.id, s.Lead), transfer, vote, s.FirstIndex, s.LastIndex, s.Commit, s.Applied,
		raftpb.DescribeConfState(s.Config))
}

// progress prints a leader's view of each other member.
func (e *env) progress(a *args) error {
	m := e.member(a)
	a.finish()
	for _, p := range m.node.Status().Progress {
		if p.ID == m.id {
			continue
		}
		var more strings.Builder
		if p.Learner {
			more.WriteString(", learner")
		}
		if p.State == progress.Snapshot {
			fmt.Fprintf(&more, " at %d", p.PendingSnapshot)
		}
		if p.Inflight > 0 {
			fmt.Fprintf(&more, ", %d appends with %d bytes under way", p.Inflight, p.InflightBytes)
		}
		if !p.RecentActive {
			more.WriteString(", not heard from")
		}
		e.printf("%d: match %d, next %d, %v%s", p.ID, p.Match, p.Next, p.State, more.String())
	}
	return nil
}

// showLog prints the contents of a member's disk.
func (e *env) showLog(a *args) error {
	id := a.number("the id of a member")
	a.finish()
	m := e.find(id)
	if m == nil {
		return e.noMember(id)
	}
	hard, _, err := m.storage.InitialState()
	if err != nil {
		return err
	}
	if hard != nil {
		e.printf("%s", raftpb.DescribeHardState(hard))
	}
	if snap, err := m.storage.Snapshot(); err == nil {
		e.printf("snapshot %s", raftpb.DescribeSnapshot(snap))
	}
	first, err := m.storage.FirstIndex()
	if err != nil {
		return err
	}
	last, err := m.storage.LastIndex()
	if err != nil || last < first {
		return err
	}
	entries, err := m.storage.Entries(first, last+1, math.MaxUint64)
	for _, entry := range entries {
		e.printf("%s", raftpb.DescribeEntry(entry))
	}
	return err
}

func (e *env) showApplied(a *args) error {
	m := e.member(a)
	a.finish()
	e.printf("%d: [%s], index %d", m.id, strings.Join(m.machine.lines, " "), m.machine.index)
	return nil
}
