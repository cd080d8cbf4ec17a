package host

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync/atomic"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
)

// now returns the current view, and a channel that is closed when the view changes.
func (m *Member) now() (engine.View, <-chan struct{}) {
	m.host.mu.Lock()
	defer m.host.mu.Unlock()
	if m.changed == nil {
		m.changed = make(chan struct{})
	}
	return m.view, m.changed
}

// setView needs the mutex of the host.
func (m *Member) setView(v engine.View) {
	if v.Leads != m.view.Leads {
		for _, c := range m.leading.contexts {
			c.cancel(base.ErrDeposed)
		}
		m.leading.contexts = nil
	}
	m.view = v
	if m.changed != nil {
		close(m.changed)
		m.changed = nil
	}
}

// Changed returns a channel that is closed when the view changes or the group ends. Afterwards it returns nil.
func (m *Member) Changed() <-chan struct{} {
	_, changed := m.now()
	m.host.mu.Lock()
	defer m.host.mu.Unlock()
	if m.err != nil {
		return nil
	}
	return changed
}

// leading holds the contexts that end with the current leadership.
//
// They end a moment after the engine has stepped down. That is safe, because each call carries its term,
// which the engine checks when it proposes.
type leading struct {
	// contexts has one context for each parent, so that a loop around Leading needs no more memory with time.
	contexts map[any]*leadContext
	// used is set by the first context. Until then, calls need not search theirs for a term.
	used atomic.Bool
}

type leadContext struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
}

// A context of Leading holds its leadership under the key *Member, and its term under latestTerm. So a context can be
// bound to the leaderships of several groups.
type latestTerm struct{}

// Term implements replica.Term.
func Term(ctx context.Context) uint64 {
	term, _ := ctx.Value(latestTerm{}).(uint64)
	return term
}

// Leading implements replica.Member.Leading.
func (m *Member) Leading(ctx context.Context) (context.Context, error) {
	for ctx.Err() == nil {
		view, changed := m.now()
		if bound, ok := ctx.Value(m).(engine.Leadership); ok && bound != view.Leads {
			return nil, base.ErrDeposed // a new term would hide the one that ctx is bound to
		}
		if view.Leads.Term != 0 {
			read := &engine.Call{Kind: engine.CallRead, Leads: view.Leads, Done: make(chan struct{}, 1)}
			if err := m.Do(ctx, read); err != nil {
				return nil, err
			}
			if read.Err != nil && !errors.Is(read.Err, base.ErrDeposed) {
				return nil, read.Err
			}
			if read.Err == nil {
				if lead := m.contextOf(ctx, view.Leads); lead != nil {
					return lead, nil
				}
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
		case <-m.ended:
			return nil, m.err
		}
	}
	cause := m.whyEnded(ctx)
	if why := m.Refusal(ctx); why != nil {
		cause = fmt.Errorf("%w (%w)", cause, why)
	}
	return nil, &waitError{cause: cause, why: "this member has not become the leader"}
}

// contextOf returns a context that ends with this leadership, or nil if that has ended.
func (m *Member) contextOf(parent context.Context, leads engine.Leadership) context.Context {
	m.host.mu.Lock()
	defer m.host.mu.Unlock()
	if m.view.Leads != leads {
		return nil
	}
	key := any(parent)
	if !reflect.ValueOf(parent).Comparable() {
		key = &parent
	}
	if c := m.leading.contexts[key]; c != nil {
		return c.ctx
	}
	ctx, cancel := context.WithCancelCause(parent)
	c := &leadContext{ctx: context.WithValue(context.WithValue(ctx, m, leads), latestTerm{}, leads.Term), cancel: cancel}
	if m.leading.contexts == nil {
		m.leading.contexts = map[any]*leadContext{}
	}
	m.leading.contexts[key] = c
	m.leading.used.Store(true)
	context.AfterFunc(ctx, func() {
		m.host.mu.Lock()
		defer m.host.mu.Unlock()
		if m.leading.contexts[key] == c {
			delete(m.leading.contexts, key)
		}
	})
	return c.ctx
}

// bind binds a command or a change to the leadership that ctx stands for, if there is one. It fails if
// ctx has ended with a leadership, which may be that of another member.
func (m *Member) bind(ctx context.Context, c *engine.Call) error {
	if err := m.whyEnded(ctx); err != nil && errors.Is(err, base.ErrDeposed) {
		return err
	}
	if c.Kind != engine.CallRead && m.leading.used.Load() {
		c.Leads, _ = ctx.Value(m).(engine.Leadership)
	}
	return nil
}

// whyEnded returns ctx.Err(). If ctx has ended with a leadership, the error also matches ErrDeposed.
// If this member has ended, too, it also matches the reason for that.
func (m *Member) whyEnded(ctx context.Context) error {
	err := ctx.Err()
	if err == nil || !errors.Is(context.Cause(ctx), base.ErrDeposed) {
		return err
	}
	err = fmt.Errorf("%w (%w)", base.ErrDeposed, err)
	m.host.mu.Lock()
	defer m.host.mu.Unlock()
	if m.err != nil {
		return fmt.Errorf("%w: %w", err, m.err)
	}
	return err
}
