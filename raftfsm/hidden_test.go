package raftfsm

import (
	"log/slog"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

type (
	committingFSM struct{ raft.MockFSM }
	persistentFSM struct{ committingFSM }
	digestingFSM  struct{ raft.MockFSM }
)

func (*committingFSM) Commit(uint64) error                              { return nil }
func (*persistentFSM) Applied() (uint64, error)                         { return 0, nil }
func (*persistentFSM) Sync() error                                      { return nil }
func (*digestingFSM) Digest() (func(replica.DigestWriter) error, error) { return nil, nil }

func TestOpenRefusesAWrapperThatHidesAnInterface(t *testing.T) {
	onDisk := &persistentFSM{}
	for name, tt := range map[string]struct {
		machine replica.Machine[Command, any]
		want    string // in the error, or empty
	}{
		"Persistent":          {New(onDisk), "has Applied, Commit and Sync of replica.Persistent"},
		"Digester":            {New(&digestingFSM{}), "has Digest of replica.Digester"},
		"an unrelated Commit": {New(&committingFSM{}), ""},
		"passed on": {struct {
			*Machine
			replica.Persistent
		}{New(onDisk), onDisk}, ""},
	} {
		cfg := replica.Config{ID: 1, Dir: t.TempDir(), Members: map[uint64]string{1: "127.0.0.1:0"}, Logger: slog.New(slog.DiscardHandler)}
		m, err := replica.Open(t.Context(), cfg, tt.machine)
		if tt.want == "" {
			require.NoError(t, err, name)
			require.NoError(t, m.Close())
		} else {
			require.ErrorIs(t, err, replica.ErrConfig, name)
			require.ErrorContains(t, err, tt.want, name)
		}
	}
}
