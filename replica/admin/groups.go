package admin

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/raft/raft/internal/cli/advice"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/replica"
)

const defaultLimit = 100

func (h *handler) getGroups(w http.ResponseWriter, r *http.Request) error {
	if h.host == nil {
		return errorf(CodeNotFound, "this is a single member, not a Host, so it has no groups to list: request its status instead")
	}
	offset, _, err := number(r, "offset")
	limit, given, limitErr := number(r, "limit")
	if err = cmp.Or(err, limitErr); err != nil {
		return err
	}
	if !given {
		limit = defaultLimit
	}
	statuses := h.host.Status()
	locked := h.guard.admit(r)
	all := h.hostStatus(statuses, locked == nil)
	h.askForUsage(r.Context(), all.Members, statuses)
	all.Offset = int(min(offset, uint64(len(all.Groups))))
	all.Groups = all.Groups[all.Offset:]
	all.Groups = all.Groups[:min(limit, uint64(len(all.Groups)))]
	all.Locked = locked
	writeJSON(w, http.StatusOK, all)
	return nil
}

func (h *handler) hostStatus(statuses []replica.GroupStatus, who audience) Groups {
	if notify.IsClosed(h.host.Done()) {
		return Groups{Groups: []Group{}, Status: Status{
			Level:   Critical,
			Summary: "This host has stopped",
			Cause:   base.CauseClosed,
			Advice:  []string{"This host has stopped. Ask another host about the groups."},
			Members: []Member{},
			Totals:  &Totals{},
		}}
	}
	all := describeHost(h.host.ID(), statuses)
	who.quoteGroups(&all, statuses)
	return all
}

// hostsOf lists the hosts of the groups. All groups know the same about the connection to a host.
func hostsOf(groups []replica.GroupStatus) roster {
	hosts := map[uint64]replica.MemberStatus{}
	for _, g := range groups {
		for _, m := range g.Members {
			if _, known := hosts[m.ID]; !known {
				hosts[m.ID] = m
			}
		}
	}
	return sortedByAddress(slices.Collect(maps.Values(hosts)))
}

// trouble is the worst thing that a host knows about a group. Lower values are more urgent.
type trouble int

const (
	stopped trouble = iota
	split
	noMajority
	tooFewFit
	diverged
	noLeader
	// The group still answers commands, as far as the host knows.
	waiting
	degraded
	troubled
	warned
	lagging
	// Other bytes prove no other state, so the group counts as healthy.
	differing
	none
)

func (t trouble) level() Level {
	switch {
	case t >= differing:
		return OK
	case t < waiting:
		return Critical
	}
	return Warning
}

// findings lists the members of a group by what is wrong with them.
type findings struct {
	answering int
	// These hold addresses.
	voters, silent, different, otherBytes []string
	troubled                              concerns
}

// answers reports whether a member of a group runs, and can be reached. Its host may run without this group.
func answers(s *replica.Status, m replica.MemberStatus) bool {
	return m.ID == s.ID || reachable(m) && m.TroubleCause != base.CauseSilent
}

func findingsOf(s *replica.Status) (f findings) {
	for _, m := range s.Members {
		up := answers(s, m)
		if m.Voter {
			f.voters = append(f.voters, m.Address)
		}
		if !up {
			f.silent = append(f.silent, m.Address)
		} else if m.Voter {
			f.answering++
		}
		if up && m.Trouble != "" {
			f.troubled.add(m.Address, m.TroubleCause, ": "+withRemedy(m.Trouble, m.TroubleCause))
		}
		if m.Diverged || m.Disputed {
			f.different = append(f.different, m.Address)
		} else if m.Differs {
			f.otherBytes = append(f.otherBytes, m.Address)
		}
	}
	return f
}

// causes names the silent and the troubled members.
func (f findings) causes() string {
	all := f.troubled.lines(f.voters, func(addresses []string) string { return strings.Join(addresses, ", ") }, "this problem affects the whole group: ", "; ")
	if len(f.silent) > 0 {
		all = append([]string{"no response from " + strings.Join(f.silent, ", ")}, all...)
	}
	return strings.Join(all, "; ")
}

