package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/replica/host"
	"github.com/raft/raft/replica/admin"
)

// statusOf describes the cluster "A". It has a word for each member, from id 1 on: a role, a state, or "gone" for a
// voter that has just stopped, and is not silent yet.
func statusOf(members string, changes ...func(*admin.Status)) *admin.Status {
	st := &admin.Status{Cluster: "A"}
	for i, word := range strings.Fields(members) {
		m := admin.Member{ID: admin.ID(i + 1), Address: fmt.Sprint("h", i+1, ":7100"), Role: admin.RoleFollower, State: admin.StateUp, Log: &admin.Log{LastIndex: 100}}
		switch word {
		case "leader":
			m.Role, st.Leader = admin.RoleLeader, m.ID
		case "joining", "non-voter":
			m.Role = admin.Role(word)
		case "gone":
			m.Log = nil
		case "silent":
			m.Log, m.State = nil, admin.StateSilent
		default:
			m.State = admin.State(word)
		}
		if m.Role == admin.RoleLeader || m.Role == admin.RoleFollower {
			st.Voters++
		}
		st.Members = append(st.Members, m)
	}
	st.Needed = st.Voters/2 + 1
	for _, change := range changes {
		change(st)
	}
	return st
}

func split(st *admin.Status) { st.Split = "two clusters exist" }

func requireRefusal(t *testing.T, err error, status int, says string) {
	t.Helper()
	require.ErrorContains(t, err, says)
	require.Equal(t, status, cli.StatusOf(err))
}

