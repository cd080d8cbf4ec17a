package record

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/core/hooks"
)

type holdingObserver struct{ hooks.Observer }

func (holdingObserver) HoldsFetches() bool { return true }

// A replay has no observer, so TakeFetches must not depend on one.
func TestRecordedFetchesAreNotHeldBack(t *testing.T) {
	observe := func(hooks.Start) hooks.Observer { return holdingObserver{} }
	cfg := &raft.Config{Observer: observe}
	bypassForWatch(cfg)
	require.False(t, cfg.Observer(hooks.Start{}).HoldsFetches())
}
