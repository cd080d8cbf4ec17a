package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/raft/raft/internal/advice"
	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/replica/host"
	"github.com/raft/raft/replica"
)

func (s *session) recover(ctx context.Context, paths []string) error {
	all, err := s.gather(paths)
	if err != nil {
		return fmt.Errorf("%w\nNothing was changed. Leave out a directory only if its data are lost", err)
	}
	ofHost := slices.ContainsFunc(all, func(r rivals) bool { return r[0].Group != 0 })
	lacksGroup := ofHost && len(s.Groups) == 0
	if s.before > 0 && (len(all) > 1 || lacksGroup) {
		return cli.Usagef("an index belongs to one group of a Host: name that group with --group")
	}
	if lacksGroup {
		return cli.Usagef("these are directories of a Host: name the groups that have lost their majority with --group")
	}
	s.printLogs(all)
	var here []*stored
	var elsewhere error
	for _, r := range all {
		best, err := r.best()
		if err != nil {
			return err
		}
		s.Printf("\n%s has the newest log%s.\n", best.place(), ofGroup(best, ofHost))
		if err := s.printRisks(r, best); err != nil {
			return err
		}
		if best.report {
			elsewhere = errors.Join(elsewhere, fmt.Errorf("the newest log%s is %s: run recover on that server", ofGroup(best, ofHost), best.place()))
		} else {
			here = append(here, best)
		}
	}
	if len(here) == 0 {
		return elsewhere
	}
	s.Printf("\nNo other member can ever come back with its data. Make sure that all are stopped, or there will be two clusters.\n")
	if err := s.confirm(ctx); err != nil {
		return err
	}
	for _, l := range here {
		if err := s.recoverLog(l); err != nil {
			return fmt.Errorf("%s: %w", l.Dir, err)
		}
		s.Printf("%s is now the only member%s, with the id %d.\n", l.Dir, ofGroup(l, ofHost), l.ID)
	}
	if ofHost {
		s.Printf("Start it. On the other hosts, call Host.Remove for the group, and start it with Join. Then add them to it.\n")
		return elsewhere
	}
	s.Printf("Start it. Move the directories of the others aside, and start them; unless they have Peers, give them new ids and add them.\n")
	return elsewhere
}

// printRisks says whether another log is as new as the best, and what a recovery of the best may lose.
func (s *session) printRisks(r rivals, best *stored) (err error) {
	hasSecond := len(r) > 1 && r[1].Unusable == "" && (r[1].Damage == "") == (best.Damage == "")
	if hasSecond && r[1].Log.LastTerm == best.Log.LastTerm && r[1].Log.LastIndex == best.Log.LastIndex {
		s.Printf("%s is as new. The lower id wins, so that only one of them is recovered.\n", r[1].place())
	}
	risks := r.risks()
	if s.before > 0 {
		if risks, err = best.risksBefore(s.before); err != nil {
			return err
		}
	}
	s.printList(risks)
	return nil
}

func ofGroup(l *stored, ofHost bool) string {
	if !ofHost {
		return ""
	}
	return fmt.Sprintf(" of group %d", l.Group)
}

func (o *options) setBefore(text string) (err error) {
	if o.before, err = strconv.ParseUint(text, 10, 64); err != nil || o.before == 0 {
		return errors.New("pass the index from the error with which the members have ended")
	}
	return nil
}

// risksBefore says what a recovery loses that drops the commands from an index on.
func (l *stored) risksBefore(index uint64) ([]string, error) {
	if l.report {
		return nil, nil
	}
	first, count, err := host.PreviewDrop(l.Dir, uint64(l.Group), index)
	if err != nil || count == 0 {
		return []string{fmt.Sprintf("The log has no command from index %d on. What was dropped before does not come back.", index)}, err
	}
	return []string{
		fmt.Sprintf("This drops %s from index %d on. A copy goes to %s.", advice.Count(count, "command"), index, host.DroppedPath(l.Dir, uint64(l.Group), index)),
		fmt.Sprintf("The first is %.200q. Go on only if the error of the member shows the same command.", first),
		"No answered command is lost if this member has failed at that index, and no member got past it. Otherwise the later answers are lost.",
	}, nil
}

func (o *options) recoverLog(l *stored) (err error) {
	if o.before > 0 && len(o.Groups) > 0 {
		return replica.RecoverGroupBefore(l.Dir, uint64(l.Group), o.before)
	} else if o.before > 0 {
		return replica.RecoverBefore(l.Dir, o.before)
	}
	if l.Group == 0 {
		if _, err = replica.Recover(l.Dir); !errors.Is(err, replica.ErrConfig) {
			return err
		}
	}
	_, err = replica.RecoverGroups(l.Dir, uint64(l.Group)) // a Host may have a group 0, too
	return err
}

// risks says what a recovery of the best log loses, and what it adds.
func (r rivals) risks() (risks []string) {
	best, voters := r[0], 0
	var missing []storedMember
	for _, m := range best.Members {
		if !m.Voter {
			continue
		}
		voters++
		isCompleteLog := func(l *stored) bool { return l.ID == m.ID && l.Unusable == "" && !l.Incomplete }
		if !slices.ContainsFunc(r, isCompleteLog) {
			missing = append(missing, m)
		}
	}
	// An answered command is stored by a majority. So it is in the newest log, unless the missing voters are a majority.
	majority := voters/2 + 1
	if len(missing) >= majority {
		risks = append(risks, fmt.Sprintf("Commands after index %d are lost, even if they were answered. %s", best.Log.LastIndex, r.holders(missing)))
	} else {
		risks = append(risks, "No answered command is lost, unless the members were being changed: each majority includes one of these logs.")
	}
	if voters-len(missing) >= majority {
		risks = append(risks, fmt.Sprintf("These are %d of %d voters, and so a majority. If they can run at their addresses, start them: they need no recovery.", voters-len(missing), voters))
	}
	if best.Log.LastIndex > best.Log.Committed {
		risks = append(risks, fmt.Sprintf("The commands that this log has after index %d take effect, even if their callers got no answer.", best.Log.Committed))
	}
	return risks
}

// holders says where lost commands may still be. missing are the voters without a complete log among the rivals.
func (r rivals) holders(missing []storedMember) string {
	var absent []storedMember
	var incomplete []string
	for _, m := range missing {
		isIncompleteLog := func(l *stored) bool { return l.ID == m.ID && l.Incomplete && l.Unusable == "" }
		if at := slices.IndexFunc(r, isIncompleteLog); at >= 0 {
			incomplete = append(incomplete, r[at].place())
		} else {
			absent = append(absent, m)
		}
	}
	newer := fmt.Sprintf("a newer copy of %s, if one exists", strings.Join(incomplete, " or "))
	switch {
	case len(incomplete) == 0:
		return fmt.Sprintf("Only the missing members can have them: %s.", names(absent))
	case len(absent) == 0:
		return fmt.Sprintf("They can only be in %s.", newer)
	}
	return fmt.Sprintf("The missing members may have them: %s. So may %s.", names(absent), newer)
}
