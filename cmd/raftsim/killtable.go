package main

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"maps"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/raft/raft/internal/cli/advice"
	"github.com/raft/raft/internal/testing/mutants"
)

// copyList describes broken copies that were not run.
type copyList []brokenCopy

func describeAll(chosen []mutants.Mutant) (list copyList) {
	for _, m := range chosen {
		list = append(list, describeCopy(m))
	}
	return list
}

func (l copyList) writeMarkdown(w io.Writer) error {
	out := bufio.NewWriter(w)
	fmt.Fprintln(out, "| # | change | expected | file |")
	fmt.Fprintln(out, "|---|---|---|---|")
	for _, c := range l {
		fmt.Fprintf(out, "| %s | %s |\n", c.cells(), c.File)
	}
	return out.Flush()
}

// cells returns the first three cells of a row: number, change and expected rules.
func (c brokenCopy) cells() string {
	return fmt.Sprintf("%s | %s | %s", c.Number, escape(c.Name+": "+c.Change), escape(strings.Join(c.Expected, " or ")))
}

// killTable holds the results for all broken copies of the library.
type killTable struct {
	// Command is the command that made the table.
	Command string `json:"command"`
	Machine string `json:"machine"`
	// Limit is the longest time for which each broken copy is simulated, and ExploreLimit the
	// longest time for which it is explored, both in seconds. Parallel is the number of cores.
	Limit        float64 `json:"limit_seconds"`
	ExploreLimit float64 `json:"explore_limit_seconds"`
	Parallel     int     `json:"parallel"`
	Kills        []kill  `json:"kills"`
	// Seeds, if not 0, is the limit instead of the two times.
	Seeds uint64 `json:"seeds,omitempty"`
	// Control is the result for the correct library, or nil if it was not tested.
	Control *kill `json:"control,omitempty"`
}

// failures returns the numbers of the copies that make the command fail.
func (t *killTable) failures() (numbers []string) {
	for _, k := range t.Kills {
		if k.fails() {
			numbers = append(numbers, k.Number)
		}
	}
	if t.Control.noticed() {
		numbers = append(numbers, "control")
	}
	return numbers
}

// noticed counts the broken copies whose fault was found.
func noticed(kills []kill) (n int) {
	for _, k := range kills {
		if k.noticed() {
			n++
		}
	}
	return n
}

func (t *killTable) writeMarkdown(w io.Writer) error {
	out := bufio.NewWriter(w)
	fmt.Fprintf(out, "# Broken copies, and what noticed them\n\nMade by `%s`.\n\n", t.Command)
	limit := fmt.Sprintf("%.0f s", t.Limit)
	if t.Seeds > 0 {
		limit = advice.PlainCount(t.Seeds, "seed")
	}
	if t.ExploreLimit != 0 {
		limit += fmt.Sprintf(" and explored for at most %.0f s", t.ExploreLimit)
	}
	fmt.Fprintf(out, "Each was simulated for at most %s, on %d cores (%s).\n", limit, t.Parallel, t.Machine)
	if c := t.Control; c != nil {
		fmt.Fprintf(out, "The library as it is, %d seeds in %.0f s: %s.\n", c.Runs, c.Seconds, c.verdict())
	}
	t.writeSection(out, "Those that the checks were made for", false)
	t.writeSection(out, "Others, kept apart while the checks were made", true)
	return out.Flush()
}

// writeSection writes the table of those broken copies whose field HeldOut equals heldOut.
func (t *killTable) writeSection(w io.Writer, title string, heldOut bool) {
	kills := slices.DeleteFunc(slices.Clone(t.Kills), func(k kill) bool { return k.HeldOut != heldOut })
	if len(kills) == 0 {
		return
	}
	fmt.Fprintf(w, "\n## %s\n\n%d of %d were noticed.\n\n", title, noticed(kills), len(kills))
	fmt.Fprintln(w, "| # | change | expected | first checker | seeds | seconds | shrunk to | explorer |")
	fmt.Fprintln(w, "|---|---|---|---|---|---|---|---|")
	for _, k := range kills {
		fmt.Fprintln(w, k.row())
	}
}

func (k *kill) row() string {
	shrunk, shortest := "", ""
	if k.Shrunk > 0 {
		shrunk = strconv.Itoa(k.Shrunk)
	}
	if e := k.Explored; e != nil {
		shortest = fmt.Sprintf("%d (%s)", e.Actions, e.Model)
		if e.Rule != k.Rule {
			shortest = fmt.Sprintf("%d (%s, %s)", e.Actions, e.Model, e.Rule)
		}
	}
	return fmt.Sprintf("| %s | %s | %d | %.1f | %s | %s |", k.cells(), escape(k.verdict()), k.Runs, k.Seconds, shrunk, shortest)
}

// verdict returns the rule that the fault broke, or says that none was broken.
func (k *kill) verdict() string {
	switch {
	case k.Problem != "":
		return "**problem**: " + firstLines(k.Problem)
	case k.By == "explore":
		return k.Rule + " (explorer)"
	case k.noticed() && k.Number == "":
		return fmt.Sprintf("**%s** in seed %d", k.Rule, k.Seed)
	case k.noticed():
		return k.Rule
	case k.Number == "":
		return "no rule was broken"
	case k.KnownSurvivor:
		return "survived, as is known"
	default:
		return "**survived**"
	}
}

// escape changes a text so that it stays in its cell of the table.
func escape(text string) string {
	return strings.NewReplacer("|", `\|`, "\n", " ").Replace(text)
}

func describeMachine() string {
	return fmt.Sprintf("%s/%s, %d cores, %s", runtime.GOOS, runtime.GOARCH, runtime.NumCPU(), runtime.Version())
}

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }
