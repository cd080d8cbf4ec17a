package replica

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/host"
	"github.com/raft/raft/internal/replica/kernel"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/sys/notify"
)

// Member is a member of a cluster, or of a group of a Host. M is the type of its state machine, C
// the type of the commands, R the type of their results. All methods may be called from any
// goroutine.
type Member[M Machine[C, R], C, R any] struct {
	handle
	host    *shared
	member  *host.Member
	typed   typed[M, C, R]
	pending *sync.Pool // of *pending[R], shared by the groups of the host
	opened  time.Time
	fresh   host.Freshness
	counts  callCounts

	// done is closed when all goroutines of this member have ended.
	done <-chan struct{}
}

// handle lets package layer reach a member.
type handle = host.Handle

// pending is a call, and the variable for its result.
type pending[R any] struct {
	call   engine.Call
	result R
}

// Open starts a member from the data in cfg.Dir. The state machine must be new, and nothing else may change it
// until the member stops. To begin with existing data, call [Member.Restore]: data that is already in the state
// machine before Open is never replicated.
//
// Open waits until the newest snapshot is restored, but not for the log. Another goroutine applies that, and may
// begin before Open returns. So the state machine must be complete when you pass it, and must not use the result of
// Open. ctx limits only the time until Open returns. The error matches [ErrConfig] if the Config or the state machine
// cannot be used.
func Open[M Machine[C, R], C, R any](ctx context.Context, cfg Config, machine M) (*Member[M, C, R], error) {
	if _, err := runner.NewTyped[M, C, R](machine, findExtras); err != nil {
		(*kernel.Config)(&cfg).CloseListener()
		return nil, err
	}
	h, err := newHost(cfg, false)
	if err != nil {
		return nil, err
	}
	return startAlone[M, C, R](ctx, h, machine)
}

// startAlone starts the only member of h. If that fails, it closes h.
func startAlone[M Machine[C, R], C, R any](ctx context.Context, h *Host, machine M) (*Member[M, C, R], error) {
	m, err := Start[M, C, R](ctx, h, Group{}, machine)
	if err != nil {
		return nil, errors.Join(err, h.Close())
	}
	// This is the host's only member, so close the host when the member ends.
	done := make(chan struct{})
	m.done = done
	go func() {
		defer close(done)
		<-m.member.Ended()
		h.host.End()
	}()
	return m, nil
}

// Do applies a command on all members, and returns its result. It waits during elections, and while too many other
// calls run, until ctx is done. The command takes effect once or not at all. The caller may modify the command
// after Do has returned.
//
// Do refuses a command, with [ErrNoEffect], if encoding and decoding would change it: for example an int in a field
// of type any, or text that is not valid UTF-8. See Commands in the package comment.
//
// Under sustained overload, Do refuses a command that might miss the deadline of ctx, with [ErrOverloaded].
//
// If Do fails, its error matches [ErrNoEffect] or [ErrUnknownOutcome]. [ErrNoEffect]: the command was not applied
// and never will be. [ErrUnknownOutcome]: it may have been applied, or may be applied later. If ctx is done, the
// error also matches ctx.Err(), and says what Do was waiting for. If this member has stopped, the error also
// matches [ErrClosed] or the error that Err returns.
//
// An encoded command may be at most 16 MiB. Calls wait while 8,192 commands and reads of this member are in flight.
// They also wait while pending proposals total 16 MiB on a follower, 4 MiB on a leader, or 32 MiB on a whole Host.
// To see where a call has waited, use [WithTrace].
func (m *Member[M, C, R]) Do(ctx context.Context, command C) (result R, err error) {
	began := time.Since(m.opened)
	tracer := newTracer(ctx, m.member, engine.CallCommand)
	defer func() {
		m.counted(engine.CallCommand, began, err)
		tracer.finish(err)
	}()
	data, err := m.encode(command)
	if err != nil {
		return result, err
	}
	p := m.pending.Get().(*pending[R])
	p.call.Kind, p.call.Data, p.call.Timeline = engine.CallCommand, data, tracer.stages()
	if err := m.member.Do(ctx, &p.call); err != nil {
		return result, err // keep p out of the pool: the engine may still use it
	}
	if err = p.call.Err; err == nil { // a diverged member has a result, but withholds it
		result = p.result
	}
	m.recycle(p)
	return result, err
}

// encode returns room for a tag, followed by the command. Its error matches ErrNoEffect.
func (m *Member[M, C, R]) encode(command C) ([]byte, error) {
	data, err := m.typed.Encode(command)
	if err != nil {
		return nil, base.NoEffect(fmt.Errorf("encoding the command: %w", err))
	}
	return data, nil
}

func (m *Member[M, C, R]) recycle(p *pending[R]) {
	var none R
	p.result = none
	p.call.Reset()
	m.pending.Put(p)
}

