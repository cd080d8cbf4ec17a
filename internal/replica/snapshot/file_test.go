package snapshot

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

var testMembers = &membership.Membership{
	Conf:      &raftpb.ConfState{Voters: []uint64{1, 2}},
	Addresses: map[uint64]string{1: "127.0.0.1:1", 2: "127.0.0.1:2"},
	Removed:   map[uint64]string{3: "127.0.0.1:3"},
}

func testDir(t *testing.T) *Dir {
	d, err := OpenDir(raftlog.OS(), t.TempDir(), 7)
	require.NoError(t, err)
	return d
}

func writeBody(body []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(body)
		return err
	}
}

func TestSnapshotFileContent(t *testing.T) {
	for _, size := range []int{0, 1, snapshotBlock - 1, snapshotBlock, snapshotBlock + 1, 5*snapshotBlock + 17} {
		d := testDir(t)
		body := bytes.Repeat([]byte("0123456789abcde"), size/15+1)[:size]
		saved, err := d.Save(&base.SnapshotInfo{Index: 5, Term: 2, Members: testMembers}, writeBody(body))
		require.NoError(t, err)
		checked, err := d.check(d.Name(5, 2))
		require.NoError(t, err)
		assert.Equal(t, saved.Size, checked.Size)
		assert.Equal(t, testMembers.Addresses, checked.Members.Addresses)
		assert.Equal(t, testMembers.Removed, checked.Members.Removed)
		assert.Equal(t, testMembers.Conf.Voters, checked.Members.Conf.Voters)
		f, err := d.Open(d.Name(5, 2))
		require.NoError(t, err)
		r, err := newSnapshotReader(f)
		require.NoError(t, err)
		got, err := io.ReadAll(r)
		require.NoError(t, err)
		assert.True(t, bytes.Equal(body, got), "size %d", size)
		require.NoError(t, f.Close())
	}
}

func TestSnapshotFileDamageIsDetected(t *testing.T) {
	d := testDir(t)
	body := bytes.Repeat([]byte("state"), snapshotBlock/4)
	_, err := d.Save(&base.SnapshotInfo{Index: 5, Term: 2, Members: testMembers}, writeBody(body))
	require.NoError(t, err)
	name := d.Name(5, 2)
	whole, err := os.ReadFile(name)
	require.NoError(t, err)
	damage := func(what string, at int, data []byte) {
		require.NoError(t, os.WriteFile(name, data, 0o644))
		_, err := d.check(name)
		assert.ErrorIs(t, err, base.ErrSnapshotCorrupt, "%s at %d", what, at)
	}
	for at := range whole {
		if at%997 == 0 || at >= len(whole)-20 {
			damage("a flipped bit", at, append(append(bytes.Clone(whole[:at]), whole[at]^4), whole[at+1:]...))
			damage("the end", at, whole[:at])
		}
	}
}

func TestSnapshotFailureLeavesNoFile(t *testing.T) {
	d := testDir(t)
	broken := errors.New("broken")
	for name, write := range map[string]func(io.Writer) error{
		"error": func(io.Writer) error { return broken },
		"panic": func(io.Writer) error { panic(broken) },
	} {
		_, err := d.Save(&base.SnapshotInfo{Index: 5, Term: 2, Members: testMembers}, write)
		require.ErrorIs(t, err, broken, name)
		left, err := os.ReadDir(d.path)
		require.NoError(t, err)
		assert.Empty(t, left, name)
	}
}

func TestSnapshotRemovalKeepsNewerFiles(t *testing.T) {
	d := testDir(t)
	var infos []*base.SnapshotInfo
	for i := range uint64(5) {
		info, err := d.Save(&base.SnapshotInfo{Index: i + 1, Term: 1, Members: testMembers}, writeBody(nil))
		require.NoError(t, err)
		infos = append(infos, info)
	}
	require.NoError(t, d.KeepOnly([]*base.SnapshotInfo{infos[1], infos[3]}))
	names, err := d.List(Suffix)
	require.NoError(t, err)
	assert.Equal(t, []string{d.Name(2, 1), d.Name(4, 1), d.Name(5, 1)}, names, "snapshot 5 may be newer than the list of snapshots to keep")
}

// A snapshot lists all members that were ever removed. It must work with thousands of them.
func TestSnapshotAfterManyReplacedMembers(t *testing.T) {
	d := testDir(t)
	members := *testMembers
	members.Removed = map[uint64]string{}
	for id := uint64(3); id < 5000; id++ {
		members.Removed[id] = fmt.Sprintf("counters-%d.counters.default.svc.cluster.local:7000", id)
	}
	_, err := d.Save(&base.SnapshotInfo{Index: 5, Term: 2, Members: &members}, writeBody([]byte("state")))
	require.NoError(t, err)
	checked, err := d.check(d.Name(5, 2))
	require.NoError(t, err)
	require.Equal(t, members.Removed, checked.Members.Removed)
}

// A failed sync must fail the snapshot, even if the state machine ignores the error of its write.
func TestSnapshotIsNotSavedAfterFailedSync(t *testing.T) {
	for _, size := range []int{100, steadyPiece + 100} {
		fs := memfs.New()
		d, err := OpenDir(fs, "snapshots", 7)
		require.NoError(t, err)
		failOnce(fs, memfs.Sync, unfinishedSuffix)
		_, err = d.Save(&base.SnapshotInfo{Index: 5, Term: 2, Members: testMembers}, func(w io.Writer) error {
			_, _ = w.Write(make([]byte, size))
			return nil
		})
		require.ErrorIs(t, err, errSnapshotDisk)
		left, err := d.List("")
		require.NoError(t, err)
		require.Empty(t, left)
	}
}

// A restarted member uses every snapshot that it finds, so the name must be durable by then.
func TestSnapshotFoundAtRestartIsDurable(t *testing.T) {
	fs := memfs.New()
	d, err := OpenDir(fs, "snapshots", 7)
	require.NoError(t, err)
	failOnce(fs, memfs.SyncDir, "snapshots")
	_, err = d.Save(&base.SnapshotInfo{Index: 5, Term: 2, Members: testMembers}, writeBody([]byte("state")))
	require.ErrorIs(t, err, errSnapshotDisk)
	fs.Kill()

	d, err = OpenDir(fs, "snapshots", 7)
	require.NoError(t, err)
	fs.PowerFailure(nil, 0)
	_, err = d.check(d.Name(5, 2))
	require.NoError(t, err)
}
