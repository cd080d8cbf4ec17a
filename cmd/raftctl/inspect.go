package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/oldtext"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/sys/textfile"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

const reportFormat = 1

const twoHistoriesExist = "two histories exist"

// stored describes the log of one group in one directory. A list of them is the output of inspect --json.
type stored struct {
	// Format is reportFormat, or 0 in a report of 0.14 or older.
	Format  int      `json:"format"`
	Machine string   `json:"machine"`
	Dir     string   `json:"dir"`
	Group   admin.ID `json:"group"`
	ID      admin.ID `json:"id"`
	Cluster string   `json:"cluster"`
	// Unusable says why no recovery can begin with this log.
	Unusable string `json:"unusable,omitempty"`
	// Incomplete: the member has found that this log may lack commands that it had stored.
	Incomplete bool `json:"incomplete,omitempty"`
	// Contradicted: a leader's log has contradicted this one. Either may be incomplete, so Incomplete is set too.
	Contradicted bool `json:"contradicted,omitempty"`
	// CommittedEntry is the entry at Log.Committed.
	CommittedEntry *fingerprint `json:"committed_entry,omitempty"`
	// Damage is the warning about a damaged or diverged state. The log is whole all the same.
	Damage      string         `json:"damage,omitempty"`
	DamageCause replica.Cause  `json:"damage_cause,omitempty"`
	Log         admin.Log      `json:"log"`
	Members     []storedMember `json:"members"`

	// report is set if this comes from a file, and not from the directory itself.
	report bool
	// entries holds some fingerprints of a directory's log, by index.
	entries map[uint64]*fingerprint
}

type storedMember struct {
	ID      admin.ID `json:"id"`
	Address string   `json:"address"`
	Voter   bool     `json:"voter"`
}

func (l *stored) place() string {
	if l.report {
		return l.Machine + ":" + l.Dir
	}
	return l.Dir
}

// lacksState reports whether the damage keeps the member from serving. An unknown cause may do so.
func (l *stored) lacksState() bool {
	return l.DamageCause == base.CauseCorrupt || base.UnknownCause(l.DamageCause) != ""
}

// whyStopped describes an incomplete log.
func (l *stored) whyStopped() string {
	if l.Contradicted {
		return "stopped after finding two histories"
	}
	return "stopped after detecting data loss"
}

// readLogs returns what a directory holds, or what a file with the output of inspect --json says.
func readLogs(path string) (logs []*stored, _ error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return readReport(path)
	}
	if err := checkOwner(path); err != nil {
		return nil, err
	}
	groups, err := replica.Inspect(path)
	switch {
	case errors.Is(err, raftlog.ErrLocked):
		return nil, fmt.Errorf("%s is in use: stop its member, or query the running member with \"raftctl status\"", path)
	case errors.Is(err, os.ErrNotExist):
		return nil, fmt.Errorf("%s is not the Config.Dir of a member (its data directory): %w", path, err)
	case err != nil:
		return nil, fmt.Errorf("%s: %w", path, err)
	case len(groups) == 0:
		return nil, fmt.Errorf("%s holds no log, because its member has never taken part in a cluster", path)
	}
	machine, _ := os.Hostname() // only for people
	for _, g := range groups {
		logs = append(logs, newStored(machine, path, g))
	}
	return logs, nil
}

// newStored describes the log of a group in the directory at path.
func newStored(machine, path string, g replica.GroupStatus) *stored {
	l := &stored{
		Format:   reportFormat,
		Machine:  machine,
		Dir:      path,
		Group:    admin.ID(g.Group),
		ID:       admin.ID(g.ID),
		Cluster:  g.Cluster,
		Unusable: g.Stopped,
		Log: admin.Log{
			Term: g.Term, FirstIndex: g.FirstIndex, LastIndex: g.LastIndex, LastTerm: g.LastTerm, Committed: g.Committed, Snapshot: g.Snapshot,
		},
	}
	for i, cause := range g.WarningCauses {
		if cause == base.CauseCorrupt || cause == base.CauseFlawed {
			l.DamageCause = cause
			l.Damage = strings.Replace(g.Warnings[i], private.Placeholder, private.Message(g.MachineError), 1) // the user can read the directory
		} else {
			l.Incomplete = true
			l.Contradicted = cause == base.CauseTwoHistories
		}
	}
	for _, m := range g.Members {
		l.Members = append(l.Members, storedMember{admin.ID(m.ID), m.Address, m.Voter})
		if m.ID == g.ID && (m.Diverged || m.Disputed) {
			l.Damage = cmp.Or(l.Damage, "its state differed from that of other members at the last comparison: "+
				"if possible, recover another member instead")
			l.DamageCause = cmp.Or(l.DamageCause, base.CauseDiverged)
		}
	}
	if !slices.ContainsFunc(l.Members, func(m storedMember) bool { return m.ID == l.ID }) {
		l.Unusable = cmp.Or(l.Unusable, "the member has never been added to the cluster, or was removed")
	}
	return l
}

func readReport(path string) (logs []*stored, _ error) {
	f, err := textfile.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if !f.MayBeginWith("[") {
		return nil, fmt.Errorf("%s is neither a directory nor output of \"raftctl inspect --json\". If it is a backup, "+
			"check it with \"raftctl backup --check\"", path)
	}
	text, err := f.Text(textfile.Large)
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal([]byte(text), &logs)
	lacksID := func(l *stored) bool { return l == nil || l.ID == 0 }
	if err != nil || len(logs) == 0 || slices.ContainsFunc(logs, lacksID) {
		return nil, errors.Join(fmt.Errorf("%s is neither a directory nor output of \"raftctl inspect --json\" that "+
			"describes at least one log", path), err)
	}
	for _, l := range logs {
		if l.mayHideHistory() {
			return nil, fmt.Errorf("%s lacks \"committed_entry\", so it cannot show whether %s: write the report "+
				"again with this version of raftctl, or pass a copy of the directory", path, twoHistoriesExist)
		}
		l.report = true
		l.DamageCause = oldtext.Status(l.Damage, l.DamageCause)
	}
	return logs, nil
}

