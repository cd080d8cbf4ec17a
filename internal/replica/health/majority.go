package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/raft/raft/internal/replica/base"
)

// Verdict is the answer of the guard for changes of the members.
type Verdict int

// The verdicts.
const (
	// Safe: a majority of the new voters works.
	Safe Verdict = iota
	// Unclear: ask again in a moment.
	Unclear
	// Unsafe: the change could cost the cluster its majority.
	Unsafe
	// NeedsDeparting: the majority after the change would need a member that has reserved a stop.
	NeedsDeparting
)

// Guard judges a change after which these are the voters. Only a leader may ask.
func (s *State) Guard(v *View, voters []uint64) Verdict {
	// If too many members are unfit already, a change may be the cure. Then it is enough that they can store it.
	fit := func(m *Member) bool { return !s.Signs(v, m).Unfit() && !m.Host.flaps(v.Now) }
	cure := v.margin(fit) < 0
	works := func(m *Member) bool {
		signs := s.Signs(v, m)
		stores := signs.Has(Full) || !signs.Has(Hanging|NoState|Fetching|NotStoring)
		// A group that wakes takes all members on running hosts as heard, even those that have stopped.
		heard := m.ID == v.Self || m.Heard && (m.HeardAt > v.ListensSince || v.ListensSince == v.LeaderSince)
		return heard && !m.FailedTest && (fit(m) || cure && stores)
	}
	advances := func(m *Member) bool {
		stored := &s.of(m.ID).stored
		return works(m) && !m.Untested &&
			(m.Host.Full || m.Match >= v.Commit || m.Match > stored.index || stored.mark == 0 || stored.hasJustMoved(v.Now))
	}
	// One lost packet can delay an answer. A refusal waits until the status names the member.
	mayWork := func(m *Member) bool {
		return works(m) || fit(m) && !m.FailedTest && v.Now < max(m.HeardAt, v.ListensSince)+SilentTicks
	}
	switch {
	case v.keepsMajority(voters, advances):
		return Safe
	case v.keepsMajority(voters, mayWork):
		return Unclear
	case v.hasLedMajority(voters, mayWork):
		return NeedsDeparting
	case v.Now < v.ListensSince+round:
		return Unclear
	}
	return Unsafe
}

// keepsMajority is like hasLedMajority, after all reserved stops. They do not bar a change that leaves the voters as
// they are, such as the first step of a replacement.
func (v *View) keepsMajority(voters []uint64, chosen func(*Member) bool) bool {
	if slices.Equal(voters, v.Voters) {
		return v.hasLedMajority(voters, chosen)
	}
	stays := func(m *Member) bool { return chosen(m) && !m.Host.Departs() }
	if slices.ContainsFunc(v.Members, func(m Member) bool { return m.ID == v.Self && m.Host.Departs() }) {
		return v.hasLinkedMajority(voters, stays)
	}
	return v.hasLedMajority(voters, stays)
}

// hasLedMajority reports whether the chosen voters are a majority that one of them can lead. This leader hears them,
// but if it loses its vote, another one needs links with them.
func (v *View) hasLedMajority(voters []uint64, chosen func(*Member) bool) bool {
	if slices.Contains(voters, v.Self) {
		return v.marginOf(voters, chosen) >= 0
	}
	return v.hasLinkedMajority(voters, chosen)
}

// hasLinkedMajority reports whether one of the chosen voters has links with enough of them for a majority.
func (v *View) hasLinkedMajority(voters []uint64, chosen func(*Member) bool) bool {
	return slices.ContainsFunc(voters, func(id uint64) bool {
		next := v.Member(id)
		return next != nil && chosen(next) && v.marginOf(voters, func(m *Member) bool { return chosen(m) && v.linked(next, m) }) >= 0
	})
}

// Shared returns the signs that this member shares with a majority of several voters. They change neither its
// readiness nor the leader, because callers would find no better member.
func (s *State) Shared(v *View) (all Signs) {
	self := v.Member(v.Self)
	if self == nil || len(v.Voters) < 2 {
		return 0
	}
	own := s.Signs(v, self)
	for _, kind := range [...]Signs{Full, Hanging | NotStoring, Stalled | SlowMachine, NoSnapshot} {
		if own.Has(kind) {
			all |= kind.when(v.margin(func(m *Member) bool { return s.Signs(v, m).Has(kind) }) >= 0)
		}
	}
	all |= fromFull.when(all.Has(Full))
	if own.Has(Writing) && v.sharesSlowDisk(self) {
		all |= NotStoring | Behind
	}
	return all
}

