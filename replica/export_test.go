//go:build slow

package replica

import (
	"context"

	"github.com/raft/raft/internal/core/hooks"
)

// Resign does the first part of Close: the leaders of the host hand over.
func (h *Host) Resign() { h.host.Resign() }

// OpenObserved is like Open, and gives the member's core an observer.
func OpenObserved[M Machine[C, R], C, R any](ctx context.Context, cfg Config, observer hooks.Observe, machine M) (*Member[M, C, R], error) {
	h, err := newHost(cfg, false)
	if err != nil {
		return nil, err
	}
	h.host.Observer = observer
	return startAlone[M, C, R](ctx, h, machine)
}
