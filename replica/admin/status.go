package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/raft/raft/internal/cli/advice"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/replica"
)

// lagLimit is the lag from which a member counts as lagging. A busy cluster commits thousands of
// entries between the reports of two members.
const lagLimit = 10_000

func (h *handler) getStatus(w http.ResponseWriter, r *http.Request) error {
	var s Status
	locked := h.guard.admit(r)
	who := audience(locked == nil)
	ctx, asksToStop := r.Context(), r.URL.Query().Get("survey") == "true"
	if h.wholeHost(r) {
		s = h.hostStatus(h.host.Status(), who).Status
		if asksToStop {
			liftDeadlines(w)
			s.MustStay, s.MustStayCause = h.hostMustStayInTurn(ctx).Parts()
		}
	} else {
		m, group, err := h.memberOf(r)
		if err != nil {
			return err
		}
		if asksToStop {
			ctx = withDiskTest(ctx, engine.AwaitDisks)
		}
		s = who.survey(ctx, m)
		if h.host != nil {
			s.Group = new(ID(group))
		}
		noteTwoVoters(&s)
	}
	s.Locked = locked
	writeJSON(w, http.StatusOK, s)
	return nil
}

// ended returns why a member has ended, or nil.
func ended(m replica.AnyMember) error {
	if notify.IsClosed(m.Done()) {
		return cmp.Or(private.Conceal(m.Err()), replica.ErrClosed)
	}
	return nil
}

// survey asks all members, and describes their cluster.
func survey(ctx context.Context, m replica.AnyMember) Status { return audience(false).survey(ctx, m) }

func (admitted audience) survey(ctx context.Context, m replica.AnyMember) Status {
	v := look(ctx, m)
	own, why := v.own, ended(m)
	if own.Removed {
		why = replica.ErrRemoved
	}
	if why != nil {
		s := Status{
			Asked: ID(own.ID), Level: Critical, Summary: "This member has stopped", Members: []Member{},
			Advice: []string{"This member has stopped: " + why.Error() + ". Ask another member about the cluster."},
			Cause:  base.CauseOfEnd(why),
		}
		s.Advice = append(s.Advice, admitted.quote("The", m.Status().MachineError)...)
		if s.Cause == base.CauseOlderCopy {
			s.Advice = append(s.Advice, advice.Verify("member", []string{fmt.Sprint(own.ID)}, advice.VerifyLater)...)
		}
		return s
	}
	s := v.withSplit(v.describe())
	for i, member := range s.Members {
		s.Members[i].dropRepetition()
		if said := v.report(uint64(member.ID)); said != nil {
			for _, sentence := range admitted.quote("its", said.MachineError) {
				s.Members[i].warn(base.Because(base.CauseMachineError, sentence))
			}
		}
	}
	return s
}

// withSplit replaces all advice if two clusters exist. The usual remedies would make one side give way.
func (v *view) withSplit(s Status) Status {
	if at := slices.IndexFunc(v.reports, func(r replica.Status) bool { return r.Split != "" }); at >= 0 {
		s.Level = Critical
		s.Summary = "Two clusters exist. In this one: " + s.Summary
		s.Split = v.reports[at].Split
		s.Notice, s.NoticeCauses = "", nil
		s.Advice = []string{fmt.Sprintf("Member %s says: %s.", v.members.name(v.reports[at].ID), v.reports[at].Split)}
	}
	return s
}

// whySilent explains why a member does not answer.
func whySilent(m replica.MemberStatus) (string, replica.Cause) {
	if m.LastError != "" {
		return m.LastError, m.LastErrorCause
	}
	return "the member does not answer, although no connection has failed: " +
		"its process may be hung or may not be running this group, or the network may drop packets", base.CauseSilent
}

