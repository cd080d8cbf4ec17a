//go:build slow

package admin

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli/advice"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/replica"
)

func TestAdviceDoesNotStartAnOlderCopy(t *testing.T) {
	absent, older := base.CauseUnreachable, base.CauseOlderCopy
	report := func(id uint64, ofB, ofC base.Cause) replica.Status {
		return replica.Status{ID: id, Leader: 1, Term: 2, Members: []replica.MemberStatus{
			{ID: 1, Address: "a", Voter: true},
			{ID: 2, Address: "b", Voter: true, LastError: string(ofB), LastErrorCause: ofB},
			{ID: 3, Address: "c", Voter: true, LastError: string(ofC), LastErrorCause: ofC},
		}}
	}
	for name, test := range map[string]struct {
		reports     []replica.Status // the first member is asked
		says, never string
	}{
		"only the leader knows": {[]replica.Status{report(2, "", absent), report(1, "", older)}, "caused member c to stop.*with a new id", "Start member"},
		"all others are older":  {[]replica.Status{report(1, older, older)}, "caused members b and c to stop.*older copies.*raftctl recover", "Start member|nothing is lost"},
		"one is only down":      {[]replica.Status{report(1, absent, older)}, "Start member b again.*caused member c to stop", "nothing is lost"},
		"one was recovered":     {[]replica.Status{report(1, absent, base.CauseRecoveredStopped)}, "Start member b again.*Keep member c stopped", "Do not run a recovery"},
		"the cause is unknown":  {[]replica.Status{report(1, absent, absent)}, "Unless a restarted member stops.*older copies.*raftctl recover", "caused .* to stop"},
	} {
		t.Run(name, func(t *testing.T) {
			advice := strings.Join(newView(test.reports[0], test.reports).describe().Advice, " ")
			require.Regexp(t, test.says, advice)
			require.NotRegexp(t, test.never, advice)
		})
	}
}

// endedMember is a member that has stopped with an error.
type endedMember struct {
	replica.AnyMember
	err error
}

func (endedMember) Status() replica.Status                  { return replica.Status{ID: 3} }
func (endedMember) Survey(context.Context) []replica.Status { return nil }
func (m endedMember) Err() error                            { return m.err }

func (endedMember) Done() <-chan struct{} {
	done := make(chan struct{})
	close(done)
	return done
}

func TestAdviceComparesStatesAfterAnOlderCopy(t *testing.T) {
	// In members, v is a voter and n a non-voter. A capital has stopped for that cause.
	report := func(members string, cause base.Cause, leader uint64, spare int) replica.Status {
		s := replica.Status{ID: 1, Leader: leader, Term: 2, Spare: spare}
		for i, kind := range strings.ToLower(members) {
			m := replica.MemberStatus{ID: uint64(i + 1), Address: string(rune('a' + i)), Voter: kind == 'v', NonVoter: kind == 'n', Active: true}
			if kind != rune(members[i]) {
				m.LastError, m.LastErrorCause = "a text", cause
			}
			s.Members = append(s.Members, m)
		}
		return s
	}
	member := func(members string, leader uint64, spare int) func(base.Cause) Status {
		return func(cause base.Cause) Status { return newView(report(members, cause, leader, spare), nil).describe() }
	}
	for name, test := range map[string]struct {
		status func(cause base.Cause) Status
		says   string
	}{
		"a voter":            {member("vvV", 1, 0), advice.VerifyNow},
		"a non-voter":        {member("vvvN", 1, 1), advice.VerifyNow},
		"during an election": {member("vvV", 0, 0), advice.VerifyLater},
		"no majority":        {member("vVV", 1, -1), advice.VerifyLater},
		"one state is left":  {member("vN", 1, 0), advice.VerifyLater},
		"the member itself": {func(cause base.Cause) Status {
			return survey(t.Context(), endedMember{err: base.WithCause(cause, base.AsDataLoss(io.EOF))})
		}, advice.VerifyLater},
		"another host": {func(cause base.Cause) Status {
			return describeHost(1, []replica.GroupStatus{{Group: 1, Status: report("vvV", cause, 1, 0)}}).Status
		}, advice.VerifyGroups},
		"the host itself": {func(cause base.Cause) Status {
			return describeHost(1, []replica.GroupStatus{{Group: 1, Stopped: "a text", StoppedCause: cause}}).Status
		}, advice.VerifyGroups},
	} {
		t.Run(name, func(t *testing.T) {
			require.Contains(t, strings.Join(test.status(base.CauseOlderCopy).Advice, " "), test.says)
			require.NotContains(t, strings.Join(test.status(base.CauseUnreachable).Advice, " "), "verify")
		})
	}
}
