package program_test

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/program"
	"github.com/raft/raft/rafttest/internal/rule"
)

// garbling is a bug that no rule describes: after so many answers, one member adds 100 to a single one.
// It has answered that question a moment ago, so a start or a snapshot is not to blame.
func garbling(cfg program.Config, after int64) program.Config {
	start := cfg.Start
	var answers atomic.Int64
	cfg.Start = func(s program.Server) (program.Process, error) {
		p, err := start(s)
		query := p.Query
		var answered sync.Map
		p.Query = func(ctx context.Context, question []byte) ([]byte, error) {
			began := time.Now()
			answer, err := query(ctx, question)
			if err != nil {
				return nil, err
			}
			last, isRepeated := answered.Swap(string(question), began)
			if isRepeated && time.Since(last.(time.Time)) < 50*time.Millisecond && answers.Add(1) == after {
				count, _ := strconv.Atoi(string(answer))
				answer = []byte(strconv.Itoa(count + 100))
			}
			return answer, nil
		}
		return p, err
	}
	return cfg
}

// Each caller has a correct habit that looks like a bug, and a real bug that has nothing to do with it.
func TestCorrectHabitsAreNotBlamed(t *testing.T) {
	tier.LongWithRace(t)
	for _, tt := range []struct {
		habit, bug, only string
		want             rule.Rule
	}{
		{"proposes again, skips duplicates", "no ReadIndex", "breakConnections deposeLeader", rule.ReadAfterIndex},
		{"proposes again, skips duplicates", "ignores Ready.Snapshot", "breakConnections installSnapshot", rule.ApplyInOrder},
		{"no Applied, skips applied entries", "ignores Ready.Snapshot", "interruptCompaction installSnapshot", rule.ApplyInOrder},
		{"no Applied, skips applied entries, own storage", "proposes again", "interruptCompaction breakConnections", rule.ProposeOnce},
		{"state on disk", "ignores Ready.Snapshot", "interruptCompaction installSnapshot", rule.ApplyInOrder},
		{"state on disk", "proposes again with a new id", "interruptCompaction breakConnections", rule.ProposeOnce},
		{"state on disk", "calls a timeout a drop", "interruptCompaction slowDown orphanProposals", rule.ProposeOnce},
		{"state on disk", "numbers its requests", "orphanProposals", rule.AnswerAfterApply},
		{"no Watch", "no WaitApplied", "crashAll slowDown", rule.ReadAfterIndex},
	} {
		t.Run(tt.habit+"/"+tt.bug, func(t *testing.T) {
			cfg := callerWith(nil, append(quirks(tt.habit), tt.bug)...)
			cfg.Only = tt.only
			named := 0
			for i := 0; i < 20 && named < tier.Size(1, 10); i++ {
				cfg.Seed++
				if f := program.Run(t, cfg).Failure; f != nil {
					t.Logf("seed %d: %v", cfg.Seed, f)
					require.Equal(t, rule.Linearizability, f.Rule)
					if len(f.Suspects) > 0 {
						require.Equal(t, tt.want, f.Suspects[0].Rule)
						named++
					}
				}
			}
			assert.Positive(t, named)
		})
	}
}

func TestAnUnknownBugGetsNoHint(t *testing.T) {
	tier.LongWithRace(t)
	for _, habit := range []string{"state on disk", "proposes again, skips duplicates", "no Applied, skips applied entries"} {
		for i := range tier.Size(1, 10) {
			cfg := garbling(callerWith(nil, quirks(habit)...), int64(5+i/2))
			cfg.Only, cfg.Seed = "crashAll breakConnections installSnapshot", uint64(i)
			f := program.Run(t, cfg).Failure
			require.NotNil(t, f, habit)
			assert.Regexp(t, `the Model rejects:\s.*= "1\d\d"`, f.Text)
			assert.Empty(t, f.Suspects, "%s, seed %d: %v", habit, i, f)
		}
	}
}

func TestACompactedLastTermIsNamed(t *testing.T) {
	for cause, want := range map[error]int{raft.ErrCompacted: 1, raft.ErrConfig: 0} {
		f := program.Run(t, program.Config{Start: func(program.Server) (program.Process, error) {
			return program.Process{}, fmt.Errorf("starting: %w", cause)
		}}).Failure
		require.NotNil(t, f)
		assert.Len(t, f.Suspects, want, "%v", f)
	}
}

func TestAStateBehindItsSnapshotIsNamed(t *testing.T) {
	disk, err := raftlog.Open("log", raftlog.Options{FS: memfs.New()})
	require.NoError(t, err)
	var batch raftlog.Batch
	received := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: 9, Term: 2}}
	require.NoError(t, batch.Save(disk.Group(1), received, nil, nil))
	require.NoError(t, disk.Write(&batch))
	defer disk.Close()
	startAt := func(applied uint64) error {
		_, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: disk.Group(1), Applied: applied})
		return err
	}

	for cause, want := range map[error]int{
		disk.Group(1).SetApplied(3): 1, startAt(3): 1,
		disk.Group(1).SetApplied(12): 0, startAt(12): 0,
	} {
		f := program.Run(t, program.Config{Start: func(program.Server) (program.Process, error) {
			return program.Process{}, cause
		}}).Failure
		require.Len(t, f.Suspects, want, "%v", f)
		for _, suspect := range f.Suspects {
			assert.Equal(t, rule.ResumeAtApplied, suspect.Rule)
		}
	}
}

func TestAStallIsBlamedOnALostStateOnlyAfterAWrongAnswer(t *testing.T) {
	tier.Slow(t)
	for quirk, want := range map[string]rule.Rule{
		"no restore into an empty state":    rule.ResumeAtApplied,
		"no Applied, skips applied entries": rule.Recovery,
	} {
		t.Run(quirk, func(t *testing.T) {
			cfg := callerWith(nil, quirks("a state file, "+quirk)...)
			cfg.Only, cfg.Seed = "replaceMember quiet", 1
			start := cfg.Start
			cfg.Start = func(s program.Server) (program.Process, error) {
				p, err := start(s)
				if s.Join { // so each run stalls
					p.Do = func(context.Context, []byte) ([]byte, error) { return nil, raft.ErrProposalDropped }
				}
				return p, err
			}
			if want == rule.Recovery {
				_, f := firstFailure(t, cfg)
				assert.Equal(t, want, f.Rule)
				return
			}
			assert.Equal(t, rule.Linearizability, requireFound(t, cfg, want).Rule)
		})
	}
}