// Read performs a linearizable read: it calls f with the state machine after it has applied every command that any
// member acknowledged before the call. During an election, Read waits until there is a leader or ctx is done. It
// fails with [ErrFull] if a full disk prevents this member from catching up for 2 seconds.
//
// Like all reads and commands, it fails with [ErrDiverged] on a member whose state is known to be wrong.
//
// f must not change the state machine, must not keep references to its data, and must not call methods of this
// member other than Seen and Version. No command is applied while f runs.
func (m *Member[M, C, R]) Read(ctx context.Context, f func(M)) (err error) {
	asked := host.Since(m.opened)
	tracer := newTracer(ctx, m.member, engine.CallRead)
	defer func() {
		m.counted(engine.CallRead, asked.Steady, err)
		tracer.finish(err)
	}()
	p := m.pending.Get().(*pending[R])
	p.call.Kind, p.call.Timeline = engine.CallRead, tracer.stages()
	err = m.member.Read(ctx, &p.call, func() {
		m.fresh.Note(asked)
		if tracer != nil {
			tracer.timeline.NoteApplied(time.Since(tracer.epoch))
		}
		f(m.typed.Machine)
	})
	if err == nil {
		m.recycle(p)
	}
	return err
}

// ReadStale is like Read, but accepts a state that is up to maxAge out of date: f sees every command that was
// acknowledged more than maxAge ago. If a linearizable read has confirmed this member's state within maxAge,
// ReadStale sends no messages. It then waits only for a state machine update that is in progress, or until ctx is
// done. Otherwise it calls Read, so the first call after startup needs a majority.
//
// Time during which the server was suspended counts towards the age. But if all of the server's clocks stop while
// it is suspended, the state can be older than maxAge.
func (m *Member[M, C, R]) ReadStale(ctx context.Context, maxAge time.Duration, f func(M)) error {
	if !m.fresh.Within(host.Since(m.opened), maxAge) {
		return m.Read(ctx, f)
	}
	return m.ReadLocal(ctx, f)
}

// ReadLocal is like Read, but sends no messages, and works without a majority. The state may be arbitrarily stale.
// While the member replays its log after a restart, the state may even be older than before the restart. To wait
// for the replay, use [Member.ReadAfter] with the zero Token.
//
// Even in a healthy cluster, ReadLocal on a follower can see a command up to 50 ms later than the leader does.
// Commands sent through that follower have no such delay.
func (m *Member[M, C, R]) ReadLocal(ctx context.Context, f func(M)) error {
	if notify.IsClosed(m.member.Ended()) {
		return m.member.Err()
	}
	return m.member.See(ctx, func() { f(m.typed.Machine) })
}

// Wait blocks until the state satisfies a condition. It first calls the callback as [Member.Read] does, and then
// again after each change of the state, until the callback returns true. Commands are applied in batches, so Wait
// may miss a state that a later command has already undone. The callback has the same restrictions as that of
// [Member.Read].
//
// Each change wakes every call of Wait on this member, and the next commands wait for the callbacks that are running.
// So thousands of calls slow down all writes, even if no condition becomes true. Let them share one call:
// https://github.com/raft/raft/blob/main/docs/program/calls.md#long-polls.
func (m *Member[M, C, R]) Wait(ctx context.Context, until func(M) bool) error {
	read := func(f func()) error { return m.Read(ctx, func(M) { f() }) }
	return m.member.Wait(ctx, read, func() bool { return until(m.typed.Machine) })
}

// Close shuts down this member, and waits until it has stopped. A leader first transfers leadership to another
// member, so that the others need not wait for an election timeout. Close waits for the command that is being
// applied, but not for those queued after it. Unfinished calls fail with errors that match [ErrClosed]. Close
// returns the same error as Err.
func (m *Member[M, C, R]) Close() error {
	m.member.Stop()
	<-m.done
	return m.Err()
}

// Done returns a channel that is closed when this member has stopped: because of Close or an error, or because the
// cluster removed it.
func (m *Member[M, C, R]) Done() <-chan struct{} { return m.done }

// Err returns the error that made this member stop on its own: for example an ApplyError, an error that matches
// [ErrRemoved], or a disk error. It returns nil while the member runs. After Close, it returns nil unless the log
// could not be closed.
//
// Unlike the errors of calls, those of Err, Close, Open and Start may have the state machine's own message, which may
// quote your data. Log them, and do not send them to clients.
func (m *Member[M, C, R]) Err() error {
	if !notify.IsClosed(m.done) {
		return nil
	}
	err := m.member.Err()
	if errors.Is(err, ErrClosed) {
		return m.host.Err()
	}
	if failed, is := errors.Unwrap(err).(*ApplyError); is && err == private.In(err) {
		return failed.reveal(err)
	}
	return private.Reveal(err)
}
