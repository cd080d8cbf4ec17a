package belonging

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/raft/raft/internal/replica/base"
)

// This file has the texts for operators. It decides nothing.

const (
	// ForeignAdvice says what to do about a member that is being added, but belongs to another cluster.
	ForeignAdvice = "Remove that member, and add one with a new id, an empty data directory, and Config.Join set; " +
		"for a group of a multi-group Host, choose another host, and set Group.Join"

	// SecondProcessAdvice is for a process that finds its directory, its port or its place in the cluster taken. It may be a
	// maintenance command or a further member, and only its user knows which.
	SecondProcessAdvice = "If this is a maintenance command and your server is already running, " +
		"do the work through that server. Or stop the server, " +
		"run the command with the server's Dir and other settings, and start the server again. " +
		"With different settings, the command may find no data. " +
		"Use a separate Dir and address only for an additional, permanent member"

	sameMembersAdvice = "Give all initial members exactly the same Config.Members. To listen on a different address, " +
		"such as 0.0.0.0, set Listen"
	recoverAdvice = "The cluster cannot make progress until a majority of voters is back. " +
		"If their disks are permanently lost, stop the members that still have data, " +
		"and call Recover on the one with the newest log. That loses the commands that were stored only on the lost " +
		"disks, even if they were acknowledged, unless a backup has them"
	splitAdvice = "Each of the two clusters may have acknowledged commands that the other lacks. Decide which cluster to keep, " +
		"stop all members of the other, and keep their directories. Take a Backup of each cluster that still responds"
)

// WaitsFor returns what keeps a new member from taking part, or "".
func (s *State) WaitsFor() string {
	why := s.lacks()
	if s.NeedsRequest() {
		why = s.enrolment.requestAdvice(why)
	}
	if why == "" {
		return ""
	}
	if refusal := s.world.Contact(s.self()).Refusal; refusal != "" {
		why += ". This member has refused a connection: " + refusal
	}
	return why
}

// lacks is like WaitsFor, but leaves out a missing request.
func (s *State) lacks() string {
	a := s.enrolment
	switch {
	case a == nil:
		return ""
	case a.roster != nil:
		return a.evaluate().why
	case !a.overdue && len(a.answers) == 0:
		return strings.Join(s.troubles(ids(a.others)), ", ")
	}
	why := a.evaluate().why
	if c := s.world.Claim(); c.stands(s.world.Now()) && a.newest() == nil {
		claim := fmt.Sprintf("%v: if this member has lost its disk, replace it, and do not start the other initial members", c.why)
		if why == "" {
			return claim
		}
		return claim + ". Otherwise: " + why
	}
	return why
}

// Unreachable describes the members that this one needs, but cannot reach. A follower needs only its leader.
func (s *State) Unreachable() []string {
	lead := s.world.Leader()
	needed := []uint64{lead.ID}
	if lead.IsSelf || lead.ID == 0 {
		needed = ids(s.world.Members().Addresses)
	}
	if len(needed) == 0 { // the first entries are not applied yet
		needed = ids(s.configured)
	}
	return s.troubles(needed)
}

// troubles describes each of these members that cannot be reached.
func (s *State) troubles(members []uint64) (all []string) {
	for _, id := range members {
		if trouble := s.Trouble(id).Text; id != s.self() && trouble != "" {
			all = append(all, fmt.Sprintf("member %d cannot be reached (%s)", id, trouble))
		}
	}
	return all
}

// Silent returns the members that this one has not heard from for longer than an election takes.
func (s *State) Silent() []uint64 {
	return slices.DeleteFunc(ids(s.world.Members().Addresses), func(id uint64) bool {
		heard, _ := s.world.LastHeard(id)
		return id == s.self() || s.world.Now() < max(heard, s.beganAt)+2*ElectionTicks
	})
}

// Split describes the two clusters if this member has just met the other side of a recovery, or IsSplit. Otherwise it
// returns "".
func (s *State) Split() string {
	switch others := s.otherSide(); {
	case len(s.splitBy()) > 0:
		id := ids(s.splitBy())[0]
		return fmt.Sprintf("two clusters exist: member %d was recovered, and has run a separate cluster, so this one refuses "+
			"reads and commands. %s. If you keep this cluster, then remove member %[1]d from it", id, splitAdvice)
	case len(others) == 0:
		return ""
	case s.recovery.own:
		return fmt.Sprintf("two clusters exist: this member was recovered, "+
			"but members %v of its former cluster are still running. %s", others, splitAdvice)
	default:
		return fmt.Sprintf("two clusters exist: member %d was recovered, "+
			"and now runs a separate cluster without this member. %s", others[0], splitAdvice)
	}
}

// reportForeign logs now and then that a host belongs to another cluster.
func (s *State) reportForeign(id uint64, details ...any) {
	text := "ignoring a member of another cluster: stop it, or give that cluster different addresses"
	if s.world.Members().IsJoiner(id) {
		text = "a member that is being added belongs to another cluster, or has bootstrapped one of its own: " + ForeignAdvice
	}
	s.do(Log{Level: slog.LevelError, Text: text, Args: append([]any{"id", id}, details...), Rare: true})
}

// MovedAdvice says what to do if the log and the Config name different addresses for this member.
func MovedAdvice(logged, configured string) string {
	return fmt.Sprintf("the cluster knows this member at %s, but its Config.Members lists %s: "+
		"if it has moved, call Move", logged, configured)
}

