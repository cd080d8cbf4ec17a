package host

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/kernel"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftlog"
)

// MaxCalls limits how many calls of a group run at the same time. Further calls must wait.
const MaxCalls = 8192

// Member is a group, and what its host needs to run it.
type Member struct {
	host   *Host
	group  *engine.Group
	worker *kernel.Worker
	runner *runner.Runner
	// configured are the members that the program has named.
	configured map[uint64]string
	joins      bool // Config.Join or Group.Join
	// Owner is the replica.Member.
	Owner any
	// slots limits the commands and reads that run at the same time, and managing the other calls.
	slots, managing *Limit
	// submitted is nil until the first call of Submit.
	submitted atomic.Pointer[submitted]
	// restoring counts the calls of Restore that have checked their input.
	restoring atomic.Int32
	// pulse wakes the calls that may give up. whyFull is the function of ReportFull, or nil.
	pulse   notify.Pulse
	whyFull atomic.Pointer[func() error]
	wasFull atomic.Bool // its last result was an error
	// The mutex of the host guards view, changed and leading.
	view    engine.View   // the current leader and members
	changed chan struct{} // closed when the view changes; nil if no caller waits
	leading leading
	ended   chan struct{} // closed when the group has ended
	done    chan struct{} // closed when the group's goroutines and its last write have ended, too
	err     error         // why the group has ended
	// release lets the group be started again.
	release func()
}

// A member that has ended warns if its state machine is still in use after slowEnd.
const slowEnd = 5 * time.Second

// finish waits until all work of an ended group is done, and all reads of its state machine have
// returned.
func (m *Member) finish() {
	m.runner.StopFetch()
	slow := time.AfterFunc(slowEnd, func() {
		m.group.Logger().Warn("this member has stopped, but its state machine is still in use: if this persists, kill the process",
			"machine", cmp.Or(m.runner.Activity(), "is in Sync, is writing a snapshot, or is being read"))
	})
	m.runner.Wait()
	m.runner.Finish(m.err)
	slow.Stop()
	written := make(chan struct{})
	m.host.writer.Submit(&raftlog.Batch{}, func(error) { close(written) })
	<-written
	m.release()
	close(m.done)
}

// waitError says that the context of a call has ended, and why the call took so long.
type waitError struct {
	cause error // the error of the context
	why   string
}

func (e *waitError) Error() string {
	if e.why == "" {
		return e.cause.Error()
	}
	return fmt.Sprintf("%v: %s", e.cause, e.why)
}

func (e *waitError) Unwrap() error { return e.cause }

// explainTimeout limits the time to find out why a call took so long, after its context has ended.
const explainTimeout = 20 * time.Millisecond

// query returns the result of f, which runs on the member's worker. It returns the zero value if `stop` delivers first,
// or the host ends: a worker does not run the events that wait when it ends.
func query[T, S any](m *Member, stop <-chan S, f func(*engine.Engine) T) (result T) {
	answer := make(chan T, 1)
	if posted := m.worker.Event(func(e *engine.Engine) { answer <- f(e) }); posted {
		select {
		case result = <-answer:
		case <-stop:
		case <-m.host.Done():
		}
	}
	return result
}

// explain returns why calls take long, as far as this member knows.
func (m *Member) explain() string { return m.explainCall(engine.CallCommand) }

// explainCall returns why a call of this kind takes long.
func (m *Member) explainCall(kind engine.CallKind) string {
	answer := make(chan string, 1)
	if asked := m.worker.Event(func(*engine.Engine) { answer <- m.group.Explain(kind, m.host.cfg.Tick, m.runner.Activity()) }); asked {
		select {
		case why := <-answer:
			return why
		case <-time.After(explainTimeout):
			return "this member is busy"
		case <-m.host.Done():
		}
	}
	return "this member has stopped"
}

