package host

import (
	"cmp"
	"context"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/sys/notify"
)

// Bootstrap implements replica.Host.Bootstrap.
func (h *Host) Bootstrap(ctx context.Context) error {
	if h.ctx.Err() != nil {
		return base.ErrClosed
	}
	if err := cmp.Or(h.CheckRequest(h.cfg.Join), ctx.Err()); err != nil {
		return err
	}
	h.Kernel.Bootstrap()
	return nil
}

// Bootstrap implements replica.Member.Bootstrap.
func (m *Member) Bootstrap(ctx context.Context) error {
	if notify.IsClosed(m.ended) {
		return m.err
	}
	if err := cmp.Or(m.host.CheckRequest(m.joins), ctx.Err()); err != nil {
		return err
	}
	if posted := m.worker.Event(func(*engine.Engine) { m.group.Bootstrap() }); !posted {
		return base.ErrClosed
	}
	return nil
}
