package host

import (
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/private"
)

// ReportDamage implements replica.Member.ReportDamage.
func (m *Member) ReportDamage(cause error) { m.runner.ReportDamage(private.Wrap(cause)) }

// ReportFlaw implements replica.Member.ReportFlaw.
func (m *Member) ReportFlaw(cause error) {
	m.runner.ReportFlaw(m.host.ctx, engine.ElectionTicks*m.host.cfg.Tick, cause)
}
