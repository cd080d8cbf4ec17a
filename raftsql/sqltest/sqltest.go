// Package sqltest tests a program of package raftsql with the tools of package rafttest.
package sqltest

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/internal/command"
	"github.com/raft/raft/raftsql/internal/former/entry"
	"github.com/raft/raft/raftsql/internal/former/state"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// Cluster is a rafttest.Cluster for an App: real members on a network in memory, with real databases. It works inside
// testing/synctest. CutOff, Heal, Crash, Stop, Wipe and the other faults are methods of the embedded Network.
//
//	c := sqltest.NewCluster(t, 3, app)
//	id, err := enqueue.Do(t.Context(), c.DB(1), "hello")
type Cluster struct {
	*rafttest.Network
	t   testing.TB
	app *raftsql.App
	dbs sync.Map
}

// NewCluster starts n founders, with the ids 1 to n, and waits until their migrations have run. The members end with
// the test. rafttest.NewNetwork describes configure.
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

// DB returns the member with this id, from its latest start.
func (c *Cluster) DB(id uint64) *raftsql.DB {
	c.t.Helper()
	db, started := c.dbs.Load(id)
	if !started {
		c.t.Fatalf("sqltest: member %d was never started", id)
	}
	return db.(*raftsql.DB)
}

// Leader waits until a member leads and a majority follows it, and returns its id. After a minute, the test fails.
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
	return s.Leader == s.ID && db.Read(ctx, func(*raftsql.Tx) error { return nil }) == nil && db.Member().Status().Term == s.Term
}

// Start starts a member with the data on its disk, or fails the test.
func (c *Cluster) Start(id uint64, configure ...func(*replica.Config)) *raftsql.DB {
	c.t.Helper()
	db, err := c.Open(id, c.app, configure...)
	if err != nil {
		c.t.Fatalf("sqltest: starting member %d: %v", id, err)
	}
	return db
}

// Open is like Start, but takes another version of the program, and returns the error of App.Open.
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

// Request is a command with its input.
type Request struct{ command, input, options any }

// Call returns the request that Command.Do would make.
func Call[In, Out any](command *raftsql.Command[In, Out], in In, options ...raftsql.Option) Request {
	return Request{command, in, options}
}

// Machine runs the commands of an App on every member, as version 0.4 did, under rafttest.Machine. That finds a command
// that depends on more than its input and its Tx, such as Go's clock or the order of a map. It matters only until
// a cluster of that version is upgraded.
//
//	sqltest.Machine{App: app, Request: func(r *rand.Rand) sqltest.Request {
//		return sqltest.Call(enqueue, fmt.Sprint("job ", r.IntN(10)))
//	}}.Run(t)
//
// The commands of App.Every run in between. The clock of the database advances by jumps, from seconds to days.
type Machine struct {
	App *raftsql.App
	// Request returns a random request. It must depend only on r.
	Request func(r *rand.Rand) Request
	// Seeds and Schedule are those of rafttest.Machine. The default is 5 seeds.
	Seeds    int
	Schedule string
}

// Run fails the test if members could come to differ.
func (m Machine) Run(t testing.TB) {
	t.Helper()
	if m.App == nil || m.Request == nil {
		t.Fatal("sqltest: Machine needs App and Request")
	}
	program, periodic, err := command.ForTests.Program(m.App)
	if err != nil {
		t.Fatal(err)
	}
	rafttest.Machine[subject, request, outcome]{
		Seeds: cmp.Or(m.Seeds, 5), Schedule: m.Schedule, Local: []string{"Machine"},
		New: func(dir string) subject { return newSubject((*state.Program)(program), dir) },
		Command: func(r *rand.Rand) request {
			var e command.Request
			if len(periodic) > 0 && r.IntN(5) == 0 {
				e.Name = periodic[r.IntN(len(periodic))]
			} else {
				wanted := m.Request(r)
				if e, err = command.ForTests.Request(m.App, wanted.command, wanted.input, wanted.options); err != nil {
					panic(err)
				}
			}
			return request{Name: e.Name, Input: strconv.Quote(string(e.Input)), Key: []byte(e.Key), Seed: r.Uint64(), After: time.Millisecond << r.IntN(28)}
		},
		Read: func(s subject) any { return s.digest() },
	}.Run(t)
}

// request is an entry in a form that people can read in a failure.
type request struct {
	Name, Input string
	Key         []byte
	Seed        uint64
	After       time.Duration // since the entry before
}

type outcome struct {
	Result any
	Error  string
}

// subject is a database whose migrations have run before its first entry.
type subject struct{ *state.Machine }

// volatile saves time: package rafttest simulates the loss of commits by itself.
type volatile struct{ raftlog.FS }

func (volatile) SyncDir(string) error { return nil }

var epoch = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

func newSubject(p *state.Program, dir string) subject {
	disk := state.Disk{Dir: dir, FS: volatile{raftlog.OS()}, Volatile: true}
	s := subject{state.New(p, disk)}
	index, err := s.Applied()
	for i := 0; i < len(p.Migrations) && err == nil && index == 0; i++ {
		e := p.Migration(i)
		e.Time = epoch.UnixNano()
		err = cmp.Or(s.Machine.Apply(e.Encode()).Err, s.Commit(0))
	}
	if err != nil {
		panic(err) // package rafttest reports it
	}
	return s
}

func (s subject) Apply(r request) outcome {
	input, _ := strconv.Unquote(r.Input) // Run has quoted it
	e := entry.Entry{Kind: entry.Call, Name: r.Name, Input: []byte(input), Key: string(r.Key), Time: max(s.Clock(), epoch.UnixNano()) + int64(r.After)}
	binary.LittleEndian.PutUint64(e.Seed[:], r.Seed)
	result := s.Machine.Apply(e.Encode())
	if result.Err != nil {
		return outcome{Error: result.Err.Error()}
	}
	return outcome{Result: result.Value}
}

func (s subject) digest() string {
	sum := sha256.New()
	write, err := s.Digest()
	if err == nil {
		err = write(sum)
	}
	if err != nil {
		panic(err)
	}
	return fmt.Sprintf("rows with the hash %.8x", sum.Sum(nil))
}
