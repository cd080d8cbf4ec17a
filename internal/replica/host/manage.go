package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/kernel"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftpb"
)

// ChangeOptions says which values of replica.ChangeOption a call has.
type ChangeOptions struct{ Force, NonVoter bool }

// Add implements replica.Member.Add.
func (m *Member) Add(ctx context.Context, id uint64, address string, how ChangeOptions) (err error) {
	if id == 0 {
		if id, err = m.idAt(ctx, address, 0); err != nil {
			return err
		}
	}
	return m.add(ctx, id, address, 0, how)
}

// Replace implements replica.Member.Replace.
func (m *Member) Replace(ctx context.Context, former, id uint64, address string, how ChangeOptions) (err error) {
	// If an earlier call has succeeded, only the new member is left.
	if id == 0 {
		address = m.host.cfg.Trimmed(address)
		if err := m.requireKnown(ctx, func() bool { return m.has(former) || m.listedAt(address, former) != 0 }); err != nil {
			return err
		}
		if id, err = m.idAt(ctx, address, former); err != nil {
			return err
		}
	}
	if err := m.requireKnown(ctx, func() bool { return m.has(former) || m.has(id) }); err != nil {
		return err
	}
	return m.add(ctx, id, address, former, how)
}

// requireKnown refuses a call if `known` is false even with the latest changes of the members.
func (m *Member) requireKnown(ctx context.Context, known func() bool) error {
	if known() {
		return nil
	}
	if err := m.catchUp(ctx); err != nil {
		return base.NoEffect(err)
	}
	if !known() {
		return base.NoEffect(engine.RefusedUnknown)
	}
	return nil
}

// Remove implements replica.Member.Remove.
func (m *Member) Remove(ctx context.Context, id uint64, force bool) error {
	err := m.change(ctx, raftpb.ConfChangeRemoveNode, id, membership.ChangeDetails{}, force)
	return m.complete(ctx, &kernel.Change{Removes: id}, err, force, nil)
}

// Move implements replica.Member.Move.
func (m *Member) Move(ctx context.Context, id uint64, address string) error {
	address, err := m.usable(id, address)
	if err != nil {
		return err
	}
	details := membership.ChangeDetails{Addresses: map[uint64]string{id: address}, Moved: id}
	err = m.change(ctx, raftpb.ConfChangeUpdateNode, id, details, false)
	return m.complete(ctx, &kernel.Change{}, err, false, nil)
}

// complete takes the steps that follow the proposal of a change, whose result is err. `await` is needed only if the
// change adds a member. It waits until the channel is closed, or less.
func (m *Member) complete(ctx context.Context, c *kernel.Change, err error, force bool, await func(changed <-chan struct{}) error) error {
	c.Self = m.host.cfg.ID
	for {
		v, changed := m.now()
		switch step, outcome := c.Advance(err, v.Members); step {
		case kernel.ChangeOver:
			return outcome
		case kernel.AwaitMembers:
			err = await(changed)
		case kernel.CatchUp:
			err = m.catchUp(ctx)
		case kernel.RemoveFormer:
			err = m.change(ctx, raftpb.ConfChangeRemoveNode, c.Former, membership.ChangeDetails{}, force)
		case kernel.AskIfSettled:
			err = kernel.LeaderHasSettled(m.survey(ctx, &engine.Survey{OfLeader: true}))
		case kernel.Settle:
			err = m.settle(ctx, force)
		}
	}
}

// Lead implements replica.Member.Lead.
func (m *Member) Lead(ctx context.Context, id uint64) error {
	if view, _ := m.now(); !m.has(id) || view.Members.NonVoter(id) && view.Lead != 0 {
		_ = m.catchUp(ctx) // it may have just been added or promoted. After an error, the view is the best there is
	}
	w := watchdog{member: m, operator: true, other: id}
	check := &engine.LeaderCheck{ID: rand.Uint64(), Leader: id, Confirmed: make(chan struct{}, 1)}
	defer m.worker.Event(func(e *engine.Engine) { e.EndLeaderCheck(m.group, check) })
	for {
		view, changed := m.now()
		if notify.IsClosed(m.ended) {
			return m.err // the view is out of date
		}
		switch _, known := view.Members.Addresses[id]; {
		case view.Lead == id: // the view may name a leader that was replaced
			w.need = needsAnswer
			m.worker.Event(func(e *engine.Engine) { e.CheckLeader(m.group, check) })
		case !known && len(view.Members.Addresses) > 0:
			return fmt.Errorf("replica: member %d cannot lead: %w", id, engine.RefusedUnknown)
		case view.Members.NonVoter(id):
			return fmt.Errorf("replica: member %d cannot lead: it is a non-voter; to promote it to a voter, "+
				"call Add without NonVoter", id)
		default:
			w.need = needsLog
			m.worker.Event(func(e *engine.Engine) { e.Transfer(m.group, id) })
		}
		select {
		case <-check.Confirmed:
			return nil
		case <-changed:
		case <-time.After(m.host.cfg.Tick): // ask again: a new leader refuses until it has heard from the target
			if err := w.check(ctx); err != nil {
				return fmt.Errorf("replica: member %d has not become the leader: %w", id, err)
			}
		case <-ctx.Done():
			return fmt.Errorf("replica: member %d has not become the leader: %w", id, &waitError{cause: m.whyEnded(ctx), why: m.troubleOf(id)})
		case <-m.ended:
		}
	}
}