func (v *view) describe() Status {
	s := Status{
		Asked:    ID(v.own.ID),
		Cluster:  v.own.Cluster,
		HasPeers: v.own.HasPeers,
		MustStay: v.own.MustStay,
		Term:     v.term,
		Level:    OK,
		Advice:   []string{},
		Members:  []Member{},
	}
	s.MustStayCause = v.own.MustStayCause
	s.Empty, s.NeedsBootstrap = isEmpty(v.own), v.own.NeedsBootstrap
	if v.own.Waiting != "" || len(v.members) == 0 {
		s.Level = Critical
		s.Summary = "This member has not joined a cluster yet"
		s.Cause = cmp.Or(v.own.WaitingCause, base.CauseJoining)
		s.Advice = append(s.Advice, "This member is waiting to join: "+cmp.Or(v.own.Waiting, "no cluster has added it yet"))
	}
	for _, known := range sortedByAddress(v.members) {
		s.Members = append(s.Members, v.member(known))
	}
	majority := v.majority(s.Members)
	s.Voters = majority.Voters
	s.Working = majority.Working()
	s.Needed = majority.Needed()
	s.Spare = majority.Spare()
	if s.Level == Critical {
		return s
	}
	if v.leader != 0 && s.Working >= s.Needed {
		s.Leader = ID(v.leader)
		majority.Leader = v.members.name(v.leader)
	}
	s.Summary = majority.Summary()
	s.Advice = append(s.Advice, majority.Advice(v.remedies())...)
	s.Advice = append(s.Advice, v.adviceAfterOlderCopy(&s)...)
	for i, m := range s.Members {
		if m.Role == RoleLeader && s.Leader == 0 {
			s.Members[i].Role = RoleFollower // it is about to step down
		}
	}
	differing := v.noteStates(&s)
	lacksLeader := s.Leader == 0 && !majority.Electing
	if lacksLeader || s.Spare < 0 {
		s.Level = Critical
	} else if s.Level == OK && len(s.Advice) > 0 {
		s.Level = Warning
	}
	// The rest leaves the level as it is, so that a rolling upgrade goes on. Other bytes prove no other state.
	if len(differing) > 0 {
		s.Advice = append(s.Advice, fmt.Sprintf("When the members were last compared, the snapshot bytes differed on %s. %s", advice.Named("member", differing), bothCauses))
	}
	if v.own.Notice != "" {
		s.Advice = append(s.Advice, v.own.Notice+".")
		s.Notice, s.NoticeCauses = v.own.Notice, v.own.NoticeCauses
	}
	return s
}

// noteStates adds the advice on the members, their states and their versions. It returns the members whose snapshot bytes differ.
func (v *view) noteStates(s *Status) (differing []string) {
	aboutStates := len(s.Advice)
	undecided := noStatePrevails(s.Members) || v.isDisputed()
	if undecided {
		first := "Check that replica.Digester gives equal states the same bytes. "
		if slices.ContainsFunc(s.Members, func(m Member) bool { return m.State == StateSilent && m.Role == RoleFollower }) {
			first += "Start any voter that is down, because it may decide. "
		}
		s.Advice = append(s.Advice, "The members' states differ, and no majority agrees on one state, so replace no member yet. "+
			first+"Otherwise look for nondeterminism in the state machine's Apply, and restore a state that you trust. "+beforeFixingApply)
	}
	for _, m := range s.Members {
		if m.Differs {
			differing = append(differing, v.members.name(uint64(m.ID)))
		}
	}
	diverged := slices.ContainsFunc(s.Members, func(m Member) bool { return m.State == StateDiverged })
	if diverged {
		s.Level = Critical
		s.Summary += "; the states differ"
	}
	s.Advice = append(s.Advice, v.adviceOnMembers(s.Members, undecided)...)
	s.noteVersions(v.versionOf)
	if s.hasMixedVersions() && diverged {
		s.Advice = slices.Insert(s.Advice, aboutStates, changedDigest)
	}
	return differing
}

// adviceAfterOlderCopy includes non-voters, because the copy may be from a time when they voted.
func (v *view) adviceAfterOlderCopy(s *Status) []string {
	var older []string
	running := 0
	for _, m := range s.Members {
		if m.State != StateSilent {
			running++
		} else if m.Cause == base.CauseOlderCopy {
			older = append(older, v.members.name(uint64(m.ID)))
		}
	}
	if s.Leader == 0 || s.Spare < 0 || running < 2 {
		return advice.Verify("member", older, advice.VerifyLater)
	}
	return advice.Verify("member", older, advice.VerifyNow)
}

