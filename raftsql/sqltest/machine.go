package sqltest

import (
	"cmp"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/internal/command"
	"github.com/raft/raft/raftsql/internal/former"
	"github.com/raft/raft/rafttest"
)

// Request is a raftsql command together with its input, for [Machine] to run. Create one with [Call].
type Request struct{ command, input, options any }

// Call returns a Request that makes [Machine] run the command with the given input and options, as Command.Do would.
func Call[In, Out any](command *raftsql.Command[In, Out], in In, options ...raftsql.Option) Request {
	return Request{command, in, options}
}

// Machine tests that an App's commands are deterministic. You need it only while a cluster still uses the format of
// raftsql 0.4, in which every member runs every command. It runs the commands that way under rafttest.Machine, and
// detects those that depend on anything but their input and their Tx, such as time.Now or map iteration order.
//
//	sqltest.Machine{App: app, Request: func(r *rand.Rand) sqltest.Request {
//		return sqltest.Call(enqueue, fmt.Sprint("job ", r.IntN(10)))
//	}}.Run(t)
//
// Periodic commands (App.Every) run between the requests. The database's clock advances in jumps, from seconds to days.
type Machine struct {
	App *raftsql.App
	// Request generates a random command call for the test. It must depend only on r, so that a seed reproduces the run.
	Request func(r *rand.Rand) Request
	// Seeds is the number of random runs; the default is 5. Seeds and Schedule are passed to the fields of the same names in
	// [rafttest.Machine].
	Seeds    int
	Schedule string
}

// Run runs the simulation, and fails the test if the commands could make the members' databases diverge.
func (m Machine) Run(t testing.TB) {
	t.Helper()
	if m.App == nil || m.Request == nil {
		t.Fatal("sqltest: Machine.App and Machine.Request must both be set")
	}
	program, periodic, err := command.ForTests.Program(m.App)
	if err != nil {
		t.Fatal(err)
	}
	rafttest.Machine[former.Subject, former.Request, former.Outcome]{
		Seeds: cmp.Or(m.Seeds, 5), Schedule: m.Schedule, Local: []string{"Machine"},
		New: func(dir string) former.Subject { return former.NewSubject(program, dir) },
		Command: func(r *rand.Rand) former.Request {
			var e command.Request
			const periodicOneIn = 5
			if len(periodic) > 0 && r.IntN(periodicOneIn) == 0 {
				e.Name = periodic[r.IntN(len(periodic))]
			} else {
				wanted := m.Request(r)
				if e, err = command.ForTests.Request(m.App, wanted.command, wanted.input, wanted.options); err != nil {
					panic(err)
				}
			}
			return former.Request{
				Name:  e.Name,
				Input: strconv.Quote(string(e.Input)),
				Key:   []byte(e.Key),
				Seed:  r.Uint64(),
				After: time.Millisecond << r.IntN(28), // up to 37 hours
			}
		},
		Read: func(s former.Subject) any { return s.Summary() },
	}.Run(t)
}
