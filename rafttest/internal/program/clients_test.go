package program_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/program"
)

// withoutResults lets Do return nil. Query returns nil for a counter that was never written.
func withoutResults(cfg program.Config) program.Config {
	start := cfg.Start
	cfg.Start = func(s program.Server) (program.Process, error) {
		p, err := start(s)
		do, query := p.Do, p.Query
		p.Do = func(ctx context.Context, command []byte) ([]byte, error) {
			_, err := do(ctx, command)
			return nil, err
		}
		p.Query = func(ctx context.Context, question []byte) ([]byte, error) {
			answer, err := query(ctx, question)
			if string(answer) == "0" {
				answer = nil
			}
			return answer, err
		}
		return p, err
	}
	return cfg
}

func TestProgramJudgesASuccessWithoutItsResult(t *testing.T) {
	cfg := withoutResults(callerWith(nil))
	assert.Regexp(t, `(?s)^violation of rule Linearizability.*the Model rejects:\s+\S+ member \d: Do\("k\d+"\) = ""\n`+
		`Possible cause: invalid test setup, see rule Setup: Process.Do succeeded on member \d with an empty result`, program.Run(t, cfg).Failure)
}

func TestProgramPassesWritesThatHaveNoResult(t *testing.T) {
	cfg := withoutResults(callerWith(nil))
	step := cfg.Workload.Model.Step
	cfg.Workload.Model.Step = func(state, input, output any) (bool, any) {
		answer := output.([]byte)
		switch {
		case !input.(coresim.Operation).Read:
			return len(answer) == 0, state.(int) + 1
		case state == 0:
			return answer == nil, state // the nil of a read stays nil
		}
		fits, _ := step(state, input, output)
		return fits && answer != nil, state
	}
	result := program.Run(t, cfg)
	assert.Nil(t, result.Failure)
	assert.Equal(t, 1, result.Linearizable)
}

// The check of a user's model can take twice as long for each write that gets no answer.
func TestDeposedLeaderLeavesFewWritesUnanswered(t *testing.T) {
	cfg := callerWith(nil)
	cfg.Only = "deposeLeader quiet"
	var unanswered atomic.Int64
	start := cfg.Start
	cfg.Start = func(s program.Server) (program.Process, error) {
		p, err := start(s)
		do := p.Do
		p.Do = func(ctx context.Context, command []byte) ([]byte, error) {
			answer, err := do(ctx, command)
			if err != nil {
				unanswered.Add(1)
			}
			return answer, err
		}
		return p, err
	}
	assert.Nil(t, program.Run(t, cfg).Failure)
	assert.GreaterOrEqual(t, unanswered.Load(), int64(5))
	assert.Less(t, unanswered.Load(), int64(12))
}

// The check of a user's model may have to try each order of the writes that overlap.
func TestFewWritesOverlapWhileAMemberLags(t *testing.T) {
	cfg := callerWith(nil)
	cfg.Only = "compactWhileLagging quiet"
	var running atomic.Int64
	start := cfg.Start
	cfg.Start = func(s program.Server) (program.Process, error) {
		p, err := start(s)
		do := p.Do
		p.Do = func(ctx context.Context, command []byte) ([]byte, error) {
			defer running.Add(-1)
			assert.LessOrEqual(t, running.Add(1), int64(5))
			return do(ctx, command)
		}
		return p, err
	}
	assert.Nil(t, program.Run(t, cfg).Failure)
}
