package program_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest/internal/program"
)

func TestTimeoutBelowARoundTripIsRefused(t *testing.T) {
	cfg := callerWith(nil)
	cfg.Timeout = time.Millisecond
	require.Regexp(t, `rule Setup: Program.Timeout is 1ms, but must be at least \d`, program.Run(t, cfg).Failure)
}

// Each lost call takes the whole Timeout, which must not use up the time for a recovery.
func TestLongTimeoutLeavesTimeToRecover(t *testing.T) {
	cfg := idle(func(program.Server) func() { return func() {} })
	cfg.Timeout = 4 * time.Minute
	start := cfg.Start
	var calls atomic.Int64
	cfg.Start = func(s program.Server) (program.Process, error) {
		p, err := start(s)
		p.Do = func(ctx context.Context, _ []byte) ([]byte, error) {
			if calls.Add(1) <= 2 {
				<-ctx.Done()
			}
			return nil, ctx.Err()
		}
		return p, err
	}
	require.Nil(t, program.Run(t, cfg).Failure)
}
