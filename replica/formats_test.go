//go:build slow

package replica

import (
	"archive/zip"
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/raftlog"
)

// sum is the state of the machines in these tests.
type sum struct{ n uint64 }

func (s *sum) Snapshot() (func(io.Writer) error, error) {
	n := s.n
	return func(w io.Writer) error { return binary.Write(w, binary.LittleEndian, n) }, nil
}

func (s *sum) Restore(r io.Reader) error { return binary.Read(r, binary.LittleEndian, &s.n) }

// total adds up its commands. The directories in testdata hold its commands and snapshots.
type total struct{ sum }

type addend struct{ N uint64 }

func (s *total) Apply(a addend) uint64 { s.n += a.N; return s.n }

// frozen returns the Config for a copy of a directory in an archive in testdata. This package wrote
// these directories with SnapshotBytes 500. With that setting, a group with 50 commands has two
// snapshots and a compacted log.
//
// Never regenerate an archive. For a new format, add another one.
func frozen(t *testing.T, format, name string) Config {
	archive, err := zip.OpenReader(filepath.Join("testdata", format+".zip"))
	require.NoError(t, err)
	defer archive.Close()
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, archive))
	return Config{ID: 1, Dir: filepath.Join(dir, name), Members: map[uint64]string{1: "127.0.0.1:0"}, Tick: 10 * time.Millisecond}
}

// requireStored checks the stored state of a group with one member, and adds 1 to its total.
func requireStored(t *testing.T, m *Member[*total, addend, uint64], group, want, snapshot uint64, address string, expelled ...uint64) {
	t.Helper()
	got, err := m.Do(t.Context(), addend{1})
	require.NoError(t, err)
	require.Equal(t, want+1, got)
	status := m.Status()
	require.Equal(t, snapshot, status.Snapshot)
	require.Len(t, status.Members, 1)
	require.Equal(t, address, status.Members[0].Address)
	record, err := engine.ReadRecord(m.host.Log().Group(group))
	require.NoError(t, err)
	require.Equal(t, address, record.Founders[1])
	require.Equal(t, expelled, record.Expelled)
}

// A stored directory of a member must still open. Its group has added up the numbers 1 to 50. After
// the first five, Recover expelled member 2, and member 1 went on alone.
func TestFormatOfMemberOpens(t *testing.T) {
	cfg := frozen(t, "format1", "member")
	for restarts := range uint64(2) {
		m, err := Open(t.Context(), cfg, &total{})
		require.NoError(t, err)
		requireStored(t, m, 0, 1275+restarts, 44, "127.0.0.1:45565", 2)
		me, err := datadir.OpenIdentity(raftlog.OS(), cfg.Dir, datadir.IdentityRecord{ID: 1}, m.host.Log())
		require.NoError(t, err)
		require.Equal(t, datadir.IdentityRecord{
			ID: 1, LogID: m.host.Log().ID(), DirID: "WYFEVWSGMOAWHNSRLRHKWCKYZX", DirIDs: map[uint64]string{2: "refused since a recovery"},
		}, me.Get())
		require.NoError(t, m.Close())
	}
}

// A stored directory of a host must still open. It has three groups:
//   - Group 1 has added up the numbers 1 to 50.
//   - Group 2 was removed.
//   - Group 3 has added up 3, 6 and 9, and has no snapshot.
func TestFormatOfHostOpens(t *testing.T) {
	cfg := frozen(t, "format1", "host")
	for restarts := range uint64(2) {
		h, err := NewHost(cfg)
		require.NoError(t, err)
		require.Equal(t, []uint64{1, 3}, h.Groups())
		_, err = Start(t.Context(), h, Group{ID: 2}, &total{})
		require.ErrorIs(t, err, ErrRemoved)
		_, err = Start(t.Context(), h, Group{ID: 2, Join: true}, &total{})
		require.ErrorContains(t, err, "its votes are not known")
		for id, want := range map[uint64]struct{ total, snapshot uint64 }{1: {1275, 42}, 3: {18, 0}} {
			m, err := Start(t.Context(), h, Group{ID: id}, &total{})
			require.NoError(t, err)
			requireStored(t, m, id, want.total+restarts, want.snapshot, "127.0.0.1:0")
		}
		require.NoError(t, h.Close())
	}
}

// A directory with a cluster id and with marks in its log must still open. Its group has added up the
// numbers 1 to 50.
func TestFormatWithClusterIDOpens(t *testing.T) {
	m, err := Open(t.Context(), frozen(t, "format2", "member"), &total{})
	require.NoError(t, err)
	requireStored(t, m, 0, 1275, 42, "127.0.0.1:0")
	require.Equal(t, "6225191030ae7ad0", m.Status().Cluster)
	record, err := engine.ReadRecord(m.host.Log().Group(0))
	require.NoError(t, err)
	require.EqualValues(t, uint64(7632902212640625285), record.Key)
	require.NoError(t, m.Close())
}

// Host 1 has left groups 1 and 2, and has returned to group 1. It is the only member of that now, with the total 7.
func TestFormatWithAReturnedGroupOpens(t *testing.T) {
	h, err := NewHost(frozen(t, "format_return", "host"))
	require.NoError(t, err)
	defer h.Close()
	m, err := Start(t.Context(), h, Group{ID: 1, Join: true}, &total{})
	require.NoError(t, err)
	got, err := m.Do(t.Context(), addend{1})
	require.NoError(t, err)
	require.EqualValues(t, 8, got)
	record, err := engine.ReadRecord(m.host.Log().Group(1))
	require.NoError(t, err)
	require.NotZero(t, record.Stay)
	_, err = Start(t.Context(), h, Group{ID: 2}, &total{})
	require.ErrorIs(t, err, ErrRemoved)
	_, err = Start(t.Context(), h, Group{ID: 2, Join: true, Members: map[uint64]string{1: "127.0.0.1:17811"}}, &total{})
	require.NoError(t, err, "its votes are known")
}