// Do gives a call to the engine, and waits until the call has ended. If this method returns an
// error, the engine may still be using the call.
func (m *Member) Do(ctx context.Context, c *engine.Call) error {
	if err := m.enter(ctx, c); err != nil {
		return c.Abandon(err)
	}
	c.Slots = m.slotsFor(c)
	c.Context = ctx
	if !m.worker.Call(m.group, c) {
		c.Slots.Leave()
		return c.Abandon(m.err)
	}
	ended, stuck := m.await(ctx, c)
	if ended && c.Err != engine.ErrAbandoned { // otherwise the engine has seen the end of ctx first
		return nil
	}
	cause := &waitError{cause: cmp.Or(stuck, m.whyEnded(ctx))}
	err := m.group.Abandon(c, cause)
	select {
	case <-c.Done:
		if c.Err != engine.ErrAbandoned {
			return nil // the call has ended in the meantime
		}
	default:
	}
	if stuck == nil {
		cause.why = m.explainCall(c.Kind)
	}
	return err
}

// outcome is like Do, but also returns the error with which the call has ended.
func (m *Member) outcome(ctx context.Context, c *engine.Call) error {
	if err := m.Do(ctx, c); err != nil {
		return err
	}
	return c.Err
}

// enter binds a call to its context's leadership, and takes a slot for it.
func (m *Member) enter(ctx context.Context, c *engine.Call) error {
	if err := m.bind(ctx, c); err != nil || m.slotsFor(c).Enter(ctx, m.ended) {
		return err
	}
	return m.whyNoRoom(ctx, fmt.Sprint(MaxCalls, " calls"))
}

// slotsFor returns the limit for a call. Commands that wait may take all their slots, and must not keep out a call
// that would let them go on. Most calls wait for a restore, so its one piece at a time needs no slot at all.
func (m *Member) slotsFor(c *engine.Call) *Limit {
	switch {
	case c.Kind == engine.CallCommand, c.Kind == engine.CallRead && !c.Managing:
		return m.slots
	case c.Kind == engine.CallPiece:
		return nil
	}
	return m.managing
}

// whyNoRoom returns the error of a call that has waited for others, until ctx or this member has ended.
func (m *Member) whyNoRoom(ctx context.Context, others string) error {
	if err := m.whyEnded(ctx); err != nil {
		return &waitError{cause: err, why: fmt.Sprintf("%s are under way already, which is the limit: %s", others, m.explain())}
	}
	return m.err
}

// Read is Do for a read, followed by See. After an error, the engine may still be using the call.
func (m *Member) Read(ctx context.Context, c *engine.Call, f func()) error {
	c.WantsLock.Store(true)
	err := m.outcome(ctx, c)
	locked := !c.WantsLock.Swap(false)
	switch {
	case locked && err == nil:
		err = m.runner.SeeLocked(ctx, runner.ForProgram, f)
		if _, damaged := err.(*engine.Corruption); damaged {
			err = m.See(ctx, f)
		}
	case locked:
		m.runner.RUnlock()
	case err == nil:
		err = m.See(ctx, f)
	}
	return err
}

// seeIntact is like See, but does not wait for a repair.
func (m *Member) seeIntact(ctx context.Context, who runner.Viewer, f func()) error {
	if err := m.lockState(ctx); err != nil {
		return err
	}
	return m.runner.SeeLocked(ctx, who, f)
}

// Refusal implements layer.Member.Refusal.
func (m *Member) Refusal(ctx context.Context) error {
	return m.group.Refusal(ctx, m.runner.Index())
}

// Wait implements replica.Member.Wait. `read` makes a linearizable read with the given function.
func (m *Member) Wait(ctx context.Context, read func(func()) error, until func() bool) error {
	m.group.AddWaiters(1)
	defer m.group.AddWaiters(-1)
	var next <-chan struct{}
	check := func() {
		next = nil
		if !until() {
			next = m.runner.NextChange()
		}
	}
	// Each later state was reached after the call began, so it needs no further round of messages.
	_, changed := m.now() // a refusal changes the view
	err := read(check)
	for err == nil && next != nil {
		select {
		case <-next:
		case <-changed:
			_, changed = m.now()
		case <-ctx.Done():
		case <-m.ended:
			return m.err
		}
		if cause := m.whyEnded(ctx); cause != nil {
			why := "the condition passed to Wait still does not hold"
			if view, _ := m.now(); view.Lead == raft.None {
				why += ", and this member may be behind: " + m.explain()
			}
			return &waitError{cause: cause, why: why}
		}
		err = m.See(ctx, check)
	}
	return err
}