// majority sorts the voters by what they lack.
func (v *view) majority(members []Member) advice.Cluster {
	c := advice.Cluster{Term: v.term, AtMost: new(v.spare())}
	var fit []uint64
	for _, m := range members {
		known, _ := v.members.byID(uint64(m.ID))
		const undecided = false // so a diverged member always counts
		needsAttention := adviceOn(m, undecided) != "" || len(m.Warnings) > 0
		if needsAttention {
			c.Troubled = append(c.Troubled, v.members.name(known.ID))
		}
		if !known.Voter {
			continue
		}
		c.Voters++
		name := v.members.name(known.ID)
		if m.State == StateSilent || m.State == StateWaiting {
			c.Silent = append(c.Silent, name)
		} else if v.judged(known.ID).Unfit {
			c.Unfit = append(c.Unfit, name)
		} else {
			fit = append(fit, known.ID)
		}
		if m.State == StateSilent && m.Cause == base.CauseOlderCopy {
			c.Older = append(c.Older, name)
		} else if m.State == StateSilent && (m.Cause == base.CauseRecovered || m.Cause == base.CauseRecoveredStopped) {
			c.Recovered = append(c.Recovered, name)
		}
	}
	c.Because = whyNoSpare(c.Spare(), c.Voters, fit, v.reports...)
	c.Electing = v.electing() && c.Spare() >= 0
	return c
}

// judged returns the health of a member that is up, from a report whose author is in contact with it.
func (v *view) judged(id uint64) (m replica.MemberStatus) {
	said := v.report(id)
	if own, known := roster(v.own.Members).byID(id); known && said != nil && reachable(own) {
		return own
	}
	if by := cmp.Or(said, v.heardBy(id)); by != nil {
		m, _ = roster(by.Members).byID(id)
	}
	return m
}

// withRemedy adds what to do to a replica.MemberStatus.Trouble.
func withRemedy(trouble string, cause replica.Cause) string {
	return strings.TrimSuffix(trouble+": "+health.Remedy(cause), ": ")
}

// noteTwoVoters advises a third voter. The level of a Host's group stays, because its program chooses its size.
func noteTwoVoters(s *Status) {
	isJoining := func(m Member) bool { return m.Role == RoleJoining }
	if s.Voters != 2 || s.Level == Critical || slices.ContainsFunc(s.Members, isJoining) {
		return
	}
	s.Advice = append(s.Advice, "There are only two voters. "+needsThird)
	if s.Group == nil {
		s.Level = Warning
	}
}

const needsThird = "If either voter stops, the cluster cannot commit commands: add a third."

// bothCauses explains replica.MemberStatus.Differs.
const bothCauses = "Either Apply is nondeterministic, or equal states produce different snapshot bytes because of map order, " +
	"compression, database page layout or mixed versions. To find out which, implement replica.Digester on all members."

// noStatePrevails reports whether all voters that answer with a state have diverged. A comparison without a majority marks them all.
func noStatePrevails(members []Member) bool {
	isDivergedVoter := func(m Member) bool { return m.State == StateDiverged && m.Role != RoleNonVoter }
	isSoundVoter := func(m Member) bool {
		votes := m.Role == RoleLeader || m.Role == RoleFollower
		return votes && m.State != StateDiverged && m.State != StateSilent && m.Cause != base.CauseAwaitsSnapshot
	}
	return slices.ContainsFunc(members, isDivergedVoter) && !slices.ContainsFunc(members, isSoundVoter)
}

// isDisputed reports whether a difference between states waits for the voters that could decide it.
func (v *view) isDisputed() bool {
	return slices.ContainsFunc(v.members, func(m replica.MemberStatus) bool {
		seen := v.observations(m.ID)
		return seen.Disputed && !seen.Diverged
	})
}

func sortedByAddress(r roster) roster {
	return slices.SortedFunc(slices.Values(r), func(a, b replica.MemberStatus) int {
		return cmp.Or(strings.Compare(a.Address, b.Address), cmp.Compare(a.ID, b.ID))
	})
}

