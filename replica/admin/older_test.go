//go:build slow

package admin

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/phrase"
	"github.com/raft/raft/replica"
)

func TestAdviceDoesNotStartAnOlderCopy(t *testing.T) {
	const absent, older = "nothing answers there", "member " + string(phrase.OlderCopy)
	report := func(id uint64, errorOfB, errorOfC string) replica.Status {
		return replica.Status{ID: id, Leader: 1, Term: 2, Members: []replica.MemberStatus{
			{ID: 1, Address: "a", Voter: true}, {ID: 2, Address: "b", Voter: true, LastError: errorOfB}, {ID: 3, Address: "c", Voter: true, LastError: errorOfC},
		}}
	}
	for name, test := range map[string]struct {
		reports     []replica.Status // the first member is asked
		says, never string
	}{
		"only the leader knows": {[]replica.Status{report(2, "", absent), report(1, "", older)}, "caused member c to stop.*with a new id", "Start member"},
		"all others are older":  {[]replica.Status{report(1, older, older)}, "caused members b and c to stop.*older copies.*raftctl recover", "Start member|nothing is lost"},
		"one is only down":      {[]replica.Status{report(1, absent, older)}, "Start member b again.*caused member c to stop", "nothing is lost"},
		"one was recovered":     {[]replica.Status{report(1, absent, "it "+string(phrase.Recovered)+"; keep it stopped")}, "Start member b again.*Keep member c stopped", "Do not run a recovery"},
		"the cause is unknown":  {[]replica.Status{report(1, absent, absent)}, "Unless a restarted member stops.*older copies.*raftctl recover", "caused .* to stop"},
	} {
		t.Run(name, func(t *testing.T) {
			advice := strings.Join(newView(test.reports[0], test.reports).describe().Advice, " ")
			require.Regexp(t, test.says, advice)
			require.NotRegexp(t, test.never, advice)
		})
	}
}
