// Package archive provides continuous backup and point-in-time recovery for a raftsql database. [Run] uploads the
// database's changes to a store outside the cluster, and [Extract] rebuilds the database as of a given time.
//
//	err := archive.Run(ctx, db, archive.Dir("/mnt/archive"), archive.Options{}) // on every member, in a goroutine
//
// A new directory needs "raftsql archive init", or [Init], once.
//
// The manual is https://github.com/raft/raft/blob/main/docs/operate/sql-archive.md.
//
// Each member finds the last archived change (start.go), and follows its Raft log from there (tail.go). One member
// uploads the new changes (uploader.go), and reports its progress to the others (notes.go, looks.go). bases.go decides
// when to upload a full copy of the database, and expiry.go which old objects to delete. scrub.go and rivals.go check
// that Extract would return the newest state.
package archive

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/internal/driver"
	"github.com/raft/raft/raftsql/internal/engine"
	"github.com/raft/raft/raftsql/internal/history"
	"github.com/raft/raft/replica"
)

// Store is the object storage that holds one archive, such as a directory ([Dir]) or an S3 bucket. Object names are
// slash-separated paths of letters, digits, dashes and dots. The methods are called concurrently, and must return when
// their context is done.
type Store interface {
	// Put stores an object durably and atomically. If an object with that name exists, Put may keep either the old or the new
	// content.
	Put(ctx context.Context, name string, content io.Reader) error
	// Get opens the named object for reading. If it does not exist, the error matches fs.ErrNotExist.
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// List yields the names of all objects that sort after `after`, in ascending order. An error ends the sequence.
	List(ctx context.Context, after string) iter.Seq2[string, error]
	// Delete removes an object, if it exists.
	Delete(ctx context.Context, name string) error
}

// Options configures [Run]. Use the same options on all members.
type Options struct {
	// Every is the upload interval: how long changes are collected before they are uploaded. The default is one second. A
	// longer interval means fewer requests to the store.
	Every time.Duration
	// Keep is the retention period: the archive keeps at least this much history. The default is one week.
	Keep time.Duration
}

// Run continuously archives the database to s until ctx is done or the member stops, and returns the reason. Call it on
// every member, with the same store. One member uploads at a time; if it fails, another takes over within seconds.
//
// Writes never wait for the store. Before a full copy, Run overwrites deleted rows, in short transactions of its own.
//
// If the store fails, Run keeps retrying, and reports the failure in the
// member's logging output, status and metrics. Before it returns, it spends up to two seconds uploading the remaining
// changes, so wait for it to return before you close the DB. If changes are still missing from the archive, the error
// says so, and does not match ctx.Err().
//
// If the store holds the history of a previous cluster, a new or recovered cluster leaves that history untouched.
// The new cluster uploads nothing until its database holds application data; rows inserted by migrations do not
// count.
func Run(ctx context.Context, db *raftsql.DB, s Store, o Options) error {
	d, isDir := s.(*dir)
	noStore := s == nil || isDir && d.root == ""
	if o.Every < 0 || o.Keep < 0 || noStore {
		return fmt.Errorf("%w: archive: Run needs a store, and Options.Every and Options.Keep must not be negative", replica.ErrConfig)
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
		if ended := notify.Receive(ctx, a.db.Done()); ended {
			cancel(cmp.Or(a.db.Err(), replica.ErrClosed))
		}
	}()
	failure := a.run(ctx)
	a.status.end()
	if failure == nil {
		return context.Cause(ctx)
	}
	a.db.Log.Warn("archiving stopped; the most recent changes may be missing from the archive", "err", failure)
	if context.Cause(ctx) != context.Cause(caller) {
		failure = fmt.Errorf("%w: %w", context.Cause(ctx), failure)
	}
	return fmt.Errorf("archive: the most recent changes are missing from the archive, unless another member uploads them: %w", failure)
}

// Extract writes the database as of the time `at` to a new SQLite file, which can be passed to DB.Restore like a backup.
// The zero time selects the newest archived state. Extract returns the time of the last change in the file. Check that
// time, because Extract cannot detect changes that were never uploaded.
//
// If `at` falls in a gap in the archived history, or its state depends on a missing or corrupt object, the error gives
// the nearest recoverable times. If the histories of several clusters cover `at`, the error lists their names: pass one
// to [ExtractChain]. On failure, no file is left behind.
func Extract(ctx context.Context, s Store, at time.Time, file string) (got time.Time, _ error) {
	return ExtractChain(ctx, s, "", at, file)
}

// ExtractChain is like [Extract], but uses only the named history. Use it if several clusters have written to one store.
//
// Each cluster's history is called a chain, and is named after its directory in the store. If a server was cloned and
// both copies kept archiving, the chain has branches, whose names are the chain's name followed by @ and a number. With
// an empty name, ExtractChain is the same as Extract.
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