// troubleOf returns what is wrong with a member, or "".
func (m *Member) troubleOf(id uint64) string {
	s, _ := m.Status()
	for _, other := range s.Members {
		if other.ID == id {
			return cmp.Or(other.LastError, other.Trouble)
		}
	}
	return m.host.transport.Contact(id).Trouble
}

func (m *Member) has(id uint64) bool {
	v, _ := m.now()
	_, known := v.Members.Addresses[id]
	return known
}

// add adds a member, or changes its role, and waits until that is complete. If `former` is not 0, the
// member replaces the one with that id. add works even if an earlier call has already added the member.
func (m *Member) add(ctx context.Context, id uint64, address string, former uint64, how ChangeOptions) error {
	address, err := m.usable(id, address)
	if err != nil {
		return err
	}
	if former == id {
		return base.NoEffect(errors.New("a member cannot replace itself: the new one needs another id"))
	}
	nonVoter, err := m.beginAdding(ctx, id, address, former, how)
	if errors.Is(err, engine.RefusedKnown) && m.catchUp(ctx) == nil {
		// Another call may have added the new member, and this host did not know that yet.
		nonVoter, err = m.beginAdding(ctx, id, address, former, how)
	}
	if err != nil {
		return err
	}
	earlier := m.newcomerMark(ctx, id).index
	w := watchdog{member: m, need: needsLog, operator: true, other: id, mayBeDown: true}
	await := func(changed <-chan struct{}) error {
		if err := m.checkNewcomer(ctx, id, earlier); err != nil {
			return fmt.Errorf("member %d at %s %w", id, address, err)
		}
		select {
		case <-changed:
		case <-m.pulse.Next():
			if err := w.check(ctx); err != nil {
				return fmt.Errorf("member %d at %s has not caught up yet: %w", id, address, err)
			}
		case <-ctx.Done():
			return fmt.Errorf("member %d at %s has not caught up yet%s: %w", id, address, m.obstacle(id), m.whyEnded(ctx))
		case <-m.ended:
			return m.err
		}
		return nil
	}
	return m.complete(ctx, &kernel.Change{Adds: id, Former: former, NonVoter: nonVoter}, nil, how.Force, await)
}

// beginAdding proposes the first change of add, unless the member has its role or is getting it. It returns that role.
func (m *Member) beginAdding(ctx context.Context, id uint64, address string, former uint64, how ChangeOptions) (nonVoter bool, _ error) {
	if m.has(id) || m.has(former) {
		// Roles change, so an old view is not enough. But a member that was replaced learns nothing more.
		if err := m.catchUp(ctx); err != nil && !errors.Is(err, base.ErrRemoved) {
			if v, _ := m.now(); v.Members.Adding(id) {
				return false, base.UnknownOutcome(err)
			}
			return false, base.NoEffect(err)
		}
	}
	v, _ := m.now()
	// A leader adds a member that its Peers list as soon as that runs, so a vote that it has by now was not asked for.
	inheritsRole := len(m.host.cfg.Peers) > 0 && v.Members.NonVoter(former)
	nonVoter = how.NonVoter || inheritsRole || v.Members.KeepsNonVoter(id, former)
	if v.Members.Addresses[id] == address && v.Members.NonVoter(id) == nonVoter {
		return nonVoter, nil
	}
	if isNew := v.Members.Addresses[id] == "" || v.Members.Voteless[id]; isNew && !nonVoter && m.wantsNoVote(ctx, id, address) {
		return false, base.NoEffect(fmt.Errorf("the new member at %s has Config.NonVoter, but this call would make it a voter: "+
			"pass NonVoter (--non-voter), or restart that member without the setting", address))
	}
	kind, details := v.Members.Addition(id, address, former, nonVoter)
	return nonVoter, m.change(ctx, kind, id, details, how.Force)
}

