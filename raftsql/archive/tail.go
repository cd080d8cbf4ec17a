package archive

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftsql/internal/engine"
	"github.com/raft/raft/raftsql/internal/history"
	"github.com/raft/raft/raftsql/internal/pages"
)

const (
	// mostBuffered limits the bytes of a tail. Beyond that, the changes wait in the log, for as long as it keeps them.
	mostBuffered = 64 << 20
	// overhead is about the memory of a change beside its record.
	overhead = 400
	// readPause lets many entries share one reading of the log.
	readPause = 20 * time.Millisecond
)

var errForked = errors.New("this cluster's Raft log has diverged from the archived history")

// change is a record that the archive may lack.
type change struct {
	history.Record
	after  engine.Cursor
	readAt time.Time
}

// tail holds the changes after the end of the archive. Each member has one, so that it can take over.
type tail struct {
	// grown gets a signal for the first change, for plenty of them, and at the end.
	grown chan struct{}

	mu      sync.Mutex
	changes []change
	bytes   int
	end     error // why no more changes come
	// versions has the places at which the version has changed. It is complete up to the index readTo.
	versions []history.Place
	readTo   uint64
}

// newTail takes the end of the archive, and an index up to which its version has stayed.
func newTail(end history.Place, readTo uint64) *tail {
	return &tail{grown: newSignal(), versions: []history.Place{end}, readTo: readTo}
}

// versionAt returns the version of this cluster at an index.
func (t *tail) versionAt(index uint64) (version uint64, known bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.countUpTo(index)
	if n == 0 || index > t.readTo {
		return 0, false
	}
	return t.versions[n-1].Version, true
}

func (t *tail) countUpTo(index uint64) int {
	return sort.Search(len(t.versions), func(i int) bool { return t.versions[i].Index > index })
}

// extend takes a later place of this cluster. It has an effect if no change lies between.
func (t *tail) extend(p history.Place) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p.Version == t.versions[len(t.versions)-1].Version {
		t.readTo = max(t.readTo, p.Index)
	}
}

// forget drops the versions before that of an index.
func (t *tail) forget(index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.versions = t.versions[max(0, t.countUpTo(index)-1):]
}

// read follows the log after a cursor. `known` is a later one, which it must pass. `overhear` gets each entry.
func (t *tail) read(ctx context.Context, db engine.Archived, from, known engine.Cursor, overhear func([]byte)) (err error) {
	defer func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.end = err
		notify.Send(t.grown)
	}()
	f := engine.Follower{Cursor: from}
	for entry, err := range db.Commands(ctx, from.Token) {
		if err != nil {
			return err
		}
		knownAt := known.Token.Index()
		passesKnown := f.Token.Index() <= knownAt && knownAt < entry.Token.Index()
		if passesKnown && f.Track != known.Track {
			return errForked
		}
		if passesKnown { // a cursor of version 0.6 lacks these
			f.State.Origin = cmp.Or(f.State.Origin, known.State.Origin)
			f.State.RestoredAt = cmp.Or(f.State.RestoredAt, known.State.RestoredAt)
		}
		part, rows, err := f.Follow(entry)
		if err != nil {
			return err
		}
		if part != nil {
			record := history.Record{Index: f.Token.Index(), Time: f.State.Clock, Rows: rows, Part: part}
			t.add(change{Record: record, after: f.Cursor, readAt: time.Now()})
		}
		t.extend(placeOf(f.Cursor))
		overhear(entry.Command)
		caughtUp := entry.Token == db.Seen()
		smallPart := len(part) < pages.PartSize/4
		if caughtUp && smallPart {
			db.PauseReading(ctx, entry.Token, readPause)
		}
		for t.backlog().bytes >= mostBuffered && ctx.Err() == nil {
			_ = notify.Sleep(ctx, readPause)
		}
	}
	return ctx.Err()
}

func newSignal() chan struct{} { return make(chan struct{}, 1) }

func (t *tail) add(c change) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.changes = append(t.changes, c)
	t.versions = append(t.versions, placeOf(c.after))
	t.readTo = max(t.readTo, c.Index)
	t.bytes += c.Size() + overhead
	if len(t.changes) == 1 || t.bytes >= history.PieceSize {
		notify.Send(t.grown)
	}
}

// drop forgets the changes up to an index.
func (t *tail) drop(index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := 0
	for ; n < len(t.changes) && t.changes[n].Index <= index; n++ {
		t.bytes -= t.changes[n].Size() + overhead
	}
	t.changes = slices.Delete(t.changes, 0, n)
}

type backlog struct {
	bytes int
	age   time.Duration
	end   error
}

func (t *tail) backlog() backlog {
	t.mu.Lock()
	defer t.mu.Unlock()
	b := backlog{bytes: t.bytes, end: t.end}
	if len(t.changes) > 0 {
		b.age = time.Since(t.changes[0].readAt)
	}
	return b
}

// piece encodes the oldest changes. There must be one. It ends before a wrong clock goes back, so that its name is true
// of all its changes, unless those have waited longer than `patience`.
func (t *tail) piece(patience time.Duration) (body []byte, first, last change) {
	t.mu.Lock()
	defer t.mu.Unlock()
	body = make([]byte, 0, min(t.bytes, history.PieceSize+2*pages.PartSize))
	first, last = t.changes[0], t.changes[0]
	for _, c := range t.changes {
		full := len(body) >= history.PieceSize
		clockWentBack := c.Time < last.Time
		if full || clockWentBack && time.Since(first.readAt) < patience {
			break
		}
		body, last = c.AppendTo(body), c
	}
	return body, first, last
}
