package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/raft/raft/raftpb"
)

// ChangeOption is an option for a change of the members.
type ChangeOption int

// Force makes the leader accept a change even if it could leave too few running voters for a
// majority. If too few are left, the cluster answers nothing until enough voters are back.
const Force ChangeOption = 1

// Add adds a member. Its id must never have been used in this cluster. Start the new member before
// or after this call, with an empty directory and Config.Join. It first receives the state. When its
// state machine has caught up, it becomes a voter, and Add returns.
//
// The errors of Add and of the other methods that change the members are like those of Do. After
// ErrUnknownOutcome, call Add again.
func (m *Member[M, C, R]) Add(ctx context.Context, id uint64, address string, options ...ChangeOption) error {
	return m.member.add(ctx, id, address, 0, options)
}

// Replace adds a member in place of another one. The old member is removed at the moment when
// the new one has caught up and becomes a voter.
func (m *Member[M, C, R]) Replace(ctx context.Context, former, id uint64, address string, options ...ChangeOption) error {
	// If an earlier call has succeeded, only the new member is left.
	known := func() bool { return m.member.has(former) || m.member.has(id) }
	if !known() {
		// This member may not know the latest changes yet.
		err := m.member.catchUp(ctx)
		if err == nil && !known() {
			err = refusedUnknown
		}
		if err != nil {
			return &outcomeError{outcome: ErrNoEffect, cause: err}
		}
	}
	return m.member.add(ctx, id, address, former, options)
}

// Remove removes a member. That member ends with ErrRemoved, and its id cannot be used again.
func (m *Member[M, C, R]) Remove(ctx context.Context, id uint64, options ...ChangeOption) error {
	err := m.member.change(ctx, raftpb.ConfChangeRemoveNode, id, changeDetails{}, options)
	if id == m.host.cfg.ID && errors.Is(err, ErrRemoved) {
		return nil // ErrRemoved means that this member is removed, as requested
	}
	return err
}

// Move tells the others that a member gets a new address. Afterwards, restart that member with the
// new address.
func (m *Member[M, C, R]) Move(ctx context.Context, id uint64, address string) error {
	if err := m.member.usable(id, address); err != nil {
		return err
	}
	details := changeDetails{Addresses: map[uint64]string{id: address}}
	return m.member.change(ctx, raftpb.ConfChangeUpdateNode, id, details, nil)
}

// Lead makes a member the leader, and waits until it leads.
func (m *Member[M, C, R]) Lead(ctx context.Context, id uint64) error {
	for {
		view, changed := m.member.now()
		if view.lead == id {
			return nil
		}
		if _, known := view.members.addresses[id]; !known && len(view.members.addresses) > 0 {
			return fmt.Errorf("replica: member %d cannot lead: %w", id, refusedUnknown)
		}
		g := m.member.group
		m.member.worker.event(func(e *engine) { e.transfer(g, id) })
		select {
		case <-changed:
		case <-time.After(m.host.cfg.Tick): // ask again: a new leader refuses until it has heard from the target
		case <-ctx.Done():
			return fmt.Errorf("replica: member %d does not lead: %w", id, ctx.Err())
		case <-m.done:
			return cmp.Or(m.Err(), ErrClosed)
		}
	}
}

// transfer asks the leader of a group to hand leadership over.
func (e *engine) transfer(g *group, to uint64) {
	if g.err != nil || !g.started || g.leads && to != e.self && !g.hears(to) {
		return // a transfer to a silent member would block commands until it times out
	}
	g.wakeAll()
	g.skipTicks(e.now) // count skipped ticks now: counted later, they would make the transfer time out
	if err := g.rn.TransferLeader(to); err != nil {
		g.logger.Debug("leadership transfer refused", "to", to, "err", err)
	}
	e.touch(g)
}

// now returns the current view, and a channel that is closed when the view changes.
func (m *member) now() (view, <-chan struct{}) {
	m.host.mu.Lock()
	defer m.host.mu.Unlock()
	if m.changed == nil {
		m.changed = make(chan struct{})
	}
	return m.view, m.changed
}

func (m *member) has(id uint64) bool {
	v, _ := m.now()
	_, known := v.members.addresses[id]
	return known
}

// add adds a member and waits until it is a voter. If `former` is not 0, the new member replaces
// the member with that id. add works even if an earlier call has already added the new member.
func (m *member) add(ctx context.Context, id uint64, address string, former uint64, options []ChangeOption) error {
	if err := m.usable(id, address); err != nil {
		return err
	}
	if former == id {
		return &outcomeError{outcome: ErrNoEffect, cause: errors.New("a member cannot replace itself: the new one needs another id")}
	}
	if !m.begun(id, address) {
		err := m.change(ctx, raftpb.ConfChangeAddLearnerNode, id, candidate(id, address, former), options)
		// Another call may have added the new member, and this host may not know that yet.
		if err != nil && (!errors.Is(err, refusedKnown) || m.catchUp(ctx) != nil || !m.begun(id, address)) {
			return err
		}
	}
	for {
		v, changed := m.now()
		if slices.Contains(v.members.conf.GetVoters(), id) && !v.members.adding(id) {
			if _, left := v.members.addresses[former]; !left {
				return nil
			}
			return m.change(ctx, raftpb.ConfChangeRemoveNode, former, changeDetails{}, options)
		}
		if _, spent := v.members.removed[id]; spent {
			return &outcomeError{outcome: ErrNoEffect, cause: refusedSpent}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return &outcomeError{outcome: ErrUnknownOutcome, cause: fmt.Errorf("member %d at %s has not caught up yet%s: %w", id, address, m.obstacle(id, address), ctx.Err())}
		case <-m.ended:
			return &outcomeError{outcome: ErrUnknownOutcome, cause: m.err}
		}
	}
}

// begun reports whether the member with this id and address is a voter, or is becoming one.
func (m *member) begun(id uint64, address string) bool {
	v, _ := m.now()
	return v.members.addresses[id] == address && (v.members.adding(id) || slices.Contains(v.members.conf.GetVoters(), id))
}

// obstacle returns the end of an error message: ", because" and the reason why a new member cannot
// catch up. If it finds no reason quickly, it returns "".
func (m *member) obstacle(id uint64, address string) string {
	if m.isForeignCandidate(id) {
		return ", because it has begun a cluster of its own, or belongs to another one: " + foreignAdvice
	}
	ctx, cancel := context.WithTimeout(context.Background(), explainTimeout)
	defer cancel()
	conn, err := m.host.dialer.connect(ctx, address)
	var slow net.Error
	switch {
	case err == nil:
		_ = conn.Close() // this probe does no harm: the listener drops a connection without a greeting
		return m.unheard(id)
	case ctx.Err() != nil || errors.As(err, &slow) && slow.Timeout():
		return ""
	}
	return fmt.Sprintf(", because nothing answers there (%v)", err)
}

// unheard returns the end of an error message if something listens at the address of a new member,
// but this host has never had an answer from that member.
func (m *member) unheard(id uint64) string {
	self := m.host.cfg.ID
	if v, _ := m.now(); v.members.addresses[self] != m.host.cfg.Members[self] && m.host.cfg.isDialable(m.host.cfg.Members[self]) && !m.host.many {
		return ", maybe because " + movedAdvice(v.members.addresses[self], m.host.cfg.Members[self])
	}
	if m.host.identity.dirOf(id) != "" {
		return ""
	}
	return fmt.Sprintf(", because it does not answer (check that the process there has the id %d, runs this group, and has a certificate that the members accept)", id)
}

// usable returns an error if the id or the address is not valid for a member.
func (m *member) usable(id uint64, address string) error {
	problem := m.host.cfg.checkAddress(address)
	if id == 0 {
		problem = "0 is the id of no member"
	}
	if problem == "" && m.host.cfg.hasNoPort(address) {
		problem = fmt.Sprintf("the others cannot reach member %d at %s: choose a port", id, address)
	}
	if problem == "" {
		return nil
	}
	return &outcomeError{outcome: ErrNoEffect, cause: errors.New(problem)}
}

// candidate returns the changeDetails for adding a learner that becomes a voter when it has caught
// up. If `former` is not 0, the new voter replaces the member with that id.
func candidate(id uint64, address string, former uint64) changeDetails {
	return changeDetails{Addresses: map[uint64]string{id: address}, Candidates: map[uint64]uint64{id: former}}
}

// change proposes a change of one member, and waits until it is applied.
func (m *member) change(ctx context.Context, kind raftpb.ConfChangeType, id uint64, details changeDetails, options []ChangeOption) error {
	details.Force = slices.Contains(options, Force)
	c, err := newChange(kind, id, details)
	if err != nil {
		return &outcomeError{outcome: ErrNoEffect, cause: err}
	}
	if err := m.do(ctx, c); err != nil {
		return err
	}
	return c.err
}

func newChange(kind raftpb.ConfChangeType, id uint64, details changeDetails) (*call, error) {
	context, err := details.context()
	if err != nil {
		return nil, err
	}
	return &call{kind: callChange, done: make(chan struct{}, 1), change: &raftpb.ConfChangeV2{
		Changes: []*raftpb.ConfChangeSingle{{Type: kind, NodeId: id}}, Context: context,
	}}, nil
}
