package replica_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

func TestMemberWithoutItsLogIsRefused(t *testing.T) {
	s := newRealServers(t, 1)
	require.NoError(t, s.start(1).Close())
	log := filepath.Join(s.dirOf(1), "log")
	require.NoError(t, os.RemoveAll(log))
	for range 2 {
		_, err := replica.Recover(s.dirOf(1)) // must not make a new log
		require.ErrorContains(t, err, "is gone")
		_, err = replica.Open(t.Context(), s.config(1), Counters{})
		require.ErrorIs(t, err, replica.ErrConfig)
		require.ErrorContains(t, err, "is gone")
		require.NoError(t, os.MkdirAll(filepath.Join(log, "lost+found"), 0o755))             // a new file system
		require.NoError(t, os.WriteFile(filepath.Join(log, "._0000000001.log"), nil, 0o600)) // left by macOS
	}
}

func TestMemberWithoutItsIdentityIsRefused(t *testing.T) {
	s := newRealServers(t, 1)
	m := s.start(1)
	add(t, m, 1)
	require.NoError(t, m.Close())
	require.NoError(t, os.Remove(filepath.Join(s.dirOf(1), "identity.json")))
	_, err := replica.Open(t.Context(), s.config(1), Counters{})
	require.ErrorIs(t, err, replica.ErrConfig)
	require.ErrorContains(t, err, "move it back")
}

func TestPartsOfOtherDirectoriesAreRefused(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(dir, other string) error
		want   string
	}{
		"another identity": {func(dir, other string) error {
			return os.Rename(filepath.Join(other, "identity.json"), filepath.Join(dir, "identity.json"))
		}, "come from different directories"},
		"an unused log": {func(dir, other string) error {
			return errors.Join(os.RemoveAll(filepath.Join(dir, "log")), os.RemoveAll(filepath.Join(dir, "snapshots")), os.Rename(filepath.Join(other, "log"), filepath.Join(dir, "log")))
		}, "come from different directories"},
		"only the snapshots": {func(dir, _ string) error {
			_ = os.Remove(filepath.Join(dir, "identity.json"))
			return os.RemoveAll(filepath.Join(dir, "log"))
		}, "holds snapshots, but their log is gone"},
	} {
		t.Run(name, func(t *testing.T) {
			s, other := newRealServers(t, 1), newRealServers(t, 1)
			m := s.start(1, func(cfg *replica.Config) { cfg.SnapshotBytes = 1 })
			add(t, m, 1)
			require.Eventually(t, func() bool { return m.Status().Snapshot > 0 }, 20*time.Second, time.Millisecond)
			require.NoError(t, m.Close())
			require.NoError(t, other.start(1, joins).Close())
			require.NoError(t, tt.change(s.dirOf(1), other.dirOf(1)))
			_, err := replica.Open(t.Context(), s.config(1), Counters{})
			require.ErrorIs(t, err, replica.ErrConfig)
			assert.ErrorContains(t, err, tt.want)
		})
	}
}

// If several members start at once in the same new directory, only one of them may run. That member
// must be able to open the directory again later.
func TestConfigDirIsUsedByOneMember(t *testing.T) {
	for range 5 {
		dir := t.TempDir()
		opened := make(chan *counterMember, 4)
		for id := range uint64(cap(opened)) {
			cfg := replica.Config{ID: id + 1, Dir: dir, Members: map[uint64]string{id + 1: "127.0.0.1:0"}, Logger: slog.New(slog.DiscardHandler)}
			go func() {
				m, _ := replica.Open(t.Context(), cfg, Counters{}) // nil if another member runs there
				opened <- m
			}()
		}
		var running *counterMember
		for range cap(opened) {
			if m := <-opened; m != nil {
				require.Nil(t, running)
				running = m
			}
		}
		id := running.Status().ID
		require.NoError(t, running.Close())
		m, err := replica.Open(t.Context(), replica.Config{ID: id, Dir: dir, Members: map[uint64]string{id: "127.0.0.1:0"}}, Counters{})
		require.NoError(t, err)
		require.NoError(t, m.Close())
	}
}

// The manual names the reserved files of Dir. All others belong to the program.
func TestDatabaseMayLieInDir(t *testing.T) {
	dir := t.TempDir()
	cfg := replica.Config{ID: 1, Dir: dir, Members: map[uint64]string{1: "127.0.0.1:0"}, Logger: slog.New(slog.DiscardHandler)}
	own := []string{"registry.json", "state.tmp", "state.log", "state.snap", "db"}
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "db", "log"), 0o700))
	for _, name := range own[1:4] {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte("data"), 0o600))
	}
	former := ""
	for _, value := range []string{"first start", "after Recover"} {
		registry, err := OpenRegistry(filepath.Join(dir, own[0]))
		require.NoError(t, err)
		m, err := replica.Open(t.Context(), cfg, registry)
		require.NoError(t, err)
		got, err := m.Do(within(t, time.Minute), Set{"key", value})
		require.NoError(t, err)
		assert.Equal(t, former, got)
		former = value
		require.NoError(t, errors.Join(m.Snapshot(within(t, time.Minute)), m.Close()))
		_, err = replica.Inspect(dir)
		require.NoError(t, err)
		_, err = replica.Recover(dir)
		require.NoError(t, err)
	}
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	var left []string
	for _, e := range entries {
		if name := e.Name(); name != "log" && name != "snapshots" && !strings.HasPrefix(name, "identity.") && !strings.HasPrefix(name, "replica.") {
			left = append(left, name)
		}
	}
	assert.ElementsMatch(t, own, left)
}
