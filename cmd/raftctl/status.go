package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/cli/cmdline"
	"github.com/raft/raft/internal/cli/remote"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/replica/admin"
)

// shownGroups is how many groups of a Host status lists without --all.
const shownGroups = 20

const stillJoining = "a member is still joining, and does not vote yet"

func (s *session) status(ctx context.Context, _ []string) error {
	a, err := s.await(ctx)
	if err != nil {
		return err
	}
	all := admin.Groups{Status: a.Status, Groups: a.Groups}
	var result any = a.Status
	if a.Totals != nil {
		result = all
	}
	if !s.json {
		s.printStatus(&all)
	} else if err := s.PrintJSON(result); err != nil {
		return err
	}
	switch {
	case settled(a):
		return nil
	case a.Level == admin.OK:
		return &cli.Exit{Status: cli.ExitWarning, Text: stillJoining}
	case a.Level == admin.Warning:
		return &cli.Exit{Status: cli.ExitWarning}
	}
	return &cli.Exit{Status: cli.ExitCritical}
}

// settled reports whether all is well, and no member is still joining.
func settled(a *remote.Answer) bool {
	return a.Level == admin.OK && !slices.ContainsFunc(a.Members, func(m admin.Member) bool { return m.Role == admin.RoleJoining })
}

// await returns the status as soon as all is well, or when --wait has passed.
func (s *session) await(ctx context.Context) (*remote.Answer, error) {
	all, err := s.Endpoints()
	if err != nil {
		return nil, err
	}
	var a *remote.Answer
	var shown string
	s.repeat(ctx, func() bool {
		a, err = remote.Choose(ctx, all, s.Timeout)
		if err == nil && a.Totals != nil {
			err = s.addGroups(ctx, a)
		}
		why := whyUnsettled(a, err)
		if why != "" && why != shown && s.wait > 0 && cmdline.IsTerminal(s.Err) {
			s.Notef("Waiting: %s\n", why)
			shown = why
		}
		return why == ""
	})
	return a, err
}

// whyUnsettled returns what await waits for, or "".
func whyUnsettled(a *remote.Answer, err error) string {
	switch {
	case err != nil:
		return err.Error()
	case settled(a):
		return ""
	case a.Level == admin.OK:
		return stillJoining
	}
	return fmt.Sprintf("%s: %s", a.Level, a.Summary)
}

// repeat calls try until it succeeds, or --wait has passed.
func (s *session) repeat(ctx context.Context, try func() bool) {
	for end := time.Now().Add(s.wait); ; {
		if succeeded := try(); succeeded || !time.Now().Before(end) {
			return
		}
		if notify.Sleep(ctx, 200*time.Millisecond) != nil {
			return
		}
	}
}

// addGroups asks a Host for its groups. It also takes the status from that answer, so that both show the same moment.
func (s *session) addGroups(ctx context.Context, a *remote.Answer) error {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(s.Timeout, remote.StatusTimeout))
	defer cancel()
	limit := shownGroups
	if s.all || s.json {
		limit = math.MaxInt32 // in one request, because the order may change between two
	}
	var page admin.Groups
	if err := a.Call(ctx, "groups", url.Values{"limit": {strconv.Itoa(limit)}}, nil, &page); err != nil {
		return fmt.Errorf("%s: %w", a.URL, err)
	}
	a.Status, a.Groups = page.Status, page.Groups
	return nil
}

func (s *session) printStatus(st *admin.Groups) {
	s.Printf("%s: %s\n", st.Level, st.Summary)
	if len(st.Members) > 0 {
		s.Printf("\n")
		s.printMembers(&st.Status)
	}
	var notes []string
	for _, m := range st.Members {
		for _, text := range append([]string{m.Problem}, m.Warnings...) {
			if text != "" {
				notes = append(notes, m.Address+": "+text)
			}
		}
	}
	s.printList(notes)
	if len(st.Groups) > 0 {
		s.printGroups(st)
	}
	s.printList(st.Advice)
}

func (s *session) printGroups(st *admin.Groups) {
	var rows [][]any
	for _, g := range st.Groups {
		rows = append(rows, []any{g.Group, g.Level, orDash(g.Leader), g.Term, fmt.Sprintf("%d of %d", g.Working, g.Voters), g.Applied, orDash(g.Problem)})
	}
	s.Printf("\n")
	s.Table("GROUP\tLEVEL\tLEADER\tTERM\tVOTERS UP\tAPPLIED\tPROBLEM", rows)
	if more := st.Totals.Groups - len(rows); more > 0 {
		s.Printf("and %d more groups; use --all to list them\n", more)
	}
}

func (s *session) printList(lines []string) {
	if len(lines) > 0 {
		s.Printf("\n")
	}
	for _, line := range lines {
		s.Printf("* %s\n", line)
	}
}

func (s *session) printMembers(st *admin.Status) {
	header := "ADDRESS\tID\tROLE\tSTATE\tTERM\tAPPLIED\tLAG"
	if st.Totals != nil {
		header = "ADDRESS\tID\tSTATE\tGROUPS\tLEADS"
	}
	var rows [][]any
	for _, m := range st.Members {
		var term, applied, lag any = "-", "-", "-"
		if m.Log != nil {
			term, applied = m.Log.Term, m.Log.Applied
		}
		if m.Lag != nil {
			lag = *m.Lag
		}
		if st.Totals != nil {
			rows = append(rows, []any{m.Address, m.ID, m.State, m.Groups, m.Leads})
		} else {
			rows = append(rows, []any{m.Address, m.ID, m.Role, m.State, term, applied, lag})
		}
	}
	if slices.ContainsFunc(st.Members, func(m admin.Member) bool { return m.Version != "" }) {
		header += "\tVERSION"
		for i, m := range st.Members {
			rows[i] = append(rows[i], cmp.Or(m.Version, "-"))
		}
	}
	s.Table(header, rows)
}

func orDash[T comparable](value T) any {
	if value == *new(T) {
		return "-"
	}
	return value
}

func (s *session) members(ctx context.Context, _ []string) error {
	a, err := s.await(ctx)
	switch {
	case err != nil:
		return err
	case len(a.Members) == 0:
		return fmt.Errorf("the member at %s does not know the cluster's membership: %s", a.URL, a.Summary)
	case s.json:
		return s.PrintJSON(a.Members)
	}
	s.printMembers(&a.Status)
	return nil
}