// obstacle returns the end of an error message: ", because" and the reason why a new member cannot
// catch up. If it finds no reason, it returns "".
func (m *Member) obstacle(id uint64) string {
	if m.isForeignCandidate(id) {
		return ", because it has bootstrapped a cluster of its own, or belongs to another one: " + belonging.ForeignAdvice
	}
	if trouble := m.host.contact(id).Trouble; trouble != "" {
		return fmt.Sprintf(", because it cannot be reached (%s)", trouble)
	}
	if m.unheard(id) == "" && m.knowsDeparture() {
		return ", or is waiting for another member's reserved stop (a shutdown announced with ok-to-stop) to end; " +
			"the status shows which member"
	}
	return m.unheard(id)
}

// knowsDeparture reports whether a member has reserved a stop. It is for error messages, and waits only briefly.
func (m *Member) knowsDeparture() bool {
	return query(m, time.After(explainTimeout), func(*engine.Engine) bool { return m.group.KnowsDeparture() })
}

// unheard returns the end of an error message if no connection to a new member has failed, but this
// host has never had an answer from that member.
func (m *Member) unheard(id uint64) string {
	cfg := m.host.cfg
	v, _ := m.now()
	logged, configured := v.Members.Addresses[cfg.ID], cfg.Members[cfg.ID]
	moved := logged != configured && cfg.IsDialable(configured)
	if moved && !m.host.many {
		return ", maybe because " + belonging.MovedAdvice(logged, configured)
	}
	if m.host.Identity().DirOf(id) != "" {
		return ""
	}
	return fmt.Sprintf(", because it does not answer (check that the process there has the id %d, runs this group, and has a certificate that the members accept)", id)
}

// usable returns the address as it goes into the log, or an error if it or the id is not valid for a member.
func (m *Member) usable(id uint64, address string) (string, error) {
	if id == 0 {
		return "", base.NoEffect(errors.New("0 is not a valid member id"))
	}
	if err := m.requireFit(address); err != nil {
		return "", err
	}
	address, err := m.host.usable(fmt.Sprintf("member %d", id), address)
	if err == nil {
		m.host.WarnOfAddresses(map[uint64]string{id: address})
	}
	return address, err
}

// requireFit refuses an address that is too long for the log.
func (m *Member) requireFit(address string) error {
	address = m.host.cfg.Trimmed(address)
	if v, _ := m.now(); !v.Members.Fits(address) {
		return base.NoEffect(errors.New(kernel.CheckLength(address)))
	}
	return nil
}

// usable returns the address as it goes into the log, or an error that calls its member `who`.
func (h *Host) usable(who, address string) (string, error) {
	address = h.cfg.Trimmed(address)
	problem := h.cfg.CheckAddress(address)
	if problem == "" && h.cfg.HasNoPort(address) {
		problem = fmt.Sprintf("other members cannot reach %s at %s: choose a port other than 0", who, address)
	}
	if problem != "" {
		return "", base.NoEffect(errors.New(problem))
	}
	return address, nil
}

// change proposes a change of one member, and waits until it is applied.
func (m *Member) change(ctx context.Context, kind raftpb.ConfChangeType, id uint64, details membership.ChangeDetails, force bool) error {
	details.Force = force
	return m.outcome(ctx, engine.NewChange(membership.Change(kind, id, details)))
}

// isForeignCandidate reports whether a member that is being added is known to belong to another cluster.
func (m *Member) isForeignCandidate(id uint64) bool {
	return query(m, time.After(explainTimeout), func(*engine.Engine) bool { return m.group.IsForeign(id) })
}

// catchUp waits until this member has applied all earlier changes of the members.
func (m *Member) catchUp(ctx context.Context) error {
	if err := m.outcome(ctx, engine.NewCatchUp()); err != nil {
		return err
	}
	// The read has ended, but m.view may still lack the latest change. The worker updates m.view
	// before it handles the next event, so post an event and wait for it.
	updated := make(chan struct{})
	m.worker.Event(func(*engine.Engine) { close(updated) })
	select {
	case <-updated:
		return nil
	case <-m.ended:
		return m.err
	}
}