// problemPrefixes begin a Group.Problem. The advice says the same in its own words.
var problemPrefixes = [none + 1]string{stopped: "does not run on this host: ", waiting: "this host is waiting to join: "}

// assess describes a group from the status of its member on this host. The Problem lacks its prefix.
func assess(s replica.GroupStatus) (Group, trouble) {
	f := findingsOf(&s.Status)
	g := Group{
		Group:     ID(s.Group),
		Leader:    ID(s.Leader),
		Term:      s.Term,
		Voters:    len(f.voters),
		Working:   f.answering,
		Committed: s.Committed,
		Applied:   s.Applied,
	}
	majorityAnswers := f.answering > len(f.voters)/2
	t := none
	switch {
	case s.Stopped != "":
		t, g.Problem, g.Cause = stopped, s.Stopped, s.StoppedCause
	case s.Removed:
		t, g.Problem, g.Cause = stopped, replica.ErrRemoved.Error(), base.CauseRemoved
	case s.Split != "":
		t, g.Problem, g.Cause = split, s.Split, base.CauseSplit
	case s.Waiting != "":
		t, g.Problem, g.Cause = waiting, s.Waiting, s.WaitingCause
	case s.Spare < 0 && len(f.troubled) > 0 && majorityAnswers:
		t, g.Problem, g.Cause = tooFewFit, f.causes(), base.CauseUnhealthy
	case s.Spare < 0 && len(f.silent) > 0:
		t, g.Cause = noMajority, base.CauseNoMajority
		g.Problem = "no majority: " + f.causes()
	case len(f.different) > 0:
		t, g.Cause = diverged, base.CauseDiverged
		g.Problem = "the state has diverged on " + strings.Join(f.different, ", ")
	case s.Leader == 0 && s.Unready != "": // a member stays ready during a handover
		t, g.Problem, g.Cause = noLeader, "no leader", base.CauseNoLeader
	case len(f.silent) > 0 && len(f.troubled) == 0:
		t, g.Problem, g.Cause = degraded, f.causes(), base.CauseSilent
	case len(f.troubled) > 0:
		t, g.Problem, g.Cause = troubled, f.causes(), base.CauseUnhealthy
	case len(s.Warnings) > 0:
		t = warned
		g.Problem, g.Cause = warningsOf(&s.Status)[0].Parts()
	case s.Unready != "":
		t, g.Problem, g.Cause = lagging, s.Unready, s.UnreadyCause
	case len(f.otherBytes) > 0:
		t, g.Cause = differing, base.CauseSnapshotsDiffer
		g.Problem = "the snapshot bytes differ on " + strings.Join(f.otherBytes, ", ")
	}
	g.Level = t.level()
	return g, t
}

