package history

import (
	"cmp"
	"context"
	"io"
	"slices"
	"time"

	"github.com/raft/raft/raftsql/internal/changed"
	"github.com/raft/raft/raftsql/internal/pages"
)

// Check reads every object, and adds the flawed ones to Bad. Line.Spans then shows what they cost.
func (a *Archive) Check(ctx context.Context, found func(*Flaw)) error {
	var checked int64
	count := func(bytes int64) {
		checked += bytes
		if a.Progress != nil {
			a.Progress(checked)
		}
	}
	var b bearing
	note := func(err error) error {
		flaw := b.bear(err)
		if flaw == nil {
			return err
		}
		a.Bad[flaw.Object] = true
		found(flaw)
		return nil
	}
	var pieces Line
	for _, o := range slices.Concat(a.Lines...) {
		if o.Kind == Piece {
			pieces = append(pieces, o)
			continue
		}
		_, err := o.Read(ctx, a.store, func(r io.Reader) error { return drain(r, count) })
		if err := note(err); err != nil {
			return err
		}
	}
	return a.eachPiece(ctx, pieces, func(o Object, records []Record, err error) error {
		count(o.Work)
		return note(cmp.Or(err, o.checkVersions(records)))
	})
}

func drain(r io.Reader, count func(int64)) error {
	for {
		n, err := io.CopyN(io.Discard, r, 1<<20)
		count(n)
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// Event is one change, which may hold several transactions.
type Event struct {
	// Extract includes the change from this time on.
	Time time.Time
	// Rows counts the changed rows by table, or is -1 for many. It is nil for a new schema, a restore or a write of version 0.5.
	Rows map[string]int
}

// Events calls visit for the changes between two times, in their order. It passes over flawed pieces, and adds them to Bad.
func (a *Archive) Events(ctx context.Context, from, to time.Time, visit func(Event)) error {
	first, last := nanoseconds(from), nanoseconds(to)
	candidates, err := a.Candidates(ctx)
	if err != nil {
		return err
	}
	var b bearing
	shown := map[Object]bool{} // branches share pieces
	for _, c := range candidates {
		irrelevant := func(o Object) bool { return o.Kind != Piece || o.Last < first || o.First > last || shown[o] }
		pieces := slices.DeleteFunc(slices.Clone(c.Line), irrelevant)
		var index uint64
		err := a.eachPiece(ctx, pieces, func(o Object, records []Record, err error) error {
			shown[o] = true
			if flaw := b.bear(err); flaw != nil {
				a.Bad[o] = true
				return nil
			}
			for _, r := range records {
				unseen := r.Index > index
				inSpan := first <= r.Time && r.Time <= last
				if unseen && inSpan && pages.IsLast(r.Part) {
					index = r.Index
					visit(Event{Time: time.Unix(0, r.Time), Rows: countRows(r.Rows)})
				}
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func countRows(encoded []byte) map[string]int {
	var set changed.Set
	set.AddEncoded(encoded)
	if set.IsAnything() {
		return nil
	}
	rows := map[string]int{}
	for _, item := range set.Items() {
		rows[item.Table]++
		if item.Key == "" {
			rows[item.Table] = -1
		}
	}
	return rows
}
