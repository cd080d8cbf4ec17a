package remote

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/replica/admin"
)

func TestReadyMembersArePreferred(t *testing.T) {
	var answers []*Answer
	for _, state := range []admin.State{admin.StateDiverged, admin.StateUnfit, admin.StateUnready, admin.StateUp} {
		answers = append(answers, &Answer{Status: admin.Status{Asked: 1, Leader: 2, Members: []admin.Member{{ID: 1, State: state}}}})
		chosen, err := best(answers)
		require.NoError(t, err)
		require.Equal(t, state, chosen.Own().State)
	}
}

func TestMemberThatWillGetNoSnapshotComesLast(t *testing.T) {
	for leader, want := range map[admin.ID]admin.ID{2: 2, 3: 1} {
		members := []admin.Member{
			{ID: 1, State: admin.StateUnfit, Cause: base.CauseAwaitsSnapshot}, {ID: 2, State: admin.StateDiverged}, {ID: 3, State: admin.StateUp},
		}
		chosen, err := best([]*Answer{
			{Status: admin.Status{Asked: 1, Leader: leader, Members: members}}, {Status: admin.Status{Asked: 2, Leader: leader, Members: members}},
		})
		require.NoError(t, err)
		require.Equal(t, want, chosen.Asked)
	}
}

func TestTokenNeedsTLSBeyondLoopback(t *testing.T) {
	for _, tt := range []struct {
		url               string
		insecure, refused bool
	}{
		{"http://a.example", false, true}, {"a.example:8000", false, true}, {"http://a.example", true, false},
		{"https://a.example", false, false}, {"http://[::1]:8000", false, false}, {"localhost:8000", false, false},
	} {
		f := &Flags{getenv: func(string) string { return "" }, urls: []string{tt.url}, token: "secret", insecureToken: tt.insecure}
		_, err := f.Endpoints() // connects to nothing
		require.Equal(t, tt.refused, err != nil, "%s: %v", tt.url, err)
	}
}

func FuzzURLs(f *testing.F) {
	f.Add("https://a.example:8000/raft/?group=7#top")
	f.Add("a:b")
	f.Fuzz(func(t *testing.T, text string) {
		if u, err := parseURL(text, false); err == nil {
			require.Contains(t, []string{"http", "https"}, u.Scheme)
			require.Nil(t, u.User)
			require.Regexp(t, `^(group=\d+)?$`, u.RawQuery)
		}
	})
}