// rivals are the logs of one group, the best for a recovery first.
type rivals []*stored

// gather returns the logs of each group that --group allows, by ascending group. It also returns those of
// the other paths if some cannot be read.
func (s *session) gather(paths []string) (all []rivals, err error) {
	byGroup := map[admin.ID]rivals{}
	for _, path := range paths {
		logs, failure := readLogs(filepath.Clean(path))
		err = errors.Join(err, failure)
		for _, l := range logs {
			if len(s.Groups) == 0 || slices.Contains(s.Groups, uint64(l.Group)) {
				byGroup[l.Group] = append(byGroup[l.Group], l)
			}
		}
	}
	allRead := err == nil
	for _, group := range s.Groups {
		if allRead && byGroup[admin.ID(group)] == nil {
			err = errors.Join(err, fmt.Errorf("no directory has a log of group %d", group))
		}
	}
	for _, group := range slices.Sorted(maps.Keys(byGroup)) {
		logs := slices.SortedFunc(slices.Values(byGroup[group]), compareLogs)
		all = append(all, slices.CompactFunc(logs, areLogAndItsReport))
	}
	return all, errors.Join(err, addFingerprints(all))
}

// areLogAndItsReport reports whether the same log was read from its directory, and from a report.
func areLogAndItsReport(a, b *stored) bool {
	return a.report != b.report && a.ID == b.ID && a.Cluster == b.Cluster && a.Log == b.Log
}

// compareLogs orders the better log first. Of equal ones, the better state wins, and then the id, so that each machine chooses the same.
func compareLogs(a, b *stored) int {
	status := func(l *stored) replica.Status {
		return replica.Status{LastTerm: l.Log.LastTerm, LastIndex: l.Log.LastIndex}
	}
	last := func(sortsLast bool) int {
		if sortsLast {
			return 1
		}
		return 0
	}
	return cmp.Or(
		last(a.Unusable != "")-last(b.Unusable != ""),
		status(b).CompareLog(status(a)),
		last(a.lacksState())-last(b.lacksState()),
		last(a.Damage != "")-last(b.Damage != ""),
		cmp.Compare(a.ID, b.ID),
		last(a.report)-last(b.report),
	)
}

// best returns the log to recover, or why there is none.
func (r rivals) best() (*stored, error) {
	var named *stored // the last one that has named its cluster
	for _, l := range r {
		if l.Cluster == "" {
			continue
		}
		if named != nil && l.Cluster != named.Cluster {
			return nil, fmt.Errorf("%s and %s belong to different clusters, so their logs cannot be compared. Check "+
				"whether \"raftctl recover\" has already been run on one of them", named.place(), l.place())
		}
		named = l
	}
	if r[0].Unusable != "" {
		return nil, fmt.Errorf("%s cannot be recovered: %s", r[0].place(), r[0].Unusable)
	}
	if err := r.checkOneHistory(); err != nil {
		return nil, err
	}
	if cause := base.UnknownCause(r[0].DamageCause); cause != "" {
		return nil, fmt.Errorf("%s has the newest log, but %s", r[0].place(), reportsUnknown(cause))
	}
	if r[0].lacksState() {
		return nil, fmt.Errorf("%s has the newest log, but cannot be recovered, because its state is damaged. Start that member, and "+
			"follow the advice in the member's status. Alternatively, run raftctl again without that directory, which "+
			"loses any commands stored only there", r[0].place())
	}
	return r[0], nil
}

func (s *session) inspect(_ context.Context, paths []string) error {
	all, err := s.gather(paths)
	switch {
	case len(all) == 0:
	case s.json:
		err = errors.Join(err, s.PrintJSON(slices.Concat(all...)))
	default:
		s.printLogs(all)
	}
	return err
}

func (s *session) printLogs(all []rivals) {
	var rows [][]any
	var notes []string
	for _, r := range all {
		best, err := r.best()
		if err != nil {
			notes = append(notes, err.Error())
		}
		for _, l := range r {
			note := orDash(l.Unusable)
			if l == best && len(r) > 1 {
				note = "best"
			}
			if l.Incomplete {
				note = strings.TrimPrefix(fmt.Sprint(note, ", "), "-, ") + l.whyStopped()
			}
			if l.Damage != "" {
				notes = append(notes, l.place()+": "+l.Damage+".")
			}
			rows = append(rows, []any{l.place(), l.Group, l.ID, orDash(l.Cluster), l.Log.LastTerm, l.Log.LastIndex, l.Log.Committed, l.Log.Snapshot, note})
		}
		if best != nil && len(all) == 1 {
			notes = append(notes, "The members are "+names(best.Members)+".")
		}
	}
	s.Table("DIRECTORY\tGROUP\tID\tCLUSTER\tLAST TERM\tLAST INDEX\tCOMMITTED\tSNAPSHOT\tNOTE", rows)
	s.printList(notes)
}

func names(members []storedMember) string {
	var all []string
	for _, m := range members {
		all = append(all, fmt.Sprintf("%s (id %d)", m.Address, m.ID))
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}
