package former

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"strconv"
	"time"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftsql/internal/command"
	"github.com/raft/raft/raftsql/internal/former/internal/entry"
	"github.com/raft/raft/raftsql/internal/former/internal/state"
)

// This file lets sqltest.Machine run the commands of a program under rafttest.Machine.

// Request is an entry in a form that people can read in a failure.
type Request struct {
	Name, Input string
	Key         []byte
	Seed        uint64
	After       time.Duration // since the entry before
}

// Outcome is the result of a Request.
type Outcome struct {
	Result any
	Error  string
}

// Subject is a database whose migrations have run before its first entry.
type Subject struct{ *state.Machine }

// volatile saves time: package rafttest simulates the loss of commits by itself.
type volatile struct{ raftlog.FS }

func (volatile) SyncDir(string) error { return nil }

var epoch = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

// NewSubject opens the database in dir, or panics.
func NewSubject(program *command.Program, dir string) Subject {
	p := (*state.Program)(program)
	disk := state.Disk{Dir: dir, FS: volatile{raftlog.OS()}, Volatile: true}
	s := Subject{state.New(p, disk)}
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

// Apply implements replica.Machine.
func (s Subject) Apply(r Request) Outcome {
	input, _ := strconv.Unquote(r.Input) // sqltest has quoted it
	e := entry.Entry{Kind: entry.Call, Name: r.Name, Input: []byte(input), Key: string(r.Key), Time: max(s.Clock(), epoch.UnixNano()) + int64(r.After)}
	binary.LittleEndian.PutUint64(e.Seed[:], r.Seed)
	result := s.Machine.Apply(e.Encode())
	if result.Err != nil {
		return Outcome{Error: result.Err.Error()}
	}
	return Outcome{Result: result.Value}
}

// Summary returns a text that is equal for equal rows.
func (s Subject) Summary() string {
	sum, err := s.SumOfRows()
	if err != nil {
		panic(err)
	}
	return fmt.Sprintf("rows with the hash %.16s", sum)
}
