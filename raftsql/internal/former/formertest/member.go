// Package formertest gives tests a member that knows only calls, like one of version 0.4.
package formertest

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftsql/internal/command"
	"github.com/raft/raft/raftsql/internal/former/internal/entry"
	"github.com/raft/raft/raftsql/internal/former/internal/state"
	"github.com/raft/raft/replica"
)

// Member proposes nothing by itself. Its methods fail the test if the cluster gives no answer.
type Member struct {
	t       testing.TB
	program *state.Program
	machine *state.Machine
	member  *replica.Member[*state.Machine, []byte, state.Result]
}

// Open starts a member with the program of a *raftsql.App.
func Open(t testing.TB, cfg replica.Config, app any) (*Member, error) {
	program, _, err := command.ForTests.Program(app)
	if err != nil {
		return nil, err
	}
	m := &Member{t: t, program: (*state.Program)(program)}
	m.machine = state.New(m.program, state.Disk{Dir: filepath.Join(cfg.Dir, "sqlite"), FS: raftlog.OS(), Volatile: true})
	m.member, err = replica.Open(t.Context(), cfg, m.machine)
	return m, err
}

// Close ends the member, and closes its database.
func (m *Member) Close() error { return errors.Join(m.member.Close(), m.machine.Close()) }

// Migrate runs the migration after the first `done` ones.
func (m *Member) Migrate(done int) error { return m.do(m.program.Migration(done)) }

// Announce stores the abilities of a member.
func (m *Member) Announce(id uint64, abilities ...string) error {
	return m.do(state.Announcement(id, abilities))
}

// Call runs a command.
func (m *Member) Call(name string, input []byte) error {
	return m.do(entry.Entry{Kind: entry.Call, Name: name, Input: input})
}

func (m *Member) do(e entry.Entry) error {
	ctx, cancel := context.WithTimeout(m.t.Context(), time.Minute)
	defer cancel()
	r, err := m.member.Do(ctx, e.Stamped())
	if err != nil {
		m.t.Fatal(err)
	}
	return r.Err
}
