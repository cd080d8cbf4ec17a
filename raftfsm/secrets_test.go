package raftfsm

import (
	"errors"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/testing/secrets"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

// failingFSM fails in the method that it names.
type failingFSM string

func (f failingFSM) enter(method string) error {
	if string(f) == method {
		return errors.New(secrets.Message)
	}
	return nil
}

func (f failingFSM) panicIn(method string) {
	if err := f.enter(method); err != nil {
		panic(err)
	}
}

func (f failingFSM) Apply(entry *raft.Log) any           { f.panicIn("Apply"); return entry.Data }
func (f failingFSM) Snapshot() (raft.FSMSnapshot, error) { return f, f.enter("Snapshot") }
func (f failingFSM) Persist(raft.SnapshotSink) error     { return f.enter("Persist") }
func (f failingFSM) Release()                            { f.panicIn("Release") }
func (f failingFSM) Restore(io.ReadCloser) error         { return nil }

func TestNoFailureOfAnFSMShowsASecret(t *testing.T) {
	for _, fsm := range []failingFSM{"Apply", "Snapshot", "Persist", "Release"} {
		t.Run(string(fsm), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := secrets.New(t)
				var m *Member
				assert.NoError(t, rafttest.NewNetwork(t, 1, s.Configure).Run(1, func(cfg replica.Config) (_ io.Closer, err error) {
					m, err = replica.Open(t.Context(), cfg, New(fsm))
					return m, err
				}))
				_, err := m.Do(t.Context(), NewCommand([]byte(secrets.Text)))
				s.Public("Do", err)
				s.Public("Snapshot", m.Snapshot(t.Context()))
				s.Public("Backup", m.Backup(t.Context(), io.Discard))
				time.Sleep(time.Second)
				s.Member("the member", m)
				assert.Contains(t, s.Handlers("the member", func(o admin.Options) http.Handler { return admin.Handler(m, o) }), secrets.Message)
				assert.Contains(t, s.Log(), secrets.Message)
			})
		})
	}
}
