package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/raft/raft/raftsql/internal/export"
	"github.com/raft/raft/raftsql/internal/pages"
)

// Archive is the listing of a Store.
type Archive struct {
	// Lines has the chains, the oldest first. None is empty.
	Lines []Line
	// Bad has the objects that were found to be missing or damaged.
	Bad map[Object]bool
	// Progress may be nil. It gets the bytes that were written or checked so far.
	Progress func(bytes int64)
	// Chosen is the name of the only chain or branch that counts, or empty.
	Chosen string

	store Store
	// partial says that the lines lack their middles.
	partial bool
}

// Open lists a Store.
func Open(ctx context.Context, s Store) (*Archive, error) {
	a := &Archive{store: s, Bad: map[Object]bool{}}
	all, err := listAll(ctx, s)
	for len(all) > 0 {
		n := sort.Search(len(all), func(i int) bool { return all[i].Chain != all[0].Chain })
		a.Lines = append(a.Lines, all[:n:n])
		all = all[n:]
	}
	if err == nil && len(a.Lines) == 0 {
		err = errors.New("there is no archive at this location: use the store that the application passes to archive.Run, " +
			"and check that archiving has run")
	}
	return a, err
}

// OpenFor lists what an extraction of a moment needs.
func OpenFor(ctx context.Context, s Store, at time.Time) (*Archive, error) {
	if at.IsZero() {
		return openNewest(ctx, s)
	}
	return Open(ctx, s)
}

// newest stands for the zero time.
const newest = math.MaxInt64

func nanoseconds(t time.Time) int64 {
	if t.IsZero() {
		return newest
	}
	return min(newest-1, int64(t.Sub(time.Unix(0, 0)))) // UnixNano would overflow
}

func stamp(t time.Time) string { return t.Local().Format(time.RFC3339Nano) }

// Extract implements archive.Extract.
func (a *Archive) Extract(ctx context.Context, at time.Time, file string) (got time.Time, err error) {
	err = export.Make(file, export.Options{Progress: a.Progress, Context: ctx}, func(f *pages.Flat) (err error) {
		got, err = a.fill(ctx, f, nanoseconds(at), errHole)
		return err
	})
	if err != nil {
		return time.Time{}, err
	}
	return got, nil
}

var errHole = errors.New("the archive has a gap at that time, or does not reach back that far")

func (a *Archive) errOutOfReach(at int64, why error) error {
	return fmt.Errorf("cannot extract the database as of the requested time: %w. %s", why, a.nearest(at))
}

// fill tries another route after each flaw. `why` is the reason if there is none.
func (a *Archive) fill(ctx context.Context, f *pages.Flat, at int64, why error) (time.Time, error) {
	if a.partial && strings.Contains(a.Chosen, "@") { // a branch may have ended long ago
		return a.fillFromAll(ctx, f, at, why)
	}
	l, err := a.lineAt(ctx, at)
	if err != nil {
		return time.Time{}, err
	}
	n, err := l.countUpTo(at)
	if err != nil {
		return time.Time{}, err
	}
	var b bearing
	for {
		p := l.plan(at, n, a.Bad)
		if p.route == nil && a.partial {
			return a.fillFromAll(ctx, f, at, why)
		} else if p.route == nil {
			return time.Time{}, a.errOutOfReach(at, why)
		}
		got, err := a.follow(ctx, f, p, at)
		flaw := b.bear(err)
		if flaw == nil {
			return time.Unix(0, got), err
		}
		a.Bad[flaw.Object], why = true, flaw
	}
}

// fillFromAll first completes a partial listing.
func (a *Archive) fillFromAll(ctx context.Context, f *pages.Flat, at int64, why error) (time.Time, error) {
	whole, err := Open(ctx, a.store)
	if err != nil {
		return time.Time{}, err
	}
	// An object that has vanished meanwhile still shows how far its chain went.
	for _, known := range a.Lines {
		i := slices.IndexFunc(whole.Lines, func(l Line) bool { return l[0].Chain == known[0].Chain })
		if i < 0 {
			return time.Time{}, a.errOutOfReach(at, why)
		}
		if whole.Lines[i].last().To.Index < known.last().To.Index {
			whole.Lines[i] = append(whole.Lines[i], known.last())
		}
	}
	a.Lines = whole.Lines
	a.partial = false
	return a.fill(ctx, f, at, why)
}

// nearest names the good moments around a time.
func (a *Archive) nearest(at int64) string {
	var before, after string
	for _, l := range a.Lines {
		if a.Chosen != "" && !strings.HasPrefix(a.Chosen, l[0].Chain.String()) {
			continue
		}
		for _, s := range l.Spans(a.Bad) {
			if nanoseconds(s.From) <= at {
				before = stamp(s.To)
			} else {
				after = cmp.Or(after, stamp(s.From))
			}
		}
	}
	switch {
	case before == "" && after == "":
		return "The archive has no recoverable point in time"
	case before == "" || after == "":
		return "The nearest recoverable time is " + before + after
	}
	return fmt.Sprintf("The nearest recoverable times are %s and %s", before, after)
}

// follow returns the time of the last change.
func (a *Archive) follow(ctx context.Context, f *pages.Flat, p plan, at int64) (got int64, _ error) {
	base := p.route[0]
	_, err := base.Read(ctx, a.store, func(r io.Reader) error {
		_, err := f.ReadSnapshot(r)
		return err
	})
	if err != nil {
		return 0, err
	}
	got, index := min(at, base.Last), base.To.Index
	err = a.eachPiece(ctx, p.route[1:], func(o Object, records []Record, err error) error {
		if err != nil {
			return err
		}
		for _, r := range p.choose(records, index, at) {
			accepted, err := f.Apply(r.Part)
			if err != nil {
				return err
			} else if !accepted {
				return &Flaw{Object: o, Cause: errUnrelated}
			}
			index = r.Index
			if f.Staged() == 0 {
				got = r.Time
			}
		}
		return nil
	})
	return got, err
}

// choose returns the records after an index that belong to the moment.
func (p plan) choose(records []Record, after uint64, at int64) []Record {
	records = slices.DeleteFunc(records, func(r Record) bool { return r.Index <= after })
	sure := sort.Search(len(records), func(i int) bool { return records[i].Index > p.sure })
	unsure := timesOf(records[sure:])
	return records[:sure+unsure.countUpTo(at)]
}

// eachPiece reads a few pieces ahead, because a store may be far away.
func (a *Archive) eachPiece(ctx context.Context, pieces Line, visit func(Object, []Record, error) error) error {
	const ahead = 12
	var reading sync.WaitGroup
	defer reading.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var reads []func() ([]Record, error)
	for i, o := range pieces {
		for _, next := range pieces[i+len(reads) : min(i+ahead, len(pieces))] {
			reads = append(reads, a.beginRead(ctx, &reading, next))
		}
		records, err := reads[0]()
		reads = slices.Delete(reads, 0, 1)
		if err := visit(o, records, err); err != nil {
			return err
		}
	}
	return nil
}

func (a *Archive) beginRead(ctx context.Context, reading *sync.WaitGroup, o Object) (await func() ([]Record, error)) {
	var records []Record
	done := make(chan error, 1)
	reading.Go(func() {
		var err error
		records, err = o.Records(ctx, a.store)
		done <- err
	})
	return func() ([]Record, error) {
		err := <-done
		return records, err
	}
}