func TestSetAsideDecisions(t *testing.T) {
	type facts struct {
		dataDir
		st *admin.Status
		asideRequest
	}
	type change func(*facts)
	members := func(text string, more ...func(*admin.Status)) change {
		return func(f *facts) { f.st = statusOf(text, more...) }
	}
	all := func(changes ...change) change {
		return func(f *facts) {
			for _, c := range changes {
				c(f)
			}
		}
	}
	var (
		usual       = all()
		former      = change(func(f *facts) { f.former = true })
		reject      = change(func(f *facts) { f.rejectHistory = true })
		inUse       = change(func(f *facts) { f.inUse, f.LogSummary = true, host.LogSummary{} })
		empty       = change(func(f *facts) { f.dataDir = dataDir{empty: true} })
		corruptLog  = change(func(f *facts) { f.LogSummary = host.LogSummary{} })
		anonymous   = change(func(f *facts) { f.dataDir = dataDir{} })
		unlisted    = change(func(f *facts) { f.ID = 9 })
		ofClusterB  = change(func(f *facts) { f.Cluster = "B" })
		contradicts = change(func(f *facts) { f.TwoHistories = true })
		recovered   = all(members("leader"), ofClusterB, former)
	)
	committed := func(index uint64) change { return func(f *facts) { f.Committed = index } }
	for _, tt := range []struct {
		name    string
		refused change
		status  int
		says    string
		twin    change
		action  asideAction
	}{
		{"the member runs", all(inUse, members("leader up up")), 4, "in use", usual, rename},
		{"no leader", members("up silent up"), 5, "no leader", members("up silent leader"), rename},
		{"the leader has just stopped", members("up gone up", func(st *admin.Status) { st.Leader = 2 }), 5, "no leader", members("leader gone up"), rename},
		{"another voter is down", members("leader silent silent"), 4, "h3:7100 does not respond", members("leader silent silent up up"), rename},
		{"another voter has just stopped", members("leader silent gone"), 4, "does not respond", members("leader gone up"), rename},
		{"another voter is unfit", members("leader silent unfit"), 4, "h3:7100 is unfit", members("leader silent impaired"), rename},
		{"another voter has diverged", members("leader silent diverged"), 4, "is diverged", members("leader silent diverged up up"), rename},
		{"another voter catches up", members("leader silent lagging"), 4, "is lagging", members("leader silent up joining"), rename},
		{"the others do not vote", members("leader silent joining non-voter"), 4, "Add a voter", members("leader non-voter"), rename},
		{"a joint configuration lacks a majority", members("leader silent up", func(st *admin.Status) { st.Spare = -1 }), 4, "Wait", usual, rename},
		{"a copy responds in its name", members("leader up silent"), 4, "cannot do without", members("leader up up"), rename},
		{"an empty directory without a leader", all(empty, members("up silent silent")), 5, "no leader", empty, leaveEmpty},

		{"the URLs of another cluster", ofClusterB, 4, "belongs to cluster B", unlisted, rename},
		{"a corrupt log of an unknown member", all(corruptLog, unlisted), 4, "no such member", corruptLog, rename},
		{"all members run without it", all(anonymous, members("leader up up")), 4, "names no member", anonymous, rename},
		{"two histories", contradicts, 5, "--reject-history", all(contradicts, reject), rename},
		{"the others have gone back", committed(101), 5, "ends at index 100", committed(100), rename},
		{"a rejected history of a needed voter", all(contradicts, reject, members("leader silent silent")), 4, "cannot do without", all(committed(101), reject), rename},
		{"the directory of a Host", func(f *facts) { f.OfHost = true }, 4, "multi-group", usual, rename},
		{"the status of a Host", members("leader silent up", func(st *admin.Status) { st.Totals = &admin.Totals{} }), 4, "multi-group", usual, rename},
		{"the status of one group", members("leader silent up", func(st *admin.Status) { st.Group = new(admin.ID(0)) }), 4, "multi-group", usual, rename},

		{"two clusters", all(recovered, members("leader", split)), 5, "#two-clusters", recovered, rename},
		{"two clusters, and a new server", all(recovered, empty, members("leader", split)), 5, "#two-clusters", all(recovered, empty), leaveEmpty},
		{"a former member runs unnoticed", all(recovered, inUse), 4, "another working cluster", all(former, inUse, members("leader up")), leaveMember},
		{"the recovered member runs unnoticed", all(former, inUse), 4, "another working cluster", all(former, ofClusterB), rename},
		{"the survivor has not been recovered", all(former, members("up silent silent")), 5, "no leader", former, leaveMember},
		{"a former directory needs the flag", all(members("leader"), corruptLog), 4, "--former", all(recovered, corruptLog), rename},
		{"a listed voter is no former one", all(corruptLog, members("leader silent silent")), 4, "cannot do without", all(corruptLog, former), leaveMember},
	} {
		t.Run(tt.name, func(t *testing.T) {
			decide := func(c change) (asideAction, error) {
				// Member 2 of three is stopped, and its directory is intact.
				f := facts{st: statusOf("leader silent up")}
				f.ID, f.Cluster, f.Committed = 2, "A", 90
				c(&f)
				return decideAside(f.dataDir, f.st, f.asideRequest)
			}
			action, err := decide(tt.refused)
			requireRefusal(t, err, tt.status, tt.says)
			require.Zero(t, action)

			action, err = decide(tt.twin)
			require.NoError(t, err)
			require.Equal(t, tt.action, action)
		})
	}
}

func TestReplaceableDecisions(t *testing.T) {
	atSecondAddress := func(st *admin.Status) { st.Members[3].Address = st.Members[1].Address }
	for _, tt := range []struct {
		name, member string
		refused      *admin.Status
		status       int
		says         string
		twin         *admin.Status
	}{
		{"a running member", "h2:7100", statusOf("leader up silent"), 4, "cannot do without", statusOf("leader up up")},
		{"a dead member", "2", statusOf("leader silent unfit"), 4, "cannot do without", statusOf("leader silent up")},
		{"the leader", "h1:7100", statusOf("leader up"), 4, "Add a voter", statusOf("leader up up")},
		{"no leader", "h2:7100", statusOf("up up up"), 5, "no leader", statusOf("up up leader")},
		{"two clusters", "h2:7100", statusOf("leader up up", split), 5, "two clusters", statusOf("leader up up")},
		{"an unknown address", "h4:7100", statusOf("leader up up"), 4, "no member with the address", statusOf("leader up up up")},
		{"two members at the address", "h2:7100", statusOf("leader silent up up", atSecondAddress), 4, "cannot do without", statusOf("leader silent up joining", atSecondAddress)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			requireRefusal(t, checkReplaceable(tt.refused, tt.member), tt.status, tt.says)
			require.NoError(t, checkReplaceable(tt.twin, tt.member))
		})
	}
	requireRefusal(t, checkReplaceable(statusOf("leader up up"), "h2:7000"), 4, "no member with the address")
}
