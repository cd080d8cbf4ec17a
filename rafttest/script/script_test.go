package script

import (
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// play runs one command after the other, and returns the output of the last one.
func play(t *testing.T, e *env, lines ...string) (out string, err error) {
	t.Helper()
	for _, line := range lines {
		cmd, cmdArgs, err := datadriven.ParseLine(line)
		require.NoError(t, err)
		if out, err = e.run(&datadriven.TestData{Cmd: cmd, CmdArgs: cmdArgs}); err != nil {
			return out, err
		}
	}
	return out, nil
}

func TestInvalidCommandsFailScript(t *testing.T) {
	for _, tt := range []struct {
		name  string
		lines []string
		want  string
	}{
		{"an unknown command", []string{"elect 1"}, "unknown command elect"},
		{"an unknown member", []string{"campaign 1"}, "there is no member 1"},
		{"a member that is down", []string{"members 1", "crash 1", "campaign 1"}, "member 1 is down"},
		{"a member twice", []string{"members 1", "add 1"}, "cannot add member 1"},
		{"a missing argument", []string{"members 1", "propose 1"}, "data is missing"},
		{"one argument too many", []string{"members 1", "campaign 1 2"}, "unexpected extra argument 2: remove it; this command has no options"},
		{"an unknown argument", []string{"members 1", "compact 1 kept=2"}, "unknown argument kept: remove it, or use one of the options keep=..."},
		{"an invalid number", []string{"members x"}, `"x" is not a number`},
		{"an unknown option", []string{"config prevote"}, "unexpected extra argument prevote"},
		{"an invalid link", []string{"members 2", "deliver 1-2"}, `invalid link "1-2"`},
		{"nothing to deliver", []string{"members 2", "deliver 1->2"}, "no message in flight matches"},
		{"an unknown type", []string{"members 2", "deliver 1->2 MsgVotes"}, "unknown message type MsgVotes"},
		{"an invalid change", []string{"members 2", "conf-change 1 x3"}, `invalid change "x3"`},
		{"no changes", []string{"members 2", "conf-change 1"}, "missing change"},
		{"an unknown fetch", []string{"members 1", "fetched 1 1"}, "member 1 has no pending fetch 1"},
		{"a restart of a running member", []string{"members 2", "restart 1"}, "member 1 is running: crash it"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, err := play(t, newEnv(), tt.lines...)
			assert.ErrorContains(t, err, tt.want)
		})
	}
}

func TestErrorsOfLibraryArePrinted(t *testing.T) {
	out, err := play(t, newEnv(), "members 3", "propose 1 x")
	require.NoError(t, err)
	assert.Equal(t, "error: raft: proposal dropped: no leader is known", out)
}

func TestOutputNamesEachOfSeveralCommands(t *testing.T) {
	e := newEnv()
	out, err := e.run(&datadriven.TestData{
		Cmd: "members", CmdArgs: []datadriven.CmdArg{{Key: "1"}}, Input: "# silent\npropose 1 x\ncampaign 1",
	})
	require.NoError(t, err)
	assert.Equal(t, "> propose 1 x\nerror: raft: proposal dropped: no leader is known\n"+
		"> campaign 1\n1 is candidate, term 1, leader unknown\n", out)
}

func TestBrokenRulesFailScript(t *testing.T) {
	t.Run("two leaders in one term", func(t *testing.T) {
		e := newEnv()
		e.leaders[1] = 2
		_, err := play(t, e, "members 1", "campaign 1", "stabilize")
		assert.ErrorContains(t, err, "election safety is violated: members 2 and 1 both lead term 1")
	})
	t.Run("another entry is applied elsewhere", func(t *testing.T) {
		e := newEnv()
		e.applied[2] = &raftpb.Entry{Term: 1, Index: 2, Data: []byte("y")}
		_, err := play(t, e, "members 1", "campaign 1", "stabilize", "propose 1 x", "stabilize")
		assert.ErrorContains(t, err, `state machine safety is violated: one member applied 1/2 "y", and another applies 1/2 "x" at the same index`)
	})
	t.Run("an entry to be applied is not stored", func(t *testing.T) {
		e := newEnv()
		_, err := play(t, e, "members 1", "campaign 1", "stabilize", "propose 1 x", "take 1")
		require.NoError(t, err)
		m := e.find(1)
		require.NoError(t, m.node.AckAppend(m.lastMark()), "the script has not stored the entry")
		_, err = play(t, e, "take 1")
		assert.ErrorContains(t, err, `applies 1/2 "x" before that entry is stored`)
	})
	t.Run("an entry is applied out of order", func(t *testing.T) {
		e := newEnv()
		_, err := play(t, e, "members 1")
		require.NoError(t, err)
		m := e.find(1)
		m.applying = []*raftpb.Entry{{Term: 1, Index: 2}}
		assert.ErrorContains(t, e.applyTo(m, 2), "entries must be applied consecutively, but index 2 follows index 0")
	})
}

func TestElectionTimeoutsFollowIDs(t *testing.T) {
	for id := range uint64(20) {
		n := timeouts(id + 1).IntN(10)
		assert.Equal(t, int(id%10), n)
	}
	var _ raft.Rand = timeouts(1)
}