// sharesSlowDisk reports whether the disks of a majority are slow, and not much faster than that of this member.
func (v *View) sharesSlowDisk(self *Member) bool {
	return v.margin(func(m *Member) bool { return m.Host.Load.Write >= slowWrite && !self.Host.Load.Slower(m.Host.Load) }) >= 0
}

// FullDisks returns the members whose logs cannot grow, and whether the other voters are too few to store a command.
func (v *View) FullDisks() (ids []uint64, tooMany bool) {
	for m := range v.all {
		if m.Host.Full {
			ids = append(ids, m.ID)
		}
	}
	slices.Sort(ids)
	return ids, len(ids) > 0 && v.marginOf(v.Voters, func(m *Member) bool { return !m.Host.Full }) < 0
}

// Answer is what a member says of itself when it is surveyed.
type Answer struct {
	Signs Signs `json:",omitzero"`
	// Lags says why it could not help a majority at once, or is empty. Any reason counts, whatever its cause.
	Lags      string     `json:",omitzero"`
	LagsCause base.Cause `json:",omitzero"`
	// Misses are the members with which it has no link.
	Misses []uint64 `json:",omitzero"`
	// Voters and Outgoing are those of its View.
	Voters, Outgoing []uint64 `json:",omitzero"`
	// Stored is the last durable entry of its log.
	Stored uint64
	// Change is Work.Change, unless the log of the member may be out of date. Handed is Work.Handed.
	Change, Handed uint64 `json:",omitzero"`
	// Unproven is set by the member that asks, if NeedsProof still holds at the end of the survey.
	Unproven bool `json:"-"`
	// DropsLarge is set by that member, too, if a large frame that came with the answer has not arrived.
	DropsLarge bool `json:"-"`
}

// NeedsProof reports whether a member seems well, but lacks entries up to a goal, and has stored none since its first
// answer to a survey. It may have a fault that is too recent for a sign.
func (a *Answer) NeedsProof(first *Answer, goal uint64) bool {
	return a.Lags == "" && a.Stored < goal && a.Stored <= first.Stored
}

// Answer returns the answer of this member.
func (s *State) Answer(v *View) *Answer {
	a := &Answer{Voters: v.Voters, Outgoing: v.Outgoing, Stored: v.Own.Stored, Handed: v.Own.Handed}
	a.Lags, a.LagsCause = s.lags(v, 0).Parts()
	if a.Lags == "" || v.leads() {
		a.Change = v.Own.Change
	}
	if self := v.Member(v.Self); self != nil {
		a.Signs = s.Signs(v, self)
		for m := range v.others {
			if v.misses(self, m) {
				a.Misses = append(a.Misses, m.ID)
			}
		}
	}
	return a
}

// Spare returns how many more voters may fail, whichever they are. It is negative if too many have failed.
// A reserved stop lowers it, but not below 0: that member still works. Only a leader finds out who stores no entries,
// so a member without one reports no spare. A member whose commands get lost is none either: if it won an election,
// its entries would get lost too, and its longer log would keep the others from winning the next.
func (s *State) Spare(v *View) int {
	fit := func(m *Member) bool { return !s.Signs(v, m).Unfit() }
	if margin := v.margin(fit); margin <= 0 || v.Leader == 0 {
		return min(margin, 0)
	}
	team := v.team(func(m *Member) bool {
		answered := m.Answer != nil && !m.Answer.DropsLarge
		passedSurvey := !m.Untested && (!v.Surveyed || m.ID == v.Self || answered)
		return !s.Signs(v, m).Has(unfit|Unanswered) && passedSurvey && !m.Joining && !m.Host.Departs()
	})
	return max(0, v.margin(func(m *Member) bool { return slices.Contains(team, m) }))
}

// team returns a large set of chosen voters in which each has a link with each. Any of them could lead the others.
func (v *View) team(chosen func(*Member) bool) (team []*Member) {
	for m := range v.all {
		if v.votes(m.ID) && chosen(m) {
			team = append(team, m)
		}
	}
	for {
		worst, most := 0, 0
		for i, m := range team {
			broken := 0
			for _, other := range team {
				if !v.linked(m, other) {
					broken++
				}
			}
			if broken > most {
				worst, most = i, broken
			}
		}
		if most == 0 {
			return team
		}
		team = slices.Delete(team, worst, worst+1)
	}
}

