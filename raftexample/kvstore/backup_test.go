package kvstore

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftpb"
)

// This member is the only one in the cluster after a restore.
var nine = Member{ID: 9, URL: "http://nine"}

// old returns the state machine of the old cluster, to back up. It has each kind of record.
func old(t *testing.T) *machine {
	m := newMachine(t)
	m.conf = &raftpb.ConfState{Voters: []uint64{1, 2, 3}, Learners: []uint64{4}}
	m.apply(confChange(0, Member{ID: 1, URL: "http://one"}, Member{ID: 3, URL: "http://three"}),
		attempt("id", "a"), put(0, "b", "2"))
	return m
}

func TestBackupRestore(t *testing.T) {
	from := old(t)
	meta, backup := from.stream()
	checked := must.Do(CheckBackup(iotest.HalfReader(bytes.NewReader(backup))))
	require.True(t, proto.Equal(meta, checked.Metadata))
	require.EqualValues(t, 7, checked.Records, "two keys, two members, a reply, the position of the reply, and the count of replies")

	m := newMachine(t)
	require.Equal(t, checked.Records, must.Do(Restore(m.st, bytes.NewReader(backup), nine)).Records)
	require.Equal(t, "v@2", m.value("a"))
	require.Equal(t, "2@3", m.value("b"))
	require.Equal(t, []Member{nine}, must.Do(m.Members()))
	require.True(t, m.apply(attempt("id", "a"))[0].Repeated, "the backup contains the replies, so the retry is recognized")
	require.EqualValues(t, 4, m.Applied(), "the log continues after the backup")

	require.ErrorContains(t, must.Fail(Restore(m.st, bytes.NewReader(backup), nine)), "not new")
}

func TestBackupRestoreWithoutReplies(t *testing.T) {
	from := newMachine(t)
	from.fill(3, 10)
	_, backup := from.stream()
	to := newMachine(t)
	must.Do(Restore(to.st, bytes.NewReader(backup), nine))
	require.Equal(t, []Member{nine}, must.Do(to.Members()))
}

func TestBackupNamesCluster(t *testing.T) {
	meta, state := old(t).stream()
	for _, c := range []struct {
		name   string
		backup io.Reader
	}{
		{"production", NewBackup("production", bytes.NewReader(state))},
		{"", bytes.NewReader(state)}, // from an earlier version
	} {
		name, whole, err := ClusterOf(c.backup)
		require.NoError(t, err)
		require.Equal(t, c.name, name)
		var kept bytes.Buffer
		checked := must.Do(CheckBackup(io.TeeReader(whole, &kept)))
		require.True(t, proto.Equal(meta, checked.Metadata))

		m := newMachine(t)
		require.Equal(t, checked.Records, must.Do(Restore(m.st, &kept, nine)).Records)
		require.Equal(t, "2@3", m.value("b"))
	}
}

// ReceiveSnapshot must refuse a backup. Unlike a snapshot, a backup begins with a cluster name. A
// snapshot for peers must not have this name, because earlier versions cannot read it.
func TestBackupIsNoSnapshot(t *testing.T) {
	meta, state := old(t).stream()
	err := newMachine(t).ReceiveSnapshot(meta, NewBackup("production", bytes.NewReader(state)))
	require.ErrorIs(t, err, ErrSnapshotFormat)
}

func TestBackupDamaged(t *testing.T) {
	_, state := old(t).stream()
	good := must.Do(io.ReadAll(NewBackup("a", bytes.NewReader(state))))
	for i := range good {
		bad := bytes.Clone(good)
		bad[i] ^= 1 << (i % 8)
		_, err := CheckBackup(bytes.NewReader(bad))
		require.ErrorIs(t, err, ErrSnapshotFormat, "a bit of byte %d flipped", i)
		require.ErrorIs(t, must.Fail(CheckBackup(bytes.NewReader(good[:i]))), ErrSnapshotFormat, "cut at %d", i)
	}
	for _, i := range []int{3, len(good) / 2, len(good) - 1} {
		m := newMachine(t)
		_, err := Restore(m.st, bytes.NewReader(good[:i]), nine)
		require.ErrorIs(t, err, ErrSnapshotFormat, "cut at %d", i)
		require.True(t, m.st.IsNew())
	}
	boom := errors.New("the disk is broken")
	_, err := CheckBackup(io.MultiReader(bytes.NewReader(good[:20]), iotest.ErrReader(boom)))
	require.ErrorIs(t, err, boom)
}

// A member that has found two histories does not start again. A restore of its directory does.
func TestRestoreClearsMarkOfTwoHistories(t *testing.T) {
	m := newMachine(t)
	m.save(confChange(0, Member{ID: 1, URL: "http://one"}), put(0, "a", "1"))
	hard, _, err := m.st.InitialState()
	require.NoError(t, err)
	hard.TwoHistories = true
	require.NoError(t, m.st.Save(raft.Ready{HardState: hard, MustSync: true}))
	_, err = raft.NewRawNode(&raft.Config{ID: 1, Storage: m.st})
	require.ErrorIs(t, err, raft.ErrTwoHistories)

	state := must.Do(Replay(m.st, 1))
	defer state.Close()
	out := newMachine(t)
	restored := must.Do(Restore(out.st, state, nine))
	require.Equal(t, "1@2", out.value("a"))
	_, err = raft.NewRawNode(&raft.Config{ID: nine.ID, Storage: out.st, Applied: restored.Metadata.Index})
	require.NoError(t, err)
}

// Replay must also apply the entries after the member's commit index, because the cluster may have
// committed them without this member knowing.
func TestReplayWholeLog(t *testing.T) {
	for _, applied := range []int{0, 1, 3, 5} {
		m := newMachine(t)
		entries := m.save(confChange(0, Member{ID: 1, URL: "http://one"}), put(0, "a", "1"),
			attempt("id", "b"), del(0, "a"), put(0, "c", "3"))
		if applied > 0 {
			must.Do(m.Apply(entries[:applied], m.applyConf))
		}
		state := must.Do(Replay(m.st, 1))
		var backup bytes.Buffer
		must.Do(io.Copy(&backup, state))
		require.NoError(t, state.Close())

		out := newMachine(t)
		require.EqualValues(t, 5, must.Do(Restore(out.st, &backup, nine)).Metadata.GetIndex())
		require.Equal(t, []string{"-", "v@3", "3@5"}, []string{out.value("a"), out.value("b"), out.value("c")})
		require.True(t, out.apply(attempt("id", "b"))[0].Repeated)
	}
}