// Moved returns advice if the cluster knows this member by another address than the one in its Config, and
// otherwise "". The advice may be wrong, because one address can be written in several ways.
func (s *State) Moved() string {
	here := s.configured[s.self()]
	known := s.world.Members().Addresses[s.self()]
	if s.world.Leader().ID != 0 || known == "" || here == known {
		return ""
	}
	// A new address explains only the silence of members that accept the connections of this one.
	if !slices.ContainsFunc(s.Silent(), func(id uint64) bool { return s.world.Contact(id).Trouble == "" }) {
		return ""
	}
	return fmt.Sprintf("the other members know this member at %s, but its Config.Members lists %s: if it has moved, "+
		"call Move on another member", known, here)
}

// movedTicks is how long a member has no leader before it logs that it may have moved.
const movedTicks = 10 * ElectionTicks

func (s *State) reportMoved() {
	if s.world.Now() < s.world.Leader().Since+movedTicks {
		return
	}
	if why := s.Moved(); why != "" {
		s.do(Log{Level: slog.LevelWarn, Text: "this member cannot take part in the cluster yet", Args: []any{"why", why}, Rare: true})
	}
}

// compareConfig logs once where the Config of this leader differs from the log in a way that has no effect.
func (s *State) compareConfig() {
	if s.configCompared || !s.leadsWithAllMembers() {
		return
	}
	s.configCompared = true
	m := s.world.Members()
	strangers := maps.Clone(s.configured)
	maps.DeleteFunc(strangers, func(id uint64, _ string) bool { return m.Knows(id) })
	if len(strangers) > 0 && !s.ofHost && s.peers == nil {
		s.log(slog.LevelWarn, "Config.Members lists members that are not in the cluster. They are ignored, "+
			"because the membership in the Raft log takes precedence: add them with Add, "+
			"or move the data directories of all members aside to bootstrap a new cluster",
			"unknown", ids(strangers), "members", ids(m.Addresses))
	}
	if own, logged := s.configured[s.self()], m.Addresses[s.self()]; own != logged && !s.misplaced && s.world.Dialable(own) {
		s.log(slog.LevelWarn, "new members may be unable to reach this member", "why", MovedAdvice(logged, own))
	}
}

// LostMajority returns advice if so many voters seem to have lost their disks that the others are no
// majority. Otherwise it returns "".
func (s *State) LostMajority() string {
	p := s.peers
	voters := s.world.Members().Conf.GetVoters()
	if p == nil || s.world.Leader().ID != 0 {
		return ""
	}
	lost := slices.DeleteFunc(slices.Clone(voters), func(id uint64) bool {
		at, claimed := p.supplanted[id]
		return !claimed || s.world.Now() >= at+answerTicks
	})
	if len(lost) == 0 || 2*len(lost) < len(voters) {
		return ""
	}
	return fmt.Sprintf("the cluster has no majority, because %d of its %d voters seem to have lost their data: "+
		"new members are waiting to join at their addresses. %s", len(lost), len(voters), recoverAdvice)
}

// explainRejection returns the error of a new member whose id belongs to another directory.
func explainRejection(why error) error {
	err := fmt.Errorf("%w: %w", base.ErrIdentity, why)
	if base.CauseOf(why) == base.CauseDuplicateID {
		return fmt.Errorf("%w, and do not replace any member. %s", err, SecondProcessAdvice)
	}
	return err
}

func (a *enrolment) notAdded() string {
	return "this member has not been added to the cluster yet: call Add on one of its members, with the address " + a.members[a.self]
}

func began(founders map[uint64]string) string {
	named := slices.DeleteFunc(ids(founders), func(id uint64) bool { return founders[id] == "" }) // omit the dummy founder that Recover adds
	return fmt.Sprintf("The cluster was bootstrapped with members %v", named)
}

// unanswered names the given members that have not answered, and why. It returns "" if all have.
func (a *enrolment) unanswered(members map[uint64]string) string {
	var missing []string
	own := a.members[a.self]
	unexplained := 0
	rightly := 0
	for _, id := range ids(members) {
		if id == a.self || a.answers[id] != nil {
			continue
		}
		text := fmt.Sprintf("member %d at %s", id, members[id])
		c := a.contact(id)
		switch {
		case c.Trouble != "":
			text += " (" + c.Trouble + ")"
		case c.KnownAs == own:
			rightly++
		case c.KnownAs != "":
			text += fmt.Sprintf(" (it knows this member at %s, not at %s: check Config.Members on both)", c.KnownAs, own)
			fallthrough
		default:
			unexplained++
		}
		missing = append(missing, text)
	}
	if len(missing) == 0 {
		return ""
	}
	why := "no response from " + strings.Join(missing, ", ")
	switch {
	case rightly > 0:
		own = withCause(own, a.contact(a.self).Trouble)
		why += fmt.Sprintf(". This member can reach those members. If they are running this group, "+
			"they cannot connect back to it at %s: check that address, Listen, and firewalls. "+
			"Their logging output shows the cause", own)
	case unexplained > 0 && len(a.answers) == 0 && a.roster != nil:
		why += fmt.Sprintf(". Those members send their responses to %s: check that this Address leads to this process, "+
			"and not to another one", own)
		if a.overdue {
			why += ". " + SecondProcessAdvice
		}
	case unexplained > 0 && len(a.answers) == 0:
		why += fmt.Sprintf(". Start those members too. If they were replaced, list the current ones in Config.Members. If they are already running, "+
			"this member may have been added with an address other than %s: correct it with Move", own)
	}
	return why
}
