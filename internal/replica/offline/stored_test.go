package offline

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

func TestMalformedDirectoryIsRefused(t *testing.T) {
	read := func(dir string) error { return ReadStored(dir, func(*Stored) error { return nil }) }
	for want, tt := range map[string]struct {
		identity string
		group    uint64 // it gets a note
		use      func(dir string) error
	}{
		"no directory id":         {`{"ID":1}`, 0, func(dir string) error { _, err := Inspect(dir); return err }},
		"a multi-group Host":      {`{"ID":1,"Life":"one"}`, 7, read},
		"has never received data": {`{"ID":1,"Life":"one"}`, 0, read},
	} {
		dir := t.TempDir()
		log, err := raftlog.Open(filepath.Join(dir, "log"), raftlog.Options{FileSize: 64 << 10, Synchronous: true})
		require.NoError(t, err)
		var b raftlog.Batch
		require.NoError(t, errors.Join(b.SetNote(log.Group(tt.group), []byte("[[1]]")), log.Write(&b), log.Close()))
		require.NoError(t, os.WriteFile(datadir.IdentityPath(dir), []byte(tt.identity), 0o600))
		require.ErrorContains(t, tt.use(dir), want)
	}
}

func TestReplayStopsAtDoubtfulEntries(t *testing.T) {
	lost := errors.New("a damaged frame")
	alone := &membership.Membership{Conf: &raftpb.ConfState{Voters: []uint64{1}}}
	joint := &membership.Membership{Conf: &raftpb.ConfState{Voters: []uint64{1}, VotersOutgoing: []uint64{1, 2}}}
	lastPiece := wire.Piece{ID: 1, Number: 1, Last: true}.Encode()
	for name, tt := range map[string]struct {
		walk logWalk
		data []byte
		want error
	}{
		"the only voter":                      {logWalk{members: alone}, nil, nil},
		"unknown members":                     {logWalk{}, nil, errUndecided},
		"a joint configuration":               {logWalk{members: joint}, nil, errUndecided},
		"a lost entry may have added a voter": {logWalk{members: alone, skipped: lost}, nil, lost},
		"a restore without its beginning":     {logWalk{Replay: Replay{Committed: 1}, skipped: lost}, lastPiece, lost},
	} {
		require.ErrorIs(t, tt.walk.visit(&raftpb.Entry{Index: 1, Data: tt.data}), tt.want, name)
	}
	s := &Stored{last: 5, corruption: logCorruption{cause: lost}}
	s.corruption.Replaced = 4
	require.ErrorIs(t, s.checkComplete(3, 5), lost)
	require.NoError(t, s.checkComplete(4, 5))
}

func TestListeningPassesAddressesOfConfigDial(t *testing.T) {
	require.Empty(t, Listening(t.Context(), map[uint64]string{1: "", 2: "first", 3: "/run/member.sock"}))
}