// MustStay returns why this member may not stop, unless the others are a fit majority without it. name returns what
// people call a member.
func (s *State) MustStay(v *View, name func(id uint64) string) base.Reason {
	self := v.Member(v.Self)
	if len(v.Voters) == 0 {
		return base.Because(base.CauseJoining, "this member does not know the cluster's membership yet")
	}
	team := v.team(func(m *Member) bool { return m != self && s.obstacle(v, m) == "" })
	inTeam := func(m *Member) bool { return slices.Contains(team, m) }
	// Another member may have applied a change that this one has not.
	halves := [][]uint64{v.Voters, v.Outgoing}
	for m := range v.others {
		if m.Answer != nil && m.Answer.Lags == "" {
			halves = append(halves, m.Answer.Voters, m.Answer.Outgoing)
		}
	}
	for _, voters := range halves {
		matters := slices.Contains(voters, v.Self) || len(voters) > 0 && (self == nil || self.Joining)
		if margin := v.marginOf(voters, inTeam); matters && margin < 0 {
			return base.Because(base.CauseNeeded, s.explainShortage(v, voters, margin, inTeam, name))
		}
	}
	if s.hasOnlyGoodState(v) {
		return base.Because(base.CauseLastCopy, "other members have a corrupt state, and need this member to repair it")
	}
	if v.Surveyed && (v.votes(v.Self) || self == nil || self.Joining) && s.isChanging(v) {
		return base.Because(base.CauseChanging, "a membership change or leader change is in progress: try again in a moment")
	}
	return base.Reason{}
}

func (s *State) hasOnlyGoodState(v *View) (needed bool) {
	for m := range v.others {
		signs := s.Signs(v, m)
		if !signs.Unfit() && !m.Joining {
			return false
		}
		needed = needed || signs.Has(Damaged)
	}
	return needed && !v.Own.Failed.Has(Damaged)
}

// isChanging reports whether a log may hold a change whose voters MustStay has not seen. The leader may have accepted
// it before it knew of this stop.
func (s *State) isChanging(v *View) bool {
	change, seen := s.Answer(v).Change, v.Own.Handed
	for m := range v.others {
		if a := m.Answer; a != nil {
			change = max(change, a.Change)
			if a.Lags == "" {
				seen = max(seen, a.Handed)
			}
		}
	}
	return change > seen
}

// obstacle returns why a majority cannot rely on another member at once, or "".
func (s *State) obstacle(v *View, m *Member) string {
	switch signs := s.Signs(v, m); {
	case signs.Has(unfit | Behind | Unanswered):
		return signs.Cause()
	case m.Host.Closing:
		return "it is shutting down"
	case m.Joining:
		return "it is still being added to the cluster"
	case m.Answer != nil && m.Answer.Unproven:
		return "it has not stored the latest commands yet"
	case m.Answer != nil && m.Answer.DropsLarge:
		return "its large packets do not arrive here: " + largePackets
	case m.Answer != nil && m.Answer.Lags == "" && m.Untested:
		return "its disk has not completed a test write yet"
	case m.Answer != nil:
		return strings.Replace(m.Answer.Lags, "this member", "it", 1)
	case v.Surveyed:
		return Silent.Cause()
	case m.Host.Departs():
		return "it has been allowed to stop by ok-to-stop"
	}
	return ""
}

func (s *State) explainShortage(v *View, voters []uint64, margin int, inTeam func(*Member) bool, name func(uint64) string) string {
	needed := len(voters)/2 + 1
	why := fmt.Sprintf("without this member, %d of %d voters are healthy, but a majority needs %d", needed+margin, len(voters), needed)
	for _, id := range voters {
		switch m := v.Member(id); {
		case id == v.Self || inTeam(m):
		case !v.votes(id):
			why += fmt.Sprintf("; member %s: it is being promoted, demoted or removed", name(id))
		case s.obstacle(v, m) == "":
			why += fmt.Sprintf("; member %s: it has no steady connection with some of the other members", name(id))
		default:
			why += fmt.Sprintf("; member %s: %s", name(id), s.obstacle(v, m))
		}
	}
	return why
}

// Explain returns the signs that may keep a call of this member from its answer: its own, those of its leader, and
// those of all members if too many are unfit. It leaves out what the engine describes in more detail.
func (s *State) Explain(v *View) (reasons []string) {
	for m := range v.all {
		signs := s.Signs(v, m) &^ NoSnapshot
		switch {
		case signs.Has(Silent|Full) || signs.Cause() == "":
		case m.ID == v.Self && !signs.Has(Writing|SlowMachine):
			reasons = append(reasons, fmt.Sprintf("this member is unhealthy (%s)", signs.Cause()))
		case m.ID != v.Self && (m.ID == v.Leader || s.Spare(v) < 0):
			reasons = append(reasons, fmt.Sprintf("member %d is unhealthy (%s)", m.ID, signs.Cause()))
		}
	}
	return reasons
}
