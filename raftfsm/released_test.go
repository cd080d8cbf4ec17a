package raftfsm

import (
	"archive/zip"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/released"
	"github.com/raft/raft/replica"
)

// journal is an FSM whose state is a line for each entry.
type journal []string

func (j *journal) Apply(entry *raft.Log) any {
	*j = append(*j, fmt.Sprintf("%d %d %d %s", entry.Index, entry.Term, entry.AppendedAt.UnixNano(), entry.Data))
	return nil
}

func (j *journal) Restore(r io.ReadCloser) error { return json.NewDecoder(r).Decode(j) }

func (j journal) Snapshot() (raft.FSMSnapshot, error) { return slices.Clone(j), nil }

func (j journal) Persist(sink raft.SnapshotSink) error { return json.NewEncoder(sink).Encode(j) }

func (journal) Release() {}

// openSample opens a copy of a release's directory. Releases 0.6 and 0.7 had no raftfsm: their samples were
// written with the wrapper from their manual.
func openSample(t *testing.T, r released.Release) (replica.Config, *Member, *journal) {
	archive, err := zip.OpenReader(released.Sample(t, r.Commit+".zip"))
	require.NoError(t, err)
	defer archive.Close()
	cfg := replica.Config{ID: 1, Dir: t.TempDir(), Members: map[uint64]string{1: "127.0.0.1:0"}}
	require.NoError(t, os.CopyFS(cfg.Dir, archive))
	quiet(&cfg)
	m, entries := openJournal(t, cfg)
	return cfg, m, entries
}

func openJournal(t *testing.T, cfg replica.Config) (*Member, *journal) {
	entries := &journal{}
	m, err := replica.Open(t.Context(), cfg, New(entries))
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, m.Close()) })
	require.NoError(t, m.Read(t.Context(), func(*Machine) {}))
	return m, entries
}

// checkWrite checks that a command is applied after the others, with a higher index, and no lower term.
func checkWrite(t *testing.T, m *Member, entries *journal) {
	n := len(*entries)
	_, err := m.Do(t.Context(), NewCommand([]byte("new")))
	require.NoError(t, err)
	require.Len(t, *entries, n+1)
	var at [2]replica.Position
	for i, line := range (*entries)[n-1:] {
		_, err := fmt.Sscan(line, &at[i].Index, &at[i].Term)
		require.NoError(t, err)
	}
	assert.Greater(t, at[1].Index, at[0].Index)
	assert.GreaterOrEqual(t, at[1].Term, at[0].Term)
}

// The replay must give each command the index, term and time that the release gave it.
func TestReleasedDirectoryOpens(t *testing.T) {
	released.Each(t, "0.6", func(t *testing.T, r released.Release) {
		cfg, m, entries := openSample(t, r)
		assert.Equal(t, released.Expected[journal](t, r), *entries)
		assert.NotZero(t, m.Status().Snapshot)
		checkWrite(t, m, entries)

		require.NoError(t, m.Close())
		_, replayed := openJournal(t, cfg)
		assert.Equal(t, entries, replayed)
	})
}

// The log of a new cluster starts over, but the indexes and terms must not.
func TestReleasedStateMovesToNewCluster(t *testing.T) {
	released.Each(t, "0.6", func(t *testing.T, r released.Release) {
		cfg, lost, _ := openSample(t, r)
		cfg.Dir = t.TempDir()
		m, entries := openJournal(t, cfg)
		require.NoError(t, m.Restore(t.Context(), backup(t, lost), New(&journal{})))
		assert.Equal(t, released.Expected[journal](t, r), *entries)
		checkWrite(t, m, entries)
	})
}
