package admin

import (
	"slices"
	"strings"

	"github.com/raft/raft/internal/cli/advice"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/internal/replica/oldtext"
	"github.com/raft/raft/replica"
)

// concerns collects what is wrong with members, so that each cause and each remedy is said once.
type concerns []concern

type concern struct {
	names  []string
	fact   string // it continues a sentence after the names
	remedy string // one of package health, or empty
}

// add notes a text about a member, which may end with a remedy. A second reason for the same remedy is left out.
func (cs *concerns) add(name string, cause replica.Cause, text string) {
	fact, remedy := health.CutRemedy(cause, text)
	alreadyAdvised := func(c concern) bool { return c.remedy == remedy && slices.Contains(c.names, name) }
	if remedy != "" && slices.ContainsFunc(*cs, alreadyAdvised) {
		return
	}
	if at := slices.IndexFunc(*cs, func(c concern) bool { return c.fact == fact && c.remedy == remedy }); at >= 0 {
		(*cs)[at].names = append((*cs)[at].names, name)
	} else {
		*cs = append(*cs, concern{names: []string{name}, fact: fact, remedy: remedy})
	}
}

// lines returns one line for each remedy, and for each fact without one. The separator stands between facts.
// A trouble that a majority of the named voters shares gets the prefix, and the remedy for that case.
func (cs concerns) lines(voters []string, subject func(names []string) string, prefix, separator string) (all []string) {
	for i, c := range cs {
		sameRemedy := func(other concern) bool { return c.remedy != "" && other.remedy == c.remedy }
		if slices.ContainsFunc(cs[:i], sameRemedy) {
			continue
		}
		line := subject(c.names) + c.fact
		remedy := c.remedy
		names := c.names
		for k, other := range cs {
			if k > i && sameRemedy(other) {
				line = line + separator + subject(other.names) + other.fact
				names = slices.Concat(names, other.names)
			}
			remedy = strings.TrimSuffix(remedy, "; "+other.remedy) // one remedy may end with another
		}
		if remedy != "" && isMajority(names, voters) {
			line = prefix + line
			remedy = health.SharedRemedy(remedy)
		}
		all = append(all, strings.TrimSuffix(line+": "+remedy, ": "))
	}
	return all
}

// isMajority reports whether the names include a majority of several voters.
func isMajority(names, voters []string) bool {
	others := slices.DeleteFunc(slices.Clone(voters), func(voter string) bool { return slices.Contains(names, voter) })
	return len(voters) > 1 && 2*len(others) < len(voters)
}

// sentences returns the lines as Status.Advice.
func (cs concerns) sentences(voters []string) []string {
	all := cs.lines(voters, func(names []string) string {
		if len(names) == 1 {
			return "Member " + names[0]
		}
		return "Each of the " + advice.Named("member", names)
	}, "This problem affects the whole cluster. ", ". ")
	for i := range all {
		all[i] = strings.TrimSuffix(all[i], ".") + "."
	}
	return all
}

// hasRemedy reports whether the advice already has the remedy with which a warning ends.
func hasRemedy(lines []string, warning base.Reason) bool {
	_, remedy := health.CutRemedy(warning.Cause, warning.Text)
	return remedy != "" && (isSaid(lines, remedy) || isSaid(lines, health.SharedRemedy(remedy)))
}

// isSaid reports whether the advice already has this text.
func isSaid(lines []string, text string) bool {
	return slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, text) })
}

// warningsOf pairs the warnings with their causes. A program that wraps a member may add only texts.
func warningsOf(s *replica.Status) (all []base.Reason) {
	for i, cause := range oldtext.Warnings(s.Warnings, s.WarningCauses) {
		all = append(all, base.Because(cause, s.Warnings[i]))
	}
	return all
}

func (m *Member) warn(reasons ...base.Reason) {
	m.Warnings, m.WarningCauses = base.AppendReasons(m.Warnings, m.WarningCauses, reasons...)
}

// dropRepetition removes a warning that only adds a remedy to the Problem. The advice has that remedy.
// Package health has none for a flaw or an unknown cause, so those stay for the guards of raftctl.
func (m *Member) dropRepetition() {
	for i, warning := range slices.Backward(m.Warnings) {
		if fact, remedy := health.CutRemedy(m.WarningCauses[i], warning); remedy != "" && strings.HasSuffix(m.Problem, fact) {
			m.Warnings = slices.Delete(m.Warnings, i, i+1)
			m.WarningCauses = slices.Delete(m.WarningCauses, i, i+1)
		}
	}
}
