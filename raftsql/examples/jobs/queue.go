package main

import (
	"database/sql"
	"errors"
	"time"

	"github.com/raft/raft/raftsql"
)

// A job waits while its lease is NULL.
var app = raftsql.New(`
	CREATE TABLE jobs (id INTEGER PRIMARY KEY AUTOINCREMENT, body TEXT NOT NULL, attempts INTEGER NOT NULL DEFAULT 0, lease TEXT, expires TIMESTAMP);
	CREATE UNIQUE INDEX jobs_by_lease ON jobs (lease);
	CREATE INDEX jobs_by_expiry ON jobs (expires) WHERE expires IS NOT NULL`)

// Job is a job that a worker has taken.
type Job struct {
	ID      int64     `json:"id"`
	Body    string    `json:"body"`
	Attempt int       `json:"attempt"`
	Lease   string    `json:"lease"`
	Expires time.Time `json:"expires"`
}

var (
	errNoJob   = errors.New("no job is waiting")
	errNoLease = errors.New("there is no such lease: it has expired, or its job is done")
)

var enqueue = raftsql.Define(app, "enqueue", func(tx *raftsql.Tx, body string) (id int64, err error) {
	err = tx.QueryRow("INSERT INTO jobs (body) VALUES (?) RETURNING id", body).Scan(&id)
	return id, err
})

// take leases the oldest job that waits.
var take = raftsql.Define(app, "take", func(tx *raftsql.Tx, lease time.Duration) (j Job, err error) {
	err = tx.QueryRow(`
		UPDATE jobs SET lease = lower(hex(randomblob(16))), expires = ?, attempts = attempts + 1
		WHERE id = (SELECT id FROM jobs WHERE lease IS NULL ORDER BY id LIMIT 1)
		RETURNING id, body, attempts, lease, expires`, tx.Now().Add(lease)).Scan(&j.ID, &j.Body, &j.Attempt, &j.Lease, &j.Expires)
	if errors.Is(err, sql.ErrNoRows) {
		return j, errNoJob
	}
	return j, err
})

var finish = raftsql.Define(app, "finish", func(tx *raftsql.Tx, lease string) (id int64, err error) {
	err = tx.QueryRow("DELETE FROM jobs WHERE lease = ? AND expires > ? RETURNING id", lease, tx.Now()).Scan(&id)
	if errors.Is(err, sql.ErrNoRows) {
		return 0, errNoLease
	}
	return id, err
})

func init() {
	app.Every(time.Second, "expire", func(tx *raftsql.Tx) error {
		_, err := tx.Exec("UPDATE jobs SET lease = NULL, expires = NULL WHERE id IN (SELECT id FROM jobs WHERE expires <= ? LIMIT 10000)", tx.Now())
		return err
	})
}

func anyWaits(tx *raftsql.Tx) (waits bool, err error) {
	err = tx.QueryRow("SELECT EXISTS (SELECT 1 FROM jobs WHERE lease IS NULL)").Scan(&waits)
	return waits, err
}
