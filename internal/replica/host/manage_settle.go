package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/sys/notify"
)

// forcedTicks is how long a forced change waits for a majority, which it may have destroyed.
const forcedTicks = 3 * engine.ElectionTicks

// settle waits until a majority of the voters has stored that the changes so far are committed. Until then,
// an election may need the former voters.
func (m *Member) settle(ctx context.Context, forced bool) error {
	if forced {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, forcedTicks*m.host.cfg.Tick)
		defer cancel()
	}
	err := m.awaitSettlement(ctx)
	if errors.Is(err, base.ErrDeposed) {
		if again := m.settleUnderAnyLeader(ctx); again == nil {
			return nil
		}
	}
	if err == nil || forced {
		return nil
	}
	return engine.Unsettled(err)
}

// isSettled asks the leader, and writes nothing. So a repeated call need not wait for a restore.
func (m *Member) isSettled(ctx context.Context) bool {
	return slices.ContainsFunc(m.survey(ctx, &engine.Survey{OfLeader: true}), func(s engine.Status) bool { return s.AppliedSettled })
}

// settleUnderAnyLeader goes on after a context of Leading has ended, because only the change is bound to that leadership.
// The caller can no longer cancel such a context, so the wait is as short as that of a forced change.
func (m *Member) settleUnderAnyLeader(ctx context.Context) error {
	limit := forcedTicks * m.host.cfg.Tick
	if deadline, has := ctx.Deadline(); has {
		limit = min(limit, time.Until(deadline))
	}
	unbound, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return m.awaitSettlement(unbound)
}

func (m *Member) awaitSettlement(ctx context.Context) error {
	err := m.commitSettlement(ctx)
	if errors.Is(err, base.ErrRemoved) {
		return m.awaitSettledRemoval(ctx)
	}
	return err
}

func (m *Member) commitSettlement(ctx context.Context) error {
	for {
		c := engine.NewSettlement(m.host.cfg.ID)
		if err := m.Do(ctx, c); err != nil {
			return err
		}
		if !engine.MustSettleAgain(c.Err) {
			return c.Err
		}
		if notify.Sleep(ctx, m.host.cfg.Tick) != nil {
			return m.whyEnded(ctx)
		}
	}
}

// awaitSettledRemoval is for a removed member, which can propose nothing, and depends on the answers of the voters.
func (m *Member) awaitSettledRemoval(ctx context.Context) error {
	w := watchdog{member: m, need: needsAnswer, kind: engine.CallChange, operator: true}
	settled, report := context.WithCancel(context.Background())
	defer report()
	for {
		m.worker.Event(func(*engine.Engine) {
			if m.group.RemovalIsSettled() {
				report()
			}
		})
		select {
		case <-settled.Done():
			return nil
		case <-m.ended:
			if m.group.RemovalIsSettled() { // the worker no longer changes that
				return nil
			}
			return fmt.Errorf("this member stopped while waiting, so repeat the call on another member: %w", m.err)
		case <-ctx.Done():
			return m.whyEnded(ctx)
		case <-time.After(m.host.cfg.Tick):
			if err := w.check(ctx); err != nil {
				return err
			}
		}
	}
}
