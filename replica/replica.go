package replica

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft"
)

// Member is a member of a cluster, or of a group of a Host. M is the type of its state machine, C
// the type of the commands, R the type of their results. All methods may be called from any
// goroutine.
type Member[M Machine[C, R], C, R any] struct {
	host    *host
	member  *member
	typed   typedMachine[M, C, R]
	pending *sync.Pool // of *pending[R], shared by the groups of the host
	opened  time.Time
	fresh   freshness
	counts  callCounts

	// done is closed when all goroutines of this member have ended.
	done <-chan struct{}
}

// pending is a call, and the variable for its result.
type pending[R any] struct {
	call   call
	result R
}

// Open starts a member from the data in cfg.Dir. The state machine must be new, and nothing else
// may use it until the member ends.
//
// Open returns when the newest snapshot is restored. The log is applied afterwards. ctx limits only
// the time until Open returns. The error matches ErrConfig if the Config or the state machine
// cannot be used.
func Open[M Machine[C, R], C, R any](ctx context.Context, cfg Config, machine M) (*Member[M, C, R], error) {
	if _, err := newCodec[C](); err != nil {
		cfg.closeListener()
		return nil, err
	}
	h, err := newHost(cfg, false)
	if err != nil {
		return nil, err
	}
	m, err := Start[M, C, R](ctx, h, Group{}, machine)
	if err != nil {
		return nil, errors.Join(err, h.Close())
	}
	// This is the host's only member, so close the host when the member ends.
	done := make(chan struct{})
	m.done = done
	go func() {
		defer close(done)
		<-m.member.ended
		h.host.end()
	}()
	return m, nil
}

// Do applies a command on all members, and returns its result. It waits during elections, and while
// too many other calls run, until ctx ends. The command takes effect once or not at all. The caller
// may modify the command after Do has returned.
//
// Do refuses a command, with ErrNoEffect, if Apply would not get it as it was given: for example an
// int in a field of type any, or text that is not valid UTF-8. See Commands in the package comment.
//
// If Do fails, its error matches ErrNoEffect or ErrUnknownOutcome. ErrNoEffect: the command was not
// applied and never will be. ErrUnknownOutcome: it may have been applied, or may be applied later.
// If ctx ended, the error also matches ctx.Err(), and says what Do was waiting for. If this member
// has ended, the error also matches ErrClosed or the error that Err returns.
func (m *Member[M, C, R]) Do(ctx context.Context, command C) (result R, err error) {
	defer func() { m.counted(callCommand, err) }()
	data, err := m.typed.codec.encode(tagSize, command)
	if err != nil {
		return result, &outcomeError{outcome: ErrNoEffect, cause: fmt.Errorf("encoding the command: %w", err)}
	}
	if len(data)-tagSize > maxCommand {
		return result, &outcomeError{outcome: ErrNoEffect, cause: fmt.Errorf("the command has %d bytes, more than %d", len(data)-tagSize, maxCommand)}
	}
	p := m.pending.Get().(*pending[R])
	p.call.kind, p.call.data = callCommand, data
	if err := m.member.do(ctx, &p.call); err != nil {
		return result, err // keep p out of the pool: the engine may still use it
	}
	result, err = p.result, p.call.err
	m.recycle(p)
	return result, err
}

// maxCommand limits the bytes of an encoded command.
const maxCommand = 16 << 20

func (m *Member[M, C, R]) recycle(p *pending[R]) {
	var none R
	p.result, p.call.err, p.call.data = none, nil, nil
	p.call.state.Store(callWaiting)
	m.pending.Put(p)
}

// Read calls f with the state machine. Its state includes every command that was answered before
// the call, on any member: Read is linearizable. It waits during elections, until ctx ends.
//
// f must not change the machine, must not keep references to its data, and must not call methods of
// this member. No command is applied while f runs.
func (m *Member[M, C, R]) Read(ctx context.Context, f func(M)) (err error) {
	defer func() { m.counted(callRead, err) }()
	asked := time.Since(m.opened)
	p := m.pending.Get().(*pending[R])
	p.call.kind = callRead
	if err := m.member.do(ctx, &p.call); err != nil {
		return err
	}
	err = p.call.err
	m.recycle(p)
	if err != nil {
		return err
	}
	m.fresh.note(asked)
	return m.see(f)
}

