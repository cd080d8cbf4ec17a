// Package archive keeps the history of a database of package raftsql outside its cluster, and brings back any moment.
//
//	err := archive.Run(ctx, db, archive.Dir("/mnt/archive"), archive.Options{}) // on every member, in a goroutine
//
// The manual is https://github.com/raft/raft/blob/main/docs/operate/sql-archive.md.
//
// Each member finds the end of the archive (start.go), and follows its log from there (tail.go). One uploads that
// (uploader.go), and tells the others (notes.go, looks.go). bases.go decides when a member uploads the whole database,
// and expiry.go what it deletes. scrub.go and rivals.go check that Extract would give the newest state.
package archive

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"time"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/internal/driver"
	"github.com/raft/raft/raftsql/internal/engine"
	"github.com/raft/raft/raftsql/internal/history"
	"github.com/raft/raft/replica"
)

// Store holds the objects of one archive. Names are paths of letters, digits, dashes and dots. The methods are called
// concurrently, and must return when their context ends.
type Store interface {
	// Put stores an object durably, and wholly or not at all. If the name exists, it may keep either content.
	Put(ctx context.Context, name string, content io.Reader) error
	// Get opens an object. If there is none, the error matches fs.ErrNotExist.
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// List yields all names that are greater than `after`, in ascending order. An error ends the sequence.
	List(ctx context.Context, after string) iter.Seq2[string, error]
	// Delete removes an object, if it exists.
	Delete(ctx context.Context, name string) error
}

// Options should be equal on all members.
type Options struct {
	// Every is how long a change waits for its upload. Default: a second. A longer time saves requests.
	Every time.Duration
	// Keep is how far the archive reaches back, at least. Default: a week.
	Keep time.Duration
}

// Run archives the database until ctx or the member ends, and returns that cause. Call it on every member, with the same
// store. One of them uploads, and another takes over within seconds.
//
// Run never holds back a write. It outlasts failures of the store, and shows them in the log, the status and the metrics.
// When it ends, it takes up to two seconds to upload the last changes. So let it return before you close the DB.
// If the archive then lacks changes, the error says so, and does not match that of ctx.
//
// A new or recovered cluster leaves the history of the former one untouched. It uploads nothing beside that until
// it has other rows than those of its migrations.
func Run(ctx context.Context, db *raftsql.DB, s Store, o Options) error {
	d, isDir := s.(*dir)
	noStore := s == nil || isDir && d.root == ""
	if o.Every < 0 || o.Keep < 0 || noStore {
		return fmt.Errorf("%w: archive: Run needs a store, and times that are not negative", replica.ErrConfig)
	}
	const week = 7 * 24 * time.Hour
	o.Every = cmp.Or(o.Every, time.Second)
	o.Keep = cmp.Or(o.Keep, week)
	a := &archiver{Options: o, db: engine.ForArchive(db), store: s}
	a.peers = &peers{self: driver.NewID(), outbox: make(chan note, mostNotes), known: map[uint64]peer{}}
	a.status.begin(a.db)
	caller := ctx
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		if ended := engine.Receive(ctx, a.db.Done()); ended {
			cancel(cmp.Or(a.db.Err(), replica.ErrClosed))
		}
	}()
	failure := a.run(ctx)
	a.status.end()
	if failure == nil {
		return context.Cause(ctx)
	}
	a.db.Log.Warn("the archive may lack the last changes", "err", failure)
	if context.Cause(ctx) != context.Cause(caller) {
		failure = fmt.Errorf("%w: %w", context.Cause(ctx), failure)
	}
	return fmt.Errorf("archive: the last changes are missing, unless another member uploads them: %w", failure)
}

// Extract writes the last state up to a time to a new SQLite file, which DB.Restore takes like a backup. The zero time
// stands for the newest state. It returns the time of the last change in the file. Look at that: the archive cannot
// know of changes that never reached it.
//
// A moment in a hole, or behind a flawed object, is an error that names the nearest good moments. If the histories of
// several clusters fit the moment, the error lists their names for [ExtractChain]. A failure leaves no file.
func Extract(ctx context.Context, s Store, at time.Time, file string) (got time.Time, _ error) {
	return ExtractChain(ctx, s, "", at, file)
}

// ExtractChain is like [Extract], but takes the moment from one history. A chain has the name of its directory in the
// store. The name of a branch, which a cloned server has left, also has an @ and a number. An empty name chooses none.
func ExtractChain(ctx context.Context, s Store, name string, at time.Time, file string) (got time.Time, _ error) {
	a, err := history.OpenFor(ctx, s, at)
	if err == nil {
		a.Chosen = name
		got, err = a.Extract(ctx, at, file)
	}
	if err != nil {
		return got, fmt.Errorf("archive: %w", err)
	}
	return got, nil
}
