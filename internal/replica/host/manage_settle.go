package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/kernel"
	"github.com/raft/raft/internal/sys/notify"
)

// forcedTicks is how long a forced change waits for a majority, which it may have destroyed.
const forcedTicks = 3 * engine.ElectionTicks

// settle takes the step kernel.Settle.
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
	for {
		err := m.outcome(ctx, engine.NewSettlement(m.host.cfg.ID))
		switch kernel.AfterSettlement(err) {
		case kernel.SettleOver:
			return err
		case kernel.AwaitRemoval:
			return m.awaitSettledRemoval(ctx)
		}
		if notify.Sleep(ctx, m.host.cfg.Tick) != nil {
			return m.whyEnded(ctx)
		}
	}
}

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