// member combines what all reports say about one member.
func (v *view) member(known replica.MemberStatus) Member {
	m := Member{ID: ID(known.ID), Address: known.Address, Role: roleOf(known, v.leader), State: StateUp}
	said := v.report(known.ID)
	seen := v.observations(known.ID)
	m.Differs = seen.Differs && !seen.Diverged && !seen.Disputed
	if said == nil && v.heardBy(known.ID) == nil {
		m.State = StateSilent
		m.Problem, m.Cause = whySilent(seen)
		m.SilentSeconds = seen.Silent.Seconds()
		return m
	}
	judged := v.judged(known.ID)
	if said == nil && !seen.Outdated && !judged.Unfit {
		m.warn(base.Because(base.CauseSilent, "the member did not respond to the status query. It may have just failed or started, "+
			"or be unreachable only from the member that you asked: check the status again"))
	} else if said != nil {
		m.warn(warningsOf(said)...)
		m.warn(v.brokenLinks(said)...)
		m.FilesMissing = said.FilesMissing
		m.Usage = usageOf(said.Usage)
		m.Log = &Log{
			Term: said.Term, FirstIndex: said.FirstIndex, LastIndex: said.LastIndex, LastTerm: said.LastTerm,
			Committed: said.Committed, Applied: said.Applied, Snapshot: said.Snapshot, Restoring: said.Restoring,
		}
	}
	m.Lag = lagOf(known.ID, v.report(v.leader), said)
	switch {
	case seen.Diverged:
		m.State, m.Cause = StateDiverged, base.CauseDiverged
		m.Problem = "the member's state differed from that of other members at the last comparison, so it refuses reads and commands"
	case seen.Disputed:
		m.State, m.Cause = StateDiverged, base.CauseDiverged
		m.Problem = "the member's state differed from that of another one at the last comparison; it still serves, " +
			"because too few voters took part to decide which is right"
	case said != nil && said.Waiting != "":
		m.State, m.Problem, m.Cause = StateWaiting, said.Waiting, said.WaitingCause
	case judged.Unfit && m.Role != RoleJoining:
		m.State, m.Problem, m.Cause = StateUnfit, judged.Trouble, judged.TroubleCause
	case m.Lag != nil && *m.Lag > lagLimit:
		m.State, m.Cause = StateLagging, base.CauseBehind
		m.Problem = advice.Number(*m.Lag) + " entries behind"
	case m.Role == RoleJoining: // it is expected to lack entries
	case judged.Trouble != "":
		m.State, m.Problem, m.Cause = StateImpaired, judged.Trouble, judged.TroubleCause
	case said != nil && said.Unready != "" && v.leader != 0:
		m.State, m.Problem, m.Cause = StateUnready, said.Unready, said.UnreadyCause
	}
	return m
}

// observations merges the errors, silences and comparisons that the reports have for a member.
func (v *view) observations(id uint64) (seen replica.MemberStatus) {
	for _, r := range v.reports {
		by, _ := roster(r.Members).byID(id)
		seen.Silent = cmp.Or(seen.Silent, by.Silent)
		seen.Diverged = seen.Diverged || by.Diverged
		seen.Disputed = seen.Disputed || by.Disputed
		seen.Outdated = seen.Outdated || by.Outdated
		seen.Differs = seen.Differs || by.Differs
		if seen.LastError == "" || by.LastErrorCause == base.CauseOlderCopy { // only an auditor of the later writes knows that cause
			seen.LastError, seen.LastErrorCause = by.LastError, by.LastErrorCause
		}
	}
	return seen
}

// brokenLinks describes the connections that fail from a member to others that are up.
func (v *view) brokenLinks(from *replica.Status) (broken []base.Reason) {
	for _, to := range from.Members {
		if to.LastError != "" && (v.report(to.ID) != nil || v.heardBy(to.ID) != nil) {
			text := fmt.Sprintf("it cannot reach member %s, which is running: %s", v.members.name(to.ID), to.LastError)
			broken = append(broken, base.Because(base.CauseBrokenLink, text))
		}
	}
	return broken
}

func roleOf(m replica.MemberStatus, leader uint64) Role {
	switch {
	case m.ID == leader:
		return RoleLeader
	case m.Voter:
		return RoleFollower
	case m.NonVoter:
		return RoleNonVoter
	}
	return RoleJoining
}

// refusesUs reports whether a member runs, and does not accept the asked one as a part of its cluster.
func refusesUs(m replica.MemberStatus) bool {
	return m.LastErrorCause == base.CauseOtherDirectory || m.LastErrorCause == base.CauseRecovered
}

