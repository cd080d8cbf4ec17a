package record

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/core/corehooks"
)

type holdingObserver struct{ corehooks.Observer }

func (holdingObserver) HoldsFetches() bool { return true }

// A replay has no observer, so TakeFetches must not depend on one.
func TestRecordedFetchesAreNotHeldBack(t *testing.T) {
	observe := func(corehooks.Start) corehooks.Observer { return holdingObserver{} }
	cfg := &raft.Config{Logger: slog.New(corehooks.Carrier{Handler: slog.DiscardHandler, Observe: observe})}
	bypassForWatch(cfg)
	require.False(t, cfg.Logger.Handler().(corehooks.Carrier).Observe(corehooks.Start{}).HoldsFetches())
}