// ReadStale is like Read, but the state may be older, by up to maxAge: it includes every command
// that was answered more than maxAge ago. If this member's state is new enough, ReadStale sends no
// messages, and waits only if the state machine is being changed at that moment.
func (m *Member[M, C, R]) ReadStale(ctx context.Context, maxAge time.Duration, f func(M)) error {
	if !m.fresh.within(time.Since(m.opened), maxAge) {
		return m.Read(ctx, f)
	}
	select {
	case <-m.member.ended:
		return m.member.err
	default:
	}
	return m.see(f)
}

// freshness tells how old the state of this member's state machine may be. Times count from the
// start of the member.
type freshness struct {
	// The state machine has applied every command that was answered before the time asOf. 0 means
	// that no such time is known.
	asOf atomic.Int64
}

// note records the time at which a successful linearizable read began. The state now includes every
// command that was answered before that time.
func (f *freshness) note(asked time.Duration) {
	for known := f.asOf.Load(); known < int64(asked) && !f.asOf.CompareAndSwap(known, int64(asked)); known = f.asOf.Load() {
	}
}

// within reports whether the state is at most as old as maxAge.
func (f *freshness) within(now, maxAge time.Duration) bool {
	asOf := f.asOf.Load()
	return asOf != 0 && now-time.Duration(asOf) <= maxAge
}

// see calls f with the state machine, unless the machine has failed or the member has ended. No
// command is applied while f runs.
func (m *Member[M, C, R]) see(f func(M)) error {
	r := m.member.runner
	r.stateMu.RLock()
	defer r.stateMu.RUnlock()
	if r.readErr != nil {
		return r.readErr
	}
	f(m.typed.machine)
	return nil
}

// do gives a call to the engine, and waits until the call has ended. If this method returns an
// error, the engine may still be using the call.
func (m *member) do(ctx context.Context, c *call) error {
	c.slots = m.slots
	if !m.slots.enter(ctx, m.ended) {
		if err := ctx.Err(); err != nil {
			return c.abandon(&waitError{cause: err, why: fmt.Sprintf("%d calls are under way: %s", maxCalls, m.explain())})
		}
		return c.abandon(m.err)
	}
	if !m.worker.call(m.group, c) {
		m.slots.leave()
		return c.abandon(m.err)
	}
	select {
	case <-c.done:
		return nil
	case <-ctx.Done():
	}
	cause := &waitError{cause: ctx.Err()}
	err := c.abandon(cause)
	select {
	case <-c.done:
		if c.err != errAbandoned {
			return nil // the call has ended in the meantime
		}
	default:
	}
	cause.why = m.explain()
	return err
}

// Close ends this member, and waits until it has ended. A leader first hands over to another
// member, so that the others need not wait for an election timeout. Unfinished calls end with
// errors that match ErrClosed. Close returns the same error as Err.
func (m *Member[M, C, R]) Close() error {
	m.resign()
	m.member.worker.event(func(e *engine) { e.remove(m.member.group, ErrClosed) })
	<-m.done
	return m.Err()
}

// If this member leads, resign hands leadership over. It waits for the new leader, but not longer
// than an election timeout.
func (m *Member[M, C, R]) resign() {
	started := make(chan bool, 1)
	g := m.member.group
	if !m.member.worker.event(func(e *engine) { started <- e.resign(g) }) {
		return
	}
	timeout := time.After(electionTicks * m.host.cfg.Tick)
	select {
	case transferring := <-started:
		if !transferring {
			return
		}
	case <-m.done:
		return
	}
	for {
		view, changed := m.member.now()
		if view.lead != m.host.cfg.ID && view.lead != raft.None {
			return
		}
		select {
		case <-changed:
		case <-timeout:
			return
		case <-m.done:
			return
		}
	}
}

// Done returns a channel that is closed when this member has ended: because of Close or an
// error, or because the cluster removed it.
func (m *Member[M, C, R]) Done() <-chan struct{} { return m.done }

// Err returns why this member has ended without Close: for example an ApplyError, an error that
// matches ErrRemoved, or an error of the disk. It returns nil while the member runs. After Close,
// it returns nil unless the log could not be closed.
func (m *Member[M, C, R]) Err() error {
	select {
	case <-m.done:
	default:
		return nil
	}
	if !errors.Is(m.member.err, ErrClosed) {
		return m.member.err
	}
	return m.host.whyFailed()
}
