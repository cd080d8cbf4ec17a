// Package sqltest helps to test applications that use raftsql. It runs in-process clusters with fault injection, built on
// package rafttest.
package sqltest

import (
	"context"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// Cluster is a test cluster for a raftsql.App, like rafttest.Cluster: real members with real databases, connected by an
// in-memory network. It works inside testing/synctest. Inject faults with the methods of the embedded Network, such as
// CutOff, Heal, Crash, Stop and Wipe.
//
//	c := sqltest.NewCluster(t, 3, app)
//	id, err := enqueue.Do(t.Context(), c.DB(1), "hello")
type Cluster struct {
	*rafttest.Network
	t   testing.TB
	app *raftsql.App
	dbs sync.Map
}

// NewCluster bootstraps a cluster of n members, with the ids 1 to n, and waits until the migrations have run. The members
// stop when the test finishes. The configure functions can adjust each member's Config: see [rafttest.NewNetwork].
func NewCluster(t testing.TB, n int, app *raftsql.App, configure ...func(*replica.Config)) *Cluster {
	t.Helper()
	c := &Cluster{Network: rafttest.NewNetwork(t, n, configure...), t: t, app: app}
	for id := range uint64(n) {
		c.Start(id + 1)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for id := range uint64(n) {
		if err := c.DB(id+1).Read(ctx, func(*raftsql.Tx) error { return nil }); err != nil {
			t.Fatalf("sqltest: member %d: %v", id+1, err)
		}
	}
	return c
}

// DB returns the database of the member with this id. After a restart, it returns the new instance. It fails the test if
// the member was never started.
func (c *Cluster) DB(id uint64) *raftsql.DB {
	c.t.Helper()
	db, started := c.dbs.Load(id)
	if !started {
		c.t.Fatalf("sqltest: member %d was never started", id)
	}
	return db.(*raftsql.DB)
}

// Leader waits until there is a leader that a majority follows, and returns its id. It fails the test if there is none
// after a minute.
func (c *Cluster) Leader() uint64 {
	c.t.Helper()
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(10 * time.Millisecond) {
		for id := range c.dbs.Range {
			if c.leads(c.DB(id.(uint64))) {
				return id.(uint64)
			}
		}
	}
	c.t.Fatal("sqltest: no leader after a minute: is a majority running and connected?")
	return 0
}

func (c *Cluster) leads(db *raftsql.DB) bool {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
	defer cancel()
	s := db.Member().Status()
	if s.Leader != s.ID {
		return false
	}
	err := db.Read(ctx, func(*raftsql.Tx) error { return nil })
	return err == nil && db.Member().Status().Term == s.Term
}

// Start starts or restarts the member with this id from the data on its disk. It fails the test if the member cannot
// start.
func (c *Cluster) Start(id uint64, configure ...func(*replica.Config)) *raftsql.DB {
	c.t.Helper()
	db, err := c.Open(id, c.app, configure...)
	if err != nil {
		c.t.Fatalf("sqltest: starting member %d: %v", id, err)
	}
	return db
}

// Open is like [Cluster.Start], but runs the given App, for example a newer version of the application. It returns the
// error of App.Open instead of failing the test.
func (c *Cluster) Open(id uint64, app *raftsql.App, configure ...func(*replica.Config)) (db *raftsql.DB, err error) {
	c.t.Helper()
	err = c.Run(id, func(cfg replica.Config) (_ io.Closer, err error) {
		if db, err = app.Open(c.t.Context(), cfg); err == nil {
			c.dbs.Store(id, db)
		}
		return db, err
	}, configure...)
	return db, err
}