// Status returns the status and the counts. After the member has ended, only the ID is set.
func (m *Member) Status() (engine.Status, engine.Counts) {
	var status engine.Status
	var counts engine.Counts
	answered := make(chan struct{})
	if m.worker.Event(func(e *engine.Engine) { status, counts = e.Status(m.group), m.group.Outline().Counts; close(answered) }) {
		select {
		case <-answered:
			return status, counts
		case <-m.done:
		}
	}
	return engine.Status{ID: m.host.cfg.ID}, engine.Counts{}
}

// Survey implements replica.Member.Survey.
func (m *Member) Survey(ctx context.Context) []engine.Status { return m.survey(ctx, &engine.Survey{}) }

func (m *Member) survey(ctx context.Context, s *engine.Survey) []engine.Status {
	s.ID, s.Complete = rand.Uint64(), make(chan struct{}, 1)
	s.Departure, _ = ctx.Value(engine.DepartureKey{}).(*engine.Departure)
	s.Disks, _ = ctx.Value(engine.DiskTestKey{}).(engine.DiskTest)
	m.worker.Event(func(e *engine.Engine) { e.BeginSurvey(m.group, s) })
	for first, waits := true, true; waits; first = false {
		waits = false
		select {
		case <-s.Complete:
		case <-ctx.Done():
		case <-m.ended:
		case <-time.After(engine.ElectionTicks * m.host.cfg.Tick):
			waits = query(m, m.ended, func(e *engine.Engine) bool { return e.AwaitsDisks(s) || first && s.AwaitsPadding() })
		}
	}
	if all := query(m, m.ended, func(e *engine.Engine) []engine.Status { return e.EndSurvey(s) }); all != nil {
		return all
	}
	return []engine.Status{{ID: m.host.cfg.ID}}
}

// Stop begins to end the member. A leader first hands over.
func (m *Member) Stop() {
	m.resign()
	m.worker.Event(func(e *engine.Engine) { e.Remove(m.group, base.ErrClosed) })
}

// If this member leads, resign hands leadership over. It waits for the new leader, but not longer
// than an election timeout.
func (m *Member) resign() {
	timeout := time.After(engine.ElectionTicks * m.host.cfg.Tick)
	if transferring := query(m, m.done, func(e *engine.Engine) bool { return e.Resign(m.group) }); !transferring {
		return
	}
	for {
		view, changed := m.now()
		if view.IsLedByOther(m.host.cfg.ID) {
			return
		}
		select {
		case <-changed:
		case <-timeout:
			return
		case <-m.ended:
			return
		}
	}
}

// Group returns the number of the group.
func (m *Member) Group() uint64 { return m.group.ID() }

// Epoch returns the zero of the clock of an engine.Timeline.
func (m *Member) Epoch() time.Time { return m.runner.Epoch() }

// Ended returns a channel that is closed when the group has ended.
func (m *Member) Ended() <-chan struct{} { return m.ended }

// Done returns a channel that is closed when all work of the ended group is done, too.
func (m *Member) Done() <-chan struct{} { return m.done }

// Err returns why the group has ended. Call it only after Ended is closed.
func (m *Member) Err() error { return m.err }

// See calls f, unless the state machine has failed, the member has ended or refuses answers, or ctx ends while the
// machine is being changed or repaired. No command is applied while f runs.
func (m *Member) See(ctx context.Context, f func()) error {
	for {
		if repaired := m.runner.Repaired(); repaired != nil {
			select {
			case <-repaired:
			case <-m.ended:
				return m.err
			case <-ctx.Done():
				return &waitError{cause: m.whyEnded(ctx), why: m.explain()}
			}
		}
		err := m.seeIntact(ctx, runner.ForProgram, f)
		if _, damaged := err.(*engine.Corruption); !damaged {
			return err
		}
	}
}
