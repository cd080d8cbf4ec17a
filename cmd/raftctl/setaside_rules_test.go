package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/offline"
	"github.com/raft/raft/replica/admin"
)

// statusOf describes the cluster "A". It has a word for each member, from id 1 on: a role, a state, a kind of
// corruption, or "gone" for a voter that has just stopped, and is not silent yet.
func statusOf(members string, changes ...func(*admin.Status)) *admin.Status {
	st := &admin.Status{Cluster: "A"}
	for i, word := range strings.Fields(members) {
		m := admin.Member{ID: admin.ID(i + 1), Address: fmt.Sprint("h", i+1, ":7100"), Role: admin.RoleFollower, State: admin.StateUp, Log: &admin.Log{LastIndex: 100}}
		switch word {
		case "leader":
			m.Role, st.Leader = admin.RoleLeader, m.ID
		case "joining", "non-voter":
			m.Role = admin.Role(word)
		case "flawed":
			m.WarningCauses = []base.Cause{base.CauseFlawed}
		case "damaged":
			m.State, m.Cause = admin.StateUnfit, base.CauseCorrupt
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

func flawedLeader(st *admin.Status) { leaderOf(st).WarningCauses = []base.Cause{base.CauseFlawed} }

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
		inUse       = change(func(f *facts) { f.inUse, f.LogSummary = true, offline.LogSummary{} })
		empty       = change(func(f *facts) { f.dataDir = dataDir{empty: true} })
		corruptLog  = change(func(f *facts) { f.LogSummary = offline.LogSummary{} })
		anonymous   = change(func(f *facts) { f.dataDir = dataDir{} })
		unlisted    = change(func(f *facts) { f.ID = 9 })
		ofClusterB  = change(func(f *facts) { f.Cluster = "B" })
		contradicts = change(func(f *facts) { f.TwoHistories = true })
		link        = change(func(f *facts) { f.isLink = true })
		allFlawed   = members("leader silent flawed", flawedLeader)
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
		{"all others are corrupt", allFlawed, 4, "h3:7100 has a corrupt state", members("leader silent flawed"), rename},
		{"only a directory with data is a copy", all(allFlawed, anonymous), 4, "intact state", all(allFlawed, empty), leaveEmpty},
		{"a former directory can repair no member", all(allFlawed, contradicts, reject), 4, "intact state", all(allFlawed, former, ofClusterB), rename},
		{"a link to data", link, 4, "symbolic link", all(empty, link), leaveEmpty},
		{"a link to former data", all(recovered, link), 4, "symbolic link", all(former, link), leaveMember},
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
		{"two clusters, and the server of the other", all(recovered, inUse, members("leader", split)), 5, "Member 2 of the other cluster runs on this server", recovered, rename},
		{"a removed member with another history", all(former, unlisted, committed(101)), 5, "two histories", all(former, unlisted), rename},
		{"a corrupt identity shows no removal", all(former, unlisted, contradicts), 5, "two histories", all(former, func(f *facts) { f.ID = 0 }), leaveMember},
		{"two clusters, and a new server", all(recovered, empty, members("leader", split)), 5, "raftctl inspect", all(recovered, empty), leaveEmpty},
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
		{"the only intact member", "2", statusOf("leader up flawed", flawedLeader), 4, "intact state", statusOf("leader up flawed non-voter", flawedLeader)},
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

func TestRemovalKeepsTheLastIntactState(t *testing.T) {
	for members, removes := range map[string]bool{
		"flawed silent flawed":         false,
		"flawed silent damaged":        false,
		"diverged up diverged":         false,
		"flawed silent flawed joining": false,
		"flawed silent flawed gone":    false,
		"flawed silent up":             true,
		"flawed flawed flawed":         true,
		"flawed joining flawed":        true,
		"unfit silent unfit":           true, // as with full disks, for which a change may be the cure
	} {
		var removed atomic.Bool
		url := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			removed.Store(r.Method == http.MethodPost)
			_ = json.NewEncoder(w).Encode(statusOf(members, func(st *admin.Status) { st.Level = admin.Warning }))
		}))
		if removes {
			user{t: t}.expect(0, "members remove 2 --url "+url)
		} else {
			user{t: t}.expect(cli.ExitWarning, "members remove 2 --url "+url, "intact state", "--force")
			require.False(t, removed.Load(), members)
			user{t: t}.expect(0, "members remove 2 --force --url "+url)
		}
		require.True(t, removed.Load(), members)
	}
}

func TestReplacementWithoutAURLNeedsASpareVoter(t *testing.T) {
	for _, tt := range []struct {
		members       string
		spare, status int
	}{
		{"leader up up", 0, cli.ExitWarning},
		{"leader impaired up", 0, cli.ExitWarning},
		{"leader up up", 1, 0},
		{"leader unfit up", 0, 0},
		{"leader gone up", 0, 0},
		{"leader non-voter", 0, 0},
	} {
		url := serveStatuses(t, statusOf(tt.members, func(st *admin.Status) { st.Spare = tt.spare }))
		user{t: t}.expect(tt.status, "ok-to-replace 2 --url "+url)
		user{t: t}.expect(tt.status, "ok-to-replace 2 --wait 1ms --url "+url)
	}
}

func TestReplacementWithoutAURLReliesOnATestedStatus(t *testing.T) {
	url := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		st := statusOf("leader up up")
		st.Asked, st.Level, st.Spare = 1, admin.OK, 1
		if r.URL.Query().Get("survey") == "true" {
			st.Spare = 0
		}
		_ = json.NewEncoder(w).Encode(st)
	}))
	user{t: t}.expect(cli.ExitWarning, "ok-to-replace 2 --url "+url, "cannot do without")
}

// serveStatuses responds as member 1, with one status after the other. It repeats the last one.
func serveStatuses(t *testing.T, all ...*admin.Status) string {
	var asked atomic.Int32
	return serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		st := *all[min(int(asked.Add(1)), len(all))-1]
		st.Asked, st.Level = 1, cmp.Or(st.Level, admin.OK)
		_ = json.NewEncoder(w).Encode(st)
	}))
}

// The status has shown no fault, but the leader knows better.
func TestRemoveReportsTheLeadersRefusalAsItsOwn(t *testing.T) {
	url := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			w.WriteHeader(http.StatusConflict)
			_ = json.NewEncoder(w).Encode(admin.Error{Code: admin.CodeLastCopy, Message: "it may be the last"})
		} else {
			_ = json.NewEncoder(w).Encode(statusOf("up up up", func(st *admin.Status) { st.Level = admin.OK }))
		}
	}))
	user{t: t}.expect(cli.ExitWarning, "members remove 2 --url "+url, "may be the last")
}
