package main

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/ncruces/go-sqlite3/driver"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/archive"
	"github.com/raft/raft/replica"
)

type note struct {
	Body  string
	Stars int
}

func writeSQL(ctx context.Context, dir string) expected {
	app := raftsql.New(
		"CREATE TABLE notes (id INTEGER PRIMARY KEY, body TEXT UNIQUE, stars INTEGER, luck INTEGER, added TIMESTAMP)",
		"CREATE INDEX by_stars ON notes (stars)",
	)
	addNote := raftsql.Define(app, "add", func(tx *raftsql.Tx, n note) (int64, error) {
		return must(tx.Exec("INSERT INTO notes VALUES (NULL, ?, ?, random(), ?)", n.Body, n.Stars, tx.Now())).LastInsertId()
	})
	all := configs(dir, true)
	all[1].Dir = dir + "-running"
	a := must(app.Open(ctx, all[0]))
	b := must(app.Open(ctx, all[1]))
	c := must(app.Open(ctx, all[2]))
	check(a.Member().Bootstrap(ctx))

	check(archive.Init(filepath.Join(dir, "archive")))
	store, moments := archive.Dir(filepath.Join(dir, "archive")), map[string]time.Time{}
	archiving, stopArchive := context.WithCancel(ctx)
	var archiver sync.WaitGroup
	archiver.Go(func() { _ = archive.Run(archiving, a, store, archive.Options{}) }) // awaitArchived notices a failure

	must(a.SQL().ExecContext(ctx, "CREATE TABLE large (body TEXT)"))
	must(addNote.Do(ctx, a, note{"one", 1}, raftsql.Once("first")))
	must(addNote.Do(ctx, b, note{"two", 2}))
	moments["one two"] = awaitArchived(ctx, store, 2)
	for _, db := range []*raftsql.DB{a, b, c} {
		check(db.Member().Snapshot(ctx))
	}
	check(a.Member().Lead(ctx, a.Member().Status().ID))
	check(c.Close())

	must(addNote.Do(ctx, a, note{"three", 3}, raftsql.Once("third")))
	moments["one two three"] = awaitArchived(ctx, store, 3)
	stopArchive()
	archiver.Wait()
	must(a.SQL().ExecContext(ctx, "INSERT INTO large VALUES (printf('%.*c', 600000, 'x'))"))
	must(addNote.Do(ctx, a, note{"four", 4}))

	var rows string
	check(b.SQL().QueryRowContext(ctx, "SELECT group_concat(concat_ws('|', id, body, stars, luck, added), ' ') FROM notes").Scan(&rows))
	backUp(ctx, a.Member(), filepath.Join(dir, "backup.db"))
	check(a.Member().Snapshot(ctx))
	check(a.Close())
	check(os.CopyFS(filepath.Join(dir, "b"), os.DirFS(all[1].Dir))) // as after a crash, because Close writes a checkpoint
	check(b.Close())
	writeRecovered(ctx, filepath.Join(dir, "recovered"))
	return expected{"Rows": rows, "Moments": moments}
}

// writeRecovered leaves an archive with two chains. Their schemas differ, so only the evidence of the recovery links them.
func writeRecovered(ctx context.Context, dir string) {
	check(archive.Init(filepath.Join(dir, "archive")))
	member, store := filepath.Join(dir, "a"), archive.Dir(filepath.Join(dir, "archive"))
	run := func(notes int, script string) {
		db := must(raftsql.New().Open(ctx, replica.Config{Dir: member, ID: 1, Members: map[uint64]string{1: "127.0.0.1:0"}}))
		must(db.SQL().ExecContext(ctx, script))
		archiving, stopArchive := context.WithCancel(ctx)
		var archiver sync.WaitGroup
		archiver.Go(func() { _ = archive.Run(archiving, db, store, archive.Options{}) }) // awaitArchived notices a failure
		awaitArchived(ctx, store, notes)
		stopArchive()
		archiver.Wait()
		check(db.Close())
	}
	run(1, "CREATE TABLE notes (id INTEGER PRIMARY KEY, body TEXT); INSERT INTO notes (body) VALUES ('one')")
	must(replica.Recover(member))
	run(2, "CREATE INDEX by_body ON notes (body); INSERT INTO notes (body) VALUES ('two')")
}

// awaitArchived waits until the archive has a number of notes, and returns the time of that state.
func awaitArchived(ctx context.Context, store archive.Store, notes int) (at time.Time) {
	await(ctx, func() bool {
		dir := must(os.MkdirTemp("", "samples"))
		defer os.RemoveAll(dir)
		file := filepath.Join(dir, "newest.db")
		var err error
		at, err = archive.Extract(ctx, store, time.Time{}, file)
		if err != nil {
			return false
		}
		db := must(driver.Open(file))
		defer db.Close()
		var found int
		err = db.QueryRow("SELECT count(*) FROM notes").Scan(&found)
		return err == nil && found == notes
	})
	return at
}
