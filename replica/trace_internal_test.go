package replica

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/engine"
)

func TestTraceAllocatesNothingUnlessSet(t *testing.T) {
	ctx := t.Context()
	assert.Zero(t, testing.AllocsPerRun(100, func() {
		tracer := newTracer(ctx, nil, engine.CallCommand)
		if tracer.stages() != nil {
			t.Error("the engine gets a timeline")
		}
		tracer.finish(nil)
	}))
}