func (v *view) remedies() advice.Remedies {
	r := advice.Remedies{Replace: "If a member's disk is lost, start a member with a new id and Config.Join, " +
		"and replace the unreachable member with it."}
	if v.own.HasPeers {
		r.Replace = "If a member's disk is lost, restart it with an empty disk: it replaces the old member automatically."
	}
	r.Replace = "If an unreachable member is already running, fix the problem shown for it. " + r.Replace
	if slices.ContainsFunc(v.own.Members, refusesUs) {
		r.Recover = "However, a running member rejects this member, so the cluster is probably operating without it. " +
			"Do not run a recovery here: that would create a second cluster. Check the other members' status, and replace this member."
		return r
	}
	newest := slices.MaxFunc(v.reports, replica.Status.CompareLog)
	r.Recover = fmt.Sprintf("If the unreachable members are running, check their status: they may be operating without this member. "+
		"If no majority can come back, because disks are permanently lost or hold older copies of the data, stop all members, and run "+
		"“raftctl recover” on the directory with the newest log; of the reachable members, %s has it. "+
		"The latest commands may then be lost, unless a backup has them.", v.members.name(newest.ID))
	return r
}

// beforeFixingApply is needed because each member replays its log with the new code, from a different snapshot.
const beforeFixingApply = "Before you deploy a changed Apply, read " +
	"https://github.com/raft/raft/blob/main/docs/operate/backups.md#repair-a-diverged-member"

// adviceOn says what to do about the State of a member, apart from its effect on the majority. The text follows
// the member's name, or is empty. undecided is noStatePrevails.
func adviceOn(m Member, undecided bool) string {
	switch {
	case m.State == StateDiverged && !undecided && m.Role == RoleJoining:
		return "has a different state from the cluster after the same commands, so it is not promoted. Remove it, or correct its " +
			"state machine. If the cluster's state machines held data before Open, restore a backup of a member with that data."
	case m.State == StateDiverged && !undecided:
		return "has a different state from most members. Back up its data directory. If the cause is its hardware, " +
			"replace the member. Otherwise check the state machine's Digest, and find the nondeterminism in its Apply. " + beforeFixingApply
	case m.State == StateWaiting:
		return "has not joined the cluster yet: " + m.Problem
	case m.State == StateSilent && (m.Role == RoleJoining || m.Role == RoleNonVoter) && m.Cause == base.CauseOlderCopy:
		return "stopped because its data directory is an older copy. Put the newer directory back, or remove the member. " +
			"It is not needed for a majority."
	case m.State == StateSilent && m.Role == RoleJoining:
		return fmt.Sprintf("is being added, but is not responding. Start it with the id %d and Config.Join, or remove it.", m.ID)
	case m.State == StateSilent && m.Role == RoleNonVoter:
		return "is not responding. Start the non-voter again, or remove it. It is not needed for a majority."
	case m.State == StateUnfit && m.FilesMissing:
		return "lacks files that it needs for a restart. Restart no member, take a backup now, and then read " +
			"https://github.com/raft/raft/blob/main/docs/operate/disasters.md#files-were-deleted-under-a-running-member"
	case m.State == StateUnfit:
		return "is running, but counts as failed: " + withRemedy(m.Problem, m.Cause)
	case m.State == StateImpaired:
		return "still counts as available, but " + withRemedy(m.Problem, m.Cause)
	case m.State == StateUnready:
		return "is not ready: " + m.Problem + ". Restart no other member until it is."
	case m.State == StateLagging && m.Role != RoleJoining:
		return "is " + m.Problem + ". Restart no other member until it has caught up. If the lag grows, check its disk, network and logging output."
	}
	return ""
}

// adviceOnMembers says what to do about the states and the warnings of all members.
func (v *view) adviceOnMembers(members []Member, undecided bool) []string {
	var all concerns
	var voters []string
	noDonor := undecided && slices.ContainsFunc(members, func(m Member) bool { return m.Role == RoleLeader && m.State == StateDiverged })
	for _, m := range members {
		name := v.members.name(uint64(m.ID))
		if m.Role == RoleLeader || m.Role == RoleFollower {
			voters = append(voters, name)
		}
		if noDonor && m.Cause == base.CauseAwaitsSnapshot {
			all.add(name, m.Cause, " needs a snapshot, and none is sent while the states differ. Repair the other members.")
		} else if text := adviceOn(m, undecided); text != "" {
			all.add(name, m.Cause, " "+text)
		}
		for i, warning := range m.Warnings {
			all.add(name, m.WarningCauses[i], ": "+warning)
		}
	}
	return all.sentences(voters)
}
