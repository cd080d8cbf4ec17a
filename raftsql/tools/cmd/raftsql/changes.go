package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/raft/raft/raftsql/internal/history"
)

// manyRows stands for a number of rows that the archive has not counted.
const manyRows = math.MaxInt32 / 2

// change holds all events with one time, because no extraction can part them.
type change struct {
	number int
	time   time.Time
	// rows is by table. The empty name stands for anything.
	rows map[string]int
	most int
}

func (c *change) add(e history.Event) {
	if e.Rows == nil {
		e.Rows = map[string]int{"": -1}
	}
	for table, n := range e.Rows {
		if n < 0 {
			n = manyRows
		}
		c.rows[table] = min(manyRows, c.rows[table]+n)
		c.most = max(c.most, c.rows[table])
	}
}

func (c change) touches(table string) bool {
	for name := range c.rows {
		if name == "" || strings.EqualFold(name, table) {
			return true
		}
	}
	return false
}

func (c change) String() string {
	var parts []string
	for _, table := range slices.Sorted(maps.Keys(c.rows)) {
		switch n := c.rows[table]; {
		case table == "":
			parts = append(parts, "any table (as by a new schema or a restore)")
		case n == manyRows:
			parts = append(parts, table+": many or all")
		default:
			parts = append(parts, fmt.Sprintf("%s: %d", table, n))
		}
	}
	return cmp.Or(strings.Join(parts, ", "), "none")
}

// A digest has at most this many changes of each sort.
const nearestShown, largestShown, rareShown, shownOfKind = 15, 5, 15, 3

// changeKind is a table, and the order of magnitude of its changed rows.
type changeKind struct {
	table     string
	magnitude int
}

type sample struct {
	count   int
	nearest []change
}

// digest chooses a screenful from millions of changes. A mistake is likely to be near the time, large, or of a rare kind.
type digest struct {
	at    time.Time
	table string // or empty for all

	open             change
	count            int
	nearest, largest []change
	kinds            map[changeKind]sample
	clockWentBack    bool
}

func newDigest(at time.Time, table string) *digest {
	return &digest{at: at, table: table, kinds: map[changeKind]sample{}}
}

func (d *digest) add(e history.Event) {
	if !e.Time.Equal(d.open.time) {
		d.clockWentBack = d.clockWentBack || e.Time.Before(d.open.time)
		d.consider(d.open)
		d.open = change{time: e.Time, rows: map[string]int{}}
	}
	d.open.add(e)
}

func (d *digest) consider(c change) {
	if c.rows == nil || d.table != "" && !c.touches(d.table) {
		return
	}
	c.number = d.count
	d.count++
	d.nearest = keepFirst(d.nearest, c, nearestShown, d.byDistance)
	d.largest = keepFirst(d.largest, c, largestShown, d.bySize)
	for table, n := range c.rows {
		kind := changeKind{table: table, magnitude: int(math.Log10(float64(n)))}
		s := d.kinds[kind]
		d.kinds[kind] = sample{count: s.count + 1, nearest: keepFirst(s.nearest, c, shownOfKind, d.byDistance)}
	}
}

func (d *digest) byDistance(a, b change) int {
	return cmp.Compare(a.time.Sub(d.at).Abs(), b.time.Sub(d.at).Abs())
}

func (d *digest) bySize(a, b change) int { return cmp.Or(b.most-a.most, d.byDistance(a, b)) }

func keepFirst(sorted []change, c change, n int, order func(a, b change) int) []change {
	i, _ := slices.BinarySearchFunc(sorted, c, order)
	sorted = slices.Insert(sorted, i, c)
	return sorted[:min(n, len(sorted))]
}

// finish returns the chosen changes in their order.
func (d *digest) finish() []change {
	d.consider(d.open)
	byRarity := func(a, b sample) int { return cmp.Or(a.count-b.count, d.bySize(a.nearest[0], b.nearest[0])) }
	var rare []change
	for _, s := range slices.SortedFunc(maps.Values(d.kinds), byRarity) {
		rare = append(rare, s.nearest...)
	}
	all := slices.Concat(d.nearest, d.largest, rare[:min(rareShown, len(rare))])
	slices.SortFunc(all, func(a, b change) int { return a.number - b.number })
	return slices.CompactFunc(all, func(a, b change) bool { return a.number == b.number })
}

func (s *session) listChanges(ctx context.Context, a *history.Archive) error {
	d, within := newDigest(s.at, s.onlyTable), cmp.Or(s.within, 5*time.Minute)
	progress := s.StartProgress(func(n int64) string { return fmt.Sprintf("found %d changes", n) })
	tables := map[string]int{}
	err := a.Events(ctx, s.at.Add(-within), s.at.Add(within), func(e history.Event) {
		d.add(e)
		maps.Copy(tables, e.Rows)
		progress.Set(int64(d.count))
	})
	progress.End()
	if err != nil {
		return err
	}
	s.noteFlaws(a)
	if s.onlyTable != "" && !(change{rows: tables}).touches(s.onlyTable) {
		s.Notef("Warning: no change in this time range names the table %q. "+
			"The changed tables are %q.\n", s.onlyTable, slices.Sorted(maps.Keys(tables)))
	}
	chosen := d.finish()
	s.Printf("\nChanges within %v of that time: %d\n", within, d.count)
	if d.count == 0 {
		s.Notef("To search a wider time range, pass a longer --within.\n")
		return nil
	}
	s.Table("TIME\tJUST BEFORE\tCHANGED ROWS", changeRows(chosen, d.count))
	if len(chosen) < d.count {
		s.Notef("Only the nearest, largest and most unusual changes are shown. To see others, change --at, or add --table.\n")
	}
	if d.clockWentBack {
		s.Notef("Warning: a member's clock was wrong, so these times are out of order. " +
			"Check the contents of any file that you extract.\n")
	}
	s.Notef("To undo a change, pass the time in its JUST BEFORE column to \"raftsql archive extract --at\".\n")
	return nil
}

func changeRows(chosen []change, total int) (rows [][]any) {
	next := 0
	skipTo := func(number int) {
		if number > next {
			rows = append(rows, []any{fmt.Sprintf("(%d more)", number-next), "", ""})
		}
		next = number + 1
	}
	for _, c := range chosen {
		skipTo(c.number)
		rows = append(rows, []any{stamp(c.time), stamp(c.time.Add(-time.Nanosecond)), c})
	}
	skipTo(total)
	return rows
}