// describeHost describes all groups of a host. It asks no other host, so thousands of groups cost no messages.
func describeHost(self uint64, statuses []replica.GroupStatus) Groups {
	var by, unprefixed [none + 1][]Group
	var spares []int
	warnings := warningsOfHost(statuses)
	for _, s := range statuses {
		g, t := assess(s)
		unprefixed[t] = append(unprefixed[t], g)
		g.Problem = problemPrefixes[t] + g.Problem
		by[t] = append(by[t], g)
		if t == stopped || t == waiting {
			spares = append(spares, 0) // the group lacks this host, and may need all others
		} else {
			spares = append(spares, s.Spare)
		}
	}
	all := Groups{Status: Status{Asked: ID(self), Level: OK, Members: hostMembers(self, statuses)}}
	all.Empty = areEmpty(statuses)
	all.NeedsBootstrap = slices.ContainsFunc(statuses, func(s replica.GroupStatus) bool { return s.NeedsBootstrap })
	critical := slices.Concat(by[:waiting]...)
	warning := slices.Concat(by[waiting:differing]...)
	healthy := slices.Concat(by[differing:]...)
	all.Totals = &Totals{Groups: len(statuses), OK: len(healthy), Warning: len(warning), Critical: len(critical)}
	all.Groups = append([]Group{}, slices.Concat(critical, warning, healthy)...)
	if len(all.Groups) > 0 {
		all.Level = all.Groups[0].Level
	}
	if len(spares) > 0 {
		all.Spare = slices.Min(spares)
	}
	var older []string
	in := map[State][]string{}
	for i, m := range all.Members {
		in[m.State] = append(in[m.State], m.Address)
		if m.State == StateSilent {
			if m.Cause == base.CauseOlderCopy {
				older = append(older, m.Address)
			}
		} else if m.ID == all.Asked {
			all.Members[i].warn(warnings...)
			all.Members[i].dropRepetition()
		}
	}
	troubles := advice.Troubles("host", in[StateSilent], in[StateUnfit], in[StateImpaired])
	all.Summary = advice.Line(append(troubles, summarizeHost(*all.Totals, all.Spare)+whyNoSpareOnHost(all.Spare, statuses)))
	hosts := hostsOf(statuses)
	all.noteVersions(hosts.versionOf)
	all.Advice = adviceOnGroups(unprefixed, in[StateSilent], older)
	if all.hasMixedVersions() && len(by[diverged]) > 0 {
		all.Advice = slices.Insert(all.Advice, 0, changedDigest)
	}
	if slices.ContainsFunc(statuses, func(s replica.GroupStatus) bool { return s.StoppedCause == base.CauseOlderCopy }) {
		older = append(older, fmt.Sprint(self))
	}
	all.Advice = append(all.Advice, advice.Verify("host", older, advice.VerifyGroups)...)
	for _, warning := range warnings {
		if hasRemedy(all.Advice, warning) {
			warning.Text, _ = health.CutRemedy(warning.Cause, warning.Text)
		}
		if !isSaid(all.Advice, warning.Text) {
			all.Advice = append(all.Advice, "This host: "+warning.Text)
		}
	}
	all.addNotices(healthy, statuses)
	return all
}

// warningsOfHost returns at most maxWarnings warnings of the groups, sorted, without repeating one or its remedy.
func warningsOfHost(statuses []replica.GroupStatus) (warnings []base.Reason) {
	var texts []string
	for _, s := range statuses {
		room := max(0, maxWarnings-len(warnings))
		for _, warning := range warningsOf(&s.Status)[:min(len(s.Warnings), room)] {
			if !slices.Contains(texts, warning.Text) && !hasRemedy(texts, warning) {
				warnings, texts = append(warnings, warning), append(texts, warning.Text)
			}
		}
	}
	slices.SortFunc(warnings, func(a, b base.Reason) int { return cmp.Compare(a.Text, b.Text) })
	return warnings
}

// addNotices advises on healthy groups with two voters, and passes on the first notice of a group.
func (all *Groups) addNotices(healthy []Group, statuses []replica.GroupStatus) {
	// A program may choose the size of each group, so this leaves the level as it is.
	if pairs := slices.DeleteFunc(slices.Clone(healthy), func(g Group) bool { return g.Voters != 2 }); len(pairs) > 0 {
		all.Advice = append(all.Advice, fmt.Sprintf("No voter failure can be tolerated in %s. %s", some(len(pairs), uint64(pairs[0].Group), "only two voters"), needsThird))
	}
	if at := slices.IndexFunc(statuses, func(s replica.GroupStatus) bool { return s.Notice != "" }); at >= 0 {
		all.Advice = append(all.Advice, statuses[at].Notice+".")
		all.Notice, all.NoticeCauses = statuses[at].Notice, statuses[at].NoticeCauses
	}
}

// maxWarnings limits the warnings of a host. Each of its groups may have its own.
const maxWarnings = 5

func hostMembers(self uint64, statuses []replica.GroupStatus) []Member {
	groups, leads := map[uint64]int{}, map[uint64]int{}
	worst := map[uint64]Member{} // the State and the Problem of each host that has a member in trouble
	for _, s := range statuses {
		leads[s.Leader]++
		for _, m := range s.Members {
			groups[m.ID]++
			known := worst[m.ID].State
			isWorse := known == "" || known == StateImpaired && m.Unfit
			if m.Trouble != "" && answers(&s.Status, m) && isWorse {
				state := StateImpaired
				if m.Unfit {
					state = StateUnfit
				}
				worst[m.ID] = Member{State: state, Problem: fmt.Sprintf("in group %d, %s", s.Group, m.Trouble), Cause: m.TroubleCause}
			}
		}
	}
	members, lags := []Member{}, lagsOfHosts(statuses)
	for _, host := range hostsOf(statuses) {
		m := Member{ID: ID(host.ID), Address: host.Address, Role: RoleHost, Groups: groups[host.ID], Leads: leads[host.ID]}
		m.State = cmp.Or(worst[host.ID].State, StateUp)
		m.Problem, m.Cause = worst[host.ID].Problem, worst[host.ID].Cause
		if host.ID != self && !reachable(host) {
			m.State = StateSilent
			m.Problem, m.Cause = whySilent(host)
			m.SilentSeconds = host.Silent.Seconds()
		}
		if lag, known := lags[host.ID]; known {
			m.Lag = &lag
		}
		members = append(members, m)
	}
	return members
}

func summarizeHost(t Totals, spare int) string {
	if t.Groups == 0 {
		return "This host has no groups"
	}
	summary := advice.Count(t.Groups, "group")
	if t.Critical > 0 {
		summary += ", " + advice.Number(t.Critical) + " critical"
	}
	if t.Warning > 0 {
		summary += ", " + advice.Number(t.Warning) + " with warnings"
	}
	if t.OK == t.Groups {
		summary += ", none in trouble"
	}
	if spare < 0 {
		return summary
	}
	return summary + "; the weakest group " + advice.Tolerates(spare, t.OK < t.Groups)
}

// groupAdvice says what to do about each kind of trouble. The verb takes the groups.
var groupAdvice = [none]string{
	stopped: "This host does not run %s. If such a group was moved to another host or deleted, call Host.Remove. " +
		"Otherwise fix the cause, and start the group again.",
	split: "Split brain after a recovery: decide immediately which cluster to keep for %s.",
	noMajority: "Writes cannot complete in %s. Restart the unreachable hosts with their existing data. " +
		"Unless one of them then stops with an error about its data, nothing is lost. " +
		"If no majority can come back, because disks are permanently lost or hold older copies of the data, see “raftctl recover”.",
	tooFewFit: "Writes may not complete, because too many members are unhealthy in %s.",
	diverged: "The members' states differ in %s. Look for nondeterminism in the state machine's Apply. " +
		"The status of the group says whether to replace a member.",
	noLeader:  "Writes cannot complete in %s. An election takes a few seconds: if it takes longer, look at the network between the hosts, and at their logs.",
	waiting:   "This host has not yet joined %s.",
	degraded:  "A member is missing in %s. Make sure that its host runs, and has started the group.",
	troubled:  "A member is running, but has a health problem in %s.",
	lagging:   "This host is not ready in %s. Restart no other host until it is.",
	differing: "The snapshots differ in %s. " + bothCauses,
}

func adviceOnGroups(by [none + 1][]Group, silent, older []string) []string {
	all := []string{}
	for t, format := range groupAdvice {
		switch groups := by[t]; {
		case trouble(t) == degraded && len(silent) > 0:
			all = append(all, advice.Restart("host", silent, older, nil)+" If a host's disk is lost, "+
				"start a host with a new id and the same groups, and replace the unreachable host with it.")
		case len(groups) > 0 && format != "":
			all = append(all, fmt.Sprintf(format, some(len(groups), uint64(groups[0].Group), groups[0].Problem)))
		}
	}
	return all
}

// some names a number of groups by one of them.
func some(n int, group uint64, problem string) string {
	if n == 1 {
		return fmt.Sprintf("group %d (%s)", group, problem)
	}
	return fmt.Sprintf("%s, such as group %d (%s)", advice.Count(n, "group"), group, problem)
}
